//! StreamsGroupHeartbeat (KIP-1071). Members join with it, report their tasks, and receive their assignment.
//!
//! A heartbeat is first decided on a working copy of the group. Only an accepted one changes timers and memory.

use std::borrow::Cow;
use std::sync::Arc;

use types::{ErrorCode, TimestampMs};

use super::streams_draft::Draft;
use super::streams_place::{place_member, sender};
use super::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use crate::group::consumer::AWAY;
use crate::group::record::MemberState;
use crate::group::shard::GroupShard;
use crate::group::streams::{
    ConfiguredTopology, CurrentTasks, EndpointPartitions, HeldTasks, Refusal, ReportedOffsets, Status, StatusCode,
    StreamsGroup, StreamsGroupEpoch, StreamsMemberMetadata, Tasks, Topology, Unconfirmed, next_tasks,
};
use crate::group::undo::Undo;
use crate::{ClusterView, CoordinatorRecord, GroupEffects, ReplyToken};

/// From this version on, clients know [`StatusCode::MissingClientTags`].
const FIRST_VERSION_WITH_TAG_STATUS: i16 = 1;

type Accepted = (Vec<CoordinatorRecord>, StreamsGroupHeartbeatResponse);

/// An accepted heartbeat of a member that stays in the group.
struct Beat {
    records: Vec<CoordinatorRecord>,
    /// The old member id, if this member replaces a static member.
    replaced: Option<String>,
    metadata: StreamsMemberMetadata,
    current: CurrentTasks,
    /// Whether the heartbeat has changed `current`.
    has_stepped: bool,
    /// Whether the response has the member's tasks.
    tells_tasks: bool,
    unconfirmed: Unconfirmed,
    /// The statuses that the topology, its topics and the delays lead to.
    statuses: Vec<Status>,
    configured: Arc<ConfiguredTopology>,
    delayed_until: Option<TimestampMs>,
    reported: Option<ReportedOffsets>,
    /// The list of endpoints, if it may have changed.
    endpoints: Option<Vec<EndpointPartitions>>,
}

impl GroupShard {
    /// Handles a member's heartbeat. The response waits until the state that it reports is committed.
    pub fn streams_group_heartbeat(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: &StreamsGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let accepted = request.check().and_then(|()| {
            if request.member_epoch < 0 {
                return self.leave_streams_group(request);
            }
            let beat = self.decide_beat(now, request, cluster)?;
            self.update_streams_timers(now, request, &beat);
            Ok(self.remember_beat(request, beat))
        });
        let mut effects = GroupEffects::default();
        match accepted {
            Ok((records, response)) => {
                self.arm(&request.group_id);
                self.schedule_expiry(now);
                effects.undo = Undo::Timers(vec![self.group_id(&request.group_id)]);
                effects.records = records;
                effects.reply_committed(token, response);
            }
            Err((error, reason)) => effects.reply(token, StreamsGroupHeartbeatResponse::error(error, Some(reason))),
        }
        effects
    }

