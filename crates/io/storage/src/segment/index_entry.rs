//! The two kinds of index entries, in Kafka's on-disk format.
//!
//! - Offset index, 8 bytes: the last offset of a batch, relative to the segment's base offset, and the position of the
//!   batch.
//! - Time index, 12 bytes: the largest timestamp so far, and the relative last offset of its batch.
//!
//! In both indexes the keys increase strictly, which allows a binary search. Readers verify an offset index entry against
//! the batch in the `.log` file. A time index entry speaks of all earlier batches, so they verify the file's checksum.

use crate::file_names::{INDEX, TIME_INDEX};

/// An index entry that can be stored in an index file and found by binary search.
pub(crate) trait IndexEntry: Copy + std::fmt::Debug {
    /// The size of one entry on disk, in bytes.
    const BYTES: usize;
    /// The suffix of the index file.
    const SUFFIX: &'static str;
    /// The key by which entries are ordered.
    fn key(self) -> i64;
    fn encode(self, out: &mut Vec<u8>);
    /// Decodes one entry. `None` when `bytes` is too short.
    fn decode(bytes: &[u8]) -> Option<Self>;
}

/// An offset index entry: the batch whose last offset is `base + relative_offset` starts at `position`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffsetEntry {
    pub(crate) relative_offset: i32,
    pub(crate) position: u32,
}

/// A time index entry: no record up to `base + relative_offset` has a timestamp above `timestamp`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp: i64,
    pub(crate) relative_offset: i32,
}

impl IndexEntry for OffsetEntry {
    const BYTES: usize = 8;
    const SUFFIX: &'static str = INDEX;

    fn key(self) -> i64 {
        i64::from(self.relative_offset)
    }

    fn encode(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
        out.extend_from_slice(&self.position.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (relative_offset, rest) = bytes.split_first_chunk::<4>()?;
        let position = rest.first_chunk::<4>()?;
        Some(Self {
            relative_offset: i32::from_be_bytes(*relative_offset),
            position: u32::from_be_bytes(*position),
        })
    }
}

impl IndexEntry for TimeEntry {
    const BYTES: usize = 12;
    const SUFFIX: &'static str = TIME_INDEX;

    fn key(self) -> i64 {
        self.timestamp
    }

    fn encode(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.timestamp.to_be_bytes());
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (timestamp, rest) = bytes.split_first_chunk::<8>()?;
        let relative_offset = rest.first_chunk::<4>()?;
        Some(Self {
            timestamp: i64::from_be_bytes(*timestamp),
            relative_offset: i32::from_be_bytes(*relative_offset),
        })
    }
}
