//! Reads of the partition's log for Fetch and OffsetForLeaderEpoch.
//!
//! `ReadView` in `logic/partition` decides which records a client may read. This module builds the `ReadView` under the
//! partition's lock, and then reads the batches.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use partition::{FetchPosition, IsolationLevel, ReadRefusal, ReadView, Readable, ReplicaStanding};
use storage::{AbortedTransaction, Deferral, LogError, PreparedRead, ReadOutcome};
use thiserror::Error;
use types::{BrokerId, EpochEnd, LeaderEpoch, Offset};

use super::deferred_records::DeferredRecords;
use super::list_offsets::CHANGE_PAUSE;
use super::partition::{LogEpochs, Partition, Role, State};
use super::tiered::RemoteRead;
use crate::blocking::{BlockingPool, yield_after};

/// One partition of a Fetch request.
#[derive(Debug, Clone, Copy)]
pub struct ReadRequest {
    /// The fetch offset.
    pub from: Offset,
    /// Maximum bytes to return. With `min_one`, the first batch may exceed this.
    pub max_bytes: usize,
    /// Return at least one whole batch, whatever its size.
    pub min_one: bool,
    /// The current leader epoch in the client's metadata.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The epoch of the last record that the client fetched, to detect a diverged log (KIP-595).
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// Whether a follower may answer (KIP-392).
    pub from_follower: bool,
    /// The consumer's `isolation.level`.
    pub isolation: IsolationLevel,
}

/// One partition of a Fetch response.
#[derive(Debug, Clone, Default)]
pub struct ReadResult {
    /// Whole batches, as slices of the buffers that hold them.
    pub records: Vec<Bytes>,
    /// The size of the next batch if a `max_bytes` above 0 has left it out, or else 0.
    pub withheld_bytes: usize,
    /// Whether the consumer may read further records, which a limit or the end of a segment has left out.
    pub has_more: bool,
    /// For `read_committed` consumers: the aborted transactions that overlap the batches.
    pub aborted: Vec<AbortedTransaction>,
    /// High watermark.
    pub high_watermark: Offset,
    /// Last stable offset, the limit for `read_committed` consumers.
    pub last_stable_offset: Offset,
    /// Log start offset.
    pub log_start_offset: Offset,
    /// Set if the client has fetched records that diverge from this log. Holds the end offset of the client's last
    /// fetched epoch in this log.
    pub diverging: Option<EpochEnd>,
    /// Set in place of `records`, if only the bucket has them.
    pub remote: Option<RemoteRead>,
    /// Set in place of `records`, if the caller has allowed it.
    pub deferred: Option<DeferredRecords>,
}

/// Why a read failed.
#[derive(Debug, Error)]
pub enum ReadError {
    /// This replica may not serve the read.
    #[error(transparent)]
    Refused(#[from] ReadRefusal),
    /// The disk failed, or the log is damaged at the requested offset.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The offset is between the tiered records and the leader's log.
    #[error("neither the tier nor the leader has offset {0}")]
    Gap(Offset),
}

/// A read of the log that was prepared under the partition's lock.
struct PlannedRead {
    prepared: PreparedRead,
    wanted: storage::ReadRequest,
}

impl Partition {
    /// Reads committed batches. Reads from the disk run on the pool without the lock, so that no write and no other
    /// request waits for them.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn read(&self, request: &ReadRequest, pool: &BlockingPool) -> Result<ReadResult, ReadError> {
        self.read_or_defer(request, pool, None).await
    }

