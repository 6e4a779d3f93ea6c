//! Keeps a late batch from opening a transaction that no marker will end (KIP-890, KAFKA-12671).
//!
//! Before the leader appends a transaction's first batch, it asks the coordinator to verify the transaction. The leader
//! creates a *guard*, a token for this batch, before it asks. A marker that arrives in the meantime revokes the guard.
//!
//! - TXGUARD-1: a transactional batch needs an open transaction of its producer epoch, or a guard that no marker has
//!   revoked.
//! - TXGUARD-2: a guard becomes invalid when the leadership ends.
//! - TXGUARD-3: an unknown producer's first appended batch must have the lowest sequence of all its batches that waited
//!   for the coordinator (KAFKA-14920). With transaction version 2, that sequence must be 0. This includes a
//!   producer that is known only from a marker.

use std::collections::BTreeMap;

use records::{BatchHeader, NO_SEQUENCE};
use types::{ProducerIdAndEpoch, TimestampMs, TransactionMarker, TransactionVersion};

use crate::late_markers::RetriedMarkers;
use crate::producer_state::{ProducerStates, SequenceError, check_producer_epoch};

const GUARDS_MAX: usize = 100_000;

/// A token that the leader creates before it asks the coordinator to verify a transaction. While the token is valid, no
/// marker has ended that transaction in this partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct VerificationGuard(u64);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Verification {
    guard: VerificationGuard,
    version: TransactionVersion,
    lowest_sequence: i32,
    asked_at: TimestampMs,
}

/// The leader's verification guards (KIP-890). A guard lasts from the request to the coordinator until the batch is
/// appended, or the guard is revoked or expires.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct TransactionGuards {
    waiting: BTreeMap<ProducerIdAndEpoch, Verification>,
    next: u64,
    /// The lowest guard number that can still be valid. All guards below it were removed at once.
    first_valid: u64,
    retried: RetriedMarkers,
}

impl TransactionGuards {
    /// The number of guards and remembered markers.
    #[must_use]
    pub fn count(&self) -> usize {
        self.waiting.len() + self.retried.count()
    }

    /// Starts a transaction's verification with the coordinator, and returns the guard for it. Returns `None` if the
    /// transaction is already open in this partition or the batch is a retry. Neither case needs a verification.
    ///
    /// # Errors
    /// The producer epoch is fenced.
    pub fn begin(
        &mut self,
        producers: &ProducerStates,
        producer: ProducerIdAndEpoch,
        base_sequence: i32,
        version: TransactionVersion,
        now: TimestampMs,
    ) -> Result<Option<VerificationGuard>, SequenceError> {
        if let Some(entry) = producers.entry(producer.id) {
            check_producer_epoch(entry, producer.epoch)?;
            let is_retry =
                || base_sequence >= 0 && entry.batches().any(|batch| batch.first_sequence() == base_sequence);
            if producer.epoch == entry.producer_epoch && (entry.current_txn_first_offset.is_some() || is_retry()) {
                return Ok(None);
            }
        }
        if self.waiting.len() >= GUARDS_MAX {
            // Drop all pending verifications at the limit. Without a limit, producers that the coordinator refuses
            // could fill the broker's memory. Valid producers will retry.
            self.revoke_all();
        }
        let guard = VerificationGuard(self.next);
        self.next += 1;
        let waiting = self.waiting.entry(producer).or_insert(Verification {
            guard,
            version,
            lowest_sequence: base_sequence,
            asked_at: now,
        });
        waiting.version = version;
        waiting.lowest_sequence = waiting.lowest_sequence.min(base_sequence);
        waiting.asked_at = now;
        Ok(Some(waiting.guard))
    }

    /// Checks a transactional batch that [`ProducerStates::check`] has accepted as new.
    ///
    /// # Errors
    /// The batch has neither an open transaction nor a valid guard (TXGUARD-1, TXGUARD-2), or would overtake an earlier
    /// batch of its producer (TXGUARD-3).
    pub fn check(
        &self,
        producers: &ProducerStates,
        header: &BatchHeader,
        guard: Option<VerificationGuard>,
    ) -> Result<(), SequenceError> {
        let producer_id = header.producer_id;
        let entry = producers.entry(producer_id);
        if entry.is_some_and(|entry| {
            entry.producer_epoch == header.producer_epoch && entry.current_txn_first_offset.is_some()
        }) {
            return Ok(());
        }
        let Some(waiting) = self
            .waiting
            .get(&producer_of(header))
            .filter(|waiting| Some(waiting.guard) == guard)
        else {
            if bugs::is_planted(bugs::Bug::NoVerificationGuard) {
                return Ok(());
            }
            return Err(if guard.is_some_and(|guard| guard.0 < self.first_valid) {
                SequenceError::VerificationOutdated { producer_id }
            } else {
                SequenceError::NotInTransaction { producer_id }
            });
        };
        let first_sequence = match waiting.version {
            TransactionVersion::V1 => waiting.lowest_sequence,
            TransactionVersion::V2 => 0,
        };
        if !producers.knows_sequence(header) && header.base_sequence > first_sequence {
            return Err(SequenceError::OutOfOrderSequence {
                producer_id,
                sequence: header.base_sequence,
                last_sequence: NO_SEQUENCE,
            });
        }
        Ok(())
    }

    /// Ends the producer's verification, because its batch is in the log and has opened the transaction.
    pub fn on_append(&mut self, header: &BatchHeader) {
        self.waiting.remove(&producer_of(header));
    }

    /// Checks that a marker isn't a late copy from the producer's previous transaction (`late_markers`).
    ///
    /// # Errors
    /// A later attempt of the coordinator is in the log.
    pub fn check_marker(&self, marker: &TransactionMarker) -> Result<(), SequenceError> {
        if self.retried.is_late(marker) && !bugs::is_planted(bugs::Bug::LateMarker) {
            let producer_id = marker.producer.id;
            return Err(SequenceError::VerificationOutdated { producer_id });
        }
        Ok(())
    }

    /// Revokes the producer's guards after a marker. With transaction version 2, a guard with the marker's producer
    /// epoch remains valid, because it belongs to the next transaction (KAFKA-18654).
    pub fn on_marker(&mut self, marker: &TransactionMarker, now: TimestampMs) {
        self.retried.on_appended(marker, now);
        let oldest = ProducerIdAndEpoch::new(marker.producer.id.0, i16::MIN);
        while let Some((&older, _)) = self.waiting.range(oldest..marker.producer).next() {
            self.waiting.remove(&older);
        }
        if marker.version == TransactionVersion::V1 {
            self.waiting.remove(&marker.producer);
        }
    }

    /// Removes all guards, because the leadership has ended.
    pub fn clear(&mut self) {
        self.retried = RetriedMarkers::default();
        self.revoke_all();
    }

    fn revoke_all(&mut self) {
        self.waiting.clear();
        self.first_valid = self.next;
    }

    /// Removes the verifications that were last requested at least `expiration_ms` ago.
    pub fn expire(&mut self, now: TimestampMs, expiration_ms: i64) {
        self.retried.expire(now, expiration_ms);
        self.waiting
            .retain(|_, waiting| now.since(waiting.asked_at) < expiration_ms);
    }
}

fn producer_of(header: &BatchHeader) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch {
        id: header.producer_id,
        epoch: header.producer_epoch,
    }
}
