//! Answers a partition's leader that asks whether a transaction that is open in its log will still get a marker. The
//! marker may have been lost in an unclean leader election.

use types::{ErrorCode, ProducerIdAndEpoch, TopicId, TopicPartition, TransactionVersion};

use super::TransactionState::{CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
use super::{TransactionResponse, TransactionShard};

/// A transaction that is still open in a log.
#[derive(Debug, Clone)]
pub struct OpenInLog {
    /// Its producer.
    pub producer: ProducerIdAndEpoch,
    /// The log's present name.
    pub partition: TopicPartition,
    /// If the transaction is from before an undelete or a rescue: the topics that the log has belonged to.
    pub former_topics: Vec<TopicId>,
}

/// The coordinator's answer about a transaction that is still open in a partition's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionResult {
    /// The transaction is ongoing, so the partition will get a marker.
    Undecided,
    /// The transaction is ongoing, and its outcome will be stored for a former topic (TXCO-7).
    Tracked,
    /// The transaction is committed, and the coordinator will send no further marker.
    Committed,
    /// The coordinator will send no further marker. The transaction was aborted, or the coordinator no longer stores
    /// its result.
    Ended,
}

impl TransactionShard {
    /// Finds the outcome of a producer's transaction. This scans all transactional ids, because the partition's log
    /// contains only the producer id. The function is only called after leader elections, so an index isn't
    /// worthwhile.
    pub(super) fn find_result(&self, open: &OpenInLog) -> TransactionResponse {
        let producer = open.producer;
        let mut all = self.entries.values().map(|entry| &entry.metadata);
        let Some(present) = all
            .find(|metadata| metadata.producer.id == producer.id || metadata.previous_producer_id == Some(producer.id))
        else {
            return TransactionResponse::Found(None);
        };
        // The epoch identifies the producer's last transaction only with transaction version 2, which gives each
        // transaction its own epoch.
        let is_last = present.version == TransactionVersion::V2 && present.follows(producer);
        let goes_by_name = open.former_topics.is_empty() || present.topic_ids.is_empty();
        TransactionResponse::Found(Some(match present.state {
            // Markers are still being written, so the partition's leader must ask again later. `Undecided` would be
            // wrong, because the leader may never get a marker. The previous leader may have acknowledged the marker,
            // and the coordinator doesn't resend it.
            PrepareCommit | PrepareAbort => return TransactionResponse::Refused(ErrorCode::ConcurrentTransactions),
            Ongoing if present.producer != producer => TransactionResult::Ended,
            Ongoing if goes_by_name && present.partitions.contains(&open.partition) => TransactionResult::Undecided,
            Ongoing if open.former_topics.iter().any(|id| present.topic_ids.contains(id)) => TransactionResult::Tracked,
            CompleteCommit if is_last => TransactionResult::Committed,
            _ => TransactionResult::Ended,
        }))
    }
}
