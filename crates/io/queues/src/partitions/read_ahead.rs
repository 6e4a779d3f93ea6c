//! The batches that a share-partition has read from the log, for the next fetches.
//!
//! Members take a few records at a time, often from the same batch. Without this cache, each fetch would read and check
//! the batch again. While this broker leads, only `klamm erase` makes the cache out of date.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use records::BatchHeader;
use replicas::ReadResult;
use share::{AcquiredRange, LogBatch};
use types::Offset;

/// Batches that were delivered are kept up to this size, because their records may be released.
const KEPT_BYTES: usize = 2 << 20;

/// What all share-partitions of a broker have read ahead.
#[derive(Debug, Default)]
pub(super) struct BrokerBytes {
    pub(super) used: AtomicUsize,
    pub(super) max: AtomicUsize,
}

impl BrokerBytes {
    /// Whether each share-partition must drop its batches after a fetch.
    pub(super) fn is_exceeded(&self) -> bool {
        self.used.load(Ordering::Relaxed) > self.max.load(Ordering::Relaxed)
    }
}

/// A batch, and its place in the buffer of a read.
#[derive(Debug)]
struct Cached {
    batch: LogBatch,
    buffer: Bytes,
    position: usize,
    /// The size of all batches that were added before this one.
    bytes_before: usize,
}

/// All batches of the log in a range of offsets.
#[derive(Debug)]
pub(super) struct ReadAhead {
    offsets: Range<Offset>,
    batches: VecDeque<Cached>,
    added_bytes: usize,
    broker_bytes: Arc<BrokerBytes>,
}

impl ReadAhead {
    /// An empty cache. It adds its size to `broker_bytes`.
    pub(super) fn new(broker_bytes: Arc<BrokerBytes>) -> Self {
        Self {
            offsets: Offset::ZERO..Offset::ZERO,
            batches: VecDeque::new(),
            added_bytes: 0,
            broker_bytes,
        }
    }

    /// The first offset from `from` on that isn't cached.
    pub(super) fn end_from(&self, from: Offset) -> Offset {
        if self.offsets.contains(&from) {
            self.offsets.end
        } else {
            from
        }
    }

    /// The size of [`Self::batches_from`].
    pub(super) fn bytes_from(&self, from: Offset) -> usize {
        let first = self.cached_from(from).next();
        first.map_or(0, |first| self.added_bytes.wrapping_sub(first.bytes_before))
    }

    /// The log's batches from the first one that ends above `from`, as far as they are cached.
    pub(super) fn batches_from(&self, from: Offset) -> impl Iterator<Item = &LogBatch> {
        self.cached_from(from).map(|cached| &cached.batch)
    }

    /// Adds the result of a read from this offset. Returns whether the offset is cached now.
    pub(super) fn add(&mut self, from: Offset, read: &ReadResult) -> bool {
        if self.offsets.contains(&from) {
            return true;
        }
        if self.offsets.end != from {
            self.clear();
            self.offsets = from..from;
        }
        let before = self.added_bytes;
        for buffer in &read.records {
            let mut position = 0;
            while let Some(header) = buffer.get(position..).and_then(|rest| BatchHeader::parse(rest).ok()) {
                let batch = LogBatch {
                    offsets: header.base_offset..header.next_offset(),
                    size_bytes: header.size_bytes(),
                    is_aborted: is_aborted(&header, read),
                    is_control: header.is_control(),
                };
                self.offsets.end = batch.offsets.end;
                self.batches.push_back(Cached {
                    batch,
                    buffer: buffer.clone(),
                    position,
                    bytes_before: self.added_bytes,
                });
                position += header.size_bytes();
                self.added_bytes = self.added_bytes.wrapping_add(header.size_bytes());
            }
        }
        let added = self.added_bytes.wrapping_sub(before);
        self.broker_bytes.used.fetch_add(added, Ordering::Relaxed);
        self.offsets.contains(&from)
    }

    /// The batches that have these records, without a copy. Neighbours in one buffer share a slice.
    pub(super) fn slices(&self, acquired: &[AcquiredRange]) -> Vec<Bytes> {
        let mut slices: Vec<(&Bytes, Range<usize>)> = Vec::new();
        let mut taken_end = Offset::ZERO;
        for AcquiredRange { offsets, .. } in acquired.iter() {
            let from = offsets.start.max(taken_end);
            let later = self.cached_from(from);
            for cached in later.take_while(|cached| cached.batch.offsets.start < offsets.end) {
                taken_end = cached.batch.offsets.end;
                let bytes = cached.position..cached.position + cached.batch.size_bytes;
                let follows = |(buffer, last): &&mut (&Bytes, Range<usize>)| {
                    buffer.as_ptr() == cached.buffer.as_ptr() && last.end == bytes.start
                };
                match slices.last_mut().filter(follows) {
                    Some((_, last)) => last.end = bytes.end,
                    None => slices.push((&cached.buffer, bytes)),
                }
            }
        }
        slices.into_iter().map(|(buffer, bytes)| buffer.slice(bytes)).collect()
    }

    /// Drops the batches below the start offset, and as many below `delivered` as the limits require.
    pub(super) fn trim(&mut self, start_offset: Offset, delivered: Offset) {
        if self.broker_bytes.is_exceeded() {
            return self.clear();
        }
        let mut dropped = 0;
        while let Some(first) = self.batches.front() {
            let is_too_much = self.added_bytes.wrapping_sub(first.bytes_before) > KEPT_BYTES;
            let end = first.batch.offsets.end;
            if end > start_offset && !(is_too_much && end <= delivered) {
                break;
            }
            dropped += first.batch.size_bytes;
            self.offsets.start = end;
            self.batches.pop_front();
        }
        self.broker_bytes.used.fetch_sub(dropped, Ordering::Relaxed);
    }

    /// Drops all batches.
    pub(super) fn clear(&mut self) {
        let bytes = self.bytes_from(self.offsets.start);
        self.broker_bytes.used.fetch_sub(bytes, Ordering::Relaxed);
        self.offsets.start = self.offsets.end;
        self.batches = VecDeque::new();
    }

    fn cached_from(&self, from: Offset) -> impl Iterator<Item = &Cached> {
        let first = if self.offsets.contains(&from) {
            self.batches.partition_point(|cached| cached.batch.offsets.end <= from)
        } else {
            self.batches.len()
        };
        self.batches.range(first..)
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Whether the batch has records of an aborted transaction. Only a `read_committed` read lists such transactions.
pub(super) fn is_aborted(header: &BatchHeader, read: &ReadResult) -> bool {
    header.is_transactional()
        && !header.is_control()
        && read.aborted.iter().any(|aborted| {
            aborted.producer_id == header.producer_id
                && (aborted.first_offset..aborted.last_offset).contains(&header.base_offset)
        })
}
