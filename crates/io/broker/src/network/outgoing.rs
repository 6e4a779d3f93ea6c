//! Writes a response, and gives up on a client that doesn't read it.

use std::io;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use futures::future::poll_immediate;
use replicas::{MemoryPool, Pace};
use tokio::io::AsyncWrite;
use tokio::time::{Instant, timeout_at};
use wire::{ResponseFrame, write_frame_with};

/// Returns `None` if the client takes longer than `max_idle`, or if it is slow and `must_yield` its memory (POOL-3).
pub(super) async fn write<W: AsyncWrite + Unpin>(
    sink: &mut W,
    frame: ResponseFrame,
    pool: &MemoryPool,
    max_idle: Duration,
    must_yield: impl Fn(&Pace) -> bool,
) -> Option<io::Result<()>> {
    let (size_bytes, position, is_paced) = (frame.len(), AtomicUsize::new(0), AtomicBool::new(false));
    let mut writing = pin!(write_frame_with(sink, frame, |bytes| {
        // The first bytes only fill the socket's buffer, so they don't show that the client reads.
        if is_paced.load(Relaxed) {
            position.fetch_add(bytes, Relaxed);
            pool.note_moved(bytes);
        }
    }));
    if let Some(written) = poll_immediate(&mut writing).await {
        return Some(written);
    }
    is_paced.store(true, Relaxed);
    let deadline = Instant::now() + max_idle;
    loop {
        let pace = Pace::begin(pool, position.load(Relaxed), size_bytes);
        if let Ok(written) = timeout_at(pace.due.min(deadline), &mut writing).await {
            return Some(written);
        }
        if pace.due >= deadline || (pace.is_slow(position.load(Relaxed)) && must_yield(&pace)) {
            return None;
        }
    }
}
