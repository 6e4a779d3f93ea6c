//! A share-partition with a log and a store, for scripts.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::{
    AckBatch, AckRefusal, AckType, AcquireMode, AcquireRequest, LogBatch, RecordState, SharePartition, ShareRules,
    StateBatch, StoredState, WriteProgress, check_batches,
};

pub(super) const RULES: ShareRules = ShareRules {
    lock_ms: 30_000,
    delivery_limit: 5,
    is_limit_set: true,
    window: 100,
    may_renew: true,
    has_dead_letters: false,
    retry_delay_ms: 0,
    retry_delay_max_ms: 300_000,
    is_ordered: false,
    handover_ms: None,
};
pub(super) const BATCH_BYTES: usize = 100;

/// Acquired offsets, with their delivery count.
pub(super) type Delivery = Vec<(Range<i64>, i16)>;

pub(super) struct Queue {
    pub(super) share: SharePartition,
    pub(super) log: Vec<LogBatch>,
    pub(super) now: TimestampMs,
    pub(super) stored_start: Offset,
    pub(super) stored: BTreeMap<Offset, (i16, RecordState)>,
}

pub(super) fn request(member: &Arc<str>, mode: AcquireMode, max_records: i64) -> AcquireRequest<'_> {
    AcquireRequest {
        member,
        mode,
        max_records,
        batch_size: 500,
        max_bytes: usize::MAX,
        is_first: true,
    }
}

impl Queue {
    /// A queue over a log of `batches` batches with `each` records.
    pub(super) fn new(rules: ShareRules, batches: i64, each: i64) -> Self {
        let batch = |at| LogBatch {
            offsets: Offset(at * each)..Offset((at + 1) * each),
            size_bytes: BATCH_BYTES,
            is_aborted: false,
            is_control: false,
        };
        Self {
            share: SharePartition::load(Offset::ZERO, &[], rules),
            log: (0..batches).map(batch).collect(),
            now: TimestampMs(0),
            stored_start: Offset::ZERO,
            stored: BTreeMap::new(),
        }
    }

    pub(super) fn acquire(&mut self, request: &AcquireRequest<'_>) -> Delivery {
        let Some(wanted) = self.share.wanted(request.max_records) else {
            return Vec::new();
        };
        let batches = self.log.iter().filter(|batch| batch.offsets.end > wanted.start);
        let acquired = self.share.acquire(request, wanted.start, batches, self.now);
        assert_eq!(self.share.violated_invariant(), None);
        acquired
            .iter()
            .map(|range| (range.offsets.start.0..range.offsets.end.0, range.delivery_count))
            .collect()
    }

    /// Acquires whole batches.
    pub(super) fn poll(&mut self, member: &str, max_records: i64) -> Delivery {
        self.acquire(&request(&member.into(), AcquireMode::BatchOptimized, max_records))
    }

    /// Acquires at most `max_records`.
    pub(super) fn poll_exactly(&mut self, member: &str, max_records: i64) -> Delivery {
        self.acquire(&request(&member.into(), AcquireMode::RecordLimit, max_records))
    }

    pub(super) fn try_ack(
        &mut self,
        member: &str,
        offsets: Range<i64>,
        types: &[i8],
    ) -> Result<Option<WriteProgress>, AckRefusal> {
        let batches = [AckBatch {
            first: Offset(offsets.start),
            last: Offset(offsets.end - 1),
            types,
        }];
        check_batches(&batches, true)?;
        let outcome = self.share.acknowledge(member, &batches, self.now);
        assert_eq!(self.share.violated_invariant(), None);
        outcome
    }

    /// Acknowledges records, and stores the change.
    pub(super) fn ack(&mut self, member: &str, offsets: Range<i64>, kind: AckType) {
        self.try_ack(member, offsets, &[kind as i8]).unwrap();
        self.write();
    }

    /// Stores all changes.
    pub(super) fn write(&mut self) {
        if let Some(write) = self.share.begin_write() {
            self.store(&write);
            self.share.on_write_committed();
        }
        assert_eq!(self.share.violated_invariant(), None);
    }

    /// Merges a write into the store, where nothing goes back.
    pub(super) fn store(&mut self, write: &StoredState) {
        self.stored_start = self.stored_start.max(write.start_offset);
        for batch in &write.batches {
            for offset in batch.first.0..=batch.last.0 {
                let written = (batch.delivery_count, batch.state);
                let stored = self.stored.entry(Offset(offset)).or_insert(written);
                *stored = written.max(*stored);
            }
        }
    }

    pub(super) fn pass(&mut self, millis: i64) {
        self.now = self.now.plus_ms(millis);
        self.share.on_tick(self.now);
    }

    /// Another leader takes over.
    pub(super) fn reload(&mut self) {
        let batch = |(offset, (delivery_count, state)): (&Offset, &(i16, RecordState))| StateBatch {
            first: *offset,
            last: *offset,
            state: *state,
            delivery_count: *delivery_count,
            retry_at: None,
        };
        let batches: Vec<StateBatch> = self.stored.range(self.stored_start..).map(batch).collect();
        self.share = SharePartition::load(self.stored_start, &batches, self.share.rules);
        assert_eq!(self.share.violated_invariant(), None);
    }

    pub(super) fn start(&self) -> i64 {
        self.share.start_offset().0
    }
}
