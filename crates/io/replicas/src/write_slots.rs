//! Limits how many threads of the async runtime write to logs at a time (WRITER-3).
//!
//! A common counter would move between the cores twice for each append. So each writer takes a slot in a cache line of its
//! own, and a thread first tries the slot that it had last.

use std::cell::Cell;

use crossbeam_utils::CachePadded;
use parking_lot::{Mutex, MutexGuard};

thread_local! {
    static LAST_SLOT: Cell<usize> = const { Cell::new(0) };
}

/// One slot for each thread that may block in a write without handing its tasks to another thread.
#[derive(Debug)]
pub(crate) struct WriteSlots(Box<[CachePadded<Mutex<()>>]>);

impl WriteSlots {
    pub(crate) fn new(count: usize) -> Self {
        Self((0..count).map(|_| CachePadded::default()).collect())
    }

    /// Takes a free slot until the result is dropped. It never waits.
    pub(crate) fn try_take(&self) -> Option<MutexGuard<'_, ()>> {
        let (last, count) = (LAST_SLOT.get(), self.0.len());
        (last..last + count).find_map(|at| {
            let slot = self.0[at % count].try_lock()?;
            LAST_SLOT.set(at % count);
            Some(slot)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writer_finds_any_free_slot_and_no_more() {
        let slots = WriteSlots::new(3);
        let mut taken = Vec::from_iter(std::iter::from_fn(|| slots.try_take()).take(10));
        assert_eq!(taken.len(), 3);
        for _ in 0..3 {
            drop(taken.remove(0));
            taken.push(slots.try_take().unwrap());
            assert!(slots.try_take().is_none());
        }
    }
}
