//! Reads a range of a partition as batches, or as committed records. It holds one response at a time.

use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use client::{FETCH_WITH_NAMES, Isolation, RangeReader, fetch_partition, fetch_request, fetched_in, obey_throttle};
use records::{Batch, BatchHeader, Committed, Records};
use types::ErrorCode;

use super::side::{Side, subject};
use crate::error_advice::accepted;
use crate::groups::TopicPartition;

/// The size of a response. A larger batch comes alone.
const FETCH_BYTES: i32 = 4 << 20;
/// The empty responses in a row after which reading fails, if the leader neither lags nor throttles.
const EMPTY_MAX: usize = 10;

/// The batches of a range of offsets.
#[derive(Debug)]
pub(super) struct BatchReader<'a> {
    side: &'a mut Side,
    place: &'a TopicPartition,
    range: RangeReader,
    isolation: Isolation,
    responses: u64,
}

impl<'a> BatchReader<'a> {
    /// The range must end at or below the high watermark.
    pub(super) fn new(side: &'a mut Side, place: &'a TopicPartition, range: Range<i64>) -> Self {
        Self {
            side,
            place,
            range: RangeReader::new(range),
            isolation: Isolation::Uncommitted,
            responses: 0,
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<Batch>> {
        let mut fetches = 0;
        loop {
            let offset = self.range.left.start;
            let batch = self.range.next_batch();
            let batch = batch.with_context(|| format!("{}, offset {offset}", subject(self.place)))?;
            if batch.is_some() || self.range.left.is_empty() {
                return Ok(batch);
            }
            if fetches == EMPTY_MAX && self.side.may_end_in_gap(&self.place.0).await? {
                return Ok(None);
            }
            ensure!(
                fetches < EMPTY_MAX,
                "{}: the leader returns no batch for offset {offset}",
                subject(self.place)
            );
            fetches += usize::from(!self.fetch().await?);
        }
    }

    /// Returns whether the leader throttles this client. Its response is empty then.
    async fn fetch(&mut self) -> Result<bool> {
        let (offset, isolation) = (self.range.left.start, self.isolation);
        let partition = fetch_partition(self.place.1, offset, FETCH_BYTES);
        let request = fetch_request(&self.place.0, vec![partition], isolation)
            .with_min_bytes(1)
            .with_max_wait_ms(self.side.timeout_ms.min(500));
        let answer = self.side.at_leader(self.place, async |brokers, leader| {
            let response = brokers.call_up_to(leader, &request, FETCH_WITH_NAMES).await?;
            accepted("reading", response.error_code, None)?;
            if obey_throttle(&response, brokers.timeout()).await {
                return Ok(None);
            }
            let found = fetched_in(response).next();
            let found = found.context("the response lacks the partition")?;
            accepted("reading", found.error_code, None)?;
            // A new leader may not show yet what the old one has shown.
            let visible = match isolation {
                Isolation::Committed => found.last_stable_offset,
                Isolation::Uncommitted => found.high_watermark,
            };
            if visible <= offset {
                accepted("reading", ErrorCode::OffsetNotAvailable.code(), None)?;
            }
            Ok(Some(found))
        });
        let Some(found) = answer.await? else { return Ok(true) };
        self.range.on_fetched(found);
        self.responses += 1;
        Ok(false)
    }
}

/// The records of a range of offsets that a `read_committed` consumer gets.
#[derive(Debug)]
pub(super) struct RecordReader<'a> {
    batches: BatchReader<'a>,
    current: Option<(BatchHeader, Records)>,
    left: Range<i64>,
}

impl<'a> RecordReader<'a> {
    /// The range must end at or below the last stable offset.
    pub(super) fn new(side: &'a mut Side, place: &'a TopicPartition, range: Range<i64>) -> Self {
        Self {
            batches: BatchReader {
                isolation: Isolation::Committed,
                ..BatchReader::new(side, place, range.clone())
            },
            current: None,
            left: range,
        }
    }

    /// Whether compaction has removed one of the offsets so far.
    pub(super) fn has_met_gap(&self) -> bool {
        self.batches.range.has_gap
    }

    /// The number of responses so far.
    pub(super) fn responses(&self) -> u64 {
        self.batches.responses
    }

    pub(super) async fn next(&mut self) -> Result<Option<Committed>> {
        let mut follows_gap = false;
        loop {
            if let Some((header, records)) = &mut self.current {
                for record in records {
                    let record = record?;
                    if self.left.contains(&record.offset.0) {
                        follows_gap |= record.offset.0 > self.left.start;
                        self.left.start = record.offset.0 + 1;
                        return Ok(Some(Committed {
                            record,
                            header: *header,
                            follows_gap,
                        }));
                    }
                }
            }
            let Some(batch) = self.batches.next().await? else {
                return Ok(None);
            };
            if self.batches.range.is_visible(&batch)? {
                self.current = Some((batch.header, batch.records()?));
            } else {
                follows_gap |= batch.header.base_offset.0 > self.left.start;
                self.left.start = batch.header.next_offset().0;
            }
        }
    }
}
