//! Applies a new metadata image to everything on this broker, in a fixed order: deleted topics, configurations, leaders
//! and followers, coordinators. The applied metadata offset advances only after all these steps are done.
//!
//! PUB-1: the replicas are changed only after the metadata contains this broker process's registration.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use metadata::proto::{LogDetails, MetadataRecord, ReplicaLogEnd};
use metadata::{ImageDelta, MetadataImage, ReplayError};
use parking_lot::Mutex;
use partition::ReplicaState;
use thiserror::Error;
use tokio::sync::watch;
use types::{LeaderEpoch, MetadataOffset, TopicIdPartition};

use crate::broker_shared::BrokerShared;
use crate::manager::ReplicaManager;

/// Maximum number of leaderless partitions whose log end offset one heartbeat reports. The next heartbeat continues
/// with the following partitions.
const REPORTS_MAX: usize = 1_000;

/// A component that is notified of every new metadata image, after the replicas have applied it.
pub trait ImageListener: std::fmt::Debug + Send + Sync + 'static {
    /// A new image was applied to the replicas.
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta);
}

/// A batch of metadata records can't be applied.
#[derive(Debug, Error)]
pub enum PublishError {
    /// Records are missing before the batch.
    #[error("the metadata batch starts at offset {batch}, but the image is at offset {image}")]
    Gap {
        /// The batch's base offset.
        batch: MetadataOffset,
        /// The offset of the metadata that this broker has applied.
        image: MetadataOffset,
    },
    /// A record can't be replayed.
    #[error(transparent)]
    Replay(#[from] ReplayError),
}

/// Applies new cluster metadata to this broker's replicas, then notifies components such as the coordinators.
#[derive(Debug)]
pub struct MetadataPublisher {
    shared: Arc<BrokerShared>,
    replicas: Arc<ReplicaManager>,
    listeners: Vec<Arc<dyn ImageListener>>,
    applied: watch::Sender<MetadataOffset>,
    /// Set once the metadata contains this process's registration. Until then the replicas aren't changed (PUB-1).
    live: AtomicBool,
    /// The last leaderless partition whose log end offset a heartbeat reported. The next heartbeat continues after this
    /// partition.
    last_reported: Mutex<Option<TopicIdPartition>>,
}

impl MetadataPublisher {
    /// Creates a publisher that applies new metadata to the replicas first, then notifies `listeners` in their order.
    #[must_use]
    pub fn new(replicas: Arc<ReplicaManager>, listeners: Vec<Arc<dyn ImageListener>>) -> Self {
        let shared = Arc::clone(replicas.shared());
        Self {
            shared,
            replicas,
            listeners,
            applied: watch::Sender::new(MetadataOffset(0)),
            live: AtomicBool::new(false),
            last_reported: Mutex::default(),
        }
    }

    /// The state that all partitions share.
    #[must_use]
    pub fn shared(&self) -> &Arc<BrokerShared> {
        &self.shared
    }

    /// This broker's replicas.
    #[must_use]
    pub fn replicas(&self) -> &Arc<ReplicaManager> {
        &self.replicas
    }

    /// The applied metadata offset.
    #[must_use]
    pub fn applied(&self) -> MetadataOffset {
        *self.applied.borrow()
    }

    /// A receiver that sees every change of the applied metadata offset.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<MetadataOffset> {
        self.applied.subscribe()
    }

    /// Waits until the applied metadata shows this broker as unfenced, with its current broker epoch.
    pub async fn unfenced(&self) {
        let mut applied = self.applied.subscribe();
        let is_unfenced = |_: &MetadataOffset| {
            let (image, shared) = (self.shared.image.load(), &self.shared);
            image
                .broker(shared.local)
                .is_some_and(|broker| !broker.fenced && broker.epoch == shared.broker_epoch())
        };
        // The publisher owns the sender, so this can't fail.
        let _ = applied.wait_for(is_unfenced).await;
    }

    /// Applies a batch of records. A batch that was applied before has no effect.
    ///
    /// # Errors
    /// There is a gap before the batch, or a record can't be replayed. Nothing was applied.
    pub async fn publish(&self, base: MetadataOffset, records: &[MetadataRecord]) -> Result<(), PublishError> {
        let older = self.shared.image.load_full();
        if base != older.offset() {
            let end = base.0.saturating_add(i64::try_from(records.len()).unwrap_or(i64::MAX));
            if end <= older.offset().0 {
                return Ok(());
            }
            return Err(PublishError::Gap {
                batch: base,
                image: older.offset(),
            });
        }
        let mut newer = (*older).clone();
        for record in records {
            newer.replay(record)?;
        }
        let delta = ImageDelta::of(&older, &newer, records);
        self.apply(Arc::new(newer), &delta).await;
        Ok(())
    }

