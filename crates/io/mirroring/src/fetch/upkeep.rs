//! The work beside fetching: new leader epochs, the source's deletions, and its writes after a stop.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::MetadataImage;
use metadata::control::{has_epoch_jumped, has_epoch_margin};
use metadata::proto::control_request::Request;
use metadata::proto::{DivergedLog, OvertakenLog, RenewMirrorEpochsRequest, RenewedEpoch};
use mirror::{AfterStop, Problem, late_records};
use replicas::{AppendError, MirrorCut};
use tokio::time::{sleep, timeout};
use types::{LeaderEpoch, Offset, TopicPartition};

use super::led::Led;
use super::restored::check_epoch_jumps;
use super::routes::topics_of;
use crate::Mirrors;
use crate::calls::{Asked, statuses};
use crate::refusal::Refusal;
use crate::running::{Running, UNUSABLE_PAUSE, ask_controller};

/// The least time between two rounds of a task. The partitions that become due meanwhile share the next round.
const PAUSE: Duration = Duration::from_millis(50);
/// How often log starts are looked at without a reason. One may have waited for the high watermark.
const LOG_START_INTERVAL: Duration = Duration::from_secs(1);
/// How often the stored divergences are compared with the leaders' without a reason. A request may have arrived late.
const DIVERGENCE_INTERVAL: Duration = Duration::from_secs(2);

/// Asks the controller for new leader epochs: after a cut, when the source's epoch comes close (MIR-4), and when a
/// divergence has ended. It also has new divergences stored (MIR-9).
pub(super) async fn renew_epochs(mirrors: &Mirrors, mirror: &Running) {
    loop {
        let mut request = RenewMirrorEpochsRequest {
            broker_id: mirrors.shared.local.0,
            broker_epoch: mirrors.shared.broker_epoch().0,
            ..RenewMirrorEpochsRequest::default()
        };
        add_due(&mut request, &mirror.led(mirrors), &mirrors.image());
        if request.partitions.is_empty() && request.diverged.is_empty() && request.overtaken.is_empty() {
            let _ = timeout(DIVERGENCE_INTERVAL, mirror.fetching.renewals.notified()).await;
            continue;
        }
        if let Err(error) = ask_controller(mirrors, Request::RenewMirrorEpochs(request).into()).await {
            tracing::debug!(mirror = mirror.name, %error, "failed to renew leader epochs, retrying");
        }
        sleep(PAUSE).await;
    }
}

/// The image must not be older than the partitions.
fn add_due(request: &mut RenewMirrorEpochsRequest, partitions: &[Arc<Led>], image: &MetadataImage) {
    for led in partitions {
        let topic = image.mirror_topic(led.partition.id().topic_id);
        let is_stored = topic.is_some_and(|topic| topic.has_diverged(led.name.partition));
        let state = led.state.lock();
        let has_diverged = state.following.has_diverged() && state.cut.is_none();
        if has_diverged && !is_stored {
            request.diverged.push(DivergedLog {
                topic_id: led.topic.topic_id.clone(),
                index: led.name.partition.0,
                leader_epoch: led.epoch.0,
            });
        }
        let stored = topic
            .and_then(|topic| topic.skipped_in(led.name.partition))
            .unwrap_or_default();
        if let Some(skipped) = state.following.skipped()
            && skipped.end.0 > stored.end
        {
            request.overtaken.push(OvertakenLog {
                topic_id: led.topic.topic_id.clone(),
                index: led.name.partition.0,
                leader_epoch: led.epoch.0,
                start: skipped.start.0,
                end: skipped.end.0,
            });
        }
        let source_epoch = state.leader.as_ref().map(|leader| leader.epoch);
        let is_close = source_epoch.is_some_and(|source| {
            !has_epoch_margin(led.epoch, source)
                && (state.checked_jump == Some(source) || !has_epoch_jumped(led.epoch, source))
        });
        let ends_divergence = state.cut.is_some() || (is_stored && !has_diverged);
        if is_close || ends_divergence {
            request.partitions.push(RenewedEpoch {
                topic_id: led.topic.topic_id.clone(),
                index: led.name.partition.0,
                leader_epoch: led.epoch.0,
                source_epoch: source_epoch.map_or(0, |epoch| epoch.0),
                has_truncated: matches!(state.cut, Some(MirrorCut::Truncate(_))),
                ends_divergence,
            });
        }
    }
}

