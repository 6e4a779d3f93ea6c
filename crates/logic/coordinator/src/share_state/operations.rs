//! The requests of the share coordinator, and the record that each of them writes.

use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicId};

use super::record::{RecordKey, ShareSnapshotValue, ShareUpdateValue};
use super::state::{NO_START_OFFSET, SharePartitionKey, ShareState, StateBatch, StateMarks, StateWrite, combine};
use crate::encoding::MAX_STRING_BYTES;
use crate::{CoordinatorRecord, CoordinatorResponse};

/// The part of the cluster's metadata that the share coordinator needs.
pub trait ShareStateCluster {
    /// The number of a topic's partitions, or `None` if the topic doesn't exist.
    fn partition_count(&self, topic_id: TopicId) -> Option<i32>;

    /// Whether the topic is gone, and a successor may still need its states.
    fn is_kept(&self, _topic_id: TopicId) -> bool {
        false
    }
}

/// A request about one share-partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStateRequest {
    /// The share-partition.
    pub key: SharePartitionKey,
    /// What to do with its state.
    pub operation: StateOperation,
}

/// The state with which a share-partition begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FreshState {
    /// The epoch of the group that asks for this state.
    pub state_epoch: i32,
    /// The first offset to deliver, or [`NO_START_OFFSET`].
    pub start_offset: Offset,
    /// Where the state comes from.
    pub marks: StateMarks,
}

/// What to do with the state of a share-partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateOperation {
    /// Makes the state unless there is one. Answers with the summary of the state that is stored then.
    Create(FreshState),
    /// As `Create`, with the state that [`ShareState::for_successor`] has made.
    Inherit(ShareState),
    /// Replaces the state, unless it has this state epoch already. A higher stored epoch refuses the request.
    Reset(FreshState),
    /// Answers with the state, and fences the leaders before this leader epoch.
    Read(LeaderEpoch),
    /// Merges a leader's change into the state.
    Write(StateWrite),
    /// Forgets the records from the write's start offset on, where its `log_epoch` ends in the leader's log.
    Cut(StateWrite),
    /// Stores that the tenure with this number is closed (SST-5).
    Close(i64),
    /// Deletes the state, unless its state epoch is above this one.
    Delete(i32),
    /// Answers with the state without its batches.
    Summarize,
}

/// The state that an operation answers with, or the reason for its refusal.
pub type ShareStateResponse = Result<Option<ShareState>, ErrorCode>;

impl CoordinatorResponse for ShareStateResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Err(error)
    }
}

/// A share-partition in the shard.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The last snapshot, with the later updates merged into it.
    pub(super) stored: ShareSnapshotValue,
    /// The offset of the first record that the state depends on.
    pub(super) first_needed: Offset,
    /// The number of updates since the snapshot.
    pub(super) updates: u32,
}

impl Entry {
    /// The record that stores the unchanged state again.
    pub(super) fn rewritten(&self, key: &SharePartitionKey, now: TimestampMs) -> CoordinatorRecord {
        let created = if self.updates == 0 {
            self.stored.create_timestamp
        } else {
            now
        };
        snapshot(key, Some(self), self.stored.state.clone(), created, now)
    }

    fn summary(&self) -> ShareState {
        ShareState {
            batches: Vec::new(),
            ..self.stored.state
        }
    }
}

/// What a request is decided on.
pub(super) struct Subject<'a> {
    pub(super) key: &'a SharePartitionKey,
    pub(super) entry: Option<&'a Entry>,
    /// Whether a change is written as a snapshot instead of an update.
    pub(super) needs_snapshot: bool,
    pub(super) now: TimestampMs,
}

type Decision = Result<(Option<CoordinatorRecord>, Option<ShareState>), ErrorCode>;

