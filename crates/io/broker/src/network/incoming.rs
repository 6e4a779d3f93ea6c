//! Reads the requests of a connection within the node's memory budgets.
//!
//! The reservation of a large request grows with the bytes that have arrived. So a client that only announces a request
//! holds little, and one that waits for memory leaves its bytes in the socket. In a busy pool, a request reserves its whole
//! size instead (POOL-2).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use replicas::{MemoryBudgets, MemoryPool, Pace, Reservation};
use tokio::io::AsyncRead;
use tokio::time::{timeout, timeout_at};
use wire::messages::ApiKey;
use wire::{FrameError, FrameReader, FrameStep};

use crate::apis::ApiFault;

/// What is read without a reservation. Two more bytes ensure that the API key is known by then.
const UNRESERVED_BYTES: usize = MemoryPool::FREE_BYTES + 2;

/// How often a request that waits with memory checks whether its pool has shrunk.
const SHRINK_CHECK: Duration = Duration::from_secs(2);

/// Waits for the rest of a request's memory. POOL-2 holds only for the size `pool_bytes` at which the first part was reserved.
/// In a smaller pool, such parts may wait for each other, so the request gives up.
async fn grown(mut room: Reservation, bytes: usize, pool: Arc<MemoryPool>, pool_bytes: usize) -> Option<Reservation> {
    let holds_memory = !room.is_free();
    {
        let mut growing = pin!(room.grow(bytes));
        while timeout(SHRINK_CHECK, &mut growing).await.is_err() {
            if holds_memory && pool.size_bytes() < pool_bytes {
                return None;
            }
        }
    }
    Some(room)
}

/// A whole request.
pub(super) struct Received {
    pub(super) frame: Bytes,
    /// The memory of a large request.
    pub(super) room: Option<Reservation>,
}

/// Why there is no further request.
pub(super) enum NoRequest {
    Closed,
    /// Others wait for the memory of a request that hardly advances (POOL-3).
    TooSlow,
    /// The request can never fit into its pool.
    TooLarge(ApiFault),
    Frame(FrameError),
}

/// The request that is on its way.
pub(super) struct Incoming {
    pub(super) reader: FrameReader,
    room: Option<Reservation>,
    /// Takes the place of `room` while that waits for more.
    growing: Option<BoxFuture<'static, Option<Reservation>>>,
    pace: Option<Pace>,
    request_max_bytes: usize,
    frame_bytes: usize,
    /// The size of the pool at the request's first reservation.
    pool_bytes: usize,
    /// The bytes of the frame that its pool knows to have moved.
    noted_bytes: usize,
}

impl Incoming {
    pub(super) fn new(request_max_bytes: usize) -> Self {
        Self {
            reader: FrameReader::new(request_max_bytes),
            room: None,
            growing: None,
            pace: None,
            request_max_bytes,
            frame_bytes: 0,
            pool_bytes: 0,
            noted_bytes: 0,
        }
    }

    /// Whether a request has memory, or a place in the queue for it.
    pub(super) fn holds_memory(&self) -> bool {
        self.room.is_some() || self.growing.is_some()
    }

    /// Waits for the next request. Cancel-safe.
    pub(super) async fn next<R: AsyncRead + Unpin>(
        &mut self,
        source: &mut R,
        memory: &MemoryBudgets,
    ) -> Result<Received, NoRequest> {
        loop {
            if let Some(growing) = &mut self.growing {
                let grown = growing.await;
                // The wait wasn't the client's fault.
                (self.growing, self.pace) = (None, None);
                self.room = Some(grown.ok_or(NoRequest::TooSlow)?);
            }
            match self.step(source).await? {
                FrameStep::Whole(frame) => {
                    (self.pace, self.noted_bytes) = (None, 0);
                    return Ok(Received {
                        frame,
                        room: self.room.take(),
                    });
                }
                FrameStep::Closed => return Err(NoRequest::Closed),
                FrameStep::Needs { bytes, frame_bytes } => {
                    self.frame_bytes = frame_bytes;
                    let pool = if is(ApiKey::Produce, self.reader.begun()) {
                        &memory.produce_requests
                    } else {
                        &memory.other_requests
                    };
                    let most = pool.request_bytes_max().min(self.request_max_bytes);
                    if frame_bytes > most {
                        let bytes = frame_bytes;
                        return Err(NoRequest::TooLarge(ApiFault::TooLarge { bytes, most }));
                    }
                    if self.room.is_none() {
                        self.pool_bytes = pool.size_bytes();
                    }
                    let mut room = self.room.take().unwrap_or_else(|| pool.reservation());
                    let before = room.bytes();
                    if room.try_grow(bytes) && (bytes >= frame_bytes || pool.unused_bytes() >= most) {
                        self.room = Some(room);
                        continue;
                    }
                    room.shrink(before);
                    if room.try_grow(frame_bytes) {
                        self.room = Some(room);
                    } else {
                        let grown = grown(room, frame_bytes, Arc::clone(pool), self.pool_bytes);
                        self.growing = Some(Box::pin(grown));
                    }
                }
            }
        }
    }

    /// Reads as far as the reservation allows.
    async fn step<R: AsyncRead + Unpin>(&mut self, source: &mut R) -> Result<FrameStep, NoRequest> {
        let Some(room) = &self.room else {
            return self
                .reader
                .next_within(source, UNRESERVED_BYTES)
                .await
                .map_err(NoRequest::Frame);
        };
        loop {
            let begin = || Pace::begin(room.pool(), self.reader.begun().len(), self.frame_bytes);
            let pace = *self.pace.get_or_insert_with(begin);
            let step = timeout_at(pace.due, self.reader.next_within(source, room.bytes())).await;
            let position = match &step {
                Ok(Ok(FrameStep::Whole(frame))) => frame.len(),
                _ => self.reader.begun().len(),
            };
            if step.is_err() && pace.is_slow(position) && pace.must_yield(room) {
                return Err(NoRequest::TooSlow);
            }
            room.pool()
                .note_moved(position - std::mem::replace(&mut self.noted_bytes, position));
            match step {
                Ok(step) => return step.map_err(NoRequest::Frame),
                Err(_) => self.pace = None,
            }
        }
    }
}

/// Whether a request is for this API. Its first two bytes are the API key.
pub(super) fn is(api: ApiKey, frame: &[u8]) -> bool {
    frame
        .first_chunk::<2>()
        .is_some_and(|key| i16::from_be_bytes(*key) == api as i16)
}