    /// As [`Self::read`]. If the caller passes this partition as `deferring`, a large read may be [`ReadResult::deferred`].
    pub(crate) async fn read_or_defer(
        &self,
        request: &ReadRequest,
        pool: &BlockingPool,
        deferring: Option<&Arc<Self>>,
    ) -> Result<ReadResult, ReadError> {
        let mut may_prepare = true;
        loop {
            let (mut result, read, aborted_version, unprepared) = {
                let state = self.lock();
                let aborted_version = match request.isolation {
                    IsolationLevel::ReadUncommitted => None,
                    IsolationLevel::ReadCommitted => state.log.aborted_version(request.from),
                };
                let (mut result, read) = self.prepare_read(&state, request)?;
                let mut unprepared = None;
                if let (Some(this), Some(PreparedRead::File(file))) = (deferring, read.as_ref().map(|it| &it.prepared))
                {
                    match state.log.defer(file, &self.shared.pieces) {
                        Deferral::Planned(read) => {
                            if aborted_version.is_some() {
                                result.aborted = state.log.aborted_transactions(request.from, read.end_offset());
                            }
                            let (partition, pool) = (Arc::downgrade(this), pool.clone());
                            result.has_more = read.has_more();
                            let read = Some(read);
                            result.deferred = Some(DeferredRecords { partition, read, pool });
                            return Ok(result);
                        }
                        Deferral::Unprepared if may_prepare => unprepared = Some(Box::new(file.clone())),
                        Deferral::Unprepared | Deferral::Unsuitable => {}
                    }
                }
                (result, read, aborted_version, unprepared)
            };
            if let Some(file) = unprepared {
                // The ordinary read reports a failure.
                let _ = pool.run(move || file.prepare_deferral()).await;
                self.note_file_read();
                may_prepare = false;
                continue;
            }
            let end = read.as_ref().map(|read| read.wanted.up_to);
            let Some(outcome) = self.run_read(read, pool).await? else {
                return Ok(result);
            };
            if aborted_version.is_some() && !outcome.is_empty() {
                // A swap of segments changes the list only after a read can open the new file.
                while self.lock().log.is_changing() && !self.is_lost() {
                    tokio::time::sleep(CHANGE_PAUSE).await;
                }
                let state = self.lock();
                if state.log.aborted_version(request.from) != aborted_version {
                    // Retries the read, because the log's list of aborted transactions changed meanwhile. The list may
                    // no longer contain the aborted transactions of the batches that were read.
                    continue;
                }
                result.aborted = state.log.aborted_transactions(request.from, outcome.next_offset);
            }
            result.has_more = outcome.withheld_bytes > 0 || (!outcome.is_empty() && Some(outcome.next_offset) < end);
            (result.records, result.withheld_bytes) = (outcome.slices, outcome.withheld_bytes);
            return Ok(result);
        }
    }

    async fn run_read(
        &self,
        mut read: Option<PlannedRead>,
        pool: &BlockingPool,
    ) -> Result<Option<ReadOutcome>, ReadError> {
        while let Some(PlannedRead { prepared, wanted }) = read {
            let outcome = match prepared {
                PreparedRead::Ready(outcome) => outcome,
                PreparedRead::File(file) => match self.noting_damage(file.run_cached())? {
                    Some(outcome) => {
                        yield_after(outcome.size_bytes).await;
                        outcome
                    }
                    None => {
                        self.gate().prefetches.give_way().await;
                        let read = pool.run(move || file.run()).await.ok_or(ReadRefusal::NotLeader)?;
                        self.note_file_read();
                        self.noting_damage(read)?
                    }
                },
            };
            read = match wanted.continuation(&outcome) {
                Some(next) => Some(self.plan(next)?),
                None => return Ok(Some(outcome)),
            };
        }
        Ok(None)
    }

    /// Reads from offset `from` on, also above the high watermark. `None` if that offset can't be read.
    pub(super) async fn read_unbounded(
        &self,
        from: Offset,
        max_bytes: usize,
        pool: &BlockingPool,
    ) -> Option<ReadOutcome> {
        let wanted = storage::ReadRequest::at_least_one(from..Offset(i64::MAX), max_bytes);
        self.run_read(self.plan(wanted).ok(), pool).await.ok()?
    }

    /// Reads committed batches of the local log, for the bucket. The result is empty if `offsets` hold no whole batch.
    ///
    /// # Errors
    /// This replica doesn't lead in `epoch`, the records aren't local, or the disk failed.
    pub async fn read_local(
        &self,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
        max_bytes: usize,
        pool: &BlockingPool,
    ) -> Result<ReadOutcome, ReadError> {
        let view = self.read_view();
        view.check_leader(Some(epoch))?;
        let wanted = storage::ReadRequest::at_least_one(offsets.start..offsets.end.min(view.high_watermark), max_bytes);
        let read = self.run_read(Some(self.plan(wanted)?), pool).await?;
        // A deposed leader may have truncated its log during the read.
        self.read_view().check_leader(Some(epoch))?;
        Ok(read.ok_or(ReadRefusal::NotLeader)?)
    }

    /// Passes the result of a read on, and reports damage to the healer.
    pub(super) fn noting_damage<T>(&self, read: Result<T, LogError>) -> Result<T, LogError> {
        if let Some(segment) = read.as_ref().err().and_then(LogError::damaged_segment) {
            self.shared.damage.suspect(self.id, Some(segment));
        }
        read
    }

