//! A consumer group, as replayed from its records. Invariants, checked by `violated_invariant`:
//! - CGR-1: at most one member holds a partition.
//! - CGR-2: each instance id belongs to exactly one member.
//! - CGR-3: neither the target assignment's epoch nor any member epoch is above the group epoch.
//! - CGR-4: the members' target assignments don't overlap, and each belongs to a current member.
//! - CGR-5: `subscriptions` adds up the subscriptions of the members.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use types::{ErrorCode, PartitionIndex, TopicId, TopicName};

use super::ConsumerGroupState;
use super::subscriptions::Subscriptions;
use crate::group::classic::GroupId;
use crate::group::membership::{change_instance, check_instance};
use crate::group::record::{
    Assignment, CurrentAssignment, GroupEpoch, HeldPartitions, MemberState, MemberSubscription, ResolvedPattern,
    TargetEpoch,
};
use crate::group::shared_map::SharedMap;

/// The member epoch of a static member that has left temporarily.
pub(crate) const AWAY: i32 = -2;

/// A member of a consumer group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ConsumerMember {
    pub(crate) subscription: MemberSubscription,
    pub(crate) current: CurrentAssignment,
}

impl ConsumerMember {
    /// Whether the member has reached its whole target assignment for `epoch`.
    pub(crate) fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.current.state == MemberState::Stable && self.current.epoch == epoch
    }

    pub(crate) fn is_static(&self) -> bool {
        self.subscription.instance_id.is_some()
    }

    /// The error for an OffsetCommit or OffsetFetch whose epoch differs from the member's epoch.
    pub(crate) fn wrong_epoch(&self) -> ErrorCode {
        match self.subscription.classic {
            Some(_) => ErrorCode::IllegalGeneration,
            None => ErrorCode::StaleMemberEpoch,
        }
    }
}

/// A group of the consumer protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConsumerGroup {
    pub(crate) id: GroupId,
    pub(crate) epoch: GroupEpoch,
    pub(crate) target_epoch: TargetEpoch,
    pub(crate) members: SharedMap<ConsumerMember>,
    pub(crate) subscriptions: Subscriptions,
    pub(crate) targets: SharedMap<Assignment>,
    pub(crate) patterns: SharedMap<ResolvedPattern>,
    /// Member ids by instance id.
    pub(crate) static_members: SharedMap<String>,
    /// The member that holds each partition. A member holds a partition until it has confirmed the revocation.
    holders: OrdMap<(TopicId, PartitionIndex), Arc<str>>,
}

impl ConsumerGroup {
    pub(crate) fn new(id: GroupId) -> Self {
        Self {
            id,
            // The epoch starts at 1, so that the first member's join raises it to 2, as in Kafka 4.4.
            epoch: GroupEpoch {
                epoch: 1,
                ..GroupEpoch::default()
            },
            target_epoch: TargetEpoch::default(),
            members: SharedMap::new(),
            subscriptions: Subscriptions::default(),
            targets: SharedMap::new(),
            patterns: SharedMap::new(),
            static_members: SharedMap::new(),
            holders: OrdMap::new(),
        }
    }

    pub(crate) fn state(&self) -> ConsumerGroupState {
        if self.members.is_empty() {
            ConsumerGroupState::Empty
        } else if self.epoch.epoch > self.target_epoch.epoch {
            ConsumerGroupState::Assigning
        } else if self
            .members
            .values()
            .all(|member| member.is_reconciled_to(self.target_epoch.epoch))
        {
            ConsumerGroupState::Stable
        } else {
            ConsumerGroupState::Reconciling
        }
    }

    /// Sets a member's subscription and updates `static_members`. Adds the member to the group if it is new.
    pub(crate) fn set_subscription(&mut self, member_id: &str, subscription: MemberSubscription) {
        let member = self.members.get_or_default(member_id);
        let before = std::mem::replace(&mut member.subscription, subscription);
        let after = &member.subscription;
        self.subscriptions.replace(&before, after);
        let (before, after) = (before.instance_id.as_deref(), after.instance_id.as_deref());
        change_instance(&mut self.static_members, member_id, before, after);
    }

    /// Removes a member with its assignment.
    pub(crate) fn remove_member(&mut self, member_id: &str) {
        self.clear_current(member_id);
        self.targets.remove(member_id);
        self.set_subscription(member_id, MemberSubscription::default());
        self.members.remove(member_id);
    }

    /// Sets a member's current assignment. The member becomes the holder of its assigned partitions and of those that
    /// it still has to revoke.
    pub(crate) fn set_current(&mut self, member_id: &str, current: CurrentAssignment) {
        self.clear_current(member_id);
        let holder: Arc<str> = Arc::from(member_id);
        for held in [&current.assigned, &current.pending_revocation] {
            for (topic, partitions) in held {
                for partition in partitions.keys() {
                    self.holders.insert((*topic, *partition), Arc::clone(&holder));
                }
            }
        }
        self.members.get_or_default(member_id).current = current;
    }

