//! The deleted topics that can still be undeleted. An entry stays after its undelete, so that the last steps can be
//! repeated.
//!
//! UNDO-1: clients see a deletion as before. The name is free at once, and a new topic inherits no record, config or
//! offset.

use std::sync::Arc;

use types::TopicId;

use super::MetadataImage;
use crate::proto::{ForgetTopic, KeptTopic};
use crate::record::{ReplayError, uuid_bytes, uuid_from};

impl Eq for KeptTopic {}

impl KeptTopic {
    /// The id that the topic had.
    #[must_use]
    pub fn id(&self) -> TopicId {
        TopicId(uuid_from(&self.topic_id).unwrap_or_default())
    }

    /// The id that an undelete gives the topic.
    #[must_use]
    pub fn successor(&self) -> TopicId {
        TopicId(uuid_from(&self.successor_id).unwrap_or_default())
    }
}

impl MetadataImage {
    /// The entry of a deleted topic, also if it was undeleted.
    #[must_use]
    pub fn kept_topic(&self, id: TopicId) -> Option<&KeptTopic> {
        self.kept.get(&id).map(|kept| &**kept)
    }

    /// All entries, ordered by id.
    pub fn kept_topics(&self) -> impl Iterator<Item = &KeptTopic> {
        self.kept.values().map(|kept| &**kept)
    }

    /// A cheap comparison. It may return false although no entry differs.
    #[must_use]
    pub fn has_same_kept_topics(&self, other: &Self) -> bool {
        self.kept.ptr_eq(&other.kept)
    }

    /// The topics that have an entry here, and none in `other`.
    #[must_use]
    pub fn kept_since(&self, other: &Self) -> Vec<TopicId> {
        if self.has_same_kept_topics(other) {
            return Vec::new();
        }
        self.kept
            .keys()
            .copied()
            .filter(|id| !other.kept.contains_key(id))
            .collect()
    }

    /// The topic that an undelete has made of this one. It may have been deleted since.
    #[must_use]
    pub fn undeleted_as(&self, id: TopicId) -> Option<TopicId> {
        self.kept_topic(id)
            .filter(|kept| kept.is_undeleted)
            .map(KeptTopic::successor)
    }

    /// The name of an existing or kept topic, on which a purge needs its permission.
    #[must_use]
    pub fn name_to_purge(&self, id: TopicId) -> Option<&str> {
        let existing = self.topic_by_id(id).map(|topic| topic.name.as_str());
        existing.or_else(|| Some(self.kept_topic(id)?.name.as_str()))
    }

    pub(super) fn apply_kept_topic(&mut self, record: &KeptTopic) -> Result<(), ReplayError> {
        // The record's bytes are slices of its whole batch, which would stay in memory.
        let kept = KeptTopic {
            topic_id: uuid_bytes(uuid_from(&record.topic_id)?),
            successor_id: uuid_bytes(uuid_from(&record.successor_id)?),
            ..record.clone()
        };
        let id = kept.id();
        if self.topics.contains_key(&id) {
            // The offsets from before a rescue must still be recognised as this topic's.
            let history = self.history.clone();
            self.remove_topic(id)?;
            self.history = history;
        }
        self.kept.insert(id, Arc::new(kept));
        Ok(())
    }

    pub(super) fn apply_forget_topic(&mut self, record: &ForgetTopic) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        if let Some(kept) = self.kept.remove(&id) {
            // The id is listed only now, because a day's deletions could have pushed it out of the list.
            self.history.add_deleted(id);
            self.history.forget_origin(id);
            if record.is_purge && !kept.is_undeleted {
                self.history.add_deleted(kept.successor());
            }
        }
        Ok(())
    }
}
