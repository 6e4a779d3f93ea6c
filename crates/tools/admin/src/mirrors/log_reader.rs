//! Reads a range of a partition as batches, or as committed records. It holds one response at a time.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use client::{FETCH_WITH_NAMES, Isolation, aborted_in, fetch_partition, fetch_request, fetched_in, obey_throttle};
use records::{Batch, BatchHeader, Batches, Committed, Records, Tail, batches};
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
    left: Range<i64>,
    isolation: Isolation,
    responses: u64,
    has_gap: bool,
    fetched: Batches,
    /// The response's aborted transactions that haven't begun yet, as first offset and producer. The next is last.
    aborts: Vec<(i64, i64)>,
    /// The producers whose current transaction is aborted.
    aborting: BTreeSet<i64>,
}

impl<'a> BatchReader<'a> {
    /// The range must end at or below the high watermark.
    pub(super) fn new(side: &'a mut Side, place: &'a TopicPartition, range: Range<i64>) -> Self {
        Self {
            side,
            place,
            left: range,
            isolation: Isolation::Uncommitted,
            responses: 0,
            has_gap: false,
            fetched: batches(&Bytes::new(), Tail::MayBeTruncated),
            aborts: Vec::new(),
            aborting: BTreeSet::new(),
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<Batch>> {
        let mut fetches = 0;
        while !self.left.is_empty() {
            let Some(batch) = self.fetched.next() else {
                if fetches == EMPTY_MAX && self.side.may_end_in_gap(&self.place.0).await? {
                    break;
                }
                ensure!(
                    fetches < EMPTY_MAX,
                    "{}: the leader returns no batch for offset {}",
                    subject(self.place),
                    self.left.start
                );
                fetches += usize::from(!self.fetch().await?);
                continue;
            };
            let batch = batch.and_then(|batch| batch.check_crc().map(|()| batch));
            let batch = batch.with_context(|| format!("{}, offset {}", subject(self.place), self.left.start))?;
            if batch.header.next_offset().0 > self.left.start {
                self.has_gap |= batch.header.base_offset.0 > self.left.start
                    || batch.header.record_count <= batch.header.last_offset_delta;
                self.left.start = batch.header.next_offset().0;
                return Ok((batch.header.base_offset.0 < self.left.end).then_some(batch));
            }
        }
        Ok(None)
    }

    /// Returns whether the leader throttles this client. Its response is empty then.
    async fn fetch(&mut self) -> Result<bool> {
        let (offset, isolation) = (self.left.start, self.isolation);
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
        self.aborts = aborted_in(&found);
        self.fetched = batches(&found.records.unwrap_or_default(), Tail::MayBeTruncated);
        self.aborts.sort_unstable_by_key(|abort| Reverse(*abort));
        self.aborting.clear();
        self.responses += 1;
        Ok(false)
    }

    /// Whether consumers get the records of the batch that `next` has just returned.
    fn is_visible(&mut self, batch: &Batch) -> Result<bool> {
        let header = &batch.header;
        while let Some((_, producer)) = self.aborts.pop_if(|(first, _)| *first <= header.last_offset().0) {
            self.aborting.insert(producer);
        }
        if header.is_control() {
            if header.record_count > 0 && batch.end_transaction_marker()?.is_some_and(|marker| !marker.committed) {
                self.aborting.remove(&header.producer_id.0);
            }
            return Ok(false);
        }
        Ok(!header.is_transactional() || !self.aborting.contains(&header.producer_id.0))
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
        self.batches.has_gap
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
            if self.batches.is_visible(&batch)? {
                self.current = Some((batch.header, batch.records()?));
            } else {
                follows_gap |= batch.header.base_offset.0 > self.left.start;
                self.left.start = batch.header.next_offset().0;
            }
        }
    }
}
