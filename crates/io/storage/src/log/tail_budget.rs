//! One memory limit for the newest batches that all logs cache in memory (their tails).
//!
//! A long tail reserves a little more than it holds. So most of its appends don't change the sum, which all cores share.
//! The sum is never less than the cached bytes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// A tail reserves one KiB ahead for each this many bytes that it holds. It keeps at most twice that when it shrinks.
const BYTES_PER_SPARE_KIB: usize = 32 << 10;

/// A memory limit for the newest batches that logs cache. Clones share the limit, so it can cover all logs of a
/// process. By default a log has its own budget, without a limit.
///
/// Bytes must be removed from the same clone to which they were added.
#[derive(Debug)]
pub struct TailBudget {
    max_bytes: Arc<AtomicUsize>,
    used: Arc<AtomicUsize>,
    own: Mutex<Part>,
}

/// One clone's part of the budget.
#[derive(Debug, Default)]
struct Part {
    held_bytes: usize,
    reserved_bytes: usize,
}

impl TailBudget {
    /// Creates a budget that lets its logs cache `max_bytes` of batches in total.
    #[must_use]
    pub fn new(max_bytes: usize) -> Self {
        Self {
            max_bytes: Arc::new(max_bytes.into()),
            used: Arc::default(),
            own: Mutex::default(),
        }
    }

    /// Changes the limit. Logs drop what exceeds it with their next appends.
    pub fn resize(&self, max_bytes: usize) {
        self.max_bytes.store(max_bytes, Ordering::Relaxed);
    }

    /// The memory that all logs which share this budget have reserved.
    #[must_use]
    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    pub(crate) fn is_exceeded(&self) -> bool {
        self.used_bytes() > self.max_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.change(|held_bytes| held_bytes + bytes);
    }

    pub(crate) fn remove(&self, bytes: usize) {
        self.change(|held_bytes| held_bytes - bytes);
    }

    fn change(&self, change: impl FnOnce(usize) -> usize) {
        let mut own = self.own.lock();
        let held_bytes = change(own.held_bytes);
        own.held_bytes = held_bytes;
        let spare_bytes = (held_bytes / BYTES_PER_SPARE_KIB) << 10;
        if !(held_bytes..=held_bytes + 2 * spare_bytes).contains(&own.reserved_bytes) {
            let before = std::mem::replace(&mut own.reserved_bytes, held_bytes + spare_bytes);
            self.used
                .fetch_add(own.reserved_bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}

impl Clone for TailBudget {
    fn clone(&self) -> Self {
        Self {
            max_bytes: Arc::clone(&self.max_bytes),
            used: Arc::clone(&self.used),
            own: Mutex::default(),
        }
    }
}

impl Default for TailBudget {
    fn default() -> Self {
        Self::new(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_tail_rarely_changes_the_sum_and_never_holds_more_than_it() {
        let all = TailBudget::default();
        let (tail, mut held_bytes, mut changes) = (all.clone(), 0, 0);
        for _ in 0..10_000 {
            let before = all.used_bytes();
            tail.add(1_000);
            held_bytes += 1_000;
            if held_bytes > 1_000_000 {
                tail.remove(1_000);
                held_bytes -= 1_000;
            }
            assert!((held_bytes..=held_bytes + held_bytes / 16).contains(&all.used_bytes()));
            changes += usize::from(all.used_bytes() != before);
        }
        assert!(changes < 200, "{changes}");
        tail.remove(held_bytes);
        assert_eq!(all.used_bytes(), 0);
    }
}