    fn decide_beat(
        &self,
        now: TimestampMs,
        request: &StreamsGroupHeartbeatRequest,
        cluster: &dyn ClusterView,
    ) -> Result<Beat, Refusal> {
        let member_id = request.member_id.as_str();
        let memory = self.streams_memory.get(request.group_id.as_str());
        let mut draft = self.streams_draft(request)?;
        let delay_ms = request.settings.initial_rebalance_delay_ms;
        let new_delay = (draft.group.members.is_empty() && delay_ms > 0).then(|| now.plus_timeout(delay_ms));
        let delayed_until = memory.and_then(|memory| memory.delayed_until).or(new_delay);
        let owned = request.owned_tasks();
        let placed = place_member(&mut draft, request, owned.as_ref(), self.config.streams.max_size)?;
        let topology = agreed_topology(&mut draft, request)?;
        let configured = self.configured_topology(&request.group_id, &topology, cluster)?;
        check_tasks(&configured, owned.as_ref())?;
        let reported_by = |member_id: &str| memory?.reported.get(member_id);
        let reported = request.reported_offsets(reported_by(member_id))?;

        let inputs = StreamsGroupEpoch {
            epoch: draft.group.epoch.epoch,
            metadata_hash: configured.metadata_hash,
            validated_topology_epoch: configured.is_ready().then_some(topology.epoch),
            assignment_configs: request.settings.assignor.to_stored(),
            unchanged_since: draft.group.epoch.unchanged_since,
        };
        if placed.needs_assignment || inputs != draft.group.epoch {
            draft.bump_epoch(inputs);
        }
        let delay = assignment_delay(&draft.group, now, delayed_until, request);
        if delay.is_none() && draft.group.awaits_assignment() {
            draft.assign(now, &configured, |of| {
                let own = reported.as_ref().filter(|_| of == member_id);
                own.or_else(|| reported_by(of)).map(|reported| &reported.offsets)
            });
        }

        let next = next_tasks(&draft.group, member_id, owned.as_ref())?;
        let member = draft.group.members.get(member_id).cloned().unwrap_or_default();
        if let Some(next) = &next {
            draft.record_current(member_id, next);
        }
        let has_stepped = next.is_some();
        let is_changed = (next.as_ref()).is_some_and(|next| next.assigned != member.current.assigned);
        let runs_assigned = (owned.as_ref()).is_some_and(|owned| owned.iter().eq(member.current.assigned.keys()));
        let current = next.unwrap_or(member.current);
        // A member reports its tasks again after a failed heartbeat. The lost response may have had its assignment.
        // A member that sends the epoch of its last step has had that step's response, if the step raised the epoch.
        let may_have_missed = request.member_epoch != current.epoch || current.previous_epoch == current.epoch;
        let unconfirmed = match memory.and_then(|memory| memory.unconfirmed.get(member_id)) {
            _ if request.joins() => Unconfirmed::None,
            Some(Unconfirmed::Several) | None if may_have_missed => Unconfirmed::Several,
            _ if runs_assigned => Unconfirmed::None,
            known => known.copied().unwrap_or(Unconfirmed::Several),
        };
        let repeats = may_have_missed && owned.is_some() && (!runs_assigned || unconfirmed == Unconfirmed::Several);
        let is_new = is_changed || (request.joins() && !current.assigned.is_empty());
        let are_endpoints_current = draft.records.is_empty()
            && memory.is_some_and(|memory| memory.endpoints.is_current)
            && memory.and_then(|memory| memory.configured.as_ref().map(|known| known.version))
                == Some(configured.version);
        let own = (member_id, &current.assigned);
        let stale = stale_topology(&member.metadata, &topology);
        let statuses = [stale, delay, configured.obstacle.clone()];
        Ok(Beat {
            endpoints: (!are_endpoints_current).then(|| endpoints(&draft.group, own, &configured)),
            records: draft.records,
            replaced: placed.replaced,
            statuses: statuses.into_iter().flatten().collect(),
            metadata: member.metadata,
            current,
            has_stepped,
            tells_tasks: request.joins() || is_changed || repeats,
            unconfirmed: if is_new { unconfirmed.one_more() } else { unconfirmed },
            configured,
            delayed_until,
            reported,
        })
    }

