//! The check of a batch's epoch and sequence, like Kafka's `ProducerAppendInfo`.
//!
//! ```text
//! producer   batch's epoch   batch's sequences                                   result
//! known      older           any                                                 InvalidProducerEpoch
//! known      newer           start at 0                                          Append
//! known      the same        equal those of one of the last five batches         Duplicate
//! known      the same        equal those of an overtaken batch (PID-8)           Duplicate
//! known      the same        start at the last sequence + 1 (0 after i32::MAX)   Append
//! unknown    any             start at 0                                          Append
//! unknown    any             any, if its state may have been removed (PID-5)     Append
//! ```
//!
//! A producer that is known only from a marker has no sequence. In the marker's epoch it counts as unknown, because
//! retention or DeleteRecords may have removed its batches before this replica copied the log.
//!
//! The batch's epoch is compared with the producer's last known epoch. Any other sequence gets OutOfOrderSequence.
//! While the producer's transaction is open, a new batch must also be transactional and have the same epoch.

use records::{BatchHeader, EndTransactionMarker, NO_SEQUENCE};
use thiserror::Error;
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::{ProducerEntry, ProducerStates};

/// The first transaction version in which the coordinator bumps the producer epoch at the end of every transaction
/// (KIP-890).
const EPOCH_BUMP_TRANSACTION_VERSION: i16 = 2;

/// What the leader does with a produced batch that it doesn't refuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// Append the batch. It has its producer's next sequence number, or it has no producer id.
    Append,
    /// The log already has the batch. The response carries the original offsets, and is sent once they are committed.
    Duplicate {
        /// First offset of the batch.
        base_offset: Offset,
        /// Last offset of the batch.
        last_offset: Offset,
        /// Largest timestamp of the batch. With `LogAppendTime` it is the time of the append.
        timestamp: TimestampMs,
    },
}

/// The reason for refusing a batch or marker.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SequenceError {
    /// The batch leaves a gap in the sequence numbers, or is older than the producer's last five batches.
    /// `OUT_OF_ORDER_SEQUENCE_NUMBER`.
    #[error("out of order sequence number for producer {producer_id}: {sequence} (incoming), {last_sequence} (last)")]
    OutOfOrderSequence {
        /// The producer.
        producer_id: ProducerId,
        /// First sequence of the batch.
        sequence: i32,
        /// Last sequence in the log with the batch's epoch, -1 if there is none.
        last_sequence: i32,
    },
    /// The producer's state is from before an undelete or a rescue. `UNKNOWN_PRODUCER_ID` makes clients take a new epoch,
    /// whereas `OUT_OF_ORDER_SEQUENCE_NUMBER` would be fatal for librdkafka.
    #[error("producer {producer_id} has written to this topic before its undelete or rescue, and needs a new epoch")]
    Inherited {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The producer is fenced: the log has a newer epoch of its producer id. `INVALID_PRODUCER_EPOCH`.
    #[error("epoch of producer {producer_id} is {epoch}, the last seen epoch is {current}")]
    InvalidProducerEpoch {
        /// The producer.
        producer_id: ProducerId,
        /// Producer epoch of the batch.
        epoch: ProducerEpoch,
        /// The newest producer epoch in the log.
        current: ProducerEpoch,
    },
    /// A non-transactional batch arrived while the producer's transaction is open. `INVALID_TXN_STATE`.
    #[error("producer {producer_id} sent a non-transactional batch while its transaction is open")]
    InvalidTxnState {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The batch's transaction has ended, or a transaction of an older producer epoch is still open.
    /// `INVALID_TXN_STATE`.
    #[error("the batch of producer {producer_id} is not part of an ongoing transaction")]
    NotInTransaction {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The leader dropped the batch's verification guard while it waited for the coordinator, usually because the
    /// leader epoch changed. The producer retries. The replacement for a lost marker also gets this error if the
    /// producer's state has changed (LOST-1).
    #[error(
        "the transaction of producer {producer_id} has to be verified again, because the leader epoch or the \
         producer's state has changed"
    )]
    VerificationOutdated {
        /// The producer.
        producer_id: ProducerId,
    },
    /// A marker from a fenced transaction coordinator. `TRANSACTION_COORDINATOR_FENCED`.
    #[error(
        "the transaction marker for producer {producer_id} is from a fenced coordinator: its coordinator epoch \
         {epoch} is older than the current epoch {current}"
    )]
    TransactionCoordinatorFenced {
        /// The producer whose transaction the marker ends.
        producer_id: ProducerId,
        /// Coordinator epoch of the marker.
        epoch: i32,
        /// The newest coordinator epoch in the log.
        current: i32,
    },
}