    fn plan(&self, wanted: storage::ReadRequest) -> Result<PlannedRead, ReadError> {
        let prepared = self.lock().log.prepare_read(wanted)?;
        Ok(PlannedRead { prepared, wanted })
    }

    fn prepare_read(
        &self,
        state: &State,
        request: &ReadRequest,
    ) -> Result<(ReadResult, Option<PlannedRead>), ReadError> {
        if state.tier.awaited.is_some() {
            // It is in the ISR, but its log isn't loaded. OFFSET_OUT_OF_RANGE would make a consumer skip or repeat records.
            return Err(ReadRefusal::NotLeader.into());
        }
        let view = state.view();
        let position = FetchPosition {
            offset: request.from,
            leader_epoch: request.leader_epoch,
            last_fetched_epoch: request.last_fetched_epoch,
            from_follower: request.from_follower,
        };
        let mut result = ReadResult::empty(&view);
        let readable = match view.fetch(&position, &LogEpochs(&state.log), self)? {
            Readable::Records(readable) => readable.start..readable.end.min(view.visible_end(request.isolation)),
            Readable::Diverging(end) => {
                result.diverging = Some(end);
                return Ok((result, None));
            }
        };
        if readable.is_empty() || (request.max_bytes == 0 && !request.min_one) {
            return Ok((result, None));
        }
        let local_start = state.log.log_start_offset();
        if let Some(mark) = state.remote().filter(|_| readable.start < local_start) {
            let offsets = readable.start..readable.end.min(Offset(mark.tiered_end));
            if !offsets.is_empty() {
                let mark = Arc::clone(mark);
                result.remote = Some(RemoteRead { mark, offsets });
                return Ok((result, None));
            }
            // A follower's mark may be old.
            view.check_leader(None)?;
            return Err(ReadError::Gap(readable.start));
        }
        let wanted = storage::ReadRequest {
            from: readable.start,
            max_bytes: request.max_bytes,
            up_to: readable.end,
            min_one_batch: request.min_one,
        };
        let prepared = state.log.prepare_read(wanted)?;
        Ok((result, Some(PlannedRead { prepared, wanted })))
    }

    /// The follower in `rack` that the consumer should read from (KIP-392), or `None` if the consumer should read from
    /// this broker. Also returns a `ReadResult` without records, because clients compute their lag from the high
    /// watermark in it.
    #[must_use]
    pub fn preferred_replica(
        &self,
        rack: &str,
        listener: &str,
        request: &ReadRequest,
    ) -> Option<(BrokerId, ReadResult)> {
        let image = self.shared.image.load();
        let is_in_rack = |id: BrokerId| {
            image
                .broker(id)
                .is_some_and(|broker| broker.rack.as_deref() == Some(rack))
        };
        if is_in_rack(self.shared.local) {
            return None;
        }
        let is_near = |id: BrokerId| {
            let broker = image.broker(id);
            is_in_rack(id)
                && broker
                    .is_some_and(|broker| !broker.fenced && !broker.unreachable && broker.listener(listener).is_some())
        };
        let now = self.shared.steady.now();
        let mut state = self.lock();
        let view = state.view();
        // If the client's leader epoch is wrong, the client isn't redirected. The normal read then reports the error.
        view.check_leader(request.leader_epoch).ok()?;
        let State { role, redirects, .. } = &mut *state;
        let Role::Leader(leader) = role else {
            return None;
        };
        let nearest = redirects.nearest_replica(leader, &view, request.from, &is_near, now)?;
        Some((nearest, ReadResult::empty(&view)))
    }

