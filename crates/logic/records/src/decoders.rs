//! Reserves the memory of a decompression before it begins.
//!
//! A batch doesn't tell how much memory it needs. So the work begins with a small reservation, and begins again with four
//! times as much if that wasn't enough. Half of a reservation is for the codec's window, and a quarter for one record.
//! The rest is for a copy of that record.
//!
//! RECORD-5: a thread has one reservation at a time, and only computes while it has it. So a wait for one is short, and
//! can't deadlock.

use std::fmt::Debug;
use std::sync::Arc;

use crate::BatchError;

/// The first reservation is this multiple of the payload, within [`FIRST_BYTES`].
const FIRST_RATIO: usize = 64;
/// The upper end is enough for zstd's default level, whose window has 2 MiB.
const FIRST_BYTES: std::ops::Range<usize> = (1 << 20)..(4 << 20);

/// The memory that a node has for decompression.
pub trait DecoderMemory: Debug + Send + Sync {
    /// The most that a producer's batch may need.
    fn share_bytes(&self) -> usize;

    /// The most that a stored batch may need. A node with more memory may have accepted it.
    fn most_bytes(&self) -> usize;

    /// Blocks until the bytes are free. Dropping the result returns them.
    fn reserve(self: Arc<Self>, bytes: usize) -> Box<dyn Send>;
}

/// Decompresses within a [`DecoderMemory`].
#[derive(Debug, Clone)]
pub struct Decoders(Option<Arc<dyn DecoderMemory>>);

impl Decoders {
    /// For tools and tests.
    pub const UNLIMITED: Self = Self(None);

    /// Decoders that share `memory`.
    #[must_use]
    pub fn new(memory: Arc<dyn DecoderMemory>) -> Self {
        Self(Some(memory))
    }

    /// See [`DecoderMemory::share_bytes`].
    #[must_use]
    pub fn share_bytes(&self) -> usize {
        self.0.as_ref().map_or(usize::MAX, |memory| memory.share_bytes())
    }

    /// See [`DecoderMemory::most_bytes`].
    #[must_use]
    pub fn most_bytes(&self) -> usize {
        self.0.as_ref().map_or(usize::MAX, |memory| memory.most_bytes())
    }

    /// See [`DecoderMemory::reserve`].
    #[must_use]
    pub fn reserve(&self, bytes: usize) -> Option<Box<dyn Send>> {
        self.0.clone().map(|memory| memory.reserve(bytes))
    }

    /// Repeats `work` with growing reservations of up to `most_bytes`. It gets the size of each.
    ///
    /// # Errors
    /// The last error of `work`.
    pub fn run<T>(
        &self,
        payload: &[u8],
        most_bytes: usize,
        mut work: impl FnMut(usize) -> Result<T, BatchError>,
    ) -> Result<T, BatchError> {
        let mut bytes = first_bytes(payload).min(most_bytes);
        loop {
            let _room = self.reserve(bytes);
            match work(bytes) {
                Err(BatchError::NeedsMemory { .. }) if bytes < most_bytes => bytes = next_bytes(bytes).min(most_bytes),
                result => return result,
            }
        }
    }
}

pub(crate) fn first_bytes(payload: &[u8]) -> usize {
    let bytes = payload.len().saturating_mul(FIRST_RATIO);
    bytes.clamp(FIRST_BYTES.start, FIRST_BYTES.end)
}

pub(crate) fn next_bytes(bytes: usize) -> usize {
    bytes.saturating_mul(4)
}

/// The largest record that a reservation of this size covers.
pub(crate) fn record_bytes(reserved_bytes: usize) -> usize {
    reserved_bytes / 4
}
