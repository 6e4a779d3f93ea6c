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