    /// The end offset of a leader epoch, for OffsetForLeaderEpoch. `None` if this log has no end offset for the epoch.
    ///
    /// # Errors
    /// This broker isn't the leader, or the client's current leader epoch is fenced or unknown.
    pub fn epoch_end(
        &self,
        epoch: LeaderEpoch,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<EpochEnd>, ReadError> {
        let state = self.lock();
        let view = state.view();
        view.check_leader(leader_epoch)?;
        // A mirrored log has no epoch before its first batch. Without an answer, a consumer would reset its position.
        let is_past = state.is_mirrored() && (LeaderEpoch(0)..view.leader_epoch).contains(&epoch);
        let end_offset = view.log_end_offset;
        let found = view.epoch_end(epoch, &LogEpochs(&state.log), self)?;
        Ok(found.or(is_past.then_some(EpochEnd { epoch, end_offset })))
    }

    /// The replica's role, and the offsets that determine which records a client may read.
    #[must_use]
    pub fn read_view(&self) -> ReadView {
        self.lock().view()
    }

    /// The leader epoch, if this replica is the leader.
    #[must_use]
    pub fn leader_epoch(&self) -> Option<LeaderEpoch> {
        match &self.lock().role {
            Role::Leader(leader) => Some(leader.leader_epoch()),
            Role::Follower(_) => None,
        }
    }

    /// Reads committed batches, on a leader or a follower. A coordinator loads its partition this way. Returns the
    /// batches, the next offset and the high watermark. Blocks on the disk, without the lock.
    ///
    /// # Errors
    /// As [`Partition::read`].
    pub fn read_committed(&self, from: Offset, max_bytes: usize) -> Result<(Bytes, Offset, Offset), ReadError> {
        let (high_watermark, mut planned) = {
            let state = self.lock();
            let high_watermark = state.high_watermark();
            let from = from.max(state.log.log_start_offset());
            if from >= high_watermark {
                return Ok((Bytes::new(), from, high_watermark));
            }
            let wanted = storage::ReadRequest::at_least_one(from..high_watermark, max_bytes);
            let prepared = state.log.prepare_read(wanted)?;
            (high_watermark, PlannedRead { prepared, wanted })
        };
        loop {
            let PlannedRead { prepared, wanted } = planned;
            let read = self.noting_damage(prepared.run())?;
            match wanted.continuation(&read) {
                Some(next) => planned = self.plan(next)?,
                None => {
                    let next = read.next_offset;
                    return Ok((read.into_bytes(), next, high_watermark));
                }
            }
        }
    }
}

impl ReplicaStanding for Partition {
    fn is_lease_over(&self) -> bool {
        self.shared.lease.is_over()
    }

    fn is_in_sync(&self) -> bool {
        let image = self.shared.image.load();
        let local = self.shared.local;
        let is_unfenced = image.broker(local).is_some_and(|broker| !broker.fenced);
        is_unfenced
            && image
                .partition(self.id)
                .is_some_and(|partition| partition.isr.contains(&local))
    }
}

impl ReadResult {
    /// A result with the replica's offsets and no records.
    fn empty(view: &ReadView) -> Self {
        Self {
            high_watermark: view.high_watermark,
            last_stable_offset: view.last_stable_offset,
            log_start_offset: view.log_start_offset,
            ..Self::default()
        }
    }
}

impl State {
    /// The replica's offsets that determine which records a client may read.
    pub(super) fn view(&self) -> ReadView {
        let log = LogEpochs(&self.log);
        let view = match &self.role {
            Role::Leader(leader) => ReadView::of_leader(leader, &log),
            Role::Follower(follower) => ReadView::of_follower(follower, &log),
        };
        ReadView {
            log_start_offset: self.log_start(),
            last_stable_offset: self.log.last_stable_offset(view.high_watermark),
            ..view
        }
    }

    /// The epoch of the record at an offset, or [`Self::epoch_at_end`] if there is no record.
    pub(super) fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        self.log.epoch_at(offset).unwrap_or_else(|| self.epoch_at_end())
    }

    /// The epoch for a position at the end of the log. No later record has a lower one, because clients order positions
    /// by their epochs first.
    pub(super) fn epoch_at_end(&self) -> LeaderEpoch {
        if self.is_mirrored() {
            LeaderEpoch::NONE
        } else {
            self.role.leader_epoch()
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use partition::Acks;
    use records::{Batch, BatchBuilder, NewRecord};
    use types::PartitionIndex;

    use super::*;
    use crate::testing::LoneReplicas;

    #[tokio::test(start_paused = true)]
    async fn only_a_large_read_from_a_file_lets_other_tasks_run() {
        for (bytes, is_at_once) in [(100, true), (512 << 10, false)] {
            let lone = LoneReplicas::with_topics(&["a"]).await;
            let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
            let mut batch = BatchBuilder::new();
            batch.append(NewRecord::new(partition.shared.clock.now(), "k", vec![0_u8; bytes]));
            let _ = partition
                .append(Batch::parse(&batch.finish().unwrap()).unwrap(), Acks::All, None)
                .unwrap();
            partition.lock().log.release_idle();
            let pool = BlockingPool::Inline;
            let read = || partition.read_unbounded(Offset::ZERO, 1 << 20, &pool);
            assert_eq!(read().now_or_never().is_some(), is_at_once);
            assert!(read().await.unwrap().size_bytes > bytes);
        }
    }
}
