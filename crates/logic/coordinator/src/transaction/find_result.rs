//! Tells a partition's leader whether an open transaction will still get a marker. The marker may have been lost in an
//! unclean election.

use types::{ErrorCode, ProducerIdAndEpoch, TopicPartition, TransactionVersion};

use super::TransactionState::{CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
use super::{TransactionResponse, TransactionShard};

/// The coordinator's answer about a transaction that is still open in a partition's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionResult {
    /// The transaction is ongoing, so the partition will get a marker.
    Undecided,
    /// The transaction is committed, and the coordinator will send no further marker.
    Committed,
    /// The coordinator will send no further marker. The transaction is aborted, or its result isn't stored any more.
    Ended,
}

impl TransactionShard {
    /// Finds the outcome of a producer's transaction. It scans all transactional ids, because a partition knows only
    /// the producer id. It is only called after unclean elections, so an index isn't worthwhile.
    pub(super) fn find_result(&self, producer: ProducerIdAndEpoch, partition: &TopicPartition) -> TransactionResponse {
        let mut all = self.entries.values().map(|entry| &entry.metadata);
        let Some(present) = all
            .find(|metadata| metadata.producer.id == producer.id || metadata.previous_producer_id == Some(producer.id))
        else {
            return TransactionResponse::Found(None);
        };
        // The epoch identifies the producer's last transaction only with transaction version 2, which gives each
        // transaction its own epoch.
        let is_last = present.version == TransactionVersion::V2 && present.follows(producer);
        TransactionResponse::Found(Some(match present.state {
            // Markers are still being written, so the leader must ask again later. It may never get a marker: the
            // previous leader may have acknowledged one, and the coordinator doesn't send that marker again.
            PrepareCommit | PrepareAbort => return TransactionResponse::Refused(ErrorCode::ConcurrentTransactions),
            Ongoing if present.producer == producer && present.partitions.contains(partition) => {
                TransactionResult::Undecided
            }
            CompleteCommit if is_last => TransactionResult::Committed,
            _ => TransactionResult::Ended,
        }))
    }
}
