//! The requests that wait for the high watermark, sorted by offset.
//!
//! WAIT-1: every waiter is returned once, when the high watermark reaches its offset or when the leader epoch ends.

use std::collections::BTreeMap;

use types::Offset;

/// While at least this many requests are waiting, timed-out ones are removed on every `SWEEP_AT`th insert.
const SWEEP_AT: usize = 1_024;

/// The requests that wait for the high watermark in one leader epoch.
#[derive(Debug)]
pub struct OffsetWaiters<W> {
    by_offset: BTreeMap<(Offset, u64), W>,
    next: u64,
}

impl<W> Default for OffsetWaiters<W> {
    fn default() -> Self {
        Self {
            by_offset: BTreeMap::new(),
            next: 0,
        }
    }
}

impl<W> OffsetWaiters<W> {
    /// Adds a request that waits for the high watermark to reach `end`. The call may also remove earlier waiters that
    /// have timed out, as reported by `gave_up`.
    pub fn insert(&mut self, end: Offset, waiter: W, gave_up: impl Fn(&W) -> bool) {
        if self.by_offset.len() >= SWEEP_AT && self.next.is_multiple_of(SWEEP_AT as u64) {
            // Remove timed-out requests. Otherwise they would accumulate while the high watermark doesn't advance.
            self.by_offset.retain(|_, waiter| !gave_up(waiter));
        }
        self.by_offset.insert((end, self.next), waiter);
        self.next += 1;
    }

    /// Removes and returns the waiters whose offset `high_watermark` has reached. The caller completes them after it
    /// has released the partition's lock.
    pub fn take_reached(&mut self, high_watermark: Offset) -> Vec<W> {
        let mut reached = Vec::new();
        while let Some(first) = self.by_offset.first_entry()
            && first.key().0 <= high_watermark
        {
            reached.push(first.remove());
        }
        reached
    }

    /// Removes and returns all waiters, because the leader epoch has ended.
    pub fn take_all(&mut self) -> Vec<W> {
        std::mem::take(&mut self.by_offset).into_values().collect()
    }

    /// Frees the memory that earlier waiters have left, if none is waiting.
    pub fn release_idle(&mut self) {
        if self.is_empty() {
            self.by_offset = BTreeMap::new();
        }
    }

    /// The number of waiters.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_offset.len()
    }

    /// Whether there is no waiter.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_offset.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_waiters_that_the_high_watermark_has_reached_are_returned() {
        let mut waiters = OffsetWaiters::default();
        for end in [3, 9, 5, 5] {
            waiters.insert(Offset(end), end, |_| false);
        }
        assert_eq!(waiters.take_reached(Offset(2)), [0; 0]);
        assert_eq!(waiters.take_reached(Offset(5)), [3, 5, 5]);
        assert_eq!(waiters.len(), 1);
        assert_eq!(waiters.take_all(), [9]);
        assert!(waiters.is_empty());
    }

    #[test]
    fn waiters_that_gave_up_do_not_accumulate() {
        let mut waiters = OffsetWaiters::default();
        for end in 0..10 * SWEEP_AT as i64 {
            waiters.insert(Offset(end), end, |end| *end > 0);
        }
        assert!(waiters.len() <= SWEEP_AT + 1, "{}", waiters.len());
        assert_eq!(waiters.take_reached(Offset(0)), [0]);
    }
}
