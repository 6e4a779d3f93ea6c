//! Heartbeat of classic groups. It is answered from memory, without waiting for the log.

use types::{ErrorCode, TimestampMs};

use crate::group::consumer::ClusterView;
use crate::group::shard::GroupShard;
use crate::{CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// Heartbeat (key 12).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeartbeatRequest {
    /// The group id.
    pub group_id: String,
    /// The generation id from the member's last JoinGroup response.
    pub generation_id: i32,
    /// The member id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
}

/// The response to Heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeartbeatResponse {
    /// `REBALANCE_IN_PROGRESS` asks the member to join again.
    pub error: ErrorCode,
}

impl CoordinatorResponse for HeartbeatResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self { error }
    }
}

impl GroupShard {
    /// Handles Heartbeat, which renews the member's session. The response is REBALANCE_IN_PROGRESS if the member must
    /// join again.
    pub fn heartbeat(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: &HeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let error = self
            .on_heartbeat(now, request, cluster)
            .err()
            .unwrap_or(ErrorCode::None);
        let mut effects = GroupEffects::default();
        effects.reply(token, HeartbeatResponse { error });
        effects
    }

    fn on_heartbeat(
        &mut self,
        now: TimestampMs,
        request: &HeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        if self.groups.consumer(&request.group_id).is_some() {
            return self.heartbeat_consumer_group(now, request, cluster);
        }
        let group = self
            .groups
            .classic_mut(request.group_id.as_str())
            .ok_or(ErrorCode::UnknownMemberId)?;
        group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        let preparing = group.state == GroupState::PreparingRebalance;
        self.restart_session(now, &request.group_id, &request.member_id);
        if preparing {
            Err(ErrorCode::RebalanceInProgress)
        } else {
            Ok(())
        }
    }

    /// Renews a member's session. To keep heartbeats cheap in large groups, the group's timer isn't rescheduled here.
    /// That timer fires at the old deadline, and is rescheduled then.
    pub(in crate::group::shard) fn restart_session(&mut self, now: TimestampMs, group_id: &str, member_id: &str) {
        let armed_at = self.armed_at(group_id);
        let member = self
            .groups
            .classic_mut(group_id)
            .and_then(|group| group.members.get_mut(member_id));
        if let Some(member) = member {
            member.restart_session(now);
            if armed_at.is_none_or(|at| member.session_deadline < at) {
                self.arm(group_id);
            }
        }
    }
}