    /// Replaces this broker's metadata image with a snapshot. A snapshot that isn't newer is ignored.
    pub async fn publish_snapshot(&self, newer: MetadataImage) {
        let older = self.shared.image.load_full();
        if newer.offset() <= older.offset() {
            return;
        }
        let delta = ImageDelta::between(&older, &newer);
        self.apply(Arc::new(newer), &delta).await;
    }

    async fn act_on(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        self.replicas.apply(image, delta).await;
        for listener in &self.listeners {
            listener.on_image(image, delta);
        }
    }

    /// Tells the listeners of each replica that gets its log or its role late, until `next` is ready. Call it only between
    /// two batches of metadata.
    pub(super) async fn announce_until<T>(&self, next: impl Future<Output = T>) -> T {
        tokio::pin!(next);
        loop {
            let partitions_changed = tokio::select! {
                biased;
                caught_up = self.replicas.caught_up() => caught_up,
                next = &mut next => return next,
            };
            let delta = ImageDelta {
                partitions_changed,
                ..ImageDelta::default()
            };
            for listener in &self.listeners {
                listener.on_image(&self.shared.image.load_full(), &delta);
            }
        }
    }

    /// Log end offsets of this broker's replicas for partitions without a leader. The list is nearly always empty.
    ///
    /// The controller compares them if no eligible replica is active, or if an operator asks for an unclean election.
    #[must_use]
    pub fn log_end_reports(&self) -> Vec<ReplicaLogEnd> {
        let image = self.shared.image.load();
        let waiting = image.leaderless_partitions().filter(|id| {
            let partition = image.partition(*id);
            partition.is_some_and(|partition| partition.replicas.contains(&self.shared.local))
        });
        let due = next_to_report(waiting.collect(), &mut self.last_reported.lock());
        let report = |id: TopicIdPartition| {
            if let Some(partition) = self.replicas.partition(id) {
                return partition.log_report();
            }
            let is_held = image.partition(id)?.awaits_log_of(self.shared.local);
            (is_held && self.replicas.state_of(id) == ReplicaState::Lost).then(|| ReplicaLogEnd {
                partition: Some(id.into()),
                last_epoch: LeaderEpoch::NONE.0,
                log_end_offset: 0,
                details: Some(LogDetails {
                    is_missing: true,
                    ..LogDetails::default()
                }),
            })
        };
        due.into_iter().filter_map(report).collect()
    }

    async fn apply(&self, image: Arc<MetadataImage>, delta: &ImageDelta) {
        let older = self.shared.swap_image(&image);
        self.shared.any_full.store(image.has_full_replicas(), Ordering::Release);
        self.shared.peers.on_image(&older, &image);
        if self.live.load(Ordering::Acquire) {
            self.act_on(&image, delta).await;
        } else if image
            .broker(self.shared.local)
            .is_some_and(|broker| broker.epoch == self.shared.broker_epoch())
        {
            self.live.store(true, Ordering::Release);
            self.act_on(&image, &ImageDelta::between(&MetadataImage::new(), &image))
                .await;
        }
        let metrics = &self.shared.metrics;
        metrics.metadata_offset.set(image.offset().0);
        let fenced = image.broker(self.shared.local).is_none_or(|broker| broker.fenced);
        metrics.fenced.set(i64::from(fenced));
        self.applied.send_replace(image.offset());
    }
}

/// Picks up to `REPORTS_MAX` partitions from the sorted list `waiting`, starting after `last` and wrapping around. So
/// partitions that wait indefinitely for a dead broker can't keep the others from being reported.
fn next_to_report<T: Ord + Copy>(mut waiting: Vec<T>, last: &mut Option<T>) -> Vec<T> {
    let reported = waiting.partition_point(|id| Some(*id) <= *last);
    waiting.rotate_left(reported);
    waiting.truncate(REPORTS_MAX);
    *last = waiting.last().copied();
    waiting
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_waiting_partition_is_reported_although_none_gets_a_leader() {
        for count in [0, 1, REPORTS_MAX, 2 * REPORTS_MAX + 1] {
            let (mut last, mut reported) = (None, BTreeSet::new());
            for _ in 0..3 {
                let due = next_to_report((0..count).collect(), &mut last);
                assert_eq!(due.len(), count.min(REPORTS_MAX));
                reported.extend(due);
            }
            assert_eq!(reported.len(), count);
        }
    }
}