/// Deletes the records that the source has deleted.
pub(super) async fn follow_log_starts(mirrors: &Mirrors, mirror: &Arc<Running>) {
    loop {
        let _ = timeout(LOG_START_INTERVAL, mirror.fetching.deletions.notified()).await;
        check_epoch_jumps(mirrors, mirror).await;
        if let Err(error) = delete_records(mirrors, mirror).await {
            tracing::debug!(mirror = mirror.name, %error, "failed to follow the source's log starts, retrying");
        }
        relieve_full_followers(mirrors, mirror).await;
        sleep(PAUSE).await;
    }
}

/// Gives the followers on a full disk their leaders' log start offsets.
async fn relieve_full_followers(mirrors: &Mirrors, mirror: &Running) {
    if !mirrors.replicas.logs().healths().any(|health| health.is_full()) {
        return;
    }
    let asked = Asked::about_all(mirrors, &mirror.name);
    // The replicas are taken first, so that no offset of a deleted topic reaches a new one with its name.
    let partitions = mirrors.replicas.partitions();
    let leaders = statuses(&asked).await.partitions;
    for partition in partitions {
        let name = TopicPartition {
            topic: partition.topic().clone(),
            partition: partition.id().partition,
        };
        if let Some(leader) = leaders
            .get(&name)
            .filter(|leader| leader.log_start_offset > partition.gauges().log_start_offset.0)
        {
            let (epoch, start) = (LeaderEpoch(leader.leader_epoch), Offset(leader.log_start_offset));
            let pool = mirrors.replicas.pool_of(partition.directory());
            pool.run(move || partition.take_leaders_log_start(epoch, start)).await;
        }
    }
}

/// The offsets are noted first. Then the source must still have the same topics, and this cluster must still mirror them
/// (CONFIRM-2). So a broker that has missed a stop or a pause deletes nothing.
async fn delete_records(mirrors: &Mirrors, mirror: &Arc<Running>) -> Result<(), Refusal> {
    let mut due: Vec<(Arc<Led>, Offset, Offset)> = Vec::new();
    for led in mirror.led(mirrors) {
        let (log, state) = (led.partition.gauges(), led.state.lock());
        let committed = state
            .following
            .deleted_below()
            .map(|start| start.min(log.high_watermark));
        if let Some(start) = state
            .following
            .restart()
            .or(committed)
            .filter(|start| *start > log.log_start_offset)
        {
            due.push((Arc::clone(&led), log.log_end_offset, start));
        }
    }
    if due.is_empty() {
        return Ok(());
    }
    let topics = topics_of(due.iter().map(|(led, ..)| led));
    let metadata = mirror.setup(mirrors).await?.source.metadata(Some(&topics)).await?;
    if !mirrors.replicas.confirm_metadata().await {
        return Ok(());
    }
    let (image, mut restarts) = (mirrors.image(), Vec::new());
    for (led, log_end, start) in due {
        let is_running = image
            .mirror_topic(led.partition.id().topic_id)
            .is_some_and(|topic| topic.is_running());
        if !is_running || led.leader_in(&metadata).is_err() {
            continue;
        }
        if start > log_end {
            restarts.push((led, log_end, MirrorCut::Restart(start)));
        } else {
            // A failed disk is reported by the partition, and a lost leadership needs nothing.
            let pool = mirrors.replicas.pool_of(led.partition.directory());
            pool.run(move || drop(led.partition.follow_log_start(led.epoch, start)))
                .await;
        }
    }
    cut_logs(mirrors, mirror, restarts).await;
    Ok(())
}

