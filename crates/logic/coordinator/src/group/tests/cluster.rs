//! A `ClusterView` for tests, with topics but no brokers.

use std::cell::Cell;
use std::collections::BTreeMap;

use types::{TimestampMs, TopicId, TopicName, Uuid};

use crate::{ClusterView, GroupOverrides, KeptView, MirroredTopic, TopicView};

#[derive(Debug, Clone, Default)]
pub(super) struct TestCluster {
    version: i64,
    topics: BTreeMap<TopicName, TopicView>,
    made: u128,
    /// The settings of every group.
    pub(super) overrides: GroupOverrides,
    /// The state of every topic.
    pub(super) mirrored: Option<MirroredTopic>,
    pub(super) awaits_rescue: bool,
    pub(super) undo_keep_ms: i64,
    pub(super) kept: BTreeMap<TopicId, KeptView>,
    /// How often a topic was looked up by its name.
    pub(super) lookups: Cell<usize>,
}

impl TestCluster {
    pub(super) fn with(topics: &[(&str, i32)]) -> Self {
        let mut cluster = Self::default();
        for (name, partitions) in topics {
            cluster.set(name, *partitions);
        }
        cluster
    }

    /// Creates a topic, or changes its number of partitions.
    pub(super) fn set(&mut self, name: &str, partitions: i32) {
        self.version += 1;
        self.made += 1;
        let id = TopicId(Uuid::from_u128(self.made));
        let topic = self
            .topics
            .entry(TopicName::new(name))
            .or_insert(TopicView { id, partitions });
        topic.partitions = topic.partitions.max(partitions);
    }

    pub(super) fn delete(&mut self, name: &str) {
        self.version += 1;
        self.topics.remove(&TopicName::new(name));
    }

    /// Deletes a topic, and keeps it for an undelete.
    pub(super) fn keep(&mut self, name: &str, deleted_at: TimestampMs) -> TopicId {
        let (id, deadline) = (self.view(name).unwrap().id, deleted_at.plus_ms(self.undo_keep_ms));
        self.delete(name);
        let name = TopicName::new(name);
        self.kept.insert(
            id,
            KeptView {
                name,
                deleted_at,
                deadline,
            },
        );
        id
    }

    pub(super) fn view(&self, name: &str) -> Option<TopicView> {
        self.topics.get(&TopicName::new(name)).copied()
    }
}

impl ClusterView for TestCluster {
    fn version(&self) -> i64 {
        self.version
    }

    fn topic(&self, name: &TopicName) -> Option<TopicView> {
        self.lookups.set(self.lookups.get() + 1);
        self.topics.get(name).copied()
    }

    fn name_of(&self, topic: TopicId) -> Option<TopicName> {
        let found = self.topics.iter().find(|(_, view)| view.id == topic);
        found.map(|(name, _)| name.clone())
    }

    fn mirrored_topic(&self, _name: &TopicName) -> Option<MirroredTopic> {
        self.lookups.set(self.lookups.get() + 1);
        self.mirrored
    }

    fn awaits_rescue(&self, _name: &TopicName) -> bool {
        self.awaits_rescue
    }

    fn undo_keep_ms(&self) -> i64 {
        self.undo_keep_ms
    }

    fn kept_topic(&self, topic: TopicId) -> Option<KeptView> {
        self.kept.get(&topic).cloned()
    }

    fn topic_names(&self) -> Vec<TopicName> {
        self.topics.keys().cloned().collect()
    }

    fn overrides(&self, _group_id: &str) -> GroupOverrides {
        self.overrides
    }
}
