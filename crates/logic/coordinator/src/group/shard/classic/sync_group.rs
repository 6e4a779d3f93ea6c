//! SyncGroup: the leader sends the assignment, and each member receives its part once the assignment is committed.

use std::collections::BTreeMap;

use bytes::Bytes;
use types::{ErrorCode, TimestampMs};

use crate::group::classic::{ClassicGroup, Turn};
use crate::group::consumer::ClusterView;
use crate::group::shard::GroupShard;
use crate::group::undo::Undo;
use crate::{CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// The leader's assignment for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberAssignment {
    /// The member id.
    pub member_id: String,
    /// The assignment's bytes, which the coordinator passes on without parsing.
    pub assignment: Bytes,
}

/// SyncGroup (key 14).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncGroupRequest {
    /// The group id.
    pub group_id: String,
    /// The generation from the response to JoinGroup.
    pub generation_id: i32,
    /// The member id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// The protocol type that the member expects, sent since v5.
    pub protocol_type: Option<String>,
    /// The protocol name that the member expects, sent since v5.
    pub protocol_name: Option<String>,
    /// The assignments of all members. Only the leader sends them.
    pub assignments: Vec<MemberAssignment>,
}

/// The response to SyncGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncGroupResponse {
    /// The error code, or NONE on success.
    pub error: ErrorCode,
    /// The group's protocol type, sent since v5.
    pub protocol_type: Option<String>,
    /// The group's protocol name, sent since v5.
    pub protocol_name: Option<String>,
    /// The member's assignment, as the leader encoded it. Empty if there is an error.
    pub assignment: Bytes,
}

impl SyncGroupResponse {
    pub(crate) fn error(error: ErrorCode) -> Self {
        Self {
            error,
            protocol_type: None,
            protocol_name: None,
            assignment: Bytes::new(),
        }
    }
}

impl CoordinatorResponse for SyncGroupResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::error(error)
    }
}

impl GroupShard {
    /// Handles SyncGroup, which returns the member's assignment. In CompletingRebalance the response waits until the
    /// leader's assignment is committed.
    pub fn sync_group(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: SyncGroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        if self.groups.consumer(&request.group_id).is_some() {
            return self.sync_consumer_group(now, token, &request, cluster);
        }
        let mut turn = self.turn(now);
        let group_id = request.group_id.clone();
        let refusal = if group_id.is_empty() {
            Err(ErrorCode::InvalidGroupId)
        } else {
            match self.groups.classic_mut(group_id.as_str()) {
                Some(group) if group.state != GroupState::Empty => sync(group, &mut turn, token, request),
                Some(_) | None => Err(ErrorCode::UnknownMemberId),
            }
        };
        if let Err(error) = refusal {
            turn.effects.reply(token, SyncGroupResponse::error(error));
        }
        self.settle(&group_id, turn)
    }
}

fn sync(
    group: &mut ClassicGroup,
    turn: &mut Turn,
    token: ReplyToken,
    request: SyncGroupRequest,
) -> Result<(), ErrorCode> {
    let differs = |asked: &Option<String>, held: &Option<String>| asked.is_some() && held.is_some() && asked != held;
    group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    if request.generation_id != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    if differs(&request.protocol_type, &group.protocol_type) || differs(&request.protocol_name, &group.protocol) {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    match group.state {
        GroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
        GroupState::CompletingRebalance => {
            group.park_sync(turn, token, &request.member_id);
            if group.assignment_at.is_some() {
                // The first assignment of a generation is final (SHARD-4). A leader that repeats its request waits for
                // the commit of that first assignment.
                group.await_commit(turn);
            } else if group.is_leader(&request.member_id) {
                let assignments: BTreeMap<_, _> = request
                    .assignments
                    .into_iter()
                    .map(|each| (each.member_id, each.assignment))
                    .collect();
                let record = group.to_record(|member_id, _| assignments.get(member_id).cloned().unwrap_or_default());
                turn.effects.records.push(record);
                turn.effects.undo = Undo::Assignment {
                    group_id: group.id.clone(),
                    generation: group.generation,
                };
                group.await_commit(turn);
            }
            Ok(())
        }
        GroupState::Stable => {
            group.pending_sync.remove(&request.member_id);
            let member = group
                .members
                .get(&request.member_id)
                .ok_or(ErrorCode::UnknownMemberId)?;
            let response = SyncGroupResponse {
                error: ErrorCode::None,
                protocol_type: group.protocol_type.clone(),
                protocol_name: group.protocol.clone(),
                assignment: member.assignment.clone(),
            };
            // Delay the response until all records in the log are committed. Just after a coordinator has loaded the
            // group, the record with this assignment may still be uncommitted.
            turn.effects.reply_committed(token, response);
            Ok(())
        }
        GroupState::Empty | GroupState::Dead => Err(ErrorCode::UnknownMemberId),
    }
}