impl Subject<'_> {
    /// Returns the record to append, and the state to answer with.
    pub(super) fn decide(&self, operation: StateOperation, cluster: &dyn ShareStateCluster) -> Decision {
        if self.key.group_id.len() > MAX_STRING_BYTES {
            return Err(ErrorCode::InvalidRequest);
        }
        match (operation, self.entry) {
            (StateOperation::Summarize, entry) => Ok((None, entry.map(Entry::summary))),
            (StateOperation::Create(_) | StateOperation::Inherit(_), Some(entry)) => Ok(self.keep(entry)),
            (StateOperation::Inherit(state), None) => self.store(state, cluster),
            (StateOperation::Reset(fresh), Some(entry)) if fresh.state_epoch <= entry.stored.state.state_epoch => {
                let is_repeated = fresh.state_epoch == entry.stored.state.state_epoch;
                is_repeated.then(|| self.keep(entry)).ok_or(ErrorCode::FencedStateEpoch)
            }
            (StateOperation::Create(fresh) | StateOperation::Reset(fresh), _) => self.begin(fresh, cluster),
            (StateOperation::Delete(epoch), Some(entry)) if epoch < entry.stored.state.state_epoch => {
                Ok(self.keep(entry))
            }
            (StateOperation::Delete(_), _) => Ok((Some(tombstone(self.key)), None)),
            (StateOperation::Read(_), None) => Ok((None, None)),
            (StateOperation::Read(leader_epoch), Some(entry)) => self.read(entry, leader_epoch),
            (StateOperation::Write(_) | StateOperation::Cut(_) | StateOperation::Close(_), None) => {
                Err(ErrorCode::FencedStateEpoch)
            }
            (StateOperation::Write(write), Some(entry)) => self.write(entry, write),
            (StateOperation::Cut(cut), Some(entry)) => self.cut(entry, &cut),
            (StateOperation::Close(tenure), Some(entry)) => self.close(entry, tenure),
        }
    }

    /// Changes nothing, but writes a record all the same (SST-3).
    fn keep(&self, entry: &Entry) -> (Option<CoordinatorRecord>, Option<ShareState>) {
        (Some(entry.rewritten(self.key, self.now)), Some(entry.summary()))
    }

    fn begin(&self, fresh: FreshState, cluster: &dyn ShareStateCluster) -> Decision {
        let tenures = self
            .entry
            .map(|entry| entry.stored.state.marks.tenures)
            .unwrap_or_default();
        let state = ShareState {
            marks: StateMarks { tenures, ..fresh.marks },
            ..ShareState::fresh(fresh.state_epoch, fresh.start_offset)
        };
        self.store(state, cluster)
    }

    fn store(&self, state: ShareState, cluster: &dyn ShareStateCluster) -> Decision {
        let count = cluster.partition_count(self.key.partition.topic_id).unwrap_or(0);
        if !(0..count).contains(&self.key.partition.partition.0) {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        if !state.batches.iter().all(StateBatch::is_valid) {
            return Err(ErrorCode::InvalidRequest);
        }
        let summary = ShareState {
            batches: Vec::new(),
            ..state
        };
        let record = snapshot(self.key, self.entry, state, self.now, self.now);
        Ok((Some(record), Some(summary)))
    }

    fn read(&self, entry: &Entry, leader_epoch: LeaderEpoch) -> Decision {
        if leader_epoch < entry.stored.state.leader_epoch && is_fencing() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let state = ShareState {
            leader_epoch,
            ..entry.stored.state.clone()
        };
        let change = StateWrite {
            leader_epoch,
            start_offset: NO_START_OFFSET,
            ..entry.summary()
        };
        Ok((Some(self.record_of(entry, change)), Some(state)))
    }

    fn cut(&self, entry: &Entry, cut: &StateWrite) -> Decision {
        let mut state = entry.stored.state.clone();
        check_writer(&state, cut)?;
        // A late call must not cut what was finished in a later epoch.
        if state.marks.log_epoch == cut.marks.log_epoch {
            state.cut_to(cut.start_offset.max(Offset::ZERO));
        }
        Ok((Some(snapshot(self.key, Some(entry), state, self.now, self.now)), None))
    }

    fn close(&self, entry: &Entry, tenure: i64) -> Decision {
        let mut change = entry.summary();
        // Such a tenure belongs to a state that was deleted.
        if tenure > change.marks.tenures.opened {
            return Err(ErrorCode::FencedStateEpoch);
        }
        change.marks.tenures.closed = tenure;
        Ok((Some(self.record_of(entry, change)), None))
    }

    fn write(&self, entry: &Entry, write: StateWrite) -> Decision {
        check_writer(&entry.stored.state, &write)?;
        if !write.batches.iter().all(StateBatch::is_valid) {
            return Err(ErrorCode::InvalidRequest);
        }
        Ok((Some(self.record_of(entry, write)), None))
    }

    fn record_of(&self, entry: &Entry, change: StateWrite) -> CoordinatorRecord {
        let stored = &entry.stored.state;
        let (start_offset, delivery_complete_count) =
            stored.progress_with(change.start_offset, change.delivery_complete_count);
        if self.needs_snapshot {
            let mut state = stored.clone();
            state.leader_epoch = change.leader_epoch;
            state.marks.merge(change.marks);
            state.merge(start_offset, delivery_complete_count, &change.batches);
            return snapshot(self.key, Some(entry), state, self.now, self.now);
        }
        let update = ShareUpdateValue {
            snapshot_epoch: entry.stored.snapshot_epoch,
            leader_epoch: change.leader_epoch,
            start_offset,
            delivery_complete_count,
            batches: combine(change.batches, start_offset),
            marks: change.marks,
        };
        CoordinatorRecord::put(RecordKey::Update(self.key.clone()).encode(), update.encode())
    }
}

/// The record that deletes a share-partition's state.
pub(super) fn tombstone(key: &SharePartitionKey) -> CoordinatorRecord {
    CoordinatorRecord::tombstone(RecordKey::Snapshot(key.clone()).encode())
}

fn snapshot(
    key: &SharePartitionKey,
    before: Option<&Entry>,
    state: ShareState,
    create_timestamp: TimestampMs,
    write_timestamp: TimestampMs,
) -> CoordinatorRecord {
    let value = ShareSnapshotValue {
        snapshot_epoch: before.map_or(0, |entry| entry.stored.snapshot_epoch.wrapping_add(1)),
        state,
        create_timestamp,
        write_timestamp,
    };
    CoordinatorRecord::put(RecordKey::Snapshot(key.clone()).encode(), value.encode())
}

/// SST-1.
fn check_writer(stored: &ShareState, write: &StateWrite) -> Result<(), ErrorCode> {
    if is_fencing() {
        if write.leader_epoch < stored.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        // A leader that hasn't read this state has its window from a deleted one, which may have had the same epoch.
        if write.state_epoch != stored.state_epoch || write.leader_epoch > stored.leader_epoch {
            return Err(ErrorCode::FencedStateEpoch);
        }
    }
    Ok(())
}

fn is_fencing() -> bool {
    !bugs::is_planted(bugs::Bug::ShareStateNotFenced)
}
