//! The task that sweeps, while this broker is in charge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{adoption_name, generation_of, kept_manifests, marked_manifests};
use ::tier::proto::{Adoption, Point};
use ::tier::sweep::{Listing, Needs, sweep_interval};
use bucket::BucketError;
use futures::TryStreamExt;
use tokio::time::sleep;
use types::Backoff;

use super::lost::{replace_lost, show_lost};
use super::walk::Walk;
use crate::Tier;
use crate::point::Failure;

/// The subjects of the task's findings. No partition has such a name.
const LOST: &str = "lost objects";
const TASK: &str = "sweep";
/// How often the task checks whether a sweep is due.
const POLL: Duration = Duration::from_secs(1);
/// The first sweep comes after this part of the interval. So does the one after a problem, and then the wait doubles.
const EARLY: u32 = 12;

pub(crate) async fn run(tier: Arc<Tier>) {
    loop {
        if tier.is_in_charge() {
            sweep_while_in_charge(&tier).await;
            tier.report(TASK, None);
            show_lost(&tier, LOST, &[]);
        }
        sleep(POLL).await;
    }
}

async fn sweep_while_in_charge(tier: &Arc<Tier>) {
    let interval = sweep_interval(tier.config.keep);
    let (mut needs, mut last) = (Needs::default(), tier.now());
    let (mut wait, mut backoff) = (interval / EARLY, Backoff::new(interval / EARLY, interval));
    while tier.is_in_charge() {
        if tier.elapsed(last) >= wait {
            let swept = sweep(tier, &mut needs).await;
            wait = match swept {
                Ok(0) => {
                    backoff.reset();
                    interval
                }
                Ok(_) | Err(_) => backoff.next_pause(),
            };
            if let Err(failure) = &swept {
                tracing::warn!(reason = %failure, "failed to sweep the bucket, retrying");
            }
            let reason = swept
                .err()
                .map(|failure| format!("old objects aren't deleted: {failure}"));
            tier.report(TASK, reason);
            last = tier.now();
        }
        sleep(POLL).await;
    }
}

/// Returns the number of lost objects.
async fn sweep(tier: &Arc<Tier>, needs: &mut Needs) -> Result<usize, Failure> {
    let (bucket, listing) = (&*tier.bucket, list(tier).await?);
    // An upload that is old in the listing has its mark in this image, or never gets one.
    let image = tier.confirmed_image().await?;
    let mut walk = Walk {
        bucket,
        listing: &listing,
        needs,
        lost: Vec::new(),
    };
    let mut marked = marked_manifests(&image);
    marked.extend(kept_manifests(&image));
    let (walked, lost) = (walk.run(marked).await, walk.lost);
    if walked.is_ok() || !lost.is_empty() || walked.as_ref().is_err_and(BucketError::is_loss) {
        show_lost(tier, LOST, &lost);
        replace_lost(tier, &lost).await;
    }
    walked?;
    // With the copy, the point maker reports a loss.
    if !tier.config.copy
        && let Some(name) = listing.latest_points().first()
        && bucket::load::<Point>(bucket, name).await?.loss.is_some()
    {
        return Err(Failure::LossWithoutCopy(generation_of(name).to_owned()));
    }
    let mut deleted = 0;
    for names in needs.finish_sweep(&listing) {
        let count = names.len() as u64;
        bucket.delete(names).await?;
        tier.metrics.on_deleted(count);
        deleted += count;
    }
    tracing::info!(objects = listing.objects.len(), deleted, "swept the bucket");
    Ok(lost.len())
}

/// Writes a snapshot, which shows the bucket's time and that this cluster lives. Then lists the generations.
async fn list(tier: &Tier) -> Result<Listing, Failure> {
    let (bucket, image) = (&*tier.bucket, tier.confirmed_image().await?);
    let state = image.bucket().ok_or(Failure::Unconfirmed)?;
    let snapshot = tier.write_snapshot(Arc::clone(&image)).await?;
    let mut objects = BTreeMap::new();
    for generation in state.ancestors.iter().chain([&state.generation]) {
        let mut listed = bucket.list(generation);
        while let Some(object) = listed.try_next().await? {
            objects.insert(object.name, (object.modified, object.size));
        }
    }
    let (now, _) = *objects.get(&snapshot).ok_or(BucketError::Missing(snapshot))?;
    // The bucket's clock may be that of one node's machine, so an object must be old by the cluster's time, too.
    let ahead_ms = now.since(tier.replicas.shared().clock.time().agreed);
    let mut listing = Listing {
        now,
        objects,
        swept: Vec::new(),
        keep: tier.config.keep + Duration::from_millis(ahead_ms.unsigned_abs()),
    };
    if listing.is_adoption_valid(&state.generation) {
        let adoption: Adoption = bucket::load(bucket, &adoption_name(&state.generation)).await?;
        listing.swept = adoption.generations;
    }
    listing.swept.push(state.generation.clone());
    Ok(listing)
}
