//! Finds records in manifests, trailers and blocks: by offset, by time and by leader epoch.

use std::ops::Range;

use bytes::Bytes;
use records::{BatchError, Decoders, Tail, batches};
use types::{EpochEnd, LeaderEpoch, Offset, TimestampMs};

use crate::proto::{Aborted, Block, EpochStart, Piece, Trailer};

/// The pieces that end above `from`.
#[must_use]
pub fn pieces_from(pieces: &[Piece], from: Offset) -> &[Piece] {
    let first = pieces.partition_point(|piece| piece.end_offset <= from.0);
    pieces.get(first..).unwrap_or_default()
}

/// The parts of `offsets` that no piece has, although a later piece exists. The leader had lost them before their upload.
pub fn gaps(pieces: &[Piece], offsets: Range<Offset>) -> impl Iterator<Item = Range<Offset>> {
    let pieces = pieces_from(pieces, offsets.start);
    let starts = std::iter::once(offsets.start).chain(pieces.iter().map(|piece| Offset(piece.end_offset)));
    let between = starts
        .zip(pieces)
        .map(move |(start, next)| start..Offset(next.start_offset).min(offsets.end));
    between.filter(|gap| !gap.is_empty())
}

/// The blocks that end above `from`. Each comes with the offsets in which the partition has no other batches.
pub fn blocks_from<'a>(piece: &Piece, trailer: &'a Trailer, from: Offset) -> Vec<(Range<Offset>, &'a Block)> {
    let ends = trailer.blocks.iter().map(|block| block.end_offset);
    let starts = std::iter::once(piece.start_offset).chain(ends);
    let later = starts.zip(&trailer.blocks).filter(|(_, it)| it.end_offset > from.0);
    later
        .map(|(start, block)| (Offset(start)..Offset(block.end_offset), block))
        .collect()
}

/// The aborted transactions that have a record or their marker among `offsets`.
pub fn aborted_within(aborted: &[Aborted], offsets: Range<Offset>) -> impl Iterator<Item = &Aborted> {
    let overlaps = move |it: &&Aborted| it.first_offset < offsets.end.0 && it.last_offset >= offsets.start.0;
    aborted.iter().filter(overlaps)
}

/// The part of a block that a read gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    /// Whole batches.
    pub batches: Bytes,
    /// The offset after them.
    pub next_offset: Offset,
    /// The size of the next batch if the size limit has left it out, or else 0.
    pub withheld_bytes: usize,
}

/// The first batches of a block that have some of `offsets`. With `min_one`, the first one may exceed `max_bytes`.
///
/// # Errors
/// The block doesn't consist of whole batches.
pub fn cut(block: &Bytes, offsets: Range<Offset>, max_bytes: usize, min_one: bool) -> Result<Cut, BatchError> {
    let (mut start, mut size, mut next_offset, mut withheld_bytes) = (0, 0, offsets.start, 0);
    for batch in batches(block, Tail::Whole) {
        let header = batch?.header;
        if header.next_offset() <= offsets.start {
            start += header.size_bytes();
            continue;
        }
        if header.base_offset >= offsets.end {
            break;
        }
        if size + header.size_bytes() > max_bytes && !(min_one && size == 0) {
            withheld_bytes = header.size_bytes();
            break;
        }
        (size, next_offset) = (size + header.size_bytes(), header.next_offset());
    }
    Ok(Cut {
        batches: block.slice(start..start + size),
        next_offset,
        withheld_bytes,
    })
}

/// The timestamp, offset and leader epoch of the first record among `offsets` whose timestamp is at least `time`.
///
/// # Errors
/// A batch can't be decoded.
pub fn find_time(
    block: &Bytes,
    offsets: &Range<Offset>,
    time: TimestampMs,
    decoders: &Decoders,
) -> Result<Option<(TimestampMs, Offset, LeaderEpoch)>, BatchError> {
    for batch in batches(block, Tail::Whole) {
        let batch = batch?;
        let is_older = batch.header.largest_timestamp() < time && !batch.header.understates_timestamps();
        if is_older || batch.header.next_offset() <= offsets.start {
            continue;
        }
        for record in batch.stream(decoders) {
            let record = record?;
            if record.timestamp >= time && offsets.contains(&record.offset) {
                return Ok(Some((record.timestamp, record.offset, batch.header.leader_epoch)));
            }
        }
    }
    Ok(None)
}

