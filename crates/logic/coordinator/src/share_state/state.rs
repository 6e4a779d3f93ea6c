//! The stored state of one share-partition, and how a write is merged into it.

use std::cmp::max_by_key;
use std::sync::Arc;

use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition};

/// The start offset of a share-partition whose leader hasn't applied `share.auto.offset.reset` yet. In a write it means
/// that the start offset doesn't change.
pub const NO_START_OFFSET: Offset = Offset(-1);

/// In place of a new start offset: the partition keeps its state, or else gets that of the topic's predecessor.
pub const INHERITED_START_OFFSET: Offset = Offset(-2);

pub(super) const AVAILABLE: i8 = 0;
pub(super) const ACKNOWLEDGED: i8 = 2;
pub(super) const ARCHIVING: i8 = 3;
pub(super) const ARCHIVED: i8 = 4;

/// One partition as one share group sees it. Its text form is the key that selects the coordinator.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display("{group_id}:{}:{}", partition.topic_id, partition.partition)]
pub struct SharePartitionKey {
    /// The share group.
    pub group_id: Arc<str>,
    /// The partition that the group reads.
    pub partition: TopicIdPartition,
}

impl SharePartitionKey {
    /// The key of a group's share-partition.
    #[must_use]
    pub fn new(group_id: impl Into<Arc<str>>, partition: TopicIdPartition) -> Self {
        Self {
            group_id: group_id.into(),
            partition,
        }
    }

    /// Reads the text form `group:topicId:partition`. The group id may contain colons.
    #[must_use]
    pub fn parse(key: &str) -> Option<Self> {
        let mut parts = key.rsplitn(3, ':');
        let partition = PartitionIndex(parts.next()?.parse().ok()?);
        let topic_id = TopicId::parse(parts.next()?)?;
        let group_id = parts.next().filter(|group_id| !group_id.trim().is_empty())?;
        Some(Self::new(group_id, TopicIdPartition { topic_id, partition }))
    }
}

/// Neighbouring offsets with the same stored state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateBatch {
    /// The first offset.
    pub first_offset: Offset,
    /// The last offset, inclusive.
    pub last_offset: Offset,
    /// 0 available, 2 acknowledged, 3 archiving or 4 archived.
    pub delivery_state: i8,
    /// How often the records were delivered.
    pub delivery_count: i16,
    /// When the retry delay of available records ends, by the wall clock.
    pub retry_at: Option<TimestampMs>,
}

impl StateBatch {
    /// Whether the batch has offsets, and a state that may be stored.
    pub(super) fn is_valid(&self) -> bool {
        (Offset::ZERO..=self.last_offset).contains(&self.first_offset)
            && self.delivery_count >= 0
            && matches!(self.delivery_state, AVAILABLE | ACKNOWLEDGED | ARCHIVING | ARCHIVED)
    }
}

/// What Klamm stores beside Kafka's fields, from level 4 on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StateMarks {
    /// The state is only about records of this leader epoch and earlier ones. So whatever it says beyond the end of
    /// that epoch is about records that a truncation has dropped (KIP-320).
    pub log_epoch: Option<LeaderEpoch>,
    /// A client has changed the state while the mirror that started at this time had the topic (MIR-5).
    pub changed_in_mirror: Option<TimestampMs>,
    /// Whether members may hold records of an earlier leader.
    pub tenures: Tenures,
}

/// A tenure lasts from a leader's load of a state until it drops the state. Tenures get rising numbers, from the first
/// one with an order of keys on. Before that, all fields are 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tenures {
    /// The last tenure that may have delivered a record.
    pub opened: i64,
    /// This tenure and all earlier ones deliver nothing any more, and no member holds a record of theirs (SST-5).
    pub closed: i64,
    /// The longest lock that the tenure `opened` may have granted. Releases before 0.6 leave it at 0.
    pub lock_ms: i64,
    /// The longest lock of an earlier tenure that may still run. It falls to 0 when the pause of `opened` is over.
    pub earlier_lock_ms: i64,
}

impl Tenures {
    /// The longest lock that the next tenure must wait for.
    #[must_use]
    pub fn longest_lock_ms(self) -> i64 {
        self.lock_ms.max(self.earlier_lock_ms)
    }

