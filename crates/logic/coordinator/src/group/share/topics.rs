//! The steps in the life of a share-partition's state, as the group's record of its topics follows them:
//!
//! ```text
//! unknown → initializing → initialized → deleting → unknown
//!                └─────────────────────────↗
//! ```
//! The record is committed before the state is created or deleted, and moves on only afterwards. So a new coordinator
//! finds every step that was begun, and repeats it. Only initialized partitions are assigned.

use std::collections::{BTreeMap, BTreeSet};

use types::{PartitionIndex, TopicId, TopicName};

use crate::group::record::{ShareTopic, ShareTopics};

impl ShareTopics {
    /// Whether no state of the group can exist.
    pub(crate) fn is_empty(&self) -> bool {
        self.initializing.is_empty() && self.initialized.is_empty() && self.deleting.is_empty()
    }

    /// Whether the topic is in any step.
    pub(crate) fn contains(&self, id: TopicId) -> bool {
        self.initializing.contains_key(&id) || self.initialized.contains_key(&id) || self.deleting.contains_key(&id)
    }

    /// The topics in any step, with their names.
    pub(crate) fn all(&self) -> impl Iterator<Item = (TopicId, &TopicName)> {
        let listed = self.initializing.iter().chain(&self.initialized);
        let deleting = self.deleting.iter().map(|(id, name)| (*id, name));
        listed.map(|(id, topic)| (*id, &topic.name)).chain(deleting)
    }

    /// Lists those of the partitions as initializing that have no state yet. A topic whose state is being deleted must
    /// wait, or its new state could inherit parts of the old one.
    pub(crate) fn begin_creation(
        &mut self,
        id: TopicId,
        name: &TopicName,
        partitions: impl IntoIterator<Item = PartitionIndex>,
    ) {
        if self.deleting.contains_key(&id) {
            return;
        }
        let existing = self.initialized.get(&id);
        for partition in partitions {
            if existing.is_none_or(|topic| !topic.partitions.contains(&partition)) {
                add(&mut self.initializing, id, name, partition);
            }
        }
    }

    /// Lists a partition as initialized, if it is still listed as initializing.
    pub(crate) fn end_creation(&mut self, id: TopicId, partition: PartitionIndex) {
        let Some(topic) = self.initializing.get_mut(&id) else {
            return;
        };
        if topic.partitions.remove(&partition) {
            add(&mut self.initialized, id, &topic.name, partition);
        }
        if topic.partitions.is_empty() {
            self.initializing.remove(&id);
        }
    }

    /// Lists a topic as deleting.
    pub(crate) fn begin_deletion(&mut self, id: TopicId, name: &TopicName) {
        self.forget(id);
        self.deleting.insert(id, name.clone());
    }

    /// Removes a topic from all lists.
    pub(crate) fn forget(&mut self, id: TopicId) {
        self.initializing.remove(&id);
        self.initialized.remove(&id);
        self.deleting.remove(&id);
    }
}

fn add(topics: &mut BTreeMap<TopicId, ShareTopic>, id: TopicId, name: &TopicName, partition: PartitionIndex) {
    let topic = topics.entry(id).or_insert_with(|| ShareTopic {
        name: name.clone(),
        partitions: BTreeSet::new(),
    });
    topic.partitions.insert(partition);
}
