//! The format of Kafka's `<offset>.snapshot` file, which has the producer state before that offset.
//!
//! ```text
//! version i16 = 1 | crc u32: CRC-32C of the rest | count i32 | entry * count                       all big-endian
//! entry (46 bytes): producer id i64 | epoch i16 | last sequence i32 | last offset i64 | offset delta i32
//!                   | timestamp i64 | coordinator epoch i32 | first offset of the open transaction i64
//! ```
//! -1 stands for none.
//!
//! Kafka writes one entry per producer, with its last batch. So after a restart, Kafka refuses retries of up to four
//! earlier batches as out of order. Klamm writes an entry for each retained batch of a producer, oldest first. Kafka
//! can still read such a file. It keeps only each producer's last entry, which is the one that Kafka would have
//! written.
//!
//! While states are shed (PID-4), the first entries have no batch, and their ids are -2 minus the lowest and the highest
//! shed id. No producer has such an id, and earlier releases skip these entries.

use records::NO_SEQUENCE;
use thiserror::Error;
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::{BatchMetadata, ProducerEntry, ProducerStates};

const VERSION: i16 = 1;
const CRC_AT: usize = 2;
const COUNT_AT: usize = 6;
const ENTRIES_AT: usize = 10;
pub(super) const ENTRY_BYTES: usize = 46;

/// The reason for refusing a snapshot file. The caller deletes the file. It then loads an older one, or replays the
/// whole log.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SnapshotError {
    /// The length doesn't match the number of entries.
    #[error("producer snapshot has {0} bytes, which doesn't match its number of entries")]
    Length(usize),
    /// The version isn't supported.
    #[error("producer snapshot has the unsupported version {0}")]
    Version(i16),
    /// The file is damaged.
    #[error("producer snapshot is corrupt: stored crc {stored:08x}, computed crc {computed:08x}")]
    Crc {
        /// The CRC in the file.
        stored: u32,
        /// The CRC of the file's content.
        computed: u32,
    },
}

/// Encodes a snapshot file, with its entries in the order of producer ids.
#[must_use]
pub fn encode_snapshot(states: &ProducerStates) -> Vec<u8> {
    let mut out = Vec::with_capacity(ENTRIES_AT + states.len() * ENTRY_BYTES);
    out.extend(VERSION.to_be_bytes());
    out.extend([0; 4]);
    out.extend([0; 4]);
    for entry in states.shed_entries().iter().chain(states.entries()) {
        encode_entry(&mut out, entry);
    }
    // The count stays far below `i32::MAX`. Each producer has at most five entries, and the node's memory
    // bounds the producers.
    let count = i32::try_from((out.len() - ENTRIES_AT) / ENTRY_BYTES).unwrap_or(i32::MAX);
    out[COUNT_AT..ENTRIES_AT].copy_from_slice(&count.to_be_bytes());
    let crc = types::crc32c(&out[COUNT_AT..]);
    out[CRC_AT..COUNT_AT].copy_from_slice(&crc.to_be_bytes());
    out
}

/// Appends an entry for each of the producer's retained batches, or one without a batch.
pub(super) fn encode_entry(out: &mut Vec<u8>, entry: &ProducerEntry) {
    let mut batches = entry.batches().peekable();
    while let Some(batch) = batches.next().filter(|_| batches.peek().is_some()) {
        encode_row(out, entry, Some(batch), batch.timestamp);
    }
    encode_row(out, entry, entry.last_batch(), entry.last_timestamp);
}

fn encode_row(out: &mut Vec<u8>, entry: &ProducerEntry, batch: Option<&BatchMetadata>, timestamp: TimestampMs) {
    out.extend(entry.producer_id.0.to_be_bytes());
    out.extend(entry.producer_epoch.0.to_be_bytes());
    out.extend(batch.map_or(NO_SEQUENCE, |batch| batch.last_sequence).to_be_bytes());
    out.extend(batch.map_or(-1, |batch| batch.last_offset.0).to_be_bytes());
    out.extend(batch.map_or(0, |batch| batch.offset_delta).to_be_bytes());
    out.extend(timestamp.0.to_be_bytes());
    out.extend(entry.coordinator_epoch.to_be_bytes());
    out.extend(
        entry
            .current_txn_first_offset
            .map_or(-1, |offset| offset.0)
            .to_be_bytes(),
    );
}

/// Decodes a snapshot file, for [`ProducerStates::load`].
///
/// # Errors
/// See [`SnapshotError`].
pub fn decode_snapshot(bytes: &[u8]) -> Result<Vec<ProducerEntry>, SnapshotError> {
    let length = || SnapshotError::Length(bytes.len());
    let version = i16::from_be_bytes(field(bytes, 0).ok_or_else(length)?);
    if version != VERSION {
        return Err(SnapshotError::Version(version));
    }
    let stored = u32::from_be_bytes(field(bytes, CRC_AT).ok_or_else(length)?);
    let computed = types::crc32c(bytes.get(COUNT_AT..).ok_or_else(length)?);
    if stored != computed {
        return Err(SnapshotError::Crc { stored, computed });
    }
    let count =
        usize::try_from(i32::from_be_bytes(field(bytes, COUNT_AT).ok_or_else(length)?)).map_err(|_| length())?;
    let entries = bytes.get(ENTRIES_AT..).ok_or_else(length)?;
    if count.checked_mul(ENTRY_BYTES) != Some(entries.len()) {
        return Err(length());
    }
    let mut decoded: Vec<ProducerEntry> = Vec::new();
    for raw in entries.as_chunks::<ENTRY_BYTES>().0 {
        let row = decode_entry(raw).ok_or_else(length)?;
        match decoded.last_mut() {
            Some(entry) if is_same_producer(entry, &row) => entry.push_row(&row),
            _ => decoded.push(row),
        }
    }
    Ok(decoded)
}

fn is_same_producer(entry: &ProducerEntry, row: &ProducerEntry) -> bool {
    entry.producer_id == row.producer_id && entry.producer_epoch == row.producer_epoch
}

pub(super) fn decode_entry(raw: &[u8]) -> Option<ProducerEntry> {
    let mut entry = ProducerEntry::new(ProducerId(i64::from_be_bytes(field(raw, 0)?)));
    entry.producer_epoch = ProducerEpoch(i16::from_be_bytes(field(raw, 8)?));
    let last_sequence = i32::from_be_bytes(field(raw, 10)?);
    let last_offset = Offset(i64::from_be_bytes(field(raw, 14)?));
    let offset_delta = i32::from_be_bytes(field(raw, 22)?);
    let timestamp = TimestampMs(i64::from_be_bytes(field(raw, 26)?));
    entry.last_timestamp = timestamp;
    entry.coordinator_epoch = i32::from_be_bytes(field(raw, 34)?);
    let first_offset = Offset(i64::from_be_bytes(field(raw, 38)?));
    entry.current_txn_first_offset = (first_offset >= Offset::ZERO).then_some(first_offset);
    if last_offset >= Offset::ZERO {
        entry.push(BatchMetadata {
            last_sequence,
            last_offset,
            offset_delta,
            timestamp,
        });
    }
    Some(entry)
}

pub(super) fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}
