//! Handles a static member that rejoins under a new member id (KIP-345). The new id inherits the assignment of the old
//! id.

use types::ErrorCode;

use crate::group::classic::{ClassicGroup, Turn};
use crate::group::undo::Undo;
use crate::{GroupState, JoinGroupRequest, ReplyToken};

/// Since this version, the JoinGroup response can instruct the group's leader to skip computing an assignment
/// (KIP-814).
const FIRST_VERSION_SKIPPING_ASSIGNMENT: i16 = 9;

impl ClassicGroup {
    /// Replaces `old_member_id` by the request's new id. A Stable group needs no rebalance if its chosen protocol
    /// doesn't change. In that case the new id is written to the log, and the response waits until that record is
    /// committed.
    pub(crate) fn replace_static_member(
        &mut self,
        turn: &mut Turn,
        token: ReplyToken,
        request: &JoinGroupRequest,
        old_member_id: &str,
    ) {
        let before = (self.state == GroupState::Stable).then(|| self.clone());
        if !self.rename_static_member(turn, request, old_member_id) {
            turn.refuse_join(token, ErrorCode::UnknownServerError, "");
            return;
        }
        let member_id = request.fresh_member_id.as_str();
        if let Some(before) = before {
            if self.protocol.is_some() && self.protocol == self.select_protocol() {
                self.persist_static_member(turn, token, request, before);
                return;
            }
            self.park_join(turn, token, member_id);
            self.prepare_rebalance(turn);
            return;
        }
        self.park_join(turn, token, member_id);
        if self.state == GroupState::CompletingRebalance {
            // Start another rebalance, because the group's leader may already be assigning partitions to the old member
            // id. The new id would then get no partitions.
            self.prepare_rebalance(turn);
        } else {
            self.maybe_complete_join(turn);
        }
    }

    fn rename_static_member(&mut self, turn: &mut Turn, request: &JoinGroupRequest, old_member_id: &str) -> bool {
        let (Some(instance_id), Some(mut member)) = (&request.group_instance_id, self.members.remove(old_member_id))
        else {
            return false;
        };
        // A waiting JoinGroup or SyncGroup of the old member id gets FENCED_INSTANCE_ID at once.
        member.refuse_waiting(&mut turn.effects, ErrorCode::FencedInstanceId, old_member_id);
        let member_id = request.fresh_member_id.clone();
        if self.pending_sync.remove(old_member_id) {
            self.pending_sync.insert(member_id.clone());
        }
        if self.is_leader(old_member_id) {
            self.leader = Some(member_id.clone());
        }
        member.is_new = false;
        self.static_members.insert(instance_id.clone(), member_id.clone());
        self.members.insert(member_id.clone(), member);
        let timeouts = (request.rebalance_timeout_ms, request.session_timeout_ms);
        self.update_member(&member_id, &request.protocols, timeouts);
        if let Some(member) = self.members.get_mut(&member_id) {
            member.restart_session(turn.now);
        }
        true
    }

    fn persist_static_member(&mut self, turn: &mut Turn, token: ReplyToken, request: &JoinGroupRequest, before: Self) {
        let member_id = request.fresh_member_id.as_str();
        let mut response = self.join_response(member_id);
        if request.api_version >= FIRST_VERSION_SKIPPING_ASSIGNMENT {
            response.skip_assignment = self.is_leader(member_id);
        } else {
            // Before v9, the response has no `skip_assignment` field. So it reports the old member id as the leader.
            // The client then acts as a follower and computes no assignment.
            response.members.clear();
            response.leader = before.leader.clone().unwrap_or_default();
        }
        turn.effects
            .records
            .push(self.to_record(|_, member| member.assignment.clone()));
        turn.effects.undo = Undo::Group(Box::new(before));
        turn.effects.reply_committed(token, response);
    }
}
