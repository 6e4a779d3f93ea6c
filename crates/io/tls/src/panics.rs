//! Confines a panic to one connection, in code that reads a peer's bytes before the login.
//!
//! A node aborts at any other panic. Its panic hook runs before the stack unwinds, so it asks [`is_contained`].
//! Contained code may read shared state, but must not leave it half changed.

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::task::Poll;

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Contained code has panicked. The caller must close the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the code that reads the peer's bytes panicked")]
pub struct Panicked;

/// Whether this thread is inside [`catch`] or [`contain`] now.
#[must_use]
pub fn is_contained() -> bool {
    IS_CONTAINED.get()
}

/// Runs `work`, and turns its panic into an error.
pub fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Panicked> {
    let was_contained = IS_CONTAINED.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CONTAINED.set(was_contained);
    result.map_err(|_| Panicked)
}

/// Runs `future`, and turns its panic into an error. Tasks that it spawns aren't contained.
///
/// The future is boxed, so that its memory is freed after the login. Unboxed, it would enlarge the connection's task,
/// which lives much longer.
pub fn contain<F: Future>(future: F) -> impl Future<Output = Result<F::Output, Panicked>> {
    let mut future = Box::pin(future);
    poll_fn(move |cx| match catch(|| future.as_mut().poll(cx)) {
        Ok(poll) => poll.map(Ok),
        Err(panicked) => Poll::Ready(Err(panicked)),
    })
}
