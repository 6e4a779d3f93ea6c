//! The identity of a topic across undeletes and rescues. Both give the topic a new id, because brokers rely on a deleted id
//! never returning. Whatever is stored for the old id follows this link, and never the topic's name.

use types::TopicId;

use super::MetadataImage;
use crate::levels::Level;
use crate::proto::{MetadataRecord, TopicLineage};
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

    /// The record that makes `topic` the successor of the `former` topics, if the cluster's level has it.
    pub(crate) fn succession(&self, topic: TopicId, former: &[TopicId]) -> Option<MetadataRecord> {
        let earlier = former.iter().flat_map(|id| self.predecessors(*id));
        let all: Vec<TopicId> = former.iter().chain(earlier).copied().take(PREDECESSORS_MAX).collect();
        (self.level() >= Level::RECOVERY && !all.is_empty()).then(|| lineage_record(topic, &all))
    }

    pub(super) fn apply_lineage(&mut self, record: &TopicLineage) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        let earlier = record.predecessors.iter().map(|id| uuid_from(id).map(TopicId));
        self.history.lineages.insert(id, earlier.collect::<Result<_, _>>()?);
        Ok(())
    }
}

pub(super) fn lineage_record(topic: TopicId, predecessors: &[TopicId]) -> MetadataRecord {
    MetadataRecord::from(TopicLineage {
        topic_id: uuid_bytes(topic.0),
        predecessors: predecessors.iter().map(|id| uuid_bytes(id.0)).collect(),
    })
}
