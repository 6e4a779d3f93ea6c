//! Reads a range of a partition as batches. It holds one response at a time, and the caller fetches the next.

use std::ops::Range;

use records::{AbortedFilter, Batch, BatchError, Batches, Tail, batches};
use wire::messages::fetch_response::PartitionData;

use crate::aborted_in;

/// The batches of a range of offsets.
#[derive(Debug, Default)]
pub struct RangeReader {
    /// The offsets that haven't been read yet.
    pub left: Range<i64>,
    /// Whether compaction has removed one of the offsets so far.
    pub has_gap: bool,
    fetched: Option<Batches>,
    aborted: AbortedFilter,
}

impl RangeReader {
    /// Starts without a response.
    pub fn new(left: Range<i64>) -> Self {
        Self {
            left,
            ..Self::default()
        }
    }

    /// Takes the answer to a fetch from the start of `left`.
    pub fn on_fetched(&mut self, found: PartitionData) {
        self.aborted = AbortedFilter::new(&aborted_in(&found));
        self.fetched = found.records.map(|bytes| batches(&bytes, Tail::MayBeTruncated));
    }

    /// The next batch, with a checked CRC. `None` at the end of the range or of the response.
    pub fn next_batch(&mut self) -> Result<Option<Batch>, BatchError> {
        while !self.left.is_empty()
            && let Some(batch) = self.fetched.as_mut().and_then(Iterator::next).transpose()?
        {
            batch.check_crc()?;
            let header = batch.header;
            if header.next_offset().0 > self.left.start {
                self.has_gap |=
                    header.base_offset.0 > self.left.start || header.record_count <= header.last_offset_delta;
                self.left.start = header.next_offset().0;
                return Ok((header.base_offset.0 < self.left.end).then_some(batch));
            }
        }
        Ok(None)
    }

    /// Whether consumers get the records of the batch that `next_batch` has just returned. Ask for every batch.
    pub fn is_visible(&mut self, batch: &Batch) -> Result<bool, BatchError> {
        Ok(!self.aborted.is_aborted(batch)? && !batch.header.is_control())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use records::{BatchBuilder, EndTransactionMarker, NewRecord};
    use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};
    use wire::messages::fetch_response::AbortedTransaction;

    use super::*;

    fn data(offset: i64, producer: i64) -> Bytes {
        let batch = BatchBuilder::new()
            .producer(ProducerId(producer), ProducerEpoch(0), 0)
            .transactional(true);
        batch
            .base_offset(Offset(offset))
            .with(NewRecord::new(TimestampMs(1), "k", "v"))
            .finish()
            .unwrap()
    }

    fn abort(offset: i64, producer: i64) -> Bytes {
        let marker = EndTransactionMarker {
            committed: false,
            coordinator_epoch: 0,
        };
        let batch = BatchBuilder::end_transaction(ProducerId(producer), ProducerEpoch(0), marker, TimestampMs(1));
        batch.base_offset(Offset(offset)).finish().unwrap()
    }

    fn response(batches: &[Bytes]) -> PartitionData {
        PartitionData::default().with_records(Some(batches.concat().into()))
    }

    fn visible(reader: &mut RangeReader, found: PartitionData) -> Vec<i64> {
        reader.on_fetched(found);
        let mut offsets = Vec::new();
        while let Some(batch) = reader.next_batch().unwrap() {
            offsets.extend(reader.is_visible(&batch).unwrap().then_some(batch.header.base_offset.0));
        }
        offsets
    }

    #[test]
    fn an_abort_hides_only_its_own_transaction() {
        let aborted = AbortedTransaction::default().with_producer_id(wire::messages::ProducerId(7));
        let found = response(&[data(0, 7), data(1, 8), abort(2, 7), data(3, 7)]);
        let found = found.with_aborted_transactions(Some(vec![aborted]));
        assert_eq!(visible(&mut RangeReader::new(0..4), found), [1, 3]);
    }

    #[test]
    fn a_range_continues_at_a_cut_batch_and_ends_in_a_gap() {
        let mut reader = RangeReader::new(1..4);
        let first = response(&[data(0, 7), data(1, 7), data(2, 7).slice(..30)]);
        assert_eq!(visible(&mut reader, first), [1]);
        assert_eq!((reader.left.start, reader.has_gap), (2, false));
        assert_eq!(visible(&mut reader, response(&[data(2, 7), data(5, 7)])), [2]);
        assert!(reader.left.is_empty() && reader.has_gap);
    }
}