    /// Returns a working copy of the request's group. A joining member may create the group, or replace an empty
    /// classic group, whose offsets stay.
    fn streams_draft(&self, request: &StreamsGroupHeartbeatRequest) -> Result<Draft<'_>, Refusal> {
        let group_id = request.group_id.as_str();
        if let Some(group) = self.groups.streams(group_id) {
            return Ok(Draft::of(group));
        }
        let tombstones = match (self.groups.contains(group_id), request.member_epoch) {
            (false, 0) => Ok(Vec::new()),
            (false, 1..) => Err(format!("Streams group {group_id} not found.")),
            (true, 0) => (self.vacate_classic(group_id)).ok_or_else(|| self.no_streams_group(group_id)),
            _ => Err(self.no_streams_group(group_id)),
        };
        Ok(Draft {
            records: tombstones.map_err(|reason| (ErrorCode::GroupIdNotFound, reason))?,
            group: Cow::Owned(StreamsGroup::new(self.group_id(group_id))),
        })
    }

    /// The reason why there is no streams group with this id.
    pub(super) fn no_streams_group(&self, group_id: &str) -> String {
        if self.groups.contains(group_id) {
            format!("Group {group_id} is not a streams group.")
        } else {
            format!("Group {group_id} not found.")
        }
    }

    /// The group's topology, applied to the cluster's present topics.
    pub(super) fn configured_topology(
        &self,
        group_id: &str,
        topology: &Topology,
        cluster: &dyn ClusterView,
    ) -> Result<Arc<ConfiguredTopology>, Refusal> {
        let known = self.streams_memory.get(group_id);
        match known.and_then(|memory| memory.configured.as_ref()) {
            Some(known) if known.version == cluster.version() => Ok(Arc::clone(known)),
            _ => ConfiguredTopology::new(topology, cluster).map(Arc::new),
        }
    }

    fn update_streams_timers(&mut self, now: TimestampMs, request: &StreamsGroupHeartbeatRequest, beat: &Beat) {
        let member_id = request.member_id.as_str();
        let id = self.group_id(&request.group_id);
        let timers = self.member_timers.entry(id).or_default();
        if let Some(replaced) = &beat.replaced {
            timers.forget(replaced);
        }
        timers.restart_session(member_id, now.plus_timeout(request.settings.session_timeout_ms));
        if beat.current.state != MemberState::Unrevoked {
            timers.stop_rebalance(member_id);
        } else if beat.has_stepped {
            let until = now.plus_timeout(beat.metadata.rebalance_timeout_ms);
            timers.start_rebalance(member_id, beat.current.epoch, until);
        }
    }

    /// Updates the group's memory, and builds the response.
    fn remember_beat(&mut self, request: &StreamsGroupHeartbeatRequest, beat: Beat) -> Accepted {
        let id = self.group_id(&request.group_id);
        let memory = self.streams_memory.entry(id).or_default();
        memory.delayed_until = beat.delayed_until;
        memory.unconfirmed.insert(request.member_id.clone(), beat.unconfirmed);
        let is_first = request.joins() || !memory.reported.contains_key(&request.member_id);
        let reported = memory.reported.entry(request.member_id.clone()).or_default();
        if let Some(offsets) = beat.reported {
            *reported = offsets;
        }
        if request.shutdown_application {
            memory.shutdown_by.get_or_insert_with(|| request.member_id.clone());
        }
        if let Some(list) = beat.endpoints {
            memory.endpoints.publish(list);
        }
        let mut statuses = beat.statuses;
        statuses.extend(memory.shutdown_by.as_deref().map(shutdown));
        statuses.extend(missing_tags(&beat.metadata, request));
        let published = &memory.endpoints;
        let tells_endpoints = request.endpoint_epoch != published.epoch || (is_first && !published.list.is_empty());
        let response = StreamsGroupHeartbeatResponse {
            statuses,
            endpoint_epoch: published.epoch,
            endpoints: tells_endpoints.then(|| published.list.clone()),
            topics_to_create: beat.configured.missing_topics.clone(),
            tasks: beat.tells_tasks.then(|| beat.current.assigned.into_keys().collect()),
            ..StreamsGroupHeartbeatResponse::accepted(beat.current.epoch)
        };
        memory.configured = Some(beat.configured);
        (beat.records, response)
    }

    fn leave_streams_group(&mut self, request: &StreamsGroupHeartbeatRequest) -> Result<Accepted, Refusal> {
        let member_id = request.member_id.as_str();
        let mut draft = self.streams_draft(request)?;
        let current = sender(&draft.group, request)?.current.clone();
        if request.member_epoch == AWAY {
            // The member that comes back starts at epoch 0, and may commit for the tasks that it inherits.
            let away = CurrentTasks {
                epoch: AWAY,
                assigned: current.assigned.into_keys().map(|task| (task, 0)).collect(),
                pending_revocation: HeldTasks::new(),
                ..current
            };
            draft.record_current(member_id, &away);
        } else {
            draft.remove_member(member_id);
            draft.end_removal();
        }
        let records = draft.records;
        let id = self.group_id(&request.group_id);
        let timers = self.member_timers.entry(id.clone()).or_default();
        if request.member_epoch == AWAY {
            // The session keeps running. The member must come back before it expires.
            timers.stop_rebalance(member_id);
        } else {
            timers.forget(member_id);
        }
        if request.shutdown_application {
            let memory = self.streams_memory.entry(id).or_default();
            memory.shutdown_by.get_or_insert_with(|| member_id.to_owned());
        }
        Ok((records, StreamsGroupHeartbeatResponse::accepted(request.member_epoch)))
    }
}

