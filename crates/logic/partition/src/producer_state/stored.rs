//! The format of a `.producers` file, which has the states of idle producers that a replica has moved out of memory (PID-4).
//!
//! ```text
//! header (44 bytes): lowest id i64 | highest id i64 | start offset i64 | last write i64 | rows u64 | crc u32
//! row (58 bytes):    an entry as in a snapshot | last write i64 | crc u32                           all big-endian
//! ```
//! The rows are sorted by producer id, and a producer has one for each retained batch. Each has its own CRC-32C, so that
//! a binary search can trust the few rows that it reads.

use std::cmp::Reverse;

use types::{Offset, ProducerId, TimestampMs};

use super::ProducerEntry;
use super::snapshot::{ENTRY_BYTES, decode_entry, encode_entry, field};

const CRC_BYTES: usize = 4;

/// A producer's state on disk, or one row of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredProducer {
    /// The state. It has no open transaction.
    pub entry: ProducerEntry,
    /// When the producer last wrote, by this replica's clock.
    pub seen: TimestampMs,
}

/// What a file has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredHeader {
    /// The first producer id.
    pub lowest_id: ProducerId,
    /// The last producer id.
    pub highest_id: ProducerId,
    /// No producer's last batch ends below this offset.
    pub start: Offset,
    /// The last write of any producer.
    pub seen: TimestampMs,
    /// The number of rows.
    pub rows: u64,
}

impl StoredProducer {
    /// The size of a row.
    pub const ROW_BYTES: usize = ENTRY_BYTES + 8 + CRC_BYTES;

    /// Appends the producer's rows to `out`, and adds them to the file's header.
    pub fn encode(&self, header: &mut StoredHeader, out: &mut Vec<u8>) {
        let mut entries = Vec::new();
        encode_entry(&mut entries, &self.entry);
        for entry in entries.as_chunks::<ENTRY_BYTES>().0 {
            let start = out.len();
            out.extend(entry);
            out.extend(self.seen.0.to_be_bytes());
            seal(out, start);
            header.rows += 1;
        }
        header.lowest_id = header.lowest_id.min(self.entry.producer_id);
        header.highest_id = header.highest_id.max(self.entry.producer_id);
        header.seen = header.seen.max(self.seen);
        if let Some(last) = self.entry.last_batch() {
            header.start = header.start.min(last.last_offset);
        }
    }

    /// Decodes one row. `None` if it is damaged.
    #[must_use]
    pub fn decode(row: &[u8]) -> Option<Self> {
        let row = unseal(row)?;
        Some(Self {
            entry: decode_entry(row)?,
            seen: TimestampMs(i64::from_be_bytes(field(row, ENTRY_BYTES)?)),
        })
    }

    /// The offset after the last batch, or 0 if there is none.
    #[must_use]
    pub fn end(&self) -> Offset {
        let last = self.entry.last_batch();
        last.map_or(Offset::ZERO, |last| last.last_offset.next())
    }

    /// One producer's state from its rows. Their order doesn't matter, because a replay may store an old state again.
    #[must_use]
    pub fn combine(mut rows: Vec<Self>) -> Option<Self> {
        rows.sort_by_key(|row| Reverse((row.entry.producer_epoch, row.end())));
        rows.into_iter().reduce(|mut newest, row| {
            newest.entry.add_earlier(&row.entry);
            newest.seen = newest.seen.max(row.seen);
            newest
        })
    }
}

impl StoredHeader {
    /// The size of the header.
    pub const BYTES: usize = 5 * 8 + CRC_BYTES;
    /// The header of a file without rows.
    pub const EMPTY: Self = Self {
        lowest_id: ProducerId(i64::MAX),
        highest_id: ProducerId(-1),
        start: Offset(i64::MAX),
        seen: TimestampMs(i64::MIN),
        rows: 0,
    };

    /// Whether the file may have this producer. Ids are allocated in increasing order, so this rules out most new ones.
    #[must_use]
    pub fn may_have(&self, id: ProducerId) -> bool {
        (self.lowest_id..=self.highest_id).contains(&id)
    }

    /// The header's bytes.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let rows = self.rows.cast_signed();
        let fields = [self.lowest_id.0, self.highest_id.0, self.start.0, self.seen.0, rows];
        let mut out = Vec::from_iter(fields.into_iter().flat_map(i64::to_be_bytes));
        seal(&mut out, 0);
        out
    }

    /// `None` if the header is damaged.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes = unseal(bytes)?;
        let number = |index: usize| field(bytes, index * 8).map(i64::from_be_bytes);
        Some(Self {
            lowest_id: ProducerId(number(0)?),
            highest_id: ProducerId(number(1)?),
            start: Offset(number(2)?),
            seen: TimestampMs(number(3)?),
            rows: u64::try_from(number(4)?).ok()?,
        })
    }
}

/// Appends the CRC of the bytes from `start` on.
fn seal(out: &mut Vec<u8>, start: usize) {
    let crc = types::crc32c(out.get(start..).unwrap_or_default());
    out.extend(crc.to_be_bytes());
}

fn unseal(bytes: &[u8]) -> Option<&[u8]> {
    let (content, crc) = bytes.split_last_chunk::<CRC_BYTES>()?;
    (types::crc32c(content) == u32::from_be_bytes(*crc)).then_some(content)
}
