//! The batches that a producer may still retry after a change of leaders, although it has written five later ones.
//!
//! PID-8: Java's limit of five requests in flight holds for each connection. While an old leader's answer is outstanding,
//! the producer sends any number of further batches to the new leader. It then retries the old ones. If they were refused
//! as out of order, it would write nothing more to the partition until its delivery timeout, and report stored records as failed.
//!
//! Such batches are among the producer's last five of their leader epoch. So they are those that a batch of a later
//! leader epoch pushes out of the state. Every replica keeps them, but only in memory.

use types::TimestampMs;

use super::{BATCHES_RETAINED, BatchMetadata};

/// Enough for three changes of leaders in a row.
const BATCHES_MAX: usize = 3 * BATCHES_RETAINED;
/// A producer stops sending new batches when the old request fails, so this must only exceed `request.timeout.ms`.
const KEPT_MS: i64 = 600_000;

/// The overtaken batches of one producer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Overtaken {
    /// Oldest first.
    batches: Vec<BatchMetadata>,
    added_at: TimestampMs,
}

impl Overtaken {
    pub(super) fn add(&mut self, batch: BatchMetadata, now: TimestampMs) {
        if self.batches.len() == BATCHES_MAX {
            self.batches.remove(0);
        }
        self.batches.reserve_exact(1);
        self.batches.push(batch);
        self.added_at = now;
    }

    pub(super) fn has_expired(&self, now: TimestampMs) -> bool {
        now.since(self.added_at) >= KEPT_MS
    }

    /// The batches whose sequences lie behind `last`, newest first.
    pub(super) fn behind(&self, last: BatchMetadata) -> impl Iterator<Item = &BatchMetadata> {
        self.batches.iter().rev().filter(move |batch| batch.is_behind(last))
    }
}
