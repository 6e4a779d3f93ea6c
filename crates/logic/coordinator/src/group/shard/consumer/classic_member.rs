//! Members of the classic protocol in a consumer group, while the group migrates without downtime (KIP-848). The
//! coordinator acts as their group leader: it answers JoinGroup at once, and SyncGroup with the member's partitions.
//! While a member's assignment is about to change, its heartbeats get REBALANCE_IN_PROGRESS.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use types::{ErrorCode, TimestampMs};

use super::consumer_draft::Draft;
use super::consumer_group_heartbeat::Refusal;
use super::consumer_place::replace;
use crate::group::classic::CONSUMER;
use crate::group::consumer::{
    AWAY, ClusterView, ConsumerGroup, ConsumerMember, EmbeddedSubscription, NamedPartitions, decode_subscription,
    encode_assignment,
};
use crate::group::record::{Assignment, ClassicMember, HeldPartitions, MemberState};
use crate::group::shard::GroupShard;
use crate::group::shard::classic::FIRST_VERSION_REQUIRING_MEMBER_ID;
use crate::group::undo::Undo;
use crate::{
    GroupEffects, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    LeavingMember, LeftMember, ReplyToken, SyncGroupRequest, SyncGroupResponse,
};

impl GroupShard {
    /// Handles a classic member's JoinGroup for a consumer group that isn't empty.
    pub(in crate::group::shard) fn join_consumer_group(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: &JoinGroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let mut effects = GroupEffects::default();
        match self.on_classic_join(now, request, cluster) {
            Ok((draft_records, response, replaced)) => {
                let id = self.group_id(&request.group_id);
                let timers = self.member_timers.entry(id).or_default();
                if let Some(replaced) = replaced {
                    timers.forget(&replaced);
                }
                let session = now.plus_timeout(request.session_timeout_ms);
                timers.restart_session(&response.member_id, session);
                // The member must send SyncGroup within its rebalance timeout.
                let until = now.plus_timeout(request.rebalance_timeout_ms);
                timers.start_rebalance(&response.member_id, response.generation_id, until);
                self.arm(&request.group_id);
                effects.records = draft_records;
                effects.undo = Undo::Timers(vec![Arc::from(request.group_id.as_str())]);
                effects.reply_committed(token, response);
            }
            Err((error, member_id)) => effects.reply(token, JoinGroupResponse::error(error, &member_id)),
        }
        effects
    }

