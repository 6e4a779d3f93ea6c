//! Writes a response, and gives up on a client that doesn't read it.
//!
//! Every response of every API passes here. One that the socket doesn't take at once counts towards the memory for responses.
//! Deferred records are read here, each piece just before its write.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join, poll_immediate};
use replicas::{DeferredRecords, MemoryPool, Pace, ReadError, Reservation};
use tokio::io::AsyncWrite;
use tokio::time::{Instant, timeout_at};
use wire::{ResponseFrame, write_frame_with};

/// Why a response wasn't written.
#[derive(Debug)]
pub(crate) enum Unwritten {
    Failed(io::Error),
    /// Deferred records can't be read (DEFER-3).
    Unreadable(ReadError),
    /// The client has taken longer than `max_idle`, or it is slow and others wait for its memory (POOL-3).
    Stalled,
    /// The response has no reservation, and the pool has no room for it.
    NoMemory {
        bytes: usize,
    },
}

/// `reserved` is what the handler has reserved. `is_in_the_way` says whether others wait for memory of later requests.
pub(crate) async fn write<W: AsyncWrite + Unpin>(
    sink: &mut W,
    frame: ResponseFrame,
    deferred: Vec<DeferredRecords>,
    reserved: Option<Reservation>,
    pool: &Arc<MemoryPool>,
    max_idle: Duration,
    is_in_the_way: impl Fn() -> bool,
) -> Result<(), Unwritten> {
    let memory_bytes = frame.len() + deferred.iter().map(DeferredRecords::memory_bytes).max().unwrap_or(0);
    let size_bytes = frame.len() + deferred.iter().map(DeferredRecords::size_bytes).sum::<usize>();
    let (position, is_paced) = (AtomicUsize::new(0), AtomicBool::new(false));
    let on_written = |bytes| {
        // The first bytes only fill the socket's buffer, so they don't show that the client reads.
        if is_paced.load(Relaxed) {
            position.fetch_add(bytes, Relaxed);
            pool.note_moved(bytes);
        }
    };
    // Odd while the response waits for the disk instead of the client.
    let switches = AtomicUsize::new(0);
    let on_switch = || {
        switches.fetch_add(1, Relaxed);
    };
    let mut writing = pin!(async {
        if deferred.is_empty() {
            write_frame_with(sink, frame, on_written)
                .await
                .map_err(Unwritten::Failed)
        } else {
            // Boxed, so that other connections keep a small future.
            Box::pin(write_with_deferred(sink, frame, deferred, on_written, on_switch)).await
        }
    });
    if let Some(written) = poll_immediate(&mut writing).await {
        return written;
    }
    let room = match reserved {
        // A fetch has reserved its records, and isn't dropped for lack of room for its other fields.
        Some(mut room) => {
            room.try_keep(memory_bytes.saturating_sub(MemoryPool::FREE_BYTES));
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
        let (pace, switched) = (
            Pace::begin(pool, position.load(Relaxed), size_bytes),
            switches.load(Relaxed),
        );
        if let Ok(written) = timeout_at(pace.due.min(deadline), &mut writing).await {
            return written;
        }
        let awaits_client = switched.is_multiple_of(2) && switches.load(Relaxed) == switched;
        let is_slow = awaits_client && pace.is_slow(position.load(Relaxed));
        if pace.due >= deadline || (is_slow && (pace.must_yield(&room) || is_in_the_way())) {
            return Err(Unwritten::Stalled);
        }
    }
}

/// Writes a frame with `deferred` in its places. The fields around a place go out together with a piece.
/// `on_switch` is called when it turns to the log, and when it turns to the sink again.
pub(crate) async fn write_with_deferred<W: AsyncWrite + Unpin>(
    sink: &mut W,
    frame: ResponseFrame,
    deferred: Vec<DeferredRecords>,
    on_written: impl Fn(usize) + Copy,
    on_switch: impl Fn(),
) -> Result<(), Unwritten> {
    let mut rest = frame.chunks.into_iter();
    let mut until_place = move || Vec::from_iter(rest.by_ref().take_while(|chunk: &Bytes| !chunk.is_empty()));
    let mut chunks = until_place();
    on_switch();
    for mut records in deferred {
        while records.size_bytes() > 0 {
            chunks.push(records.next_piece().await.map_err(Unwritten::Unreadable)?);
            if records.size_bytes() == 0 {
                chunks.extend(until_place());
            }
            let chunks = std::mem::take(&mut chunks);
            let writing = async {
                on_switch();
                let written = write_frame_with(sink, ResponseFrame { chunks }, on_written).await;
                on_switch();
                written
            };
            let ((), written) = join(records.read_ahead(), writing).await;
            written.map_err(Unwritten::Failed)?;
            // Small requests don't wait behind a whole response, and the readers of one backlog stay close to each other.
            tokio::task::yield_now().await;
        }
    }
    Ok(())
}
