//! The tail of a log: its newest batches, kept in memory for followers and for consumers at the log end.
//!
//! ```text
//! | files only ...  | tail: in files and in memory |
//!    start of the tail ^                     log end ^
//! ```
//! - TAIL-1: the tail is contiguous, and ends at the log end. Its size is limited.
//! - TAIL-2: while the tails of all logs exceed their common memory limit, each append drops batches from its own log's
//!   tail. So with thousands of busy partitions, reads fall back to the segment files.
//! - TAIL-3: the tail may exceed its usual size to keep batches that the leader hasn't sent to every follower yet.
//!   Otherwise a few large batches would evict unsent batches, and the leader would have to read those from the segment
//!   files.
//! - TAIL-4: the limits count a batch's length, but a `Bytes` slice keeps its whole buffer allocated. So a caller that
//!   appends a small slice of a large buffer must copy it first, or release the tail after the append.

use std::collections::VecDeque;

use bytes::Bytes;
use types::Offset;

use crate::log::TailBudget;
use crate::log::read_outcome::{ReadOutcome, ReadRequest};

/// The cache may grow to this many times its usual size to keep batches that a follower hasn't been sent (TAIL-3).
const UNSENT_TIMES: usize = 4;

#[derive(Debug)]
struct TailBatch {
    base_offset: Offset,
    next_offset: Offset,
    bytes: Bytes,
}

/// The newest batches of a log, in memory.
#[derive(Debug)]
pub(crate) struct TailCache {
    max_bytes: usize,
    /// The offset at which the cached batches start.
    start_offset: Offset,
    size_bytes: usize,
    batches: VecDeque<TailBatch>,
    /// The lowest offset that the leader hasn't sent to every follower yet. Batches from there on stay cached longer
    /// (TAIL-3).
    unsent_from: Option<Offset>,
    budget: TailBudget,
}

impl TailCache {
    pub(crate) fn new(max_bytes: usize, budget: TailBudget, log_end_offset: Offset) -> Self {
        Self {
            max_bytes,
            start_offset: log_end_offset,
            size_bytes: 0,
            batches: VecDeque::new(),
            unsent_from: None,
            budget,
        }
    }

    /// Sets the lowest offset that some follower hasn't been sent yet (TAIL-3).
    pub(crate) fn unsent_from(&mut self, offset: Option<Offset>) {
        self.unsent_from = offset;
    }

    pub(crate) fn budget(&self) -> &TailBudget {
        &self.budget
    }

    pub(crate) fn push(&mut self, base_offset: Offset, next_offset: Offset, bytes: &Bytes) {
        if bytes.len() > self.max_bytes {
            return self.clear(next_offset);
        }
        self.size_bytes += bytes.len();
        self.budget.add(bytes.len());
        self.batches.push_back(TailBatch {
            base_offset,
            next_offset,
            bytes: bytes.clone(),
        });
        while self.is_too_large() && self.drop_oldest() {}
    }

    fn is_too_large(&self) -> bool {
        let oldest_is_unsent = || {
            self.unsent_from
                .is_some_and(|from| self.batches.front().is_some_and(|oldest| oldest.next_offset > from))
        };
        let max_bytes = if self.size_bytes > self.max_bytes && oldest_is_unsent() {
            self.max_bytes.saturating_mul(UNSENT_TIMES)
        } else {
            self.max_bytes
        };
        self.size_bytes > max_bytes || self.budget.is_exceeded()
    }

    /// Drops the oldest cached batch. Returns false when the cache was empty.
    fn drop_oldest(&mut self) -> bool {
        let Some(oldest) = self.batches.pop_front() else {
            return false;
        };
        self.size_bytes -= oldest.bytes.len();
        self.budget.remove(oldest.bytes.len());
        self.start_offset = oldest.next_offset;
        true
    }

    /// Drops all cached batches. Caching continues at `log_end_offset`.
    pub(crate) fn clear(&mut self, log_end_offset: Offset) {
        self.batches = VecDeque::new();
        self.budget.remove(std::mem::take(&mut self.size_bytes));
        self.start_offset = log_end_offset;
    }

