//! The four kinds of groups, and the one map in which a shard holds them. A group id belongs to one group at a time.
//!
//! Listing, deleting, expiry and the checks of offsets ask [`Group`]. A request of one protocol looks up its own kind
//! in [`Groups`].

use std::collections::BTreeMap;
use std::ops::Bound;

use types::TopicName;

use super::classic::{CONSUMER, ClassicGroup, GroupId};
use super::consumer::ConsumerGroup;
use super::record::RecordKey;
use super::share::ShareGroup;
use super::streams::StreamsGroup;
use crate::{CoordinatorRecord, GroupState};

/// A group of any kind. A classic group changes in memory first. The other kinds change only when records are replayed.
#[derive(Debug, Clone)]
pub(crate) enum Group {
    /// A group of the classic protocol, or one that only stores offsets.
    Classic(ClassicGroup),
    /// A group of the consumer protocol (KIP-848).
    Consumer(ConsumerGroup),
    /// A queue (KIP-932).
    Share(ShareGroup),
    /// A Kafka Streams application (KIP-1071).
    Streams(StreamsGroup),
}

impl Group {
    /// Kafka's name for the kind.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Classic(_) => "classic",
            Self::Consumer(_) => CONSUMER,
            Self::Share(_) => "share",
            Self::Streams(_) => "streams",
        }
    }

    /// The protocol type. It is empty for a group that only stores offsets.
    pub(crate) fn protocol_type(&self) -> &str {
        match self {
            Self::Classic(group) => group.protocol_type.as_deref().unwrap_or_default(),
            Self::Consumer(_) | Self::Share(_) | Self::Streams(_) => self.type_name(),
        }
    }

    pub(crate) fn state_name(&self) -> &'static str {
        match self {
            Self::Classic(group) => group.state.name(),
            Self::Consumer(group) => group.state().name(),
            Self::Share(group) => group.state_name(),
            Self::Streams(group) => group.state_name(),
        }
    }

    pub(crate) fn member_count(&self) -> usize {
        match self {
            Self::Classic(group) => group.members.len(),
            Self::Consumer(group) => group.members.len(),
            Self::Share(group) => group.members.len(),
            Self::Streams(group) => group.member_count(),
        }
    }

    /// Whether the group is in the state Empty, in which it may be deleted.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Classic(group) => group.state == GroupState::Empty,
            Self::Consumer(_) | Self::Share(_) | Self::Streams(_) => self.member_count() == 0,
        }
    }

    /// Whether a member needs the group's committed offsets in this topic.
    pub(crate) fn needs_offsets_of(&self, topic: &TopicName) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed_to(topic.as_str()),
            Self::Consumer(group) => group.is_subscribed_to(topic),
            Self::Share(_) => false,
            Self::Streams(group) => group.is_subscribed_to(topic),
        }
    }

    /// The topics that the consumers of a classic or consumer group are known to subscribe to.
    pub(crate) fn subscribed_topics(&self) -> Vec<TopicName> {
        match self {
            Self::Classic(group) => group
                .subscribed_topics
                .iter()
                .flatten()
                .map(|it| TopicName::new(it))
                .collect(),
            Self::Consumer(group) => {
                let matched = group.patterns.values().flat_map(|pattern| &pattern.topics);
                group.subscriptions.topics.keys().chain(matched).cloned().collect()
            }
            Self::Share(_) | Self::Streams(_) => Vec::new(),
        }
    }

    /// The tombstones that remove the group with all its records, except for its offsets.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        match self {
            Self::Classic(group) => vec![CoordinatorRecord::tombstone(RecordKey::encode_group_metadata(
                &group.id,
            ))],
            Self::Consumer(group) => group.tombstones(),
            Self::Share(group) => group.tombstones(),
            Self::Streams(group) => group.tombstones(),
        }
    }

    /// The id and a description of the first invariant of the group's kind that doesn't hold.
    pub(crate) fn violated_invariant(&self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Classic(group) => group.violated_invariant(),
            Self::Consumer(group) => group.violated_invariant(),
            Self::Share(group) => group.violated_invariant(),
            Self::Streams(group) => group.violated_invariant(),
        }
    }
}

