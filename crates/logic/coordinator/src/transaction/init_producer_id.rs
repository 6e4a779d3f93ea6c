//! InitProducerId: makes a producer the owner of a transactional id, and fences the earlier producers with that id.

use std::collections::BTreeSet;

use types::{ErrorCode, ProducerId, ProducerIdAndEpoch, TimestampMs, TransactionVersion};

use super::metadata::LAST_EPOCH;
use super::operations::Decision;
use super::shard::Entry;
use super::{TransactionMetadata, TransactionState};

/// An InitProducerId request for a transactional id.
#[derive(Debug, Clone, Copy)]
pub struct InitProducerId {
    /// `transaction.timeout.ms`. The caller has checked its range.
    pub timeout_ms: i32,
    /// The producer's current id and epoch, if it re-initializes after an error (KIP-360).
    pub expected: Option<ProducerIdAndEpoch>,
}

impl InitProducerId {
    pub(super) fn decide(&self, entry: Option<&Entry>, unused_id: Option<ProducerId>) -> Result<Decision, ErrorCode> {
        let Some(entry) = entry else {
            let first = unused_id.map(|id| self.empty(ProducerIdAndEpoch::new(id.0, 0)));
            return Ok(first.map_or(Decision::NEEDS_PRODUCER_ID, Decision::Write));
        };
        let present = &entry.metadata;
        let is_ongoing = present.state == TransactionState::Ongoing;
        let is_retry = !is_ongoing
            && self
                .expected
                .is_some_and(|expected| entry.last_raise == Some((expected, present.producer)));
        // The epoch is checked before an open transaction is aborted. Kafka aborts first, which lets a fenced producer
        // abort its successor's transaction.
        if !is_retry && self.expected.is_some_and(|expected| expected != present.producer) {
            return Err(ErrorCode::ProducerFenced);
        }
        if is_ongoing {
            return Ok(Decision::AbortFirst);
        }
        let mut next = TransactionMetadata {
            previous_producer_id: present.previous_producer_id,
            version: present.version,
            ..self.empty(present.producer)
        };
        if !is_retry {
            next.raise_epoch();
        }
        if next.producer.epoch > LAST_EPOCH {
            let Some(id) = unused_id else {
                return Ok(Decision::NEEDS_PRODUCER_ID);
            };
            next.rotate(id);
        }
        Ok(Decision::Write(next))
    }

    fn empty(&self, producer: ProducerIdAndEpoch) -> TransactionMetadata {
        TransactionMetadata {
            producer,
            previous_producer_id: None,
            next_producer_id: None,
            timeout_ms: self.timeout_ms,
            state: TransactionState::Empty,
            partitions: BTreeSet::new(),
            topic_ids: BTreeSet::new(),
            updated: TimestampMs(-1),
            started: TimestampMs(-1),
            version: TransactionVersion::V1,
        }
    }
}