impl ProducerStates {
    /// Checks a data batch before it is appended. A batch without a sequence comes from a group coordinator, and only
    /// its epoch is checked. For markers see [`ProducerStates::check_marker`].
    ///
    /// The check doesn't read the time, so a clock jump can't cause a retried batch to be appended twice. As in Kafka,
    /// a producer stays known until [`ProducerStates::expire`] removes it.
    ///
    /// # Errors
    /// See [`SequenceError`].
    pub fn check(&self, header: &BatchHeader) -> Result<Admission, SequenceError> {
        if !header.has_producer_id() {
            return Ok(Admission::Append);
        }
        let Some(entry) = self.entry(header.producer_id) else {
            // An unknown producer must start at sequence 0, unless its state may have been removed (PID-5).
            if header.base_sequence > 0 && !self.may_have_forgotten(header.producer_id) {
                return Err(SequenceError::OutOfOrderSequence {
                    producer_id: header.producer_id,
                    sequence: header.base_sequence,
                    last_sequence: NO_SEQUENCE,
                });
            }
            return Ok(Admission::Append);
        };
        if let Some(first_try) = entry.find_duplicate(header) {
            return Ok(Admission::Duplicate {
                base_offset: first_try.first_offset(),
                last_offset: first_try.last_offset,
                timestamp: first_try.timestamp,
            });
        }
        check_producer_epoch(entry, header.producer_epoch)?;
        let may_continue = !self.knows_sequence(header) && self.may_have_forgotten(header.producer_id);
        if header.base_sequence >= 0 && !may_continue {
            check_sequence(entry, header)?;
        }
        if entry.current_txn_first_offset.is_some() && !header.is_transactional() {
            return Err(SequenceError::InvalidTxnState {
                producer_id: header.producer_id,
            });
        }
        if entry.current_txn_first_offset.is_some() && header.producer_epoch != entry.producer_epoch {
            // A transaction of an older producer epoch is still open, so its marker was lost. If this batch were
            // accepted, the next commit marker would commit both transactions.
            return Err(SequenceError::NotInTransaction {
                producer_id: header.producer_id,
            });
        }
        Ok(Admission::Append)
    }

    /// Whether the state tells which sequence the batch must have. It doesn't for an unknown producer, nor in the epoch
    /// of a marker that no batch of this epoch has preceded or followed. A newer epoch must start at 0.
    #[must_use]
    pub fn knows_sequence(&self, header: &BatchHeader) -> bool {
        self.entry(header.producer_id)
            .is_some_and(|entry| entry.last_batch().is_some() || entry.producer_epoch != header.producer_epoch)
    }

    /// Checks a transaction marker before it is appended. `transaction_version` is the version that the coordinator
    /// used. With versions 0 and 1, the marker has the transaction's producer epoch. With version 2, it has the next
    /// epoch. A repeated marker is appended again and changes nothing.
    ///
    /// # Errors
    /// The marker has an outdated producer epoch, or comes from a fenced coordinator.
    pub fn check_marker(
        &self,
        header: &BatchHeader,
        marker: &EndTransactionMarker,
        transaction_version: i16,
    ) -> Result<(), SequenceError> {
        let Some(entry) = self.entry(header.producer_id) else {
            return Ok(());
        };
        check_producer_epoch(entry, header.producer_epoch)?;
        // At producer epoch `i16::MAX`, a marker may have its transaction's epoch, because the coordinator can't raise
        // the epoch any further.
        let same_epoch = header.producer_epoch == entry.producer_epoch && header.producer_epoch.0 != i16::MAX;
        let same_epoch = same_epoch && !bugs::is_planted(bugs::Bug::EqualEpochMarker);
        if transaction_version >= EPOCH_BUMP_TRANSACTION_VERSION
            && same_epoch
            && entry.current_txn_first_offset.is_some()
        {
            // With transaction version 2, a marker has a higher epoch than its transaction. This marker has the open
            // transaction's epoch, so it belongs to the previous transaction, and must not end the current one.
            return Err(invalid_epoch(entry, header.producer_epoch));
        }
        if marker.coordinator_epoch < entry.coordinator_epoch {
            return Err(SequenceError::TransactionCoordinatorFenced {
                producer_id: header.producer_id,
                epoch: marker.coordinator_epoch,
                current: entry.coordinator_epoch,
            });
        }
        Ok(())
    }
}

fn invalid_epoch(entry: &ProducerEntry, epoch: ProducerEpoch) -> SequenceError {
    SequenceError::InvalidProducerEpoch {
        producer_id: entry.producer_id,
        epoch,
        current: entry.producer_epoch,
    }
}

/// Refuses a producer epoch that is older than the newest one in the log (PID-3).
pub(crate) fn check_producer_epoch(entry: &ProducerEntry, epoch: ProducerEpoch) -> Result<(), SequenceError> {
    if epoch < entry.producer_epoch {
        Err(invalid_epoch(entry, epoch))
    } else {
        Ok(())
    }
}

fn check_sequence(entry: &ProducerEntry, header: &BatchHeader) -> Result<(), SequenceError> {
    let same_epoch = header.producer_epoch == entry.producer_epoch;
    let last_sequence = if same_epoch { entry.last_sequence() } else { NO_SEQUENCE };
    let unknown = entry.producer_epoch.0 < 0;
    if unknown || follows(last_sequence, header.base_sequence) {
        return Ok(());
    }
    Err(SequenceError::OutOfOrderSequence {
        producer_id: header.producer_id,
        sequence: header.base_sequence,
        last_sequence,
    })
}

/// Whether `sequence` directly follows `last_sequence`. Sequence 0 follows both `i32::MAX` and -1. A `last_sequence` of
/// -1 means that the producer has no batch yet.
fn follows(last_sequence: i32, sequence: i32) -> bool {
    sequence
        == if last_sequence == i32::MAX {
            0
        } else {
            last_sequence + 1
        }
}