/// The groups of a shard, by id.
#[derive(Debug, Default)]
pub(crate) struct Groups(BTreeMap<GroupId, Group>);

/// For each kind: a lookup, a mutable lookup and an iterator. They skip the groups of the other kinds.
macro_rules! lookups {
    ($($kind:ident($group:ty): $get:ident, $get_mut:ident, $all:ident;)+) => {
        impl Groups {$(
            pub(crate) fn $get(&self, group_id: &str) -> Option<&$group> {
                let Group::$kind(group) = self.0.get(group_id)? else { return None };
                Some(group)
            }

            pub(crate) fn $get_mut(&mut self, group_id: &str) -> Option<&mut $group> {
                let Group::$kind(group) = self.0.get_mut(group_id)? else { return None };
                Some(group)
            }

            pub(crate) fn $all(&self) -> impl Iterator<Item = &$group> {
                self.0.values().filter_map(|group| {
                    let Group::$kind(group) = group else { return None };
                    Some(group)
                })
            }
        )+}
    };
}

/// For each kind that changes only by replay: a lookup that creates the group in place of a group of another kind.
macro_rules! creating_lookups {
    ($($kind:ident($group:ty): $get_or_create:ident;)+) => {
        impl Groups {$(
            pub(crate) fn $get_or_create(&mut self, id: &GroupId) -> &mut $group {
                let new = || Group::$kind(<$group>::new(id.clone()));
                let slot = self.0.entry(id.clone()).or_insert_with(new);
                // The loop runs a second time only after it has replaced a group of another kind.
                loop {
                    match slot {
                        Group::$kind(group) => return group,
                        _ => *slot = new(),
                    }
                }
            }
        )+}
    };
}

lookups! {
    Classic(ClassicGroup): classic, classic_mut, all_classic;
    Consumer(ConsumerGroup): consumer, consumer_mut, all_consumer;
    Share(ShareGroup): share, share_mut, all_share;
    Streams(StreamsGroup): streams, streams_mut, all_streams;
}

creating_lookups! {
    Consumer(ConsumerGroup): consumer_or_new;
    Share(ShareGroup): share_or_new;
    Streams(StreamsGroup): streams_or_new;
}

impl Groups {
    pub(crate) fn get(&self, group_id: &str) -> Option<&Group> {
        self.0.get(group_id)
    }

    pub(crate) fn contains(&self, group_id: &str) -> bool {
        self.0.contains_key(group_id)
    }

    /// The shared copy of a group's id.
    pub(crate) fn id(&self, group_id: &str) -> Option<&GroupId> {
        self.0.get_key_value(group_id).map(|(id, _)| id)
    }

    /// All groups, ordered by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &Group)> {
        self.0.iter()
    }

    /// The groups from the id `first` on, ordered by id.
    pub(crate) fn iter_from(&self, first: &str) -> impl Iterator<Item = (&GroupId, &Group)> {
        self.0.range::<str, _>((Bound::Included(first), Bound::Unbounded))
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn insert_classic(&mut self, group: ClassicGroup) {
        self.0.insert(group.id.clone(), Group::Classic(group));
    }

    pub(crate) fn remove(&mut self, group_id: &str) {
        self.0.remove(group_id);
    }

    /// Removes and returns the classic groups.
    pub(crate) fn take_classic(&mut self) -> impl Iterator<Item = ClassicGroup> {
        let classic = self.0.extract_if(.., |_, group| matches!(group, Group::Classic(_)));
        classic.filter_map(|(_, group)| {
            let Group::Classic(group) = group else { return None };
            Some(group)
        })
    }

    /// Whether both hold the same groups, apart from the classic ones.
    pub(crate) fn same_durable_state(&self, other: &Self) -> bool {
        self.all_consumer().eq(other.all_consumer())
            && self.all_share().eq(other.all_share())
            && self.all_streams().eq(other.all_streams())
    }

    /// The message of GROUP_ID_NOT_FOUND for a request that needs a group of the kind `wanted`.
    pub(crate) fn not_found(&self, group_id: &str, wanted: &str) -> String {
        if self.contains(group_id) {
            format!("Group {group_id} is not a {wanted} group.")
        } else {
            format!("Group {group_id} not found.")
        }
    }
}
