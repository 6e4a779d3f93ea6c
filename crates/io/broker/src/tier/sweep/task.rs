//! The task that sweeps, while this broker is in charge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{adoption_name, marked_manifests};
use ::tier::proto::round_call::Step;
use ::tier::proto::{Adoption, Suspects};
use ::tier::sweep::{Listing, Needs, sweep_interval};
use bucket::BucketError;
use futures::TryStreamExt;
use metadata::MetadataImage;
use metadata::proto::{Finding, FindingKind};
use tokio::time::sleep;
use types::BrokerId;

use super::walk::{Lost, Walk};
use crate::tier::point::{Failure, Peer, Worker};

/// The subjects of the task's findings. No partition has such a name.
const LOST: &str = "lost objects";
const TASK: &str = "sweep";
/// How often the task checks whether a sweep is due.
const POLL: Duration = Duration::from_secs(1);
/// The first sweep comes after this part of the interval. So does the one after a problem, and then the wait doubles.
const EARLY: u32 = 12;
/// At most this many lost objects are shown.
const FINDINGS_MAX: usize = 100;

pub(in crate::tier) async fn run(worker: Worker) {
    loop {
        if worker.is_in_charge() {
            sweep_while_in_charge(&worker).await;
            worker.report(TASK, None);
            show_lost(&worker, &worker.image(), &[]);
        }
        sleep(POLL).await;
    }
}

async fn sweep_while_in_charge(worker: &Worker) {
    let interval = sweep_interval(worker.tier.config.keep);
    let (mut needs, mut last) = (Needs::default(), worker.now());
    let (mut wait, mut retry) = (interval / EARLY, interval / EARLY);
    while worker.is_in_charge() {
        if worker.elapsed(last) >= wait {
            let swept = sweep(worker, &mut needs).await;
            (wait, retry) = match swept {
                Ok(0) => (interval, interval / EARLY),
                Ok(_) | Err(_) => (retry, interval.min(retry * 2)),
            };
            if let Err(failure) = &swept {
                tracing::warn!(reason = %failure, "failed to sweep the bucket, retrying");
            }
            let reason = swept
                .err()
                .map(|failure| format!("old objects aren't deleted: {failure}"));
            worker.report(TASK, reason);
            last = worker.now();
        }
        sleep(POLL).await;
    }
}

/// Returns the number of lost objects.
async fn sweep(worker: &Worker, needs: &mut Needs) -> Result<usize, Failure> {
    let (bucket, listing) = (&*worker.tier.bucket, list(worker).await?);
    // An upload that is old in the listing has its mark in this image, or never gets one.
    let image = worker.confirmed_image().await?;
    let mut walk = Walk {
        bucket,
        listing: &listing,
        needs,
        lost: Vec::new(),
    };
    let (walked, lost) = (walk.run(marked_manifests(&image)).await, walk.lost);
    if walked.is_ok() || !lost.is_empty() || walked.as_ref().is_err_and(BucketError::is_loss) {
        show_lost(worker, &image, &lost);
        replace_lost(worker, &lost).await;
    }
    walked?;
    let mut deleted = 0;
    for names in needs.finish_sweep(&listing) {
        let count = names.len() as u64;
        bucket.delete(names).await?;
        worker.context.metrics.bucket.on_deleted(count);
        deleted += count;
    }
    tracing::info!(objects = listing.objects.len(), deleted, "swept the bucket");
    Ok(lost.len())
}

/// Writes a snapshot, which shows the bucket's time and that this cluster lives. Then lists the generations.
async fn list(worker: &Worker) -> Result<Listing, Failure> {
    let (bucket, image) = (&*worker.tier.bucket, worker.confirmed_image().await?);
    let state = image.bucket().ok_or(Failure::Unconfirmed)?;
    let snapshot = worker.write_snapshot(Arc::clone(&image)).await?;
    let mut objects = BTreeMap::new();
    for generation in state.ancestors.iter().chain([&state.generation]) {
        let mut listed = bucket.list(generation);
        while let Some(object) = listed.try_next().await? {
            objects.insert(object.name, object.modified);
        }
    }
    let now = *objects.get(&snapshot).ok_or(BucketError::Missing(snapshot))?;
    // The bucket's clock may be that of one node's machine, so an object must be old by the cluster's time, too.
    let ahead_ms = now.since(worker.context.shared.clock.time().agreed);
    let mut listing = Listing {
        now,
        objects,
        swept: Vec::new(),
        keep: worker.tier.config.keep + Duration::from_millis(ahead_ms.unsigned_abs()),
    };
    if listing.is_adoption_valid(&state.generation) {
        let adoption: Adoption = bucket::load(bucket, &adoption_name(&state.generation)).await?;
        listing.swept = adoption.generations;
    }
    listing.swept.push(state.generation.clone());
    Ok(listing)
}

fn show_lost(worker: &Worker, image: &MetadataImage, lost: &[Lost]) {
    let findings: Vec<Finding> = lost
        .iter()
        .take(FINDINGS_MAX)
        .map(|lost| finding(image, lost))
        .collect();
    for Finding {
        topic,
        partition,
        reason,
        ..
    } in &findings
    {
        tracing::error!(topic, partition, reason, "the bucket has lost an object");
    }
    worker
        .context
        .shared
        .findings
        .set(FindingKind::BucketObjectLost, LOST, findings);
}

fn finding(image: &MetadataImage, lost: &Lost) -> Finding {
    let id = lost.manifest.as_ref().map(|manifest| manifest.id());
    let topic = id.and_then(|id| image.topic_by_id(id.topic_id));
    let mark = id.and_then(|id| image.partition(id)?.tier.as_ref());
    // Consumers can still read the records of a mere copy, so the operator must not skip them.
    let tiered_end = mark.map_or(0, |mark| mark.tiered_end);
    let tiered = lost.offsets.clone().filter(|offsets| offsets.end <= tiered_end);
    let offsets = tiered.unwrap_or_default();
    Finding {
        topic: topic.map(|topic| topic.name.to_string()).unwrap_or_default(),
        partition: id.map_or(-1, |id| id.partition.0),
        path: lost.name.clone(),
        start_offset: offsets.start,
        end_offset: offsets.end,
        reason: lost.error.to_string(),
        ..Finding::default()
    }
}

/// Asks the point maker and the partitions' leaders to upload the records again. The next sweep repeats a failed call.
async fn replace_lost(worker: &Worker, lost: &[Lost]) {
    let (image, mut by_leader) = (worker.image(), BTreeMap::<BrokerId, Suspects>::new());
    for lost in lost {
        let Some(manifest) = &lost.manifest else {
            worker.tier.points.lost.lock().insert(lost.name.clone());
            continue;
        };
        if let Some(leader) = image.partition(manifest.id()).and_then(|partition| partition.leader) {
            by_leader.entry(leader).or_default().manifests.push(manifest.clone());
        }
    }
    for (leader, suspects) in by_leader {
        let called = async { Peer::open(worker, leader).await?.call(Step::Suspects(suspects)).await };
        if let Err(failure) = called.await {
            tracing::warn!(reason = %failure, "failed to report lost objects to a leader");
        }
    }
}
