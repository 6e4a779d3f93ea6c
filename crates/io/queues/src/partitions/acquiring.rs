//! Reads the batches that a member is about to get, and acquires their records.
//!
//! Reading comes first and changes nothing, so a read that fails or waits for the disk locks no record. Reads take
//! Fetch's path, which checks each batch (promise HEAL).

use bytes::Bytes;
use partition::{IsolationLevel, ReadView};
use replicas::{KafkaError, Partition, ReadRequest, ReadResult};
use share::{AcquireRequest, AcquiredRange, SharePartition};
use types::{ErrorCode, Offset};

use super::led_partition::{LedPartition, LedState};
use super::read_ahead::ReadAhead;

/// The size of a fetch's first read. Each further read doubles the total.
pub(super) const READ_BYTES: usize = 256 << 10;
/// The size of the largest read. It limits what is read in vain.
const READ_BYTES_MAX: usize = 4 << 20;

/// What a share-partition has for a fetch.
#[derive(Debug)]
pub(super) enum Supply<T> {
    /// It isn't loaded yet, or has ended.
    NotServing,
    /// The window is full, and has no available record.
    Full,
    /// It can take records from the log, as far as there are any.
    Open(T),
}

/// Records that a member has acquired, with their batches.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    pub(super) acquired: Vec<AcquiredRange>,
    pub(super) batches: Vec<Bytes>,
    /// Whether the record must be alone in the response.
    pub(super) is_last: bool,
}

/// When to stop reading.
#[derive(Debug, Clone, Copy)]
struct Goal {
    /// `None`: only the bytes count.
    records: Option<i64>,
    bytes: usize,
}

impl LedPartition {
    /// The size of the batches from the next record to deliver on. It counts only up to about `enough`.
    pub(super) async fn ready_bytes(&self, replica: &Partition, enough: usize) -> Result<Supply<usize>, ErrorCode> {
        let goal = Goal {
            records: None,
            bytes: enough,
        };
        self.with_batches(replica, goal, |_, read_ahead, from| Some(read_ahead.bytes_from(from)))
            .await
    }

    /// Whether a fetch may find records. It reads none.
    pub(super) fn may_deliver(&self, replica: &Partition) -> bool {
        let state = &mut *self.lock();
        let (Some(view), Some(share)) = (self.begin_look(state, replica), &state.share) else {
            return false;
        };
        let end = view.visible_end(state.settings.isolation);
        if self.is_ordered {
            share.has_heads() || share.unread().is_some_and(|from| from < end)
        } else {
            share.wanted(1).is_some_and(|wanted| wanted.start < end)
        }
    }

    /// Acquires records for a member.
    pub(super) async fn acquire(
        &self,
        replica: &Partition,
        request: &AcquireRequest<'_>,
    ) -> Result<Supply<Delivery>, ErrorCode> {
        let goal = Goal {
            records: Some(request.max_records),
            bytes: request.max_bytes,
        };
        let acquire = |share: &mut SharePartition, read_ahead: &mut ReadAhead, from| {
            let acquired = share.acquire(request, from, read_ahead.batches_from(from), self.services.now());
            let batches = read_ahead.slices(&acquired);
            let delivered = acquired.last().map_or(from, |last| last.offsets.end);
            read_ahead.trim(share.start_offset(), delivered);
            let has_only_archived = acquired.is_empty() && share.wanted(1).is_some_and(|next| next.start > from);
            let is_last = acquired.iter().any(|range| share.is_last_delivery(range));
            (!has_only_archived).then_some(Delivery {
                acquired,
                batches,
                is_last,
            })
        };
        self.with_batches(replica, goal, acquire).await
    }