    /// Removes a member's current assignment, so that other members can be given its partitions.
    pub(crate) fn clear_current(&mut self, member_id: &str) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        let before = std::mem::take(&mut member.current);
        for held in [before.assigned, before.pending_revocation] {
            for (topic, partitions) in held {
                for partition in partitions.into_keys() {
                    let key = (topic, partition);
                    if self.holders.get(&key).is_some_and(|holder| **holder == *member_id) {
                        self.holders.remove(&key);
                    }
                }
            }
        }
    }

    /// Whether another member holds the partition.
    pub(crate) fn is_held_by_another(&self, topic: TopicId, partition: PartitionIndex, member_id: &str) -> bool {
        self.holders
            .get(&(topic, partition))
            .is_some_and(|holder| **holder != *member_id)
    }

    /// A member's target assignment, which is empty if none has been computed for the member.
    pub(crate) fn target_of(&self, member_id: &str) -> Assignment {
        self.targets.get(member_id).cloned().unwrap_or_default()
    }

    /// All topics that any member subscribes to, by name or by regular expression.
    pub(crate) fn subscribed_topics(&self) -> BTreeSet<&TopicName> {
        let named = self.subscriptions.topics.keys();
        let matched = self.patterns_in_use();
        named.chain(matched.flat_map(|pattern| &pattern.topics)).collect()
    }

    fn patterns_in_use(&self) -> impl Iterator<Item = &ResolvedPattern> {
        let used = self.subscriptions.patterns.keys();
        used.filter_map(|pattern| self.patterns.get(pattern))
    }

    /// The topics that one member subscribes to, by name or by regular expression.
    pub(crate) fn topics_of<'a>(&'a self, member: &'a ConsumerMember) -> BTreeSet<&'a TopicName> {
        let pattern = member.subscription.pattern.as_ref();
        let matched = pattern.and_then(|pattern| self.patterns.get(pattern));
        let matched = matched.into_iter().flat_map(|matched| &matched.topics);
        member.subscription.topics.iter().chain(matched).collect()
    }

    /// Whether any member is subscribed to the topic.
    pub(crate) fn is_subscribed_to(&self, topic: &TopicName) -> bool {
        self.subscriptions.topics.count(topic) > 0
            || self.patterns_in_use().any(|pattern| pattern.topics.contains(topic))
    }

    /// Looks up the member that sent a request. Fails if the member is unknown or fenced (KIP-345).
    pub(crate) fn member(&self, member_id: &str, instance_id: Option<&str>) -> Result<&ConsumerMember, ErrorCode> {
        check_instance(|instance| self.static_members.get(instance), member_id, instance_id)?;
        self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)
    }

    /// The assignor that most members prefer. In a tie, the alphabetically first name wins, as in Kafka.
    pub(crate) fn preferred_assignor(&self) -> Option<&str> {
        self.subscriptions.assignors.most_wanted().map(String::as_str)
    }

    /// Whether the group's size limit lets this member join. An existing member, or a static member with a known
    /// instance id, may join a full group.
    pub(crate) fn has_room_for(&self, member_id: &str, instance_id: Option<&str>, max_size: i32) -> bool {
        self.members.len() < usize::try_from(max_size).unwrap_or(0)
            || self.members.contains_key(member_id)
            || instance_id.is_some_and(|instance| self.static_members.contains_key(instance))
    }

    /// Checks the invariants listed at the top of this file. Returns the id and a description of the first violation.
    pub(crate) fn violated_invariant(&self) -> Option<(&'static str, &'static str)> {
        let (mut held, mut counted) = (BTreeSet::new(), Subscriptions::default());
        for member in self.members.values() {
            counted.replace(&MemberSubscription::default(), &member.subscription);
            for partitions in [&member.current.assigned, &member.current.pending_revocation] {
                if !all_new(partitions, &mut held) {
                    return Some(("CGR-1", "a partition is assigned more than once"));
                }
            }
        }
        let carried = |member_id: &String| {
            let member = self.members.get(member_id);
            member.and_then(|member| member.subscription.instance_id.as_ref())
        };
        if self
            .static_members
            .iter()
            .any(|(instance, member_id)| carried(member_id) != Some(instance))
            || self.members.values().filter(|member| member.is_static()).count() != self.static_members.len()
        {
            return Some(("CGR-2", "the instance id map doesn't match the static members"));
        }
        if self.target_epoch.epoch > self.epoch.epoch
            || self
                .members
                .values()
                .any(|member| member.current.epoch > self.epoch.epoch)
        {
            return Some((
                "CGR-3",
                "a member epoch or the assignment epoch is above the group epoch",
            ));
        }
        let mut targeted = BTreeSet::new();
        for (member_id, target) in self.targets.iter() {
            let partitions = target
                .iter()
                .flat_map(|(topic, partitions)| partitions.iter().map(|partition| (*topic, *partition)));
            if !self.members.contains_key(member_id) || !partitions.into_iter().all(|key| targeted.insert(key)) {
                return Some(("CGR-4", "target assignments overlap or belong to no member"));
            }
        }
        (counted != self.subscriptions).then_some(("CGR-5", "the counts of subscriptions are wrong"))
    }
}

fn all_new(held: &HeldPartitions, seen: &mut BTreeSet<(TopicId, PartitionIndex)>) -> bool {
    held.iter()
        .flat_map(|(topic, partitions)| partitions.keys().map(|partition| (*topic, *partition)))
        .all(|key| seen.insert(key))
}
