//! Writes a response, and gives up on a client that doesn't read it.
//!
//! Every response of every API passes here. One that the socket doesn't take at once counts towards the memory for responses.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use futures::future::poll_immediate;
use replicas::{MemoryPool, Pace, Reservation};
use tokio::io::AsyncWrite;
use tokio::time::{Instant, timeout_at};
use wire::{ResponseFrame, write_frame_with};

/// Why a response wasn't written.
pub(super) enum Unwritten {
    Failed(io::Error),
    /// The client has taken longer than `max_idle`, or it is slow and others wait for its memory (POOL-3).
    Stalled,
    /// The response has no reservation, and the pool has no room for it.
    NoMemory {
        bytes: usize,
    },
}

/// `reserved` is what the handler has reserved. `is_in_the_way` says whether others wait for memory of later requests.
pub(super) async fn write<W: AsyncWrite + Unpin>(
    sink: &mut W,
    frame: ResponseFrame,
    reserved: Option<Reservation>,
    pool: &Arc<MemoryPool>,
    max_idle: Duration,
    is_in_the_way: impl Fn() -> bool,
) -> Result<(), Unwritten> {
    let (size_bytes, position, is_paced) = (frame.len(), AtomicUsize::new(0), AtomicBool::new(false));
    let mut writing = pin!(write_frame_with(sink, frame, |bytes| {
        // The first bytes only fill the socket's buffer, so they don't show that the client reads.
        if is_paced.load(Relaxed) {
            position.fetch_add(bytes, Relaxed);
            pool.note_moved(bytes);
        }
    }));
    if let Some(written) = poll_immediate(&mut writing).await {
        return written.map_err(Unwritten::Failed);
    }
    let room = match reserved {
        // A fetch has reserved its records, and isn't dropped for lack of room for its other fields.
        Some(mut room) => {
            room.try_keep(size_bytes.saturating_sub(MemoryPool::FREE_BYTES));
            room
        }
        None => {
            let mut room = pool.reservation();
            room.try_keep(size_bytes)
                .then_some(room)
                .ok_or(Unwritten::NoMemory { bytes: size_bytes })?
        }
    };
    is_paced.store(true, Relaxed);
    let deadline = Instant::now() + max_idle;
    loop {
        let pace = Pace::begin(pool, position.load(Relaxed), size_bytes);
        if let Ok(written) = timeout_at(pace.due.min(deadline), &mut writing).await {
            return written.map_err(Unwritten::Failed);
        }
        let is_slow = pace.is_slow(position.load(Relaxed));
        if pace.due >= deadline || (is_slow && (pace.must_yield(&room) || is_in_the_way())) {
            return Err(Unwritten::Stalled);
        }
    }
}
