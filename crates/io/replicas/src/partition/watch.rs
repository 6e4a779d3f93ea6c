//! Tells readers that a partition has changed: its high watermark, its log start offset or its role.
//!
//! A registration ends when it wakes its reader. A reader registers before it reads, so that it can't miss a change. With a
//! [`Watch`] for each partition, it also learns which ones have changed, and the others stay registered at no cost.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::partition::{Partition, Role};

/// Wakes a reader that waits for changes in one or several partitions.
#[derive(Debug, Clone, Default)]
pub struct ReadWaiter(Arc<Signal>);

#[derive(Debug, Default)]
pub(crate) struct Signal {
    notify: Notify,
    /// The keys of the watches whose partitions have changed.
    changed: Mutex<Vec<u64>>,
}

/// A waiter's interest in one partition. Dropping its last clone ends the registration.
#[derive(Debug, Clone)]
pub struct Watch(Arc<Watched>);

#[derive(Debug)]
pub(crate) struct Watched {
    signal: Arc<Signal>,
    key: u64,
    is_registered: AtomicBool,
}

/// An entry in a partition's list of readers.
#[derive(Debug)]
pub(crate) enum Registration {
    Waiter(Weak<Signal>),
    Watch(Weak<Watched>),
}

impl ReadWaiter {
    /// Waits until one of the partitions changes.
    pub async fn woken(&self) {
        self.0.notify.notified().await;
    }

    /// A watch that wakes this waiter, and adds `key` to [`Self::take_changed`].
    #[must_use]
    pub fn watch(&self, key: u64) -> Watch {
        Watch(Arc::new(Watched {
            signal: Arc::clone(&self.0),
            key,
            is_registered: AtomicBool::new(false),
        }))
    }

    /// The keys of the watches whose partitions have changed since the last call.
    #[must_use]
    pub fn take_changed(&self) -> Vec<u64> {
        std::mem::take(&mut self.0.changed.lock())
    }
}

impl Watch {
    /// The key that [`ReadWaiter::watch`] got.
    #[must_use]
    pub fn key(&self) -> u64 {
        self.0.key
    }

    /// Whether the watch is registered, so that its partition has reported no change since.
    #[must_use]
    pub fn is_registered(&self) -> bool {
        self.0.is_registered.load(Ordering::Acquire)
    }
}

impl Registration {
    pub(super) fn wake(self) {
        match self {
            Self::Waiter(signal) => {
                if let Some(signal) = signal.upgrade() {
                    signal.notify.notify_one();
                }
            }
            Self::Watch(watched) => {
                if let Some(watched) = watched.upgrade() {
                    watched.is_registered.store(false, Ordering::Release);
                    watched.signal.changed.lock().push(watched.key);
                    watched.signal.notify.notify_one();
                }
            }
        }
    }

    fn is_alive(&self) -> bool {
        match self {
            Self::Waiter(signal) => signal.strong_count() > 0,
            Self::Watch(watched) => watched.strong_count() > 0,
        }
    }
}

impl Partition {
    /// Wakes `waiter` at the partition's next change.
    pub fn wake_on_change(&self, waiter: &ReadWaiter) {
        add_reader(
            &mut self.lock().readers,
            Registration::Waiter(Arc::downgrade(&waiter.0)),
        );
    }

    /// Registers `watch` for the partition's next change, unless it is registered. Returns whether it has just registered with a follower.
    pub fn watch(&self, watch: &Watch) -> bool {
        if watch.is_registered() {
            return false;
        }
        let mut state = self.lock();
        // A retired replica never changes again, but a new one may take its place.
        if !state.retired && !watch.0.is_registered.swap(true, Ordering::AcqRel) {
            add_reader(&mut state.readers, Registration::Watch(Arc::downgrade(&watch.0)));
        }
        matches!(state.role, Role::Follower(_))
    }

    /// Wakes all readers, because records have arrived from the bucket.
    pub fn wake_readers(&self) {
        let readers = std::mem::take(&mut self.lock().readers);
        readers.into_iter().for_each(Registration::wake);
    }
}

/// Adds a reader. The entries of finished requests would accumulate on an idle partition, so a full list drops them. It is then at
/// most half full, which keeps the average cost of a call constant.
fn add_reader(readers: &mut Vec<Registration>, reader: Registration) {
    if readers.len() == readers.capacity() {
        readers.retain(Registration::is_alive);
        readers.shrink_to(4 * (readers.len() + 1));
        readers.reserve(readers.len());
    }
    readers.push(reader);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finished_readers_are_dropped_in_few_sweeps() {
        let (waiting, mut readers, mut sweeps) = (Arc::new(Signal::default()), Vec::new(), 0);
        for _ in 0..1_023 {
            add_reader(&mut readers, Registration::Waiter(Arc::downgrade(&waiting)));
        }
        for _ in 0..10_000 {
            let before = readers.len();
            add_reader(&mut readers, Registration::Waiter(Weak::new()));
            sweeps += usize::from(readers.len() <= before);
        }
        assert!((2..=11).contains(&sweeps), "{sweeps} sweeps");
        assert_eq!(Arc::weak_count(&waiting), 1_023);
    }
}
