//! EndTxn: commits or aborts a transaction. The response is sent once the PrepareCommit or PrepareAbort record is
//! committed in `__transaction_state`, without waiting for the markers.

use types::{ErrorCode, ProducerId, ProducerIdAndEpoch, TimestampMs, TransactionVersion};

use super::TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
use super::metadata::LAST_EPOCH;
use super::operations::Decision;
use super::{TransactionMetadata, TransactionResponse};

/// An EndTxn request.
#[derive(Debug, Clone, Copy)]
pub struct EndTransaction {
    /// The broker's number for the producer's connection. `None` if the request comes from a broker.
    pub connection: Option<u64>,
    /// The number that the broker's next connection gets.
    pub next_connection: u64,
    /// The producer.
    pub producer: ProducerIdAndEpoch,
    /// True to commit the transaction, false to abort it.
    pub commit: bool,
    /// The version of the transaction protocol (KIP-890) that the request uses.
    pub version: TransactionVersion,
}

impl EndTransaction {
    pub(super) fn decide(
        &self,
        present: &TransactionMetadata,
        unused_id: Option<ProducerId>,
        now: TimestampMs,
    ) -> Result<Decision, ErrorCode> {
        let is_v2 = self.version == TransactionVersion::V2;
        if is_v2 && present.follows(self.producer) {
            return self.retry(present, unused_id);
        }
        present.check_owner(self.producer)?;
        let started = match (present.state, self.commit) {
            (Ongoing, _) => present.started,
            // An abort is accepted even without an open transaction. With transaction version 2 (KIP-890), clients
            // abort after any error to get the next epoch.
            (_, false) if is_v2 => now,
            (CompleteCommit, true) | (CompleteAbort, false) if !is_v2 => return Ok(done(present)),
            _ => return Err(ErrorCode::InvalidTxnState),
        };
        let state = if self.commit { PrepareCommit } else { PrepareAbort };
        let mut next = TransactionMetadata {
            state,
            started,
            version: self.version,
            ..present.clone()
        };
        if is_v2 {
            next.raise_epoch();
        }
        if next.producer.epoch > LAST_EPOCH {
            let Some(id) = unused_id else {
                return Ok(Decision::NEEDS_PRODUCER_ID);
            };
            next.next_producer_id = Some(id);
        }
        Ok(Decision::Write(next))
    }

    /// Answers an EndTxn whose transaction has already ended, either through an earlier attempt of the same request or
    /// by a timeout.
    fn retry(&self, present: &TransactionMetadata, unused_id: Option<ProducerId>) -> Result<Decision, ErrorCode> {
        match (present.state, self.commit) {
            // The stored epoch is higher than the request's, and was stored with transaction version 1. That version
            // doesn't raise the epoch at EndTxn, so the stored epoch belongs to a newer producer instance.
            _ if present.version == TransactionVersion::V1 => Err(ErrorCode::ProducerFenced),
            // The abort after a timeout used up the highest producer epoch, so the producer needs a new producer id.
            (CompleteAbort, false) if present.producer.epoch > LAST_EPOCH => {
                let Some(id) = unused_id else {
                    return Ok(Decision::NEEDS_PRODUCER_ID);
                };
                let mut next = present.clone();
                next.rotate(id);
                Ok(Decision::Write(next))
            }
            (CompleteCommit, true) | (CompleteAbort, false) => Ok(done(present)),
            (CompleteCommit, false) => Err(ErrorCode::InvalidTxnState),
            // A commit of a transaction that has timed out also gets PRODUCER_FENCED. INVALID_TXN_STATE would be fatal
            // to the threads of Kafka Streams (KAFKA-20785).
            _ => Err(ErrorCode::ProducerFenced),
        }
    }
}

fn done(present: &TransactionMetadata) -> Decision {
    Decision::Respond(TransactionResponse::Done(present.producer))
}

impl TransactionMetadata {
    /// Whether the stored producer epoch directly follows the epoch of `earlier`. Epoch 0 of a new producer id follows
    /// the last epoch of the previous id.
    pub(super) fn follows(&self, earlier: ProducerIdAndEpoch) -> bool {
        let stored = self.producer;
        let rotated =
            self.previous_producer_id == Some(earlier.id) && earlier.epoch == LAST_EPOCH && stored.epoch.0 == 0;
        rotated || (earlier.id == stored.id && earlier.epoch.0.checked_add(1) == Some(stored.epoch.0))
    }
}