/// The leader epoch of the record at `offset`.
#[must_use]
pub fn epoch_at(epochs: &[EpochStart], offset: Offset) -> Option<LeaderEpoch> {
    let found = epochs.iter().rfind(|entry| entry.start_offset <= offset.0)?;
    Some(LeaderEpoch(found.epoch))
}

/// The largest epoch up to `epoch` with its end offset, as a log answers it. `None` if no later epoch is listed.
#[must_use]
pub fn epoch_end(epochs: &[EpochStart], epoch: LeaderEpoch) -> Option<EpochEnd> {
    let (earlier, later) = epochs.split_at(epochs.partition_point(|entry| entry.epoch <= epoch.0));
    Some(EpochEnd {
        epoch: earlier.last().map_or(epoch, |entry| LeaderEpoch(entry.epoch)),
        end_offset: Offset(later.first()?.start_offset),
    })
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, NewRecord};

    use super::*;

    /// Batches of one size at the offsets 10, 12 and 20, with two records each.
    fn block() -> Bytes {
        let batch = |(base, first, second)| {
            let record = |time| NewRecord::new(TimestampMs(time), "k", "v");
            let empty = BatchBuilder::new()
                .base_offset(Offset(base))
                .leader_epoch(LeaderEpoch(3));
            empty.with(record(first)).with(record(second)).finish().unwrap()
        };
        [(10, 5, 9), (12, 7, 8), (20, 30, 31)].map(batch).concat().into()
    }

    #[test]
    fn a_cut_has_whole_batches_within_the_limits() {
        let size = block().len() / 3;
        let taken = |from, to, max_bytes, min_one| {
            let cut = cut(&block(), Offset(from)..Offset(to), max_bytes, min_one).unwrap();
            let bases = batches(&cut.batches, Tail::Whole).map(|batch| batch.unwrap().header.base_offset.0);
            (bases.collect::<Vec<_>>(), cut.next_offset.0, cut.withheld_bytes > 0)
        };
        assert_eq!(taken(11, 99, 3 * size, false), (vec![10, 12, 20], 22, false));
        assert_eq!(taken(11, 99, 3 * size - 1, true), (vec![10, 12], 14, true));
        assert_eq!(taken(12, 20, 3 * size, false), (vec![12], 14, false));
        assert_eq!(taken(15, 99, 1, true), (vec![20], 22, false));
        assert_eq!(taken(15, 99, 1, false), (vec![], 15, true));
        assert!(cut(&block().slice(..size + 5), Offset(12)..Offset(99), size, true).is_err());
    }

    #[test]
    fn a_time_finds_the_first_record_that_is_not_older_or_deleted() {
        let found = |from, time| {
            find_time(
                &block(),
                &(Offset(from)..Offset(21)),
                TimestampMs(time),
                &Decoders::UNLIMITED,
            )
            .unwrap()
        };
        assert_eq!(found(0, 7), Some((TimestampMs(9), Offset(11), LeaderEpoch(3))));
        assert_eq!(found(13, 7), Some((TimestampMs(8), Offset(13), LeaderEpoch(3))));
        assert_eq!(found(0, 31), None);
    }

    #[test]
    fn an_epoch_ends_where_the_next_one_starts() {
        let epochs = [(2, 10), (5, 40)].map(|(epoch, start_offset)| EpochStart { epoch, start_offset });
        let end = |epoch| epoch_end(&epochs, LeaderEpoch(epoch)).map(|end| (end.epoch.0, end.end_offset.0));
        assert_eq!(
            [1, 2, 4, 5].map(end),
            [Some((1, 10)), Some((2, 40)), Some((2, 40)), None]
        );
        let at = |offset| epoch_at(&epochs, Offset(offset)).map(|epoch| epoch.0);
        assert_eq!([9, 39, 40].map(at), [None, Some(2), Some(5)]);
    }
}
