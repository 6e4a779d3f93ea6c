//! Aborts the mirrored transactions that were open at a stop. Their coordinator is in the source, so no marker would come.
//!
//! MIR-8: `stop --force` needs no answer from the source, and leaves no mirrored transaction open. The stop epoch stays
//! in the partition's metadata, so every later leader checks again, also after the mirror is deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::AbortedAtStop;
use metadata::{ImageDelta, MetadataImage};
use parking_lot::Mutex;
use replicas::{AppendError, Partition};
use tokio::time::timeout;
use types::{BrokerId, TopicIdPartition};

use crate::Mirrors;

/// The pause after a marker couldn't be written. New metadata ends it early.
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct Aborts {
    /// The stopped partitions that this broker leads, and hasn't checked yet.
    due: Mutex<BTreeSet<TopicIdPartition>>,
    /// What this broker has aborted, while the topics belong to a mirror.
    done: Mutex<BTreeMap<TopicIdPartition, Vec<AbortedAtStop>>>,
}

impl Aborts {
    pub(super) fn on_image(&self, image: &MetadataImage, delta: &ImageDelta, local: BrokerId) {
        let stopped = delta.partitions_changed.iter().filter(|id| {
            let partition = image.partition(**id);
            partition
                .is_some_and(|partition| partition.leader == Some(local) && partition.mirroring.stop_epoch().is_some())
        });
        self.due.lock().extend(stopped);
        self.done
            .lock()
            .retain(|id, _| image.mirror_topic(id.topic_id).is_some_and(|topic| topic.is_stopped()));
    }

    pub(super) fn of(&self, id: TopicIdPartition) -> Vec<AbortedAtStop> {
        self.done.lock().get(&id).cloned().unwrap_or_default()
    }

    fn abort(&self, partition: &Partition) -> Result<(), AppendError> {
        let status = partition
            .mirrored_status()
            .filter(|status| status.stop_offset.is_some());
        for open in status.unwrap_or_default().open_transactions {
            let (producer_id, first_offset) = (open.producer_id.0, open.current_txn_first_offset.unwrap_or_default().0);
            // It is listed first, so that no status has it neither as open nor as aborted.
            let aborted = AbortedAtStop {
                producer_id,
                first_offset,
            };
            if !self.of(partition.id()).contains(&aborted) {
                self.done.lock().entry(partition.id()).or_default().push(aborted);
            }
            partition.append_lost_marker(&open, false, None)?;
            tracing::warn!(topic = %partition.topic(), partition = %partition.id().partition, producer_id, first_offset,
                "aborted a mirrored transaction that was open at the stop");
        }
        Ok(())
    }
}

pub(super) async fn abort_open_transactions(mirrors: Arc<Mirrors>) {
    let (aborts, mut images) = (&mirrors.aborts, mirrors.images.subscribe());
    loop {
        let mut due = std::mem::take(&mut *aborts.due.lock());
        due.retain(|id| {
            mirrors
                .replicas
                .partition(*id)
                .is_some_and(|partition| aborts.abort(&partition).is_err())
        });
        if due.is_empty() {
            let _ = images.changed().await;
        } else {
            aborts.due.lock().append(&mut due);
            let _ = timeout(PAUSE, images.changed()).await;
        }
    }
}