    /// The locks are those of the later tenure, which has taken the earlier one's over.
    fn merge(&mut self, written: Self) {
        let closed = self.closed.max(written.closed);
        if written.opened > self.opened {
            *self = written;
        } else if written.opened == self.opened {
            self.lock_ms = self.lock_ms.max(written.lock_ms);
            self.earlier_lock_ms = self.earlier_lock_ms.min(written.earlier_lock_ms);
        }
        self.closed = closed;
    }

    /// The next tenure's number. The leader epoch keeps it above the numbers that earlier leaders gave a deleted state.
    #[must_use]
    pub fn next_in(self, leader_epoch: LeaderEpoch) -> i64 {
        self.opened.max(i64::from(leader_epoch.0) << 32).saturating_add(1)
    }
}

impl StateMarks {
    pub(super) fn merge(&mut self, written: Self) {
        self.log_epoch = self.log_epoch.max(written.log_epoch);
        self.changed_in_mirror = written.changed_in_mirror.or(self.changed_in_mirror);
        self.tenures.merge(written.tenures);
    }
}

/// The stored state of a share-partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareState {
    /// Raised when the group's offsets are altered, which fences all leaders.
    pub state_epoch: i32,
    /// The epoch of the last leader that has read the state. -1 if none has.
    pub leader_epoch: LeaderEpoch,
    /// All records below this offset are finished. It may be [`NO_START_OFFSET`].
    pub start_offset: Offset,
    /// The number of finished records from the start offset on. -1 if it is unknown.
    pub delivery_complete_count: i32,
    /// The states from the start offset on, ascending and disjoint. An offset without a batch is available.
    pub batches: Vec<StateBatch>,
    /// Where the state comes from.
    pub marks: StateMarks,
}

/// A leader's change of a state. It has the epochs with which the leader has read, and only the changed batches.
pub type StateWrite = ShareState;

impl ShareState {
    /// The state of a share-partition that nobody has read yet.
    pub(super) fn fresh(state_epoch: i32, start_offset: Offset) -> Self {
        Self {
            state_epoch,
            leader_epoch: LeaderEpoch(-1),
            start_offset: start_offset.max(NO_START_OFFSET),
            delivery_complete_count: if start_offset < Offset::ZERO { -1 } else { 0 },
            batches: Vec::new(),
            marks: StateMarks::default(),
        }
    }

    /// This state for an undeleted or rescued partition, whose own records begin with `first_epoch`. With epoch 0 it has
    /// begun without a log.
    ///
    /// The state is only about earlier epochs, so the leader cuts it to the log that has returned. The tenures stay,
    /// because members may still hold records (ORD-2).
    #[must_use]
    pub fn for_successor(mut self, first_epoch: LeaderEpoch) -> Self {
        let last = LeaderEpoch(first_epoch.0 - 1);
        self.leader_epoch = self.leader_epoch.min(last);
        if last == LeaderEpoch::NONE {
            self.cut_to(Offset::ZERO);
            self.marks.log_epoch = None;
        } else {
            self.marks.log_epoch = Some(self.marks.log_epoch.map_or(last, |own| own.min(last)));
        }
        self
    }

    /// Forgets the records from `end` on, because others take their offsets. Returns whether the state had any.
    pub fn cut_to(&mut self, end: Offset) -> bool {
        if bugs::is_planted(bugs::Bug::ShareStartAboveCut) {
            return false;
        }
        if self.start_offset <= end && self.batches.iter().all(|batch| batch.last_offset < end) {
            return false;
        }
        self.start_offset = self.start_offset.min(end);
        self.batches.retain_mut(|batch| {
            batch.last_offset = batch.last_offset.min(end.plus(-1));
            batch.first_offset <= batch.last_offset
        });
        let finished = self
            .batches
            .iter()
            .filter(|batch| matches!(batch.delivery_state, ACKNOWLEDGED | ARCHIVED));
        let finished: i64 = finished
            .map(|batch| batch.last_offset.0 - batch.first_offset.0 + 1)
            .sum();
        self.delivery_complete_count = finished.try_into().unwrap_or(i32::MAX);
        true
    }

