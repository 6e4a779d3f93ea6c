//! Converts the share coordinator's requests and states to the messages between brokers, and back.

use coordinator::share_state::{
    FreshState, SharePartitionKey, ShareState, StateBatch, StateMarks, StateOperation, Tenures,
};
use rpc::proto::share_call::Call;
use rpc::proto::{FreshShareState, NoArguments, ShareCall, ShareMarks, StoredShareBatch, StoredShareState};
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicIdPartition};

/// The message for a call about a share-partition.
pub(crate) fn call_about(key: &SharePartitionKey, call: Call) -> ShareCall {
    ShareCall {
        group_id: key.group_id.to_string(),
        partition: Some(key.partition.into()),
        call: Some(call),
        ..ShareCall::default()
    }
}

/// The share-partition that a call is about.
pub(crate) fn key_of(call: &ShareCall) -> Result<SharePartitionKey, ErrorCode> {
    let partition = call.partition.as_ref();
    let partition = partition.and_then(|partition| TopicIdPartition::try_from(partition).ok());
    let partition = partition.ok_or(ErrorCode::InvalidRequest)?;
    Ok(SharePartitionKey::new(call.group_id.as_str(), partition))
}

pub(super) fn operation_to_call(operation: &StateOperation) -> Call {
    let fresh = |fresh: &FreshState| FreshShareState {
        state_epoch: fresh.state_epoch,
        start_offset: fresh.start_offset.0,
        marks: marks_to_message(fresh.marks),
    };
    match operation {
        StateOperation::Create(state) => Call::Create(fresh(state)),
        StateOperation::Inherit(state) => Call::Inherit(state_to_message(state)),
        StateOperation::Reset(state) => Call::Reset(fresh(state)),
        StateOperation::Read(leader_epoch) => Call::Read(leader_epoch.0),
        StateOperation::Write(write) => Call::Write(state_to_message(write)),
        StateOperation::Cut(cut) => Call::Cut(state_to_message(cut)),
        StateOperation::Close(tenure) => Call::Close(*tenure),
        StateOperation::Delete(state_epoch) => Call::Delete(*state_epoch),
        StateOperation::Summarize => Call::Summarize(NoArguments {}),
    }
}

pub(crate) fn fresh_from_message(fresh: FreshShareState) -> FreshState {
    FreshState {
        state_epoch: fresh.state_epoch,
        start_offset: Offset(fresh.start_offset),
        marks: marks_from_message(fresh.marks),
    }
}

pub(crate) fn state_to_message(state: &ShareState) -> StoredShareState {
    let batch = |batch: &StateBatch| StoredShareBatch {
        first_offset: batch.first_offset.0,
        last_offset: batch.last_offset.0,
        delivery_state: batch.delivery_state.into(),
        delivery_count: batch.delivery_count.into(),
        retry_at_ms: batch.retry_at.map(|at| at.0),
    };
    StoredShareState {
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch.0,
        start_offset: state.start_offset.0,
        marks: marks_to_message(state.marks),
        delivery_complete_count: state.delivery_complete_count,
        batches: state.batches.iter().map(batch).collect(),
    }
}

/// A number that is out of range becomes -1, which the coordinator refuses.
pub(crate) fn state_from_message(state: &StoredShareState) -> ShareState {
    let batch = |batch: &StoredShareBatch| StateBatch {
        first_offset: Offset(batch.first_offset),
        last_offset: Offset(batch.last_offset),
        delivery_state: batch.delivery_state.try_into().unwrap_or(-1),
        delivery_count: batch.delivery_count.try_into().unwrap_or(-1),
        retry_at: batch.retry_at_ms.map(TimestampMs),
    };
    ShareState {
        state_epoch: state.state_epoch,
        leader_epoch: LeaderEpoch(state.leader_epoch),
        start_offset: Offset(state.start_offset),
        marks: marks_from_message(state.marks),
        delivery_complete_count: state.delivery_complete_count,
        batches: state.batches.iter().map(batch).collect(),
    }
}

fn marks_to_message(marks: StateMarks) -> Option<ShareMarks> {
    (marks != StateMarks::default()).then(|| ShareMarks {
        log_epoch: marks.log_epoch.map(|epoch| epoch.0),
        changed_in_mirror: marks.changed_in_mirror.map(|start| start.0),
        opened_tenure: marks.tenures.opened,
        closed_tenure: marks.tenures.closed,
        lock_ms: marks.tenures.lock_ms,
        earlier_lock_ms: marks.tenures.earlier_lock_ms,
    })
}

fn marks_from_message(marks: Option<ShareMarks>) -> StateMarks {
    let marks = marks.unwrap_or_default();
    StateMarks {
        log_epoch: marks.log_epoch.map(LeaderEpoch),
        changed_in_mirror: marks.changed_in_mirror.map(TimestampMs),
        tenures: Tenures {
            opened: marks.opened_tenure,
            closed: marks.closed_tenure,
            lock_ms: marks.lock_ms,
            earlier_lock_ms: marks.earlier_lock_ms,
        },
    }
}