    #[expect(clippy::type_complexity, reason = "one caller")]
    fn on_classic_join(
        &self,
        now: TimestampMs,
        request: &JoinGroupRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(Vec<crate::CoordinatorRecord>, JoinGroupResponse, Option<String>), (ErrorCode, String)> {
        let refuse = |error: ErrorCode| (error, request.member_id.clone());
        let group = self
            .groups
            .consumer(request.group_id.as_str())
            .ok_or_else(|| refuse(ErrorCode::UnknownMemberId))?;
        let is_new = request.member_id.is_empty();
        let member_id = if is_new {
            request.fresh_member_id.as_str()
        } else {
            request.member_id.as_str()
        };
        if !self.config.consumer_upgrade && !self.config.consumer_downgrade {
            return Err(refuse(ErrorCode::InconsistentGroupProtocol));
        }
        let instance_id = request.group_instance_id.as_deref();
        if !group.has_room_for(member_id, instance_id, self.config.consumer_max_size) {
            return Err((ErrorCode::GroupMaxSizeReached, String::new()));
        }
        let subscription = supported_subscription(group, member_id, request)
            .ok_or_else(|| refuse(ErrorCode::InconsistentGroupProtocol))?;
        if is_new && request.group_instance_id.is_none() && request.api_version >= FIRST_VERSION_REQUIRING_MEMBER_ID {
            return Err((ErrorCode::MemberIdRequired, member_id.to_owned()));
        }
        let mut draft = Draft::new(Cow::Borrowed(group));
        let mut replaced = None;
        if let Some(instance) = &request.group_instance_id {
            match draft.group.static_members.get(instance).cloned() {
                Some(holder) if holder == member_id => {}
                Some(holder) if is_new => {
                    replace(&mut draft, &holder, member_id);
                    replaced = Some(holder);
                }
                Some(_) => return Err(refuse(ErrorCode::FencedInstanceId)),
                None if is_new => {}
                None => return Err(refuse(ErrorCode::UnknownMemberId)),
            }
        }
        let before = draft
            .group
            .members
            .get(member_id)
            .map(|member| member.subscription.clone());
        let mut wanted = before.clone().unwrap_or_default();
        wanted.instance_id.clone_from(&request.group_instance_id);
        wanted.rack_id.clone_from(&subscription.rack_id);
        wanted.rebalance_timeout_ms = request.rebalance_timeout_ms;
        wanted.topics = subscription.topics.iter().cloned().collect();
        // A replaced static member may have had a regular expression, which the classic protocol lacks (KAFKA-19720).
        wanted.pattern = None;
        wanted.client_id.clone_from(&request.client_id);
        wanted.client_host.clone_from(&request.client_host);
        wanted.classic = Some(ClassicMember {
            session_timeout_ms: request.session_timeout_ms,
            protocols: request.protocols.clone(),
        });
        let mut bump = false;
        if before.as_ref() != Some(&wanted) {
            bump = before.is_none_or(|before| before.topics != wanted.topics || before.pattern.is_some());
            draft.set_subscription(member_id, wanted);
            draft.forget_patterns();
        }
        let owned = by_id(&subscription.owned, cluster);
        let step = self
            .advance(&mut draft, now, member_id, bump, Some(&owned), cluster)
            .map_err(|(error, _): Refusal| refuse(error))?;
        let generation_id = step.current.epoch;
        if draft.group.subscriptions.classic_members == draft.group.members.len() {
            // The step has only written its record, and the conversion needs the member's new epoch.
            draft.group.to_mut().set_current(member_id, step.current);
            self.downgrade_if_classic(&mut draft, now, cluster);
        }
        let response = JoinGroupResponse {
            error: ErrorCode::None,
            generation_id,
            protocol_type: Some(CONSUMER.to_owned()),
            protocol_name: request.protocols.first().map(|protocol| protocol.name.clone()),
            leader: String::new(),
            skip_assignment: false,
            member_id: member_id.to_owned(),
            members: Vec::new(),
        };
        Ok((draft.records, response, replaced))
    }

    /// Sends a classic member its assignment.
    pub(in crate::group::shard) fn sync_consumer_group(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: &SyncGroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let mut effects = GroupEffects::default();
        match self.on_classic_sync(now, request, cluster) {
            Ok((response, session_timeout_ms)) => {
                let id = self.group_id(&request.group_id);
                let timers = self.member_timers.entry(id).or_default();
                timers.stop_rebalance(&request.member_id);
                timers.restart_session(&request.member_id, now.plus_timeout(session_timeout_ms));
                effects.reply_committed(token, response);
            }
            Err(error) => {
                if error == ErrorCode::RebalanceInProgress {
                    self.expect_join(now, &request.group_id, &request.member_id);
                }
                effects.reply(token, SyncGroupResponse::error(error));
            }
        }
        self.arm(&request.group_id);
        effects
    }

    fn on_classic_sync(
        &self,
        now: TimestampMs,
        request: &SyncGroupRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(SyncGroupResponse, i32), ErrorCode> {
        let speaker = (request.member_id.as_str(), request.group_instance_id.as_deref());
        let (group, member, classic) = self.classic_in_generation(&request.group_id, speaker, request.generation_id)?;
        // The JoinGroup response chose the member's first protocol, so the SyncGroup request must carry that protocol's
        // name.
        let chosen = classic.protocols.first().map(|protocol| &protocol.name);
        if request.protocol_type.as_deref().is_some_and(|kind| kind != CONSUMER)
            || request.protocol_name.as_ref().is_some_and(|name| chosen != Some(name))
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        // A member must join again if a newer target assignment exists or is due. The exception is a member that must
        // revoke partitions, because it learns which ones from this response.
        //
        // A new target is due only once `group.consumer.assignment.interval.ms` has passed. An earlier JoinGroup
        // wouldn't compute the target, so members would rejoin in a loop.
        let overrides = cluster.overrides(&request.group_id);
        let behind = member.current.epoch < group.target_epoch.epoch || self.is_to_be_assigned(group, now, overrides);
        if behind && member.current.state != MemberState::Unrevoked {
            return Err(ErrorCode::RebalanceInProgress);
        }
        let response = SyncGroupResponse {
            error: ErrorCode::None,
            protocol_type: request.protocol_type.clone(),
            protocol_name: request.protocol_name.clone(),
            assignment: classic_assignment(classic, &member.current.assigned, cluster),
        };
        Ok((response, classic.session_timeout_ms))
    }

    /// Looks up the classic member that sent a request. Fails unless the request's generation equals the member's
    /// epoch.
    fn classic_in_generation(
        &self,
        group_id: &str,
        (member_id, instance_id): (&str, Option<&str>),
        generation_id: i32,
    ) -> Result<(&ConsumerGroup, &ConsumerMember, &ClassicMember), ErrorCode> {
        let group = self.groups.consumer(group_id).ok_or(ErrorCode::UnknownMemberId)?;
        let (member, classic) = classic_member(group, member_id, instance_id)?;
        if generation_id != member.current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        Ok((group, member, classic))
    }

    /// Handles the heartbeat of a classic member.
    ///
    /// # Errors
    /// REBALANCE_IN_PROGRESS while the member must join again.
    pub(in crate::group::shard) fn heartbeat_consumer_group(
        &mut self,
        now: TimestampMs,
        request: &HeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(), ErrorCode> {
        let speaker = (request.member_id.as_str(), request.group_instance_id.as_deref());
        let (group, member, classic) = self.classic_in_generation(&request.group_id, speaker, request.generation_id)?;
        let session = now.plus_timeout(classic.session_timeout_ms);
        // If a new target assignment is due, the member must join again, because the coordinator computes the target
        // while handling JoinGroup.
        let rebalancing = is_rebalancing(group, &request.member_id, member)
            || self.is_to_be_assigned(group, now, cluster.overrides(&request.group_id));
        let id = self.group_id(&request.group_id);
        self.member_timers
            .entry(id)
            .or_default()
            .restart_session(&request.member_id, session);
        if rebalancing {
            self.expect_join(now, &request.group_id, &request.member_id);
        }
        self.arm(&request.group_id);
        if rebalancing {
            Err(ErrorCode::RebalanceInProgress)
        } else {
            Ok(())
        }
    }

    /// Starts the rebalance timeout of a member that must join again. Repeated heartbeats don't restart it.
    fn expect_join(&mut self, now: TimestampMs, group_id: &str, member_id: &str) {
        let group = self.groups.consumer(group_id);
        let Some(member) = group.and_then(|group| group.members.get(member_id)) else {
            return;
        };
        let (epoch, timeout) = (member.current.epoch, member.subscription.rebalance_timeout_ms);
        if let Some(timers) = self.member_timers.get_mut(group_id)
            && !timers.is_rebalancing(member_id)
        {
            timers.start_rebalance(member_id, epoch, now.plus_timeout(timeout));
        }
    }

    /// Handles LeaveGroup for a consumer group. Classic members send it to leave, and administrators send it to remove
    /// members.
    pub(in crate::group::shard) fn leave_consumer_group(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: LeaveGroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let mut effects = GroupEffects::default();
        let mut members = Vec::new();
        let mut gone = Vec::new();
        if let Some(group) = self.groups.consumer(request.group_id.as_str()) {
            let mut draft = Draft::new(Cow::Borrowed(group));
            for LeavingMember {
                member_id,
                group_instance_id,
            } in request.members
            {
                // Look up all members before removing any. A member that appears twice in the request is then found
                // both times, and gets no error.
                let found = leaving(group, &member_id, group_instance_id.as_deref());
                if let Ok(found) = &found
                    && draft.group.members.contains_key(found)
                {
                    draft.remove_member(found);
                    gone.push(found.clone());
                }
                members.push(LeftMember {
                    member_id,
                    group_instance_id,
                    error: found.err().unwrap_or(ErrorCode::None),
                });
            }
            if !gone.is_empty() {
                draft.end_removal();
                self.downgrade_if_classic(&mut draft, now, cluster);
            }
            effects.records = draft.records;
            effects.undo = Undo::Timers(vec![group.id.clone()]);
        }
        if let Some(timers) = self.member_timers.get_mut(request.group_id.as_str()) {
            gone.iter().for_each(|member_id| timers.forget(member_id));
        }
        self.arm(&request.group_id);
        let response = LeaveGroupResponse {
            error: ErrorCode::None,
            members,
        };
        effects.reply_committed(token, response);
        effects
    }
}

fn leaving(group: &ConsumerGroup, member_id: &str, instance_id: Option<&str>) -> Result<String, ErrorCode> {
    let member_id = match instance_id {
        // An administrator removes a static member by its instance id, without a member id.
        Some(instance) if member_id.is_empty() => {
            let holder = group.static_members.get(instance);
            holder.ok_or(ErrorCode::UnknownMemberId)?.clone()
        }
        _ => {
            // An administrator may remove members of either protocol.
            group.member(member_id, instance_id)?;
            member_id.to_owned()
        }
    };
    Ok(member_id)
}

fn classic_member<'a>(
    group: &'a ConsumerGroup,
    member_id: &str,
    instance_id: Option<&str>,
) -> Result<(&'a ConsumerMember, &'a ClassicMember), ErrorCode> {
    let member = group.member(member_id, instance_id)?;
    let classic = member.subscription.classic.as_ref();
    let classic = classic.filter(|_| member.current.epoch != AWAY);
    classic
        .map(|classic| (member, classic))
        .ok_or(ErrorCode::UnknownMemberId)
}

/// Whether a classic member must join again. It must if its epoch is behind the target assignment's, or if it has
/// partitions to revoke. It also must once other members have released the partitions that it waits for.
fn is_rebalancing(group: &ConsumerGroup, member_id: &str, member: &ConsumerMember) -> bool {
    let waits = || {
        group.target_of(member_id).iter().any(|(topic, partitions)| {
            partitions
                .iter()
                .any(|partition| group.is_held_by_another(*topic, *partition, member_id))
        })
    };
    member.current.epoch < group.target_epoch.epoch
        || member.current.state == MemberState::Unrevoked
        || (member.current.state == MemberState::Unreleased && !waits())
}

/// Parses the subscription in a classic member's JoinGroup. Returns `None` if the subscription is invalid, or if the
/// member has no protocol that all other classic members support.
fn supported_subscription(
    group: &ConsumerGroup,
    member_id: &str,
    request: &JoinGroupRequest,
) -> Option<EmbeddedSubscription> {
    let first = request
        .protocols
        .first()
        .filter(|_| request.protocol_type == CONSUMER)?;
    let own = group.members.get(member_id).map(|member| &member.subscription);
    let mut offered = request.protocols.iter();
    let any = offered.any(|protocol| group.subscriptions.others_support(&protocol.name, own));
    decode_subscription(&first.metadata).ok().filter(|_| any)
}

fn embedded(classic: &ClassicMember) -> Option<EmbeddedSubscription> {
    decode_subscription(&classic.protocols.first()?.metadata).ok()
}

/// Converts topic names to topic ids. Topics that don't exist are left out.
pub(super) fn by_id(named: &NamedPartitions, cluster: &dyn ClusterView) -> Assignment {
    let mut assignment = Assignment::new();
    for (name, partitions) in named {
        if let Some(topic) = cluster.topic(name) {
            assignment
                .entry(topic.id)
                .or_default()
                .extend(partitions.iter().copied());
        }
    }
    assignment
}

/// Encodes the partitions as a classic member's assignment, in the version of the member's subscription.
pub(super) fn classic_assignment(classic: &ClassicMember, held: &HeldPartitions, cluster: &dyn ClusterView) -> Bytes {
    let version = embedded(classic).map_or(0, |subscription| subscription.version);
    let named = held.iter().filter_map(|(topic, partitions)| {
        let name = cluster.name_of(*topic)?;
        Some((name, partitions.keys().copied().collect()))
    });
    encode_assignment(version, &named.collect())
}
