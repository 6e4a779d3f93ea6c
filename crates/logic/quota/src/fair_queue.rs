//! A queue whose waiters share a resource evenly, whatever the size of their requests.
//!
//! The queue counts how much of the resource each waiter has got so far. A new waiter stands at that amount plus its own
//! cost (fair queueing). So a small request passes many large ones, and each large one still reaches the front.

use std::collections::BTreeMap;

/// The waiters for one resource. A cost has the resource's unit, such as bytes or nanoseconds.
#[derive(Debug)]
pub struct FairQueue<T> {
    waiting: BTreeMap<Position, T>,
    /// The `amount` of the last waiter that has left the front.
    served: u64,
    arrivals: u64,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    amount: u64,
    arrival: u64,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            waiting: BTreeMap::new(),
            served: 0,
            arrivals: 0,
        }
    }
}

impl<T> FairQueue<T> {
    /// Adds a waiter.
    pub fn push(&mut self, cost: u64, waiter: T) {
        self.arrivals += 1;
        let position = Position {
            amount: self.served + cost,
            arrival: self.arrivals,
        };
        self.waiting.insert(position, waiter);
    }

    /// Takes the waiter at the front.
    pub fn pop(&mut self) -> Option<T> {
        let (position, waiter) = self.waiting.pop_first()?;
        self.served = position.amount;
        Some(waiter)
    }

    /// Removes the waiters that have given up. It looks only before every 1,024th arrival, so call it before each.
    pub fn sweep(&mut self, has_gone: impl Fn(&T) -> bool) {
        if (self.arrivals + 1).is_multiple_of(1_024) {
            self.waiting.retain(|_, waiter| !has_gone(waiter));
        }
    }

    /// The number of waiters.
    #[must_use]
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Whether nothing waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}