    /// Reads until the goal is reached, and calls `take` under the lock with the next offset to deliver. Starts again
    /// if that returns `None`. A failed read is an error only if there is no batch before it.
    async fn with_batches<T>(
        &self,
        replica: &Partition,
        goal: Goal,
        mut take: impl FnMut(&mut SharePartition, &mut ReadAhead, Offset) -> Option<T>,
    ) -> Result<Supply<T>, ErrorCode> {
        // The offset at which a read has brought nothing, and its error.
        let mut dead_end: Option<(Offset, Option<ErrorCode>)> = None;
        loop {
            let read = {
                let state = &mut *self.lock();
                let (Some(view), Some(share)) = (self.begin_look(state, replica), &mut state.share) else {
                    return Ok(Supply::NotServing);
                };
                let Some(wanted) = share.wanted(goal.records.unwrap_or(1)) else {
                    self.prompt_if_needed(state);
                    return Ok(Supply::Full);
                };
                let (isolation, read_ahead) = (state.settings.isolation, &mut state.read_ahead);
                let visible_end = view.visible_end(isolation);
                let end = goal.records.map_or(visible_end, |_| wanted.end.min(visible_end));
                let (from, bytes) = (read_ahead.end_from(wanted.start), read_ahead.bytes_from(wanted.start));
                let stop = dead_end.filter(|(offset, _)| *offset == from);
                if let Some((_, Some(error))) = stop.filter(|_| bytes == 0) {
                    return Err(error);
                }
                if stop.is_some() || from >= end || bytes >= goal.bytes {
                    let taken = take(share, read_ahead, wanted.start);
                    self.prompt_if_needed(state);
                    match taken {
                        Some(taken) => return Ok(Supply::Open(taken)),
                        None => continue,
                    }
                }
                read_request(from, bytes.clamp(READ_BYTES, READ_BYTES_MAX), isolation)
            };
            dead_end = self.read(replica, &read).await.err().map(|error| (read.from, error));
        }
    }

    /// Notes a fetch, and archives what the log has deleted. `None` if the share-partition isn't served.
    pub(super) fn begin_look(&self, state: &mut LedState, replica: &Partition) -> Option<ReadView> {
        (state.is_used, state.is_abandoned) = (true, false);
        let view = self.view(state, replica)?;
        let erasure = replica.newest_erasure();
        if std::mem::replace(&mut state.erasure, erasure) != erasure {
            state.read_ahead.clear();
            state.unpacked.clear();
        }
        let offsets = state.serving()?.on_log_start(view.log_start_offset);
        if offsets > 0 {
            tracing::warn!(group = &*self.key.group_id, topic = %replica.topic(), partition = %replica.id().partition, offsets,
                log_start_offset = %view.log_start_offset,
                "records were deleted before the share group had finished them");
        }
        Some(view)
    }

    /// Fails with `None` if the log start has passed the offset. The next look at the log's offsets sees that.
    pub(super) async fn read_log(
        &self,
        replica: &Partition,
        request: &ReadRequest,
    ) -> Result<ReadResult, Option<ErrorCode>> {
        let read = self.services.reader.read(replica, request).await;
        read.map_err(|error| Some(error.code()).filter(|code| *code != ErrorCode::OffsetOutOfRange))
    }

    /// Reads batches into the cache. Fails with `None` if there are none, or if they are on their way from the bucket.
    /// Their arrival wakes the share-partition like an append.
    async fn read(&self, replica: &Partition, request: &ReadRequest) -> Result<(), Option<ErrorCode>> {
        let erasure = replica.newest_erasure();
        let read = self.read_log(replica, request).await?;
        let mut state = self.lock();
        let is_outdated =
            state.settings.isolation != request.isolation || state.ending.is_some() || state.erasure != erasure;
        if is_outdated || state.read_ahead.add(request.from, &read) {
            Ok(())
        } else {
            Err(None)
        }
    }
}

/// A leader's read of at least one batch.
pub(super) fn read_request(from: Offset, max_bytes: usize, isolation: IsolationLevel) -> ReadRequest {
    ReadRequest {
        from,
        max_bytes,
        min_one: true,
        leader_epoch: None,
        last_fetched_epoch: None,
        from_follower: false,
        isolation,
    }
}
