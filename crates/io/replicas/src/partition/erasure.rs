//! A replica's part in `klamm erase`. `manager/erasure` runs the steps.

use std::sync::Arc;

use metadata::{Erasures, KeyHasher};
use partition::erasure::{ErasedKeys, Eraser};
use storage::{Cleaning, LogError, SegmentCheck};
use types::{LogPosition, Offset, TopicIdPartition};

use super::partition::{Partition, Role};
use crate::broker_shared::BrokerShared;

/// The requests of one image, for the logs of one partition.
#[derive(Debug)]
struct StoredRequests {
    erasures: Erasures,
    hasher: KeyHasher,
    partition: TopicIdPartition,
}

impl ErasedKeys for StoredRequests {
    fn covers(&self, key: &[u8], at: LogPosition, is_tombstone: bool) -> bool {
        let digest = self.hasher.digest(key);
        self.erasures.covers(self.partition, digest, at, is_tombstone)
    }
}

impl BrokerShared {
    /// `None` if no request covers records of the partition.
    pub(crate) fn eraser(&self, partition: TopicIdPartition) -> Option<Eraser> {
        let image = self.image.load();
        let reach = image.erasures().reach(partition)?;
        Some(Eraser {
            keys: Arc::new(StoredRequests {
                erasures: image.erasures().clone(),
                hasher: image.key_hasher(),
                partition,
            }),
            id: reach.id,
            end: reach.end,
            decoders: self.budgets.decoders.clone(),
        })
    }
}

impl Partition {
    /// The id of the newest request that covers records of this partition. A cache of records is outdated when it changes.
    #[must_use]
    pub fn newest_erasure(&self) -> Option<u64> {
        Some(self.shared.image.load().erasures().reach(self.id)?.id)
    }

    /// The requests, if the local log may still have records that they cover.
    pub(crate) fn unfinished_erasure(&self) -> Option<Eraser> {
        let reach = self.shared.image.load().erasures().reach(self.id)?;
        let is_finished = self.lock().log.has_erased(reach.id, reach.end);
        (!is_finished).then(|| self.shared.eraser(self.id))?
    }

    /// On the leader: the place above all present records, and below all later ones.
    #[must_use]
    pub fn erasure_end(&self) -> Option<LogPosition> {
        let state = self.lock();
        let Role::Leader(leader) = &state.role else { return None };
        let offset = state.log.log_end_offset();
        if state.is_mirrored() {
            // The next batches have the source's epochs, which are below this leader's.
            let epoch = state.log.latest_epoch();
            return Some(epoch.map_or(LogPosition::MIN, |epoch| LogPosition { epoch, offset }));
        }
        let epoch = leader.leader_epoch();
        Some(LogPosition { epoch, offset })
    }

    /// Whether the log is still being filled with records that may be covered, which would end each search (ERASED-2).
    pub(crate) fn awaits_erased_records(&self, eraser: &Eraser) -> bool {
        let image = self.shared.image.load();
        let registration = image.partition(self.id);
        let is_in_sync = registration.is_some_and(|it| it.isr.contains(&self.shared.local));
        let state = self.lock();
        state.tier.awaited.is_some() || (!is_in_sync && state.log.log_end_offset() < eraser.end.offset)
    }

    /// The next segment to search. Without one, it stores that the log is erased. Blocks on the disk.
    pub(crate) fn continue_erasure(&self, eraser: &Eraser) -> Result<Option<SegmentCheck>, LogError> {
        // Without the writer lock, the search could miss a batch that is being written.
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        if state.retired {
            return Ok(None);
        }
        let next = state.log.next_search(eraser);
        if next.is_none() {
            state.log_writer().finish_erasure(eraser)?;
        }
        Ok(next)
    }

    pub(crate) fn on_erased_below(&self, offset: Offset) {
        self.lock().log.on_erased_below(offset);
    }

    /// `None` until the segment is committed, and below `checkpointed`, which is a durable recovery point.
    pub(crate) fn plan_erasure(&self, segment: Offset, checkpointed: Offset, eraser: &Eraser) -> Option<Cleaning> {
        let state = self.lock();
        let bound = checkpointed.min(state.high_watermark());
        (!state.retired).then(|| state.log.plan_erasure(segment, bound, eraser))?
    }
}
