//! How much a reader takes of the console's memory. A small node reads in smaller steps, and skips the largest batches.
//!
//! A reader holds a room for its rows, then one for each round of Fetches, then one for each scan.

use http_server::{HttpMemory, Purpose, Room};
use records::{Batch, BatchError, Records};

/// The size to which one batch may decompress with enough memory.
const BATCH_BYTES_MAX: usize = 64 << 20;
/// A scan's room has this multiple of its batch. The rest is for the codec's window, and then for decoded values.
const SCAN_FACTOR: usize = 2;
/// The memory of a row with its excerpts.
pub(super) const ROW_BYTES: usize = 2 << 10;

/// The bytes that one round of Fetches may ask for.
pub(super) fn round_bytes(memory: &HttpMemory) -> usize {
    memory.bytes_max(Purpose::Fetched) / 5
}

/// The rows that one reader may have waiting.
pub(super) fn waiting_rows(memory: &HttpMemory) -> usize {
    memory.bytes_max(Purpose::Rows) / 12 / ROW_BYTES
}

/// The room with which a scan starts. All scanners together can have it.
pub(super) fn scan_bytes(memory: &HttpMemory) -> usize {
    SCAN_FACTOR * BATCH_BYTES_MAX.min(memory.size_bytes() / 16)
}

/// Why a batch has no records.
#[derive(Debug)]
pub(super) enum Unopened {
    /// The room couldn't grow now.
    Crowded,
    /// It never fits. So many bytes were decompressed in vain.
    TooLarge {
        bytes: usize,
        reason: String,
    },
    Damaged(BatchError),
}

/// The records of a batch whose CRC is right. For a large batch, the room grows to half of the memory.
pub(super) fn records_in(room: &Room, batch: &Batch) -> Result<Records, Unopened> {
    batch.check_crc().map_err(Unopened::Damaged)?;
    let bytes_max = BATCH_BYTES_MAX.min(room.memory().size_bytes() / 2 / SCAN_FACTOR);
    loop {
        let bytes = bytes_max.min(room.bytes() / SCAN_FACTOR);
        match batch.records_within(bytes) {
            Err(BatchError::DecompressedTooLarge { .. }) if bytes < bytes_max => {
                if !room.try_grow(SCAN_FACTOR * bytes_max) {
                    return Err(Unopened::Crowded);
                }
            }
            Err(error @ BatchError::DecompressedTooLarge { .. }) => {
                let reason = match bytes {
                    BATCH_BYTES_MAX => error.to_string(),
                    _ => format!("{error}. For larger batches, {}", room.memory().advice()),
                };
                return Err(Unopened::TooLarge { bytes, reason });
            }
            other => return other.map_err(Unopened::Damaged),
        }
    }
}
