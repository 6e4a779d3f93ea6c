//! Reads what is left of damaged batches. Only the fields outside the CRC can be restored without another copy.

use bytes::Bytes;
use records::{BATCH_HEADER_BYTES, Batch, BatchHeader, LOG_OVERHEAD_BYTES, MAGIC_V2};
use types::{LeaderEpoch, Offset};

const LENGTH_AT: usize = 8;
const MAGIC_AT: usize = 16;

/// The size of the batch at the start of `bytes`, by its length field alone.
pub(crate) fn declared_size(bytes: &[u8]) -> Option<usize> {
    let length = i32::from_be_bytes(*bytes.get(LENGTH_AT..)?.first_chunk()?);
    let size = usize::try_from(length).ok()? + LOG_OVERHEAD_BYTES;
    (size >= BATCH_HEADER_BYTES).then_some(size)
}

/// Takes all of `bytes` for one batch at `base_offset`, whatever its length, base offset and magic byte say. The CRC
/// isn't checked.
pub(crate) fn as_one_batch(bytes: &[u8], base_offset: Offset) -> Option<Batch> {
    let length = i32::try_from(bytes.len().checked_sub(LOG_OVERHEAD_BYTES)?).ok()?;
    let mut batch = bytes.to_vec();
    *batch.get_mut(MAGIC_AT)? = MAGIC_V2.cast_unsigned();
    batch[..LENGTH_AT].copy_from_slice(&base_offset.0.to_be_bytes());
    batch[LENGTH_AT..LOG_OVERHEAD_BYTES].copy_from_slice(&length.to_be_bytes());
    Some(Batch {
        header: BatchHeader::parse(&batch).ok()?,
        bytes: Bytes::from(batch),
    })
}

/// Restores the batches in `bytes`, if each has the right CRC, and together they have exactly the offsets `from..to`.
pub(crate) fn salvage(
    mut bytes: &[u8],
    (mut from, to): (Offset, Offset),
    epoch_at: impl Fn(Offset) -> Option<LeaderEpoch>,
) -> Option<Vec<Batch>> {
    let mut batches = Vec::new();
    while !bytes.is_empty() {
        let sizes = declared_size(bytes).into_iter().chain([bytes.len()]);
        let mut candidates = sizes.filter_map(|size| as_one_batch(bytes.get(..size)?, from));
        let batch = candidates.find(|batch| batch.check_crc().is_ok())?;
        bytes = bytes.get(batch.bytes.len()..)?;
        let epoch = epoch_at(batch.header.last_offset())?;
        let batch = batch.into_stamped(from, epoch).ok()?;
        from = batch.header.next_offset();
        batches.push(batch);
    }
    (from == to).then_some(batches)
}

/// The number of offsets of the damaged batches at the end of a log, if their headers can be believed. `None` for a batch
/// that was only partly written.
pub(crate) fn span_of_last(bytes: &[u8]) -> Option<i64> {
    let halves = declared_size(bytes).and_then(|size| bytes.split_at_checked(size));
    let of_two = halves.and_then(|(first, second)| Some(span_of_one(first)? + span_of_one(second)?));
    of_two.or_else(|| span_of_one(bytes))
}

fn span_of_one(bytes: &[u8]) -> Option<i64> {
    let batch = as_one_batch(bytes, Offset::ZERO)?;
    let span = i64::from(batch.header.last_offset_delta) + 1;
    let is_whole = declared_size(bytes) == Some(bytes.len()) && i64::from(batch.header.record_count) == span;
    (is_whole || batch.check_crc().is_ok()).then_some(span)
}
