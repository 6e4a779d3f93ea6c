//! Producers that have written to a topic before its undelete or rescue.
//!
//! Such a producer may have begun its sequences anew for the new topic id, so they prove neither a retry nor the order. It
//! must take a new epoch, and then sends its unanswered batches again. So a batch that the log has already is answered as a
//! duplicate first. The stored records prove that, where the sequences can't.

use partition::AdmissionRefusal;
use partition::producer_state::SequenceError;
use records::{Batch, BatchHeader};
use storage::{LogError, ReadRequest};
use types::Offset;

use super::gauges::StateGuard;
use super::partition::{Partition, State};

impl State {
    /// Refuses a producer epoch that has written before an undelete or a rescue.
    pub(super) fn check_not_inherited(&self, header: &BatchHeader) -> Result<(), AdmissionRefusal> {
        let (producer_id, epochs) = (header.producer_id, self.log.epochs());
        if self.undelete_epoch.0 > 0
            && header.base_sequence >= 0
            && let Some(entry) = self.log.producers().entry(producer_id)
            && let Some(last) = entry
                .last_batch()
                .filter(|_| entry.producer_epoch == header.producer_epoch)
        {
            let older = epochs.partition_point(|it| it.epoch < self.undelete_epoch);
            let is_below = |offset: Offset| epochs.get(older).is_none_or(|first| offset < first.start_offset);
            // Once the older epochs have expired, an expired batch may be from either side. It then proves no retry.
            let is_doubtful_retry = entry.find_duplicate(header).is_some_and(|it| is_below(it.last_offset));
            if (older > 0 && is_below(last.last_offset)) || is_doubtful_retry {
                return Err(SequenceError::Inherited { producer_id }.into());
            }
        }
        Ok(())
    }
}

impl Partition {
    /// Whether the log has inherited this very batch. A transaction's batch doesn't count, because the undelete may have
    /// aborted it. The caller holds the writer lock, and checks the role afterwards.
    pub(super) fn has_inherited(&self, state: &mut StateGuard<'_>, batch: &Batch) -> Result<bool, LogError> {
        let header = &batch.header;
        if header.is_transactional() || state.check_not_inherited(header).is_ok() {
            return Ok(false);
        }
        let entry = state.log.producers().entry(header.producer_id);
        let offsets = entry
            .and_then(|entry| entry.find_duplicate(header))
            .map(|first_try| first_try.first_offset()..first_try.last_offset.next());
        let Some(offsets) = offsets.filter(|it| it.start >= state.log.log_start_offset()) else {
            return Ok(false);
        };
        let read = state.log.prepare_read(ReadRequest::at_least_one(offsets, 0))?;
        let outcome = state.unlocked(|| self.on_disk(|| read.run()))?;
        let stored = outcome.slices.first().and_then(|bytes| Batch::parse(bytes).ok());
        // The broker may have set the largest timestamp, and with it the CRC.
        Ok(stored.is_some_and(|stored| {
            stored.header.base_timestamp == header.base_timestamp && stored.payload() == batch.payload()
        }))
    }
}
