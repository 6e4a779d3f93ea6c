//! Checks the batches of a source's answer.
//!
//! - MIR-1: a mirrored batch has the source's bytes, so also its offsets, timestamps, leader epoch and producer id.
//!   Markers and gaps stay. Only `audit` adds a batch: an empty one, for a source that ends in a gap.
//! - MIR-3: `read_committed` gives the same records on both sides, because the log derives its aborted transactions from
//!   the same markers.

use std::ops::Range;

use bytes::Bytes;
use records::{Batch, BatchError, BatchHeader, Tail, batches};
use types::{LeaderEpoch, Offset};

use crate::Problem;

/// The whole batches from offset `from` on. The CRC covers neither offsets nor epochs, so these must ascend, and stay
/// within the source's `end` and `epoch`. A wrong batch after right ones is left for the next answer.
pub(crate) fn checked_batches(
    records: &Bytes,
    from: Offset,
    end: Offset,
    epoch: LeaderEpoch,
) -> Result<Vec<Batch>, Problem> {
    let mut checked: Vec<Batch> = Vec::new();
    for batch in batches(records, Tail::MayBeTruncated) {
        let batch = match batch.and_then(|batch| batch.check_crc().map(|()| batch)) {
            Ok(batch) => batch,
            Err(_) if !checked.is_empty() => break,
            Err(BatchError::UnsupportedMagic(0 | 1)) => return Err(Problem::OldFormat(from)),
            Err(error) => return Err(Problem::Invalid(format!("at offset {from}, {error}"))),
        };
        let header = &batch.header;
        let ascends = match checked.last() {
            Some(last) => {
                last.header.next_offset() <= header.base_offset && last.header.leader_epoch <= header.leader_epoch
            }
            None => from < header.next_offset() && header.leader_epoch.0 >= 0,
        };
        // Either of two neighbours may be the wrong one, so none is taken.
        if !ascends || header.leader_epoch > epoch {
            return Err(misplaced(header));
        }
        if header.next_offset() > end {
            // Kafka reports the high watermark from before its read. The next answer has this batch again.
            let is_newer = !checked.is_empty() || from >= end;
            return if is_newer { Ok(checked) } else { Err(misplaced(header)) };
        }
        checked.push(batch);
    }
    Ok(checked)
}

/// Decides which gaps to believe. A wrong base offset looks like a gap, and would skip records for good.
#[derive(Debug, Clone, Default)]
pub(crate) struct Gaps {
    /// The gap that the last answer had in a topic without compaction. It may have been compacted once.
    doubted: Option<Range<Offset>>,
}

impl Gaps {
    /// Removes the batches that the next answer must confirm.
    pub(crate) fn hold_back(&mut self, mut log_end: Offset, batches: &mut Vec<Batch>, is_compacted: bool) {
        let (count, mut is_believed) = (batches.len(), is_compacted);
        let first_held = batches.iter().enumerate().position(|(at, Batch { header, .. })| {
            let gap = std::mem::replace(&mut log_end, header.next_offset())..header.base_offset;
            if gap.is_empty() {
                return false;
            }
            // Only its successor confirms a batch's place. A very wide gap costs a segment, so an answer brings one.
            let waits = at > 0 && (at + 1 == count || gap.end.0 - gap.start.0 > i32::MAX.into());
            is_believed = is_believed || self.doubted.replace(gap.clone()) == Some(gap);
            waits || !is_believed
        });
        batches.truncate(first_held.unwrap_or(count));
    }
}

/// Leaves the transactional batches after the last marker to the next answer, if the source's log goes on after them.
/// A log that catches up then rarely has an open transaction when compaction overtakes it, which could fail its audit.
pub(crate) fn end_at_marker(batches: &mut Vec<Batch>, source_end: Offset) {
    let is_behind = batches
        .last()
        .is_some_and(|last| last.header.next_offset() < source_end);
    if is_behind && let Some(marker) = batches.iter().rposition(|batch| batch.header.is_control()) {
        let mut later = batches.iter().enumerate().skip(marker + 1);
        let open = later.find(|(_, batch)| batch.header.is_transactional());
        batches.truncate(open.map_or(usize::MAX, |(at, _)| at));
    }
}

pub(crate) fn misplaced(header: &BatchHeader) -> Problem {
    let (offset, epoch) = (header.base_offset, header.leader_epoch);
    Problem::Invalid(format!(
        "a batch with offset {offset} and leader epoch {epoch} is out of order"
    ))
}

/// Whether both headers belong to the same batch. Compaction keeps a batch's offsets, epoch and producer.
pub(crate) fn is_same_batch(own: &BatchHeader, other: &BatchHeader) -> bool {
    let place = |header: &BatchHeader| {
        (
            header.base_offset,
            header.last_offset(),
            header.leader_epoch,
            header.producer_id,
        )
    };
    let is_rewritten = |header: &BatchHeader| lacks_records(header) || header.delete_horizon().is_some();
    own == other || (place(own) == place(other) && (is_rewritten(own) || is_rewritten(other)))
}

/// Whether compaction has removed a record between `log_end` and the end of the batch.
pub(crate) fn follows_gap(log_end: Offset, header: &BatchHeader) -> bool {
    log_end < header.base_offset || lacks_records(header)
}

fn lacks_records(header: &BatchHeader) -> bool {
    header.record_count <= header.last_offset_delta
}
