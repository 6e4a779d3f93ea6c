//! The fetches that wait for records of one share-partition, in the order of their arrival.
//!
//! WAITERS-1: a change wakes only the first fetch, because any number of members may wait for one record. A fetch that
//! stops waiting wakes the next one if records are left. A fetch with a minimum size may leave the records where they
//! are, so it doesn't count as the first. With an order of keys, a fetch whose member holds its share is passed over.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::Notify;

/// One waiting fetch.
#[derive(Debug, Clone)]
pub(super) struct Waiter {
    pub(super) wake: Arc<Notify>,
    pub(super) member: Arc<str>,
    /// Whether the fetch takes even a single record.
    pub(super) takes_any: bool,
}

/// The queue of waiting fetches. There is at most one for each session.
#[derive(Debug, Default)]
pub(super) struct Waiters(VecDeque<Waiter>);

impl Waiters {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a fetch at the end. One that waits already keeps its place.
    pub(super) fn add(&mut self, waiter: &Waiter) {
        if !self.0.iter().any(|known| Arc::ptr_eq(&known.wake, &waiter.wake)) {
            self.0.push_back(waiter.clone());
        }
    }

    pub(super) fn remove(&mut self, waiter: &Waiter) {
        self.0.retain(|known| !Arc::ptr_eq(&known.wake, &waiter.wake));
    }

    /// Wakes the fetches up to the first one that takes any record (WAITERS-1).
    pub(super) fn wake_next(&mut self, may_take: impl Fn(&str) -> bool) {
        while let Some(waiter) = self
            .0
            .iter()
            .position(|it| may_take(&it.member))
            .and_then(|at| self.0.remove(at))
        {
            waiter.wake.notify_one();
            if waiter.takes_any {
                return;
            }
        }
    }

    pub(super) fn wake_all(&mut self) {
        self.0.drain(..).for_each(|waiter| waiter.wake.notify_one());
    }
}
