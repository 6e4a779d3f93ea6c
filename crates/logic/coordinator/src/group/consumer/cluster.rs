//! The part of the cluster's metadata that the group coordinator needs.

use types::{Offset, TimestampMs, TopicId, TopicIdPartition, TopicName};

/// A topic, as input to an assignor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicView {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's partition count.
    pub partitions: i32,
}

/// A topic that only a mirror writes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirroredTopic {
    /// The topic's id.
    pub id: TopicId,
    /// When the mirror took the topic, by the controller's clock.
    pub start: TimestampMs,
    /// Whether the topic existed before that.
    pub is_adopted: bool,
    /// False while the topic is paused.
    pub is_running: bool,
}

/// A deleted topic that is kept for an undelete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptView {
    /// The name that it had.
    pub name: TopicName,
    /// When it was deleted, by the controller's clock.
    pub deleted_at: TimestampMs,
    /// When the controller forgets it.
    pub deadline: TimestampMs,
}

/// What an undelete has made of a kept partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Successor {
    /// The topic's present name.
    pub name: TopicName,
    /// Its present id.
    pub id: TopicId,
    /// The end offset with which the partition has returned, if that is known.
    pub end: Option<Offset>,
}

/// The per-group overrides of the broker's settings (KIP-848). If a field is `None`, the broker's setting applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GroupOverrides {
    /// `consumer.session.timeout.ms`
    pub session_timeout_ms: Option<i32>,
    /// `consumer.heartbeat.interval.ms`
    pub heartbeat_interval_ms: Option<i32>,
    /// `consumer.assignment.interval.ms`
    pub assignment_interval_ms: Option<i32>,
}

/// The cluster's metadata, as the coordinator's broker has applied it.
pub trait ClusterView {
    /// The version of the metadata. It grows with every change of topics or ACLs.
    fn version(&self) -> i64;

    /// The topic, if it exists.
    fn topic(&self, name: &TopicName) -> Option<TopicView>;

    /// The topic's name, if it exists.
    fn name_of(&self, topic: TopicId) -> Option<TopicName>;

    /// Whether a rescue has given the topic `_topic` the logs of the topic `_former`, which had the same name.
    fn is_rescued_from(&self, _topic: TopicId, _former: TopicId) -> bool {
        false
    }

    /// Whether a rescue has set the topic of this name aside, and hasn't brought it back yet.
    fn awaits_rescue(&self, _name: &TopicName) -> bool {
        false
    }

    /// The topic, if it belongs to a mirror and isn't stopped.
    fn mirrored_topic(&self, _name: &TopicName) -> Option<MirroredTopic> {
        None
    }

    /// How long offsets are saved before a reset or a deletion. With 0, none are.
    fn undo_keep_ms(&self) -> i64 {
        0
    }

    /// The deleted topic, while it is kept. An undelete doesn't end that time.
    fn kept_topic(&self, _topic: TopicId) -> Option<KeptView> {
        None
    }

    /// Whether the cluster's level has records for a group's first view of a topic.
    fn stores_first_views(&self) -> bool {
        true
    }

    /// The partition that takes over the offsets of a kept one.
    fn successor(&self, _kept: TopicIdPartition) -> Option<Successor> {
        None
    }

    /// The topics whose logs this topic continues, the latest first.
    fn predecessors(&self, _topic: TopicId) -> &[TopicId] {
        &[]
    }

    /// All topics, in any order.
    fn topic_names(&self) -> Vec<TopicName>;

    /// The group's own configuration, which overrides the broker's settings.
    fn overrides(&self, group_id: &str) -> GroupOverrides;

    /// One key of the group's own configuration, if it has a valid value.
    fn group_setting(&self, _group_id: &str, _key: &str) -> Option<String> {
        None
    }
}

/// Decides which topics a member's client is authorized to describe. The member's regular expression matches only
/// authorized topics.
pub trait TopicFilter: std::fmt::Debug + Send + Sync {
    /// Whether the client may describe the topic.
    fn is_visible(&self, topic: &TopicName) -> bool;
}
