//! Asserts in debug builds that no thread waits for a disk while it holds a log's state lock (UNLOCK-1).

use std::cell::Cell;
use std::marker::PhantomData;

thread_local! {
    /// The number of [`NoDiskCalls`] on this thread.
    static BANS: Cell<usize> = const { Cell::new(0) };
}

/// While this value lives, a call of its thread to a log directory fails an assertion. A release build does nothing.
#[derive(Debug)]
pub struct NoDiskCalls(PhantomData<*const ()>);

impl NoDiskCalls {
    /// Forbids calls to the disk.
    #[inline]
    #[must_use]
    pub fn begin() -> Self {
        if cfg!(debug_assertions) {
            BANS.set(BANS.get() + 1);
        }
        Self(PhantomData)
    }

    #[track_caller]
    pub(crate) fn check() {
        debug_assert!(BANS.get() == 0, "a call to the disk under a partition's lock");
    }
}

impl Drop for NoDiskCalls {
    #[inline]
    fn drop(&mut self) {
        if cfg!(debug_assertions) {
            BANS.set(BANS.get() - 1);
        }
    }
}
