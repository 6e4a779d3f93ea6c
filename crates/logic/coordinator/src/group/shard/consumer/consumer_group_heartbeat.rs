//! ConsumerGroupHeartbeat (KIP-848), the only request of the consumer protocol. Members join with it, report their
//! subscription and their partitions, and receive their assignment.

use std::borrow::Cow;
use std::sync::Arc;

use types::{ErrorCode, TimestampMs, TopicName};

use super::consumer_draft::Draft;
use super::consumer_group_describe::all_held;
use super::consumer_place::find_member;
use super::consumer_request::{check, is_full, updated};
use crate::group::classic::CONSUMER;
use crate::group::consumer::{
    AWAY, AssignorKind, ClusterView, ConsumerGroup, GroupOverrides, Reconciliation, TopicFilter, new_targets,
    next_assignment,
};
use crate::group::record::{Assignment, CurrentAssignment, GroupEpoch, HeldPartitions, MemberState};
use crate::group::shard::GroupShard;
use crate::group::undo::Undo;
use crate::{CoordinatorRecord, CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// ConsumerGroupHeartbeat (key 68). Absent fields keep their values from the member's earlier heartbeats.
#[derive(Debug, Clone)]
pub struct ConsumerGroupHeartbeatRequest {
    /// The request's version: from v1 the client chooses its member id.
    pub api_version: i16,
    /// The group id.
    pub group_id: String,
    /// The member id. Before v1, a new member sends an empty one.
    pub member_id: String,
    /// A newly generated member id, used if `member_id` is empty.
    pub fresh_member_id: String,
    /// The member epoch. 0 means join, -1 means leave, and -2 means that a static member leaves temporarily.
    pub member_epoch: i32,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// `client.rack`
    pub rack_id: Option<String>,
    /// The rebalance timeout in milliseconds, or -1 if it is unchanged.
    pub rebalance_timeout_ms: i32,
    /// The subscribed topics.
    pub topics: Option<Vec<TopicName>>,
    /// A regular expression for subscribed topics. An empty string ends the subscription by regular expression.
    pub pattern: Option<String>,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// The partitions that the member holds.
    pub owned: Option<Assignment>,
    /// Whether an earlier response may have been lost. An assignment can change without a new epoch, so the request's
    /// epoch doesn't show that.
    pub may_have_lost_response: bool,
    /// The client id from the request's header.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// The topics that the client is authorized to describe. `None` means all topics.
    pub topic_filter: Option<Arc<dyn TopicFilter>>,
}

/// The response to ConsumerGroupHeartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupHeartbeatResponse {
    /// The error code, or NONE on success.
    pub error: ErrorCode,
    /// The reason for the error.
    pub message: Option<String>,
    /// The member id. `None` if there is an error.
    pub member_id: Option<String>,
    /// The member's epoch. 0 if there is an error.
    pub member_epoch: i32,
    /// Milliseconds until the next heartbeat. 0 if none is expected.
    pub heartbeat_interval_ms: i32,
    /// The member's assignment. Present if it has changed, or if the member joins. Also present if the heartbeat has
    /// the rebalance timeout, the subscription and the owned partitions, or if a response may have been lost.
    pub assignment: Option<Assignment>,
}

impl ConsumerGroupHeartbeatResponse {
    /// A response with an error and its reason.
    #[must_use]
    pub fn error(error: ErrorCode, message: Option<String>) -> Self {
        Self {
            error,
            message,
            member_id: None,
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            assignment: None,
        }
    }
}

impl CoordinatorResponse for ConsumerGroupHeartbeatResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::error(error, None)
    }
}

/// The member epoch of a member that leaves.
const LEAVES: i32 = -1;

/// The error of a refused heartbeat, with its reason.
pub(super) type Refusal = (ErrorCode, String);

/// The result of an accepted heartbeat.
struct Outcome {
    response: ConsumerGroupHeartbeatResponse,
    records: Vec<CoordinatorRecord>,
    /// The old member id, if this member replaces a static member with the same instance id.
    replaced: Option<String>,
    /// Whether this heartbeat converted a classic group to a consumer group.
    upgraded: bool,
    /// The request's epoch if the member leaves: -1 or -2.
    leaves: Option<i32>,
    /// What to do with the member's rebalance timer.
    /// - `Some(Some(epoch))` starts the timer, because the member must revoke partitions in that epoch.
    /// - `Some(None)` stops the timer, because the assignment has changed with nothing to revoke.
    /// - `None` leaves the timer as it is, because the assignment is unchanged.
    revokes_in: Option<Option<i32>>,
    rebalance_timeout_ms: i32,
}

