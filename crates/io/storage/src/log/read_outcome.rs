//! The request and the result of a read.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use types::Offset;

/// A read of whole batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadRequest {
    /// The first offset to read. The first batch may start below it.
    pub from: Offset,
    /// The most bytes to return. With `min_one_batch`, the first batch may exceed this limit.
    pub max_bytes: usize,
    /// Exclusive bound: the high watermark, the last stable offset or the log end. A batch that ends above this offset
    /// isn't returned.
    pub up_to: Offset,
    /// Whether to return the first batch even if it is larger than `max_bytes`.
    pub min_one_batch: bool,
}

impl ReadRequest {
    /// A read of `offsets` that returns the first batch even if it is larger than `max_bytes`.
    #[must_use]
    pub fn at_least_one(offsets: Range<Offset>, max_bytes: usize) -> Self {
        Self {
            from: offsets.start,
            max_bytes,
            up_to: offsets.end,
            min_one_batch: true,
        }
    }

    /// Returns the follow-up read, if `outcome` points to a later offset within the wanted range. That happens when
    /// compaction has left no records between the requested offset and the end of its segment.
    #[must_use]
    pub fn continuation(self, outcome: &ReadOutcome) -> Option<Self> {
        let from = outcome.continue_at?;
        (from > self.from && from < self.up_to).then_some(Self { from, ..self })
    }
}

/// Whole batches, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadOutcome {
    /// Each slice holds one or more batches. Batches from memory aren't copied.
    pub slices: Vec<Bytes>,
    /// The total size of the slices, in bytes.
    pub size_bytes: usize,
    /// The size of the next batch if `max_bytes` has left it out, or else 0. That batch isn't checked yet.
    pub withheld_bytes: usize,
    /// The first batch's base offset, or the requested offset if no batch was read.
    pub base_offset: Offset,
    /// The offset after the last batch, or the requested offset if no batch was read.
    pub next_offset: Offset,
    /// The offset at which to read again. It is set when compaction has left no record between the requested offset and
    /// the end of its segment. `Log::read` continues there by itself.
    pub continue_at: Option<Offset>,
}

impl ReadOutcome {
    pub(crate) fn empty(from: Offset) -> Self {
        Self {
            slices: Vec::new(),
            size_bytes: 0,
            withheld_bytes: 0,
            base_offset: from,
            next_offset: from,
            continue_at: None,
        }
    }

    /// Whether the read returned no batch.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slices.is_empty()
    }

    /// All batches in one buffer. They are copied, unless they are already in a single slice.
    #[must_use]
    pub fn into_bytes(self) -> Bytes {
        let mut slices = self.slices.into_iter();
        match (slices.next(), slices.len()) {
            (None, _) => Bytes::new(),
            (Some(only), 0) => only,
            (Some(first), _) => {
                let mut joined = BytesMut::with_capacity(self.size_bytes);
                joined.extend_from_slice(&first);
                slices.for_each(|slice| joined.extend_from_slice(&slice));
                joined.freeze()
            }
        }
    }
}
