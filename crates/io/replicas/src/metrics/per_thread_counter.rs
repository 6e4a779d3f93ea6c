//! A counter for events that happen on all cores. Each thread adds to a cache line of its own, and a scrape sums them.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use crossbeam_utils::CachePadded;
use prometheus_client::metrics::counter::{Atomic, Counter};
use thread_local::ThreadLocal;

/// A counter whose increments don't contend. They return only the calling thread's earlier count.
pub type PerThreadCounter = Counter<u64, PerThreadSum>;

/// The value of a [`PerThreadCounter`]. A thread that ends leaves its count to a later thread.
#[derive(Debug, Default)]
pub struct PerThreadSum(ThreadLocal<CachePadded<AtomicU64>>);

impl Atomic<u64> for PerThreadSum {
    fn inc(&self) -> u64 {
        self.inc_by(1)
    }

    fn inc_by(&self, amount: u64) -> u64 {
        self.0.get_or_default().fetch_add(amount, Relaxed)
    }

    fn get(&self) -> u64 {
        self.0.iter().map(|count| count.load(Relaxed)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counts_of_threads_that_have_ended_stay_in_the_sum() {
        let counter = PerThreadCounter::default();
        for _ in 0..3 {
            std::thread::scope(|scope| {
                for amount in 1..=4 {
                    let counter = &counter;
                    scope.spawn(move || counter.inc_by(amount));
                }
            });
        }
        counter.inc();
        assert_eq!(counter.get(), 31);
    }
}