impl GroupShard {
    /// Handles a member's heartbeat. The response waits until the state that it reports is committed.
    pub fn consumer_group_heartbeat(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: &ConsumerGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let mut effects = GroupEffects::default();
        match self.on_consumer_heartbeat(now, request, cluster) {
            Ok(outcome) => {
                if outcome.upgraded {
                    self.hand_over_members(now, &request.group_id, &mut effects);
                }
                self.update_consumer_timers(now, &request.group_id, &outcome, cluster);
                effects.undo = Undo::Timers(vec![self.group_id(&request.group_id)]);
                effects.records = outcome.records;
                effects.reply_committed(token, outcome.response);
            }
            Err((error, message)) => {
                effects.reply(token, ConsumerGroupHeartbeatResponse::error(error, Some(message)));
            }
        }
        effects
    }

    fn on_consumer_heartbeat(
        &self,
        now: TimestampMs,
        request: &ConsumerGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<Outcome, Refusal> {
        check(request)?;
        let (mut draft, upgraded) = self.consumer_draft(request, cluster)?;
        if request.member_epoch < 0 {
            return self.leave(now, draft, request, cluster);
        }
        let joins = request.member_epoch == 0;
        let member_id = match request.member_id.as_str() {
            "" => request.fresh_member_id.as_str(),
            given => given,
        };
        let max_size = self.config.consumer_max_size;
        if !draft
            .group
            .has_room_for(member_id, request.instance_id.as_deref(), max_size)
        {
            let message = format!("The consumer group has reached its maximum capacity of {max_size} members.");
            return Err((ErrorCode::GroupMaxSizeReached, message));
        }
        let assignor = self.assignor_of(&draft.group);
        let replaced = find_member(&mut draft, request, member_id, joins)?;
        let before = draft
            .group
            .members
            .get(member_id)
            .map(|member| member.subscription.clone());
        let mut earlier = before.clone().unwrap_or_default();
        if replaced.is_some() {
            // A new client omits the kind of subscription that it doesn't use. It must not inherit that one.
            earlier.topics.clear();
            earlier.pattern = None;
        }
        let subscription = updated(earlier, request);
        let rebalance_timeout_ms = subscription.rebalance_timeout_ms;
        let mut bump = false;
        if before.as_ref() != Some(&subscription) {
            bump = before
                .is_none_or(|before| before.topics != subscription.topics || before.pattern != subscription.pattern);
            draft.set_subscription(member_id, subscription);
            draft.forget_patterns();
            bump |= self.assignor_of(&draft.group) != assignor;
        }
        let has_seen = self.has_seen(&request.group_id, cluster);
        if bump || !has_seen {
            // As in Kafka, this member's permissions decide which topics the regular expressions match for the whole
            // group.
            let changed = draft.resolve_patterns(has_seen, cluster, request.topic_filter.as_deref(), now);
            let message = "SubscribedTopicRegex is not a valid regular expression.";
            bump |= changed.map_err(|error| (error, message.to_owned()))?;
        }
        let Step { before, current } =
            self.advance(&mut draft, now, member_id, bump, request.owned.as_ref(), cluster)?;
        let given_again = before
            .as_ref()
            .is_some_and(|before| before.assigned != current.assigned);
        let response = ConsumerGroupHeartbeatResponse {
            error: ErrorCode::None,
            message: None,
            member_id: Some(member_id.to_owned()),
            member_epoch: current.epoch,
            heartbeat_interval_ms: self.heartbeat_interval_ms(cluster.overrides(&request.group_id)),
            assignment: (is_full(request) || given_again || request.may_have_lost_response)
                .then(|| all_held(&current.assigned)),
        };
        Ok(Outcome {
            response,
            records: draft.records,
            replaced,
            leaves: None,
            upgraded,
            revokes_in: before.map(|_| (current.state == MemberState::Unrevoked).then_some(current.epoch)),
            rebalance_timeout_ms,
        })
    }

    /// Whether the group's subscribed topics were already checked against the current cluster metadata.
    fn has_seen(&self, group_id: &str, cluster: &dyn ClusterView) -> bool {
        self.member_timers
            .get(group_id)
            .is_some_and(|timers| timers.seen_version == Some(cluster.version()))
    }

    /// Applies a change of the member's subscription or of the cluster's metadata. This may raise the group's epoch and
    /// compute a new target assignment. Then reconciles the member one step towards its target assignment.
    pub(super) fn advance(
        &self,
        draft: &mut Draft<'_>,
        now: TimestampMs,
        member_id: &str,
        mut bump: bool,
        owned: Option<&Assignment>,
        cluster: &dyn ClusterView,
    ) -> Result<Step, Refusal> {
        let group_id = draft.group.id.clone();
        let has_resubscribed = bump;
        let unknown = draft.group.epoch.metadata_hash == 0;
        if bump || unknown || !self.has_seen(&group_id, cluster) {
            let hash = draft.metadata_hash(cluster);
            bump |= !unknown && hash != draft.group.epoch.metadata_hash;
            if bump {
                draft.bump_epoch(hash);
            } else if unknown {
                // The metadata hash is unknown after members were removed, or after a conversion from a classic group.
                // Both events have already set the group's epoch, so store the new hash without raising the epoch
                // again.
                let epoch = draft.group.epoch.epoch;
                draft.set_epoch(GroupEpoch {
                    epoch,
                    metadata_hash: hash,
                    unchanged_since: None,
                });
            }
        }
        if self.is_to_be_assigned(&draft.group, now, cluster.overrides(&group_id)) {
            let targets = new_targets(&draft.group, self.assignor_of(&draft.group), cluster);
            draft.set_targets(targets, now);
        }
        reconcile(draft, member_id, has_resubscribed, owned, cluster)
    }

    /// Returns a working copy of the request's group. A joining member may create the group, replace an empty classic
    /// group, or convert a classic group with members. The returned `bool` is true if a classic group with members was
    /// converted.
    fn consumer_draft(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<(Draft<'_>, bool), Refusal> {
        let group_id = request.group_id.as_str();
        if let Some(group) = self.groups.consumer(group_id) {
            return Ok((Draft::new(Cow::Borrowed(group)), false));
        }
        let classic = self.groups.classic(group_id);
        if classic.is_none() && self.groups.contains(group_id) {
            return Err((ErrorCode::GroupIdNotFound, self.groups.not_found(group_id, CONSUMER)));
        }
        // An empty classic group is replaced even if it has pending member ids. The clients that hold these ids may
        // join the consumer group as classic members.
        if let Some(classic) = classic.filter(|group| group.state != GroupState::Empty) {
            let upgraded = match request.member_epoch {
                0 => self.upgraded(classic, cluster),
                _ => Err(format!("Group {group_id} is not a consumer group.")),
            };
            let draft = upgraded.map_err(|message| (ErrorCode::GroupIdNotFound, message))?;
            return Ok((draft, true));
        }
        if request.member_epoch != 0 {
            return Err((ErrorCode::GroupIdNotFound, format!("Group {group_id} not found.")));
        }
        let mut draft = Draft::new(Cow::Owned(ConsumerGroup::new(self.group_id(group_id))));
        draft
            .records
            .extend(self.vacate_classic(group_id).into_iter().flatten());
        Ok((draft, false))
    }

    /// The assignor that most members prefer, or else the default.
    pub(super) fn assignor_of(&self, group: &ConsumerGroup) -> AssignorKind {
        let preferred = group.preferred_assignor().and_then(AssignorKind::from_name);
        preferred.unwrap_or(self.config.consumer_default_assignor)
    }

    /// Whether the target assignment is older than the group's epoch, and the assignment interval has passed.
    pub(super) fn is_to_be_assigned(&self, group: &ConsumerGroup, now: TimestampMs, overrides: GroupOverrides) -> bool {
        let interval = overrides
            .assignment_interval_ms
            .unwrap_or(self.config.consumer_assignment_interval_ms);
        let made_at = group.target_epoch.made_at;
        // Waiting for the interval lets one assignment cover all members that join during it (KIP-1263). Don't wait if
        // `made_at` is in the future, which happens if the previous coordinator's clock was ahead.
        let early = made_at <= now && now.since(made_at) < i64::from(interval);
        group.epoch.epoch > group.target_epoch.epoch && !early
    }

    fn heartbeat_interval_ms(&self, overrides: GroupOverrides) -> i32 {
        overrides
            .heartbeat_interval_ms
            .unwrap_or(self.config.consumer_heartbeat_interval_ms)
    }

    fn leave(
        &self,
        now: TimestampMs,
        mut draft: Draft<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<Outcome, Refusal> {
        let member_id = request.member_id.as_str();
        let refuse = |error: ErrorCode| {
            let message = format!("Member {member_id} is not a member of group {}.", request.group_id);
            (error, message)
        };
        let member = draft
            .group
            .member(member_id, request.instance_id.as_deref())
            .map_err(refuse)?;
        if request.member_epoch == AWAY {
            let current = CurrentAssignment {
                epoch: AWAY,
                pending_revocation: HeldPartitions::new(),
                ..member.current.clone()
            };
            draft.set_current(member_id, current);
        } else {
            draft.remove_member(member_id);
            draft.end_removal();
            self.downgrade_if_classic(&mut draft, now, cluster);
        }
        Ok(Outcome {
            response: ConsumerGroupHeartbeatResponse {
                error: ErrorCode::None,
                message: None,
                member_id: Some(member_id.to_owned()),
                member_epoch: request.member_epoch,
                heartbeat_interval_ms: 0,
                assignment: None,
            },
            records: draft.records,
            replaced: None,
            leaves: Some(request.member_epoch),
            upgraded: false,
            revokes_in: None,
            rebalance_timeout_ms: 0,
        })
    }

    fn update_consumer_timers(
        &mut self,
        now: TimestampMs,
        group_id: &str,
        outcome: &Outcome,
        cluster: &dyn ClusterView,
    ) {
        let session = self.consumer_session_timeout_ms(group_id, cluster);
        let id = self.group_id(group_id);
        let timers = self.member_timers.entry(id).or_default();
        if let Some(replaced) = &outcome.replaced {
            timers.forget(replaced);
        }
        let Some(member_id) = &outcome.response.member_id else {
            return;
        };
        match outcome.leaves {
            Some(LEAVES) => timers.forget(member_id),
            // A static member leaves temporarily. Its session keeps running, and it must return before the session
            // expires.
            Some(_) => timers.stop_rebalance(member_id),
            None => {
                timers.seen_version = Some(cluster.version());
                timers.restart_session(member_id, now.plus_timeout(session));
                match outcome.revokes_in {
                    Some(Some(epoch)) => {
                        let until = now.plus_timeout(outcome.rebalance_timeout_ms);
                        timers.start_rebalance(member_id, epoch, until);
                    }
                    Some(None) => timers.stop_rebalance(member_id),
                    None => {}
                }
            }
        }
        self.arm(group_id);
        self.schedule_expiry(now);
    }
}

/// The result of one reconciliation step: the member's current assignment and, if the step changed it, the previous
/// assignment.
pub(super) struct Step {
    pub(super) before: Option<CurrentAssignment>,
    pub(super) current: CurrentAssignment,
}

/// Moves the member one step towards its target assignment. The new assignment is added to `draft` only as a record.
fn reconcile(
    draft: &mut Draft<'_>,
    member_id: &str,
    has_resubscribed: bool,
    owned: Option<&Assignment>,
    cluster: &dyn ClusterView,
) -> Result<Step, Refusal> {
    let group = &draft.group;
    let member = group.members.get(member_id);
    let current = member.map(|member| member.current.clone()).unwrap_or_default();
    let target_epoch = group.target_epoch.epoch;
    let Some(member) = member.filter(|member| has_resubscribed || !member.is_reconciled_to(target_epoch)) else {
        return Ok(Step { before: None, current });
    };
    let target = group.target_of(member_id);
    let topics = group.topics_of(member);
    let step = Reconciliation {
        target_epoch,
        target: &target,
        owned,
        is_held_by_another: &|topic, partition| group.is_held_by_another(topic, partition, member_id),
        subscribed: &|topic| cluster.name_of(topic).is_some_and(|name| topics.contains(&name)),
    };
    let next = next_assignment(&current, &step).map_err(|error| {
        let message =
            "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.";
        (error, message.to_owned())
    })?;
    if next == current {
        return Ok(Step { before: None, current });
    }
    draft.record_current(member_id, &next);
    Ok(Step {
        before: Some(current),
        current: next,
    })
}
