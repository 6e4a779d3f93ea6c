//! LeaveGroup: a member leaves, or an administrator removes members.

use types::{ErrorCode, TimestampMs};

use crate::group::classic::{ClassicGroup, Turn};
use crate::group::consumer::ClusterView;
use crate::group::shard::GroupShard;
use crate::{CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// A member to remove.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeavingMember {
    /// The member id. Empty when an administrator removes the member by its instance id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
}

/// LeaveGroup (key 13). Before v3, the request contains a single member, and the broker reports that member's error as
/// the top-level error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaveGroupRequest {
    /// The group id.
    pub group_id: String,
    /// The members to remove.
    pub members: Vec<LeavingMember>,
}

/// The result for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftMember {
    /// The member id from the request.
    pub member_id: String,
    /// The instance id from the request.
    pub group_instance_id: Option<String>,
    /// Why the member wasn't removed.
    pub error: ErrorCode,
}

/// The response to LeaveGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaveGroupResponse {
    /// The error of the whole request.
    pub error: ErrorCode,
    /// The result for each member, in the order of the request.
    pub members: Vec<LeftMember>,
}

impl CoordinatorResponse for LeaveGroupResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            error,
            members: Vec::new(),
        }
    }
}

impl GroupShard {
    /// Handles LeaveGroup, which removes members. If that produces a record, the response waits until the record is
    /// committed. A classic group writes a record when it becomes empty.
    pub fn leave_group(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: LeaveGroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        if self.groups.consumer(&request.group_id).is_some() {
            return self.leave_consumer_group(now, token, request, cluster);
        }
        let mut turn = self.turn(now);
        if request.group_id.is_empty() {
            let error = ErrorCode::InvalidGroupId;
            turn.effects.reply(
                token,
                LeaveGroupResponse {
                    error,
                    members: Vec::new(),
                },
            );
            return turn.effects;
        }
        let mut group = self.groups.classic_mut(request.group_id.as_str());
        let mut members = Vec::new();
        for LeavingMember {
            member_id,
            group_instance_id,
        } in request.members
        {
            let left = match &mut group {
                Some(group) => leave(group, &mut turn, &member_id, group_instance_id.as_deref()),
                None => Err(ErrorCode::UnknownMemberId),
            };
            members.push(LeftMember {
                member_id,
                group_instance_id,
                error: left.err().unwrap_or(ErrorCode::None),
            });
        }
        if let Some(group) = group
            && members.iter().any(|member| member.error.is_none())
        {
            match group.state {
                GroupState::Stable | GroupState::CompletingRebalance => group.prepare_rebalance(&mut turn),
                GroupState::PreparingRebalance => group.maybe_complete_join(&mut turn),
                GroupState::Empty | GroupState::Dead => {}
            }
        }
        let response = LeaveGroupResponse {
            error: ErrorCode::None,
            members,
        };
        if turn.effects.records.is_empty() {
            turn.effects.reply(token, response);
        } else {
            turn.effects.reply_committed(token, response);
        }
        self.settle(&request.group_id, turn)
    }
}

fn leave(
    group: &mut ClassicGroup,
    turn: &mut Turn,
    member_id: &str,
    instance_id: Option<&str>,
) -> Result<(), ErrorCode> {
    if member_id.is_empty() {
        // An administrator removes a static member by its instance id, without a member id.
        let holder = instance_id.and_then(|id| group.static_members.get(id)).cloned();
        group.expel(turn, &holder.ok_or(ErrorCode::UnknownMemberId)?);
    } else if group.pending.contains_key(member_id) {
        group.remove(member_id);
    } else {
        group.validate_member(member_id, instance_id)?;
        group.expel(turn, member_id);
    }
    Ok(())
}