/// Cuts logs that still have the given end offsets, and has their epochs renewed. Returns those that weren't cut. It is
/// one blocking job, so that a cancelled caller leaves no partition without a leader.
pub(super) async fn cut_logs(
    mirrors: &Mirrors,
    mirror: &Arc<Running>,
    mut cuts: Vec<(Arc<Led>, Offset, MirrorCut)>,
) -> Vec<(Arc<Led>, AppendError)> {
    let (replicas, mirror) = (Arc::clone(&mirrors.replicas), Arc::clone(mirror));
    let job = move || {
        let mut failed = Vec::new();
        cuts.retain(|(led, log_end, cut)| {
            led.cut(*log_end, *cut)
                .map_err(|error| failed.push((Arc::clone(led), error)))
                .is_ok()
        });
        for directory in BTreeSet::from_iter(cuts.iter().map(|(led, ..)| led.partition.directory())) {
            // A failed write takes the directory offline.
            let _ = replicas.write_checkpoints(directory);
        }
        for (led, _, cut) in cuts {
            led.state.lock().cut = Some(cut);
            mirror.fetching.renewals.notify_one();
        }
        failed
    };
    mirrors.replicas.pool().run(job).await.unwrap_or_default()
}

/// Reports producers that still write to the source after the stop (MIR-7).
pub(super) async fn watch_stopped(mirrors: &Mirrors, mirror: &Running) {
    loop {
        let mut stopped = mirror.led(mirrors);
        stopped.retain(|led| led.topic.is_stopped());
        // After the stop, a source that is gone is no problem.
        let interval = count_late_records(mirrors, mirror, &stopped)
            .await
            .unwrap_or_else(|refusal| {
                for led in &stopped {
                    led.state.lock().uncounted.clone_from(&refusal.message);
                }
                UNUSABLE_PAUSE
            });
        let findings = stopped
            .iter()
            .filter_map(|led| late_records(&led.name, led.state.lock().records_after_stop));
        mirror.report("stopped", Ok(findings.collect()));
        sleep(interval).await;
    }
}

/// Returns the time until the next count.
async fn count_late_records(mirrors: &Mirrors, mirror: &Running, stopped: &[Arc<Led>]) -> Result<Duration, Refusal> {
    let source = &mirror.setup(mirrors).await?.source;
    if !stopped.is_empty() {
        let metadata = source.metadata(Some(&topics_of(stopped))).await?;
        let side = |led: &Led| AfterStop::of(&metadata, &led.name, &led.topic.source_topic_id, led.epoch);
        let mut leaders = BTreeMap::new();
        for led in stopped {
            if let Ok(AfterStop::Same(leader) | AfterStop::Anew(leader)) = side(led) {
                leaders.insert(led.name.clone(), leader);
            }
        }
        let mut ends = source.log_ends(&leaders).await;
        let mut beyond = BTreeMap::new();
        for led in stopped.iter().filter(|led| led.topic.is_forced()) {
            if let (Some(stop), Some(Ok(end))) = (led.stop_offset(mirrors), ends.get(&led.name)) {
                beyond.insert(led.name.clone(), stop..*end);
            }
        }
        let aborted = source.with_only_aborts(&leaders, beyond).await;
        for led in stopped {
            let late = match (side(led), ends.remove(&led.name).unwrap_or(Err(Problem::NoLeader))) {
                (Ok(AfterStop::Deleted), _) => Ok(0),
                (Ok(AfterStop::Reversed), _) => {
                    led.state.lock().records_after_stop = 0;
                    Err("it has followed this cluster since".to_owned())
                }
                (Err(problem), _) | (_, Err(problem)) => Err(problem.to_string()),
                (Ok(AfterStop::Anew(_)), Ok(end)) => Ok(end.0),
                (Ok(AfterStop::Same(_)), Ok(_)) if aborted.contains(&led.name) => Ok(0),
                (Ok(AfterStop::Same(_)), Ok(end)) => match led.stop_offset(mirrors) {
                    Some(stop) if stop <= end => Ok(end.0 - stop.0),
                    Some(_) => Err("it ends before the stop".to_owned()),
                    None => Err("the stop offset isn't known".to_owned()),
                },
            };
            let mut state = led.state.lock();
            state.uncounted = late
                .map(|late| state.records_after_stop = late)
                .err()
                .unwrap_or_default();
        }
    }
    Ok(source.settings.refresh_interval)
}
