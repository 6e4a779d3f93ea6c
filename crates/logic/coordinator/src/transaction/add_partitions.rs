//! Adds partitions to a transaction, or verifies that they were added. Adding the first partition begins the
//! transaction.

use types::{ErrorCode, ProducerIdAndEpoch, TimestampMs, TopicId, TopicPartition, TransactionVersion};

use super::operations::Decision;
use super::{TransactionMetadata, TransactionResponse, TransactionState};

/// A request to add partitions to a transaction, or to verify that they were added.
#[derive(Debug, Clone)]
pub struct AddPartitions {
    /// The broker's number for the request's connection. `None` for a partition leader's internal call.
    pub connection: Option<u64>,
    /// The producer.
    pub producer: ProducerIdAndEpoch,
    /// The partitions. The caller has checked that they exist.
    pub partitions: Vec<TopicPartition>,
    /// The ids of their topics.
    pub topic_ids: Vec<TopicId>,
    /// The version of the transaction protocol (KIP-890) that the request uses.
    pub version: TransactionVersion,
}

impl AddPartitions {
    pub(super) fn add(&self, present: &TransactionMetadata, now: TimestampMs) -> Result<Decision, ErrorCode> {
        present.check_owner(self.producer)?;
        let is_ongoing = present.state == TransactionState::Ongoing;
        if is_ongoing && self.missing(present).next().is_none() && !self.has_new_topic(present) {
            return Ok(Decision::Respond(TransactionResponse::Done(self.producer)));
        }
        let mut next = TransactionMetadata {
            state: TransactionState::Ongoing,
            started: if is_ongoing { present.started } else { now },
            version: self.version,
            ..present.clone()
        };
        next.partitions.extend(self.partitions.iter().cloned());
        next.topic_ids.extend(&self.topic_ids);
        Ok(Decision::Write(next))
    }

    pub(super) fn verify(&self, present: &TransactionMetadata) -> Result<Decision, ErrorCode> {
        present.check_owner(self.producer)?;
        if present.state.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let missing: Vec<TopicPartition> = self.missing(present).cloned().collect();
        if missing.is_empty() && self.has_new_topic(present) {
            // A topic was created again, and the producer doesn't add the same name twice.
            let mut next = present.clone();
            next.topic_ids.extend(&self.topic_ids);
            return Ok(Decision::Write(next));
        }
        Ok(Decision::Respond(TransactionResponse::Missing(missing)))
    }

    fn has_new_topic(&self, present: &TransactionMetadata) -> bool {
        !self.topic_ids.iter().all(|id| present.topic_ids.contains(id))
    }

    fn missing(&self, present: &TransactionMetadata) -> impl Iterator<Item = &TopicPartition> {
        self.partitions
            .iter()
            .filter(|partition| !present.partitions.contains(partition))
    }
}
