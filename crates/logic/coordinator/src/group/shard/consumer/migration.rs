//! Online migration of a group between the classic and the consumer protocol (KIP-848). A classic group of consumers
//! becomes a consumer group when the first member joins with the consumer protocol. When the last such member has left,
//! the remaining members form a classic group again.

use std::borrow::Cow;
use std::collections::BTreeSet;

use types::{ErrorCode, TimestampMs};

use super::classic_member::{by_id, classic_assignment};
use super::consumer_draft::Draft;
use crate::GroupEffects;
use crate::group::classic::{CONSUMER, ClassicGroup, Member};
use crate::group::consumer::{ClusterView, ConsumerGroup, decode_assignment, decode_subscription};
use crate::group::record::{
    Assignment, ClassicMember, CurrentAssignment, GroupEpoch, HeldPartitions, MemberState, MemberSubscription,
    RecordKey,
};
use crate::group::shard::GroupShard;

impl GroupShard {
    /// Converts a classic group to a consumer group. The generation becomes the group's epoch, and every member keeps
    /// its partitions.
    ///
    /// # Errors
    /// The migration policy forbids the conversion, or the members aren't consumers with readable subscriptions. It
    /// also fails if the members use a custom assignor that adds user data.
    pub(super) fn upgraded(&self, classic: &ClassicGroup, cluster: &dyn ClusterView) -> Result<Draft<'static>, String> {
        let protocol = classic.protocol.as_deref();
        let id = &classic.id;
        let because = |reason: &str| format!("Cannot upgrade classic group {id} to consumer group because {reason}.");
        if !self.config.consumer_upgrade {
            return Err(because("online upgrade is disabled"));
        }
        if !classic.is_consumers() {
            return Err(because("the group does not use the consumer embedded protocol"));
        }
        let malformed = || because("the embedded consumer protocol is malformed");
        let mut draft = Draft::new(Cow::Owned(ConsumerGroup::new(classic.id.clone())));
        draft.put_tombstone(RecordKey::encode_group_metadata(id));
        draft.set_epoch(GroupEpoch {
            epoch: classic.generation,
            // A placeholder. The heartbeat that causes this conversion computes the real hash afterwards.
            metadata_hash: 0,
            unchanged_since: None,
        });
        let mut taken = BTreeSet::new();
        for (member_id, member) in &classic.members {
            let first = || member.protocols.first().map(|first| first.metadata.clone());
            let metadata = protocol
                .map(|_| member.metadata(protocol))
                .filter(|bytes| !bytes.is_empty());
            let metadata = metadata.or_else(first).ok_or_else(malformed)?;
            let subscription = decode_subscription(&metadata).map_err(|_| malformed())?;
            let assignment = decode_assignment(&member.assignment).map_err(|_| malformed())?;
            if assignment.has_user_data {
                return Err(because(
                    "an unsupported custom assignor is in use. Please refer to the documentation or switch to a \
                     default assignor before re-attempting the upgrade",
                ));
            }
            let mut held = by_id(&assignment.assigned, cluster);
            // A client-side assignor may have assigned a partition to several members. Only the first of them keeps it.
            for (topic, partitions) in &mut held {
                partitions.retain(|partition| taken.insert((*topic, *partition)));
            }
            held.retain(|_, partitions| !partitions.is_empty());
            draft.set_subscription(
                member_id,
                MemberSubscription {
                    instance_id: member.group_instance_id.clone(),
                    rack_id: subscription.rack_id,
                    client_id: member.client_id.clone(),
                    client_host: member.client_host.clone(),
                    topics: subscription.topics.into_iter().collect(),
                    pattern: None,
                    rebalance_timeout_ms: member.rebalance_timeout_ms,
                    assignor: None,
                    classic: Some(ClassicMember {
                        session_timeout_ms: member.session_timeout_ms,
                        protocols: member.protocols.clone(),
                    }),
                },
            );
            draft.set_target(member_id, held.clone());
            draft.set_current(member_id, holding(held, classic.generation));
        }
        // Timestamp 0 makes the assignment interval count as elapsed, so the joining member gets partitions at once.
        draft.keep_targets(TimestampMs::default());
        Ok(draft)
    }

    /// Converts the group to a classic one if only classic members are left. All members must join again, and keep
    /// their partitions until then.
    ///
    /// The members' epoch becomes the generation, so their commits and heartbeats stay valid. A classic group has only
    /// one generation. So while the epochs differ, the conversion waits for the JoinGroup that levels them.
    pub(super) fn downgrade_if_classic(&self, draft: &mut Draft<'_>, now: TimestampMs, cluster: &dyn ClusterView) {
        let members = &draft.group.members;
        let all_classic = draft.group.subscriptions.classic_members == members.len();
        let max_size = usize::try_from(self.config.max_size).unwrap_or(0);
        if !self.config.consumer_downgrade || members.len() > max_size || !all_classic {
            return;
        }
        let epochs = BTreeSet::from_iter(members.iter().map(|(_, member)| member.current.epoch));
        let Some(&generation) = epochs.first().filter(|_| epochs.len() == 1) else {
            return;
        };
        let mut group = ClassicGroup::new(draft.group.id.clone(), self.wall.stored(now));
        group.protocol_type = Some(CONSUMER.to_owned());
        group.generation = generation;
        for (member_id, member) in members.iter() {
            let wants = &member.subscription;
            let Some(classic) = &wants.classic else { continue };
            group.insert(
                member_id.clone(),
                Member {
                    group_instance_id: wants.instance_id.clone(),
                    client_id: wants.client_id.clone(),
                    client_host: wants.client_host.clone(),
                    rebalance_timeout_ms: wants.rebalance_timeout_ms,
                    session_timeout_ms: classic.session_timeout_ms,
                    protocols: classic.protocols.clone(),
                    assignment: classic_assignment(classic, &held_by(&member.current), cluster),
                    awaiting_join: None,
                    awaiting_sync: None,
                    is_new: false,
                    session_deadline: now,
                },
            );
        }
        group.protocol = group.select_protocol();
        // The record has no leader, because no member computed this assignment. A coordinator that loads a record with
        // members but no leader starts a rebalance.
        group.leader = None;
        let record = group.to_record(|_, member| member.assignment.clone());
        draft.remove_group();
        draft.records.push(record);
    }

    /// Hands the members of a classic group over to the consumer group. Waiting JoinGroup and SyncGroup requests get
    /// REBALANCE_IN_PROGRESS, and every member gets a new session timer.
    pub(super) fn hand_over_members(&mut self, now: TimestampMs, group_id: &str, effects: &mut GroupEffects) {
        let id = self.group_id(group_id);
        let Some(group) = self.groups.classic_mut(group_id) else {
            return;
        };
        let timers = self.member_timers.entry(id).or_default();
        for (member_id, member) in &mut group.members {
            member.refuse_waiting(effects, ErrorCode::RebalanceInProgress, member_id);
            timers.restart_session(member_id, now.plus_timeout(member.session_timeout_ms));
            // Restarts the member's session in the classic group, too. The classic group stays in use if the
            // conversion's records can't be appended.
            member.restart_session(now);
        }
    }
}

fn holding(held: Assignment, epoch: i32) -> CurrentAssignment {
    let assigned = held.into_iter().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|partition| (partition, epoch));
        (topic, partitions.collect())
    });
    CurrentAssignment {
        epoch,
        previous_epoch: epoch,
        state: MemberState::Stable,
        assigned: assigned.collect(),
        pending_revocation: std::collections::BTreeMap::new(),
    }
}

/// The partitions that a member may be reading, including those that it is revoking.
fn held_by(current: &CurrentAssignment) -> HeldPartitions {
    let mut held = current.assigned.clone();
    for (topic, partitions) in &current.pending_revocation {
        held.entry(*topic).or_default().extend(partitions);
    }
    held
}
