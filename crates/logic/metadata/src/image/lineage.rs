//! The identity of a topic across undeletes and rescues. Both give the topic a new id, because brokers rely on a deleted id
//! never returning. Whatever is stored for the old id follows this link, and never the topic's name.

use std::sync::Arc;

use bytes::Bytes;
use types::{Offset, TopicId, TopicIdPartition};

use super::{MetadataImage, TopicImage};
use crate::proto::{MetadataRecord, ReplacedTopic, RescuedTopic, TopicLineage};
use crate::record::{ReplayError, uuid_bytes, uuid_from};

/// A topic forgets its earliest predecessors above this number. It bounds the record.
const PREDECESSORS_MAX: usize = 32;

impl MetadataImage {
    /// The topics whose logs this existing or kept topic continues, the latest first. They may have had another name, and
    /// more records if the operator has accepted a loss. Empty for a topic that has returned below level 5.
    #[must_use]
    pub fn predecessors(&self, topic: TopicId) -> &[TopicId] {
        self.history.lineages.get(&topic).map_or(&[], Vec::as_slice)
    }

    /// The existing topic that undeletes have made of a kept one, if it knows its predecessors.
    #[must_use]
    pub fn successor(&self, kept: TopicId) -> Option<&TopicImage> {
        let topic = self.lives(kept).find_map(|id| self.topic_by_id(id))?;
        self.predecessors(topic.id).contains(&kept).then_some(topic)
    }

    /// The offset from which the successor of a kept partition may have other records.
    #[must_use]
    pub fn returned_end(&self, kept: TopicIdPartition) -> Option<Offset> {
        let at = usize::try_from(kept.partition.0).ok()?;
        let ends = self
            .lives(kept.topic_id)
            .filter_map(|id| self.kept_topic(id)?.returned_ends.get(at));
        ends.min().copied().map(Offset)
    }

    fn lives(&self, first: TopicId) -> impl Iterator<Item = TopicId> {
        std::iter::successors(Some(first), |id| self.undeleted_as(*id))
    }

    /// Whether the logs of a topic that has left the metadata may be served again, or already are.
    pub(crate) fn may_return(&self, topic: TopicId) -> bool {
        !self.was_deleted(topic) || self.kept_topic(topic).is_some() || self.heirs(topic).next().is_some()
    }

    /// The existing and kept topics that have `former` among their predecessors.
    pub fn heirs(&self, former: TopicId) -> impl Iterator<Item = TopicId> {
        let lineages = self.history.lineages.iter();
        lineages.filter_map(move |(id, earlier)| earlier.contains(&former).then_some(*id))
    }

    /// The topic with this id, or else an existing one that continues it.
    #[must_use]
    pub fn topic_or_heir(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topic_by_id(id)
            .or_else(|| self.heirs(id).find_map(|heir| self.topic_by_id(heir)))
    }

    /// The record that makes `topic` the successor of the `former` topics.
    pub(crate) fn succession(&self, topic: TopicId, former: &[TopicId]) -> Option<MetadataRecord> {
        let earlier = former.iter().flat_map(|id| self.predecessors(*id));
        let all: Vec<TopicId> = former.iter().chain(earlier).copied().take(PREDECESSORS_MAX).collect();
        (!all.is_empty()).then(|| lineage_record(topic, &all))
    }

    pub(super) fn apply_lineage(&mut self, record: &TopicLineage) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        self.history.lineages.insert(id, topic_ids(&record.predecessors)?);
        Ok(())
    }

    pub(super) fn apply_rescued_topic(&mut self, record: &RescuedTopic) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        self.history.rescued.insert(id, topic_ids(&record.strangers)?);
        if let Some(topic) = self.topics.get(&id) {
            self.history.replaced.remove(topic.name.as_str());
        }
        Ok(())
    }

    /// The topic that an unfinished rescue has set aside to get this name (RESCUE-4).
    #[must_use]
    pub fn replaced_topic(&self, name: &str) -> Option<&ReplacedTopic> {
        self.history.replaced.get(name)
    }

    /// All topics that an unfinished rescue has set aside.
    pub fn replaced_topics(&self) -> impl Iterator<Item = &ReplacedTopic> {
        self.history.replaced.values()
    }

    pub(super) fn apply_replaced_topic(&mut self, record: &ReplacedTopic) -> Result<(), ReplayError> {
        uuid_from(&record.topic_id)?;
        self.history.replaced.insert(record.name.clone(), record.clone());
        Ok(())
    }
}

pub(crate) fn topic_ids(ids: &[Bytes]) -> Result<Vec<TopicId>, ReplayError> {
    ids.iter().map(|id| uuid_from(id).map(TopicId)).collect()
}

pub(super) fn lineage_record(topic: TopicId, predecessors: &[TopicId]) -> MetadataRecord {
    MetadataRecord::from(TopicLineage {
        topic_id: uuid_bytes(topic.0),
        predecessors: predecessors.iter().map(|id| uuid_bytes(id.0)).collect(),
    })
}
