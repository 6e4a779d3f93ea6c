//! One memory limit for the newest batches that all logs cache in memory (their tails).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A memory limit for the newest batches that logs cache. Clones share the limit, so it can cover all logs of a
/// process. By default a log has its own budget, without a limit.
#[derive(Debug, Clone)]
pub struct TailBudget {
    max_bytes: Arc<AtomicUsize>,
    used: Arc<AtomicUsize>,
}

impl TailBudget {
    /// Creates a budget that lets its logs cache `max_bytes` of batches in total.
    #[must_use]
    pub fn new(max_bytes: usize) -> Self {
        Self {
            max_bytes: Arc::new(max_bytes.into()),
            used: Arc::default(),
        }
    }

    /// Changes the limit. Logs drop what exceeds it with their next appends.
    pub fn resize(&self, max_bytes: usize) {
        self.max_bytes.store(max_bytes, Ordering::Relaxed);
    }

    /// The total size of the batches cached by all logs that share this budget.
    #[must_use]
    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    pub(crate) fn is_exceeded(&self) -> bool {
        self.used_bytes() > self.max_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.used.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove(&self, bytes: usize) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Default for TailBudget {
    fn default() -> Self {
        Self::new(usize::MAX)
    }
}