    /// Whether any record waits for its dead letter.
    pub(super) fn is_archiving(&self) -> bool {
        self.batches.iter().any(|batch| batch.delivery_state == ARCHIVING)
    }

    /// The start offset and the number of finished records after a write of these two. The number counts from the start
    /// offset, so they are compared as a pair (SST-2).
    pub(super) fn progress_with(&self, start_offset: Offset, delivery_complete_count: i32) -> (Offset, i32) {
        let start_offset = if start_offset < Offset::ZERO {
            self.start_offset
        } else {
            start_offset
        };
        (start_offset, delivery_complete_count).max((self.start_offset, self.delivery_complete_count))
    }

    /// Merges a change into the state. The order of changes doesn't matter, nor does their repetition (SST-2).
    pub(super) fn merge(&mut self, start_offset: Offset, delivery_complete_count: i32, batches: &[StateBatch]) {
        (self.start_offset, self.delivery_complete_count) = self.progress_with(start_offset, delivery_complete_count);
        self.batches.extend_from_slice(batches);
        self.batches = combine(std::mem::take(&mut self.batches), self.start_offset);
    }
}

/// Turns any batches into ascending and disjoint ones that begin at `start_offset` or later. Where batches overlap, the
/// most advanced state and the highest count remain, with the latest retry time of that count.
pub(super) fn combine(mut batches: Vec<StateBatch>, start_offset: Offset) -> Vec<StateBatch> {
    batches.retain_mut(|batch| {
        batch.first_offset = batch.first_offset.max(start_offset);
        batch.first_offset <= batch.last_offset
    });
    if batches.len() < 2 {
        return batches;
    }
    // An ordered queue has thousands of batches, of which a write overlaps few. The sort only merges two sorted runs.
    batches.sort_by_key(|batch| batch.first_offset);
    let (mut combined, mut last_offset) = (Vec::with_capacity(batches.len()), start_offset);
    let overlaps = |batch: &StateBatch, next: &StateBatch| {
        last_offset = last_offset.max(batch.last_offset);
        next.first_offset <= last_offset
    };
    for overlapping in batches.chunk_by(overlaps) {
        match overlapping {
            [alone] => append(&mut combined, *alone),
            _ => append_overlapping(&mut combined, overlapping),
        }
    }
    combined
}

fn append_overlapping(combined: &mut Vec<StateBatch>, batches: &[StateBatch]) {
    // All offsets between two neighbouring cuts have the same state.
    let bounds = |batch: &StateBatch| [batch.first_offset, batch.last_offset.next()];
    let mut cuts: Vec<Offset> = batches.iter().flat_map(bounds).collect();
    cuts.sort();
    cuts.dedup();
    let mut pieces: Vec<Option<StateBatch>> = vec![None; cuts.len()];
    for batch in batches {
        let [from, to] = bounds(batch).map(|bound| cuts.partition_point(|cut| *cut < bound));
        for piece in &mut pieces[from..to] {
            let old = piece.unwrap_or(*batch);
            let delivery_state = max_by_key(old.delivery_state, batch.delivery_state, |state| advancement(*state));
            let latest = max_by_key(old, *batch, |it| (it.delivery_count, it.retry_at));
            *piece = Some(StateBatch {
                delivery_state,
                retry_at: latest.retry_at.filter(|_| delivery_state == AVAILABLE),
                ..latest
            });
        }
    }
    for (piece, between) in pieces.into_iter().zip(cuts.windows(2)) {
        let Some(piece) = piece else { continue };
        let batch = StateBatch {
            first_offset: between[0],
            last_offset: between[1].plus(-1),
            ..piece
        };
        append(combined, batch);
    }
}

fn append(combined: &mut Vec<StateBatch>, batch: StateBatch) {
    match combined.last_mut() {
        Some(last)
            if last.last_offset.next() == batch.first_offset
                && (last.delivery_state, last.delivery_count) == (batch.delivery_state, batch.delivery_count)
                && last.retry_at == batch.retry_at =>
        {
            last.last_offset = batch.last_offset;
        }
        _ => combined.push(batch),
    }
}

/// Orders the states so that a record only moves up: the final states come last.
fn advancement(state: i8) -> (bool, i8) {
    (matches!(state, ACKNOWLEDGED | ARCHIVED), state)
}