    /// Drops the batches below `offset`.
    pub(crate) fn release_below(&mut self, offset: Offset) {
        while self.batches.front().is_some_and(|oldest| oldest.next_offset <= offset) {
            self.drop_oldest();
        }
        if self.batches.is_empty() {
            self.batches = VecDeque::new();
        }
    }

    #[cfg(test)]
    pub(crate) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    /// Reads whole batches from the cache. `None` when the request starts below the first cached offset.
    pub(crate) fn read(&self, request: &ReadRequest) -> Option<ReadOutcome> {
        if request.from < self.start_offset || self.batches.is_empty() {
            return None;
        }
        let first = self.batches.partition_point(|batch| batch.next_offset <= request.from);
        let mut outcome = ReadOutcome::empty(request.from);
        for batch in self.batches.range(first..) {
            let fits = outcome.size_bytes + batch.bytes.len() <= request.max_bytes
                || (request.min_one_batch && outcome.slices.is_empty());
            if batch.next_offset > request.up_to {
                break;
            }
            if !fits {
                outcome.withheld_bytes = batch.bytes.len();
                break;
            }
            if outcome.slices.is_empty() {
                outcome.base_offset = batch.base_offset;
            }
            outcome.size_bytes += batch.bytes.len();
            outcome.next_offset = batch.next_offset;
            outcome.slices.push(batch.bytes.clone());
        }
        Some(outcome)
    }
}

impl Drop for TailCache {
    fn drop(&mut self) {
        self.budget.remove(self.size_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(tail: &mut TailCache, at: i64, bytes: usize) {
        tail.push(Offset(at), Offset(at + 1), &Bytes::from(vec![0; bytes]));
    }

    #[test]
    fn logs_hold_no_more_than_their_budget_together_and_give_back_what_they_held() {
        let budget = TailBudget::new(1_000);
        let tail = || TailCache::new(600, budget.clone(), Offset(0));
        let (mut first, mut second) = (tail(), tail());
        for at in 0..10 {
            push(&mut first, at, 200);
        }
        assert_eq!((first.size_bytes(), budget.used_bytes()), (600, 600));
        for at in 0..10 {
            push(&mut second, at, 200);
            assert!(budget.used_bytes() <= 1_000);
        }
        assert_eq!(second.size_bytes(), 400);
        // Dropped batches aren't read from the tail.
        assert!(second.read(&request(7)).is_none() && second.read(&request(8)).is_some());
        push(&mut second, 10, 500);
        assert_eq!((second.size_bytes(), budget.used_bytes()), (0, 600));
        first.release_below(Offset(9));
        assert_eq!((first.size_bytes(), budget.used_bytes()), (200, 200));
        first.clear(Offset(10));
        push(&mut second, 11, 500);
        assert_eq!(budget.used_bytes(), 500);
        drop(second);
        assert_eq!(budget.used_bytes(), 0);
    }

    #[test]
    fn unsent_batches_stay_longer_but_not_without_limit() {
        let budget = TailBudget::new(10_000);
        let mut tail = TailCache::new(300, budget.clone(), Offset(0));
        // A mirror appends many batches at once.
        tail.unsent_from(Some(Offset(1)));
        for at in 0..5 {
            push(&mut tail, at, 200);
        }
        // Only the first batch was sent.
        assert!(tail.read(&request(0)).is_none() && tail.read(&request(1)).is_some());
        assert_eq!(tail.size_bytes(), 800);
        for at in 5..20 {
            push(&mut tail, at, 200);
        }
        assert_eq!((tail.size_bytes(), budget.used_bytes()), (1_200, 1_200));
        // Once no follower waits for batches, the usual size limit holds again.
        tail.unsent_from(None);
        push(&mut tail, 20, 200);
        assert_eq!((tail.size_bytes(), budget.used_bytes()), (200, 200));
        assert!(tail.read(&request(20)).is_some());
    }

    fn request(from: i64) -> ReadRequest {
        ReadRequest {
            from: Offset(from),
            up_to: Offset(100),
            max_bytes: 1 << 20,
            min_one_batch: true,
        }
    }
}