/// The group's topology. The first member's is stored. A later member must have the same, or an older epoch.
fn agreed_topology(draft: &mut Draft<'_>, request: &StreamsGroupHeartbeatRequest) -> Result<Arc<Topology>, Refusal> {
    match (draft.group.topology.clone(), &request.topology) {
        (Some(stored), Some(sent)) if sent.epoch >= stored.epoch && !sent.is_equivalent(&stored) => Err((
            ErrorCode::InvalidRequest,
            "Topology updates are not supported yet.".to_owned(),
        )),
        (Some(stored), _) => Ok(stored),
        (None, Some(sent)) => {
            let topology = Arc::new(sent.clone());
            draft.set_topology(Arc::clone(&topology));
            Ok(topology)
        }
        (None, None) => Err((
            ErrorCode::FencedMemberEpoch,
            "The group's topology is unknown. The member must rejoin with it.".to_owned(),
        )),
    }
}

/// Checks that a ready topology has the tasks that a member reports.
fn check_tasks(configured: &ConfiguredTopology, owned: Option<&Tasks>) -> Result<(), Refusal> {
    for task in owned.filter(|_| configured.is_ready()).into_iter().flatten() {
        let (id, partition) = (&task.id.subtopology, task.id.partition.0);
        let reason = match configured.subtopologies.get(id).map(|each| each.task_count) {
            Some(count) if (0..count).contains(&partition) => continue,
            Some(count) => {
                format!(
                    "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                )
            }
            None => format!("Subtopology {id} does not exist in the topology."),
        };
        return Err((ErrorCode::InvalidRequest, reason));
    }
    Ok(())
}

/// The status that tells why the next target assignment must wait, if it must. Waiting lets one assignment cover all
/// members that start together.
fn assignment_delay(
    group: &StreamsGroup,
    now: TimestampMs,
    delayed_until: Option<TimestampMs>,
    request: &StreamsGroupHeartbeatRequest,
) -> Option<Status> {
    // `made_at` is in the future if the previous coordinator's clock was ahead.
    let made_at = group.target_epoch.made_at;
    let is_recent =
        made_at.0 != 0 && made_at <= now && now.since(made_at) < request.settings.assignment_interval_ms.into();
    let setting = if delayed_until.is_some() {
        "initial rebalance delay"
    } else if group.awaits_assignment() && is_recent {
        "assignment interval"
    } else {
        return None;
    };
    let detail = format!("Assignment delayed due to the configured {setting}.");
    Some(Status::new(StatusCode::AssignmentDelayed, detail))
}

/// The endpoints of all members. `own` is the sender's new assignment, which the working copy doesn't have.
fn endpoints(
    group: &StreamsGroup,
    own: (&str, &HeldTasks),
    configured: &ConfiguredTopology,
) -> Vec<EndpointPartitions> {
    if !group.has_endpoints() {
        return Vec::new();
    }
    let entries = group.members.iter().filter_map(|(member_id, member)| {
        let assigned = if member_id == own.0 {
            own.1
        } else {
            &member.current.assigned
        };
        Some((member.metadata.endpoint.as_ref()?, assigned.keys()))
    });
    EndpointPartitions::list(entries, configured)
}

fn stale_topology(member: &StreamsMemberMetadata, topology: &Topology) -> Option<Status> {
    (member.topology_epoch < topology.epoch).then(|| {
        let detail = format!(
            "The member's topology epoch {} is behind the group's topology epoch {}.",
            member.topology_epoch, topology.epoch
        );
        Status::new(StatusCode::StaleTopology, detail)
    })
}

fn shutdown(member_id: &str) -> Status {
    let detail = format!(
        "Streams group member {member_id} encountered a fatal error and requested a shutdown for the entire application."
    );
    Status::new(StatusCode::ShutdownApplication, detail)
}

fn missing_tags(member: &StreamsMemberMetadata, request: &StreamsGroupHeartbeatRequest) -> Option<Status> {
    let wanted = request.settings.assignor.rack_aware_tags.iter().map(String::as_str);
    let missing: Vec<&str> = wanted.filter(|tag| !member.client_tags.contains_key(*tag)).collect();
    (request.api_version >= FIRST_VERSION_WITH_TAG_STATUS && !missing.is_empty()).then(|| {
        let detail = format!(
            "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via \
             'client.tag.<tagKey>' in your Streams config.",
            missing.join(", ")
        );
        Status::new(StatusCode::MissingClientTags, detail)
    })
}
