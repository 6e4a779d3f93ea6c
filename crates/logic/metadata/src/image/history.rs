//! What the image remembers of its past, so that brokers delete logs only on proof (promise KEEP).
//!
//! - HISTORY-1: from level 3 on, the image lists the ids of the topics that were deleted last. A broker that was down
//!   meanwhile finds the proof of the deletion there.
//! - HISTORY-2: from level 3 on, each active controller writes a random mark before its first record. So a mark and an
//!   offset identify all records before that offset. If a quorum loses committed records, its next mark replaces them.

use imbl::{OrdMap, OrdSet, Vector};
use types::TopicId;

use super::MetadataImage;
use super::lineage::lineage_record;
use super::outcomes::Outcomes;
use crate::proto::{DeletedTopic, HistoryMark, MetadataPosition, MetadataRecord, ReplacedTopic, RescuedTopic};
use crate::record::uuid_bytes;

/// The number of deleted topics that the image lists. A broker that misses more deletions sets the older logs aside.
const DELETED_TOPICS_MAX: usize = 10_000;
/// The number of marks that the image keeps, one for each election of a controller.
const MARKS_MAX: usize = 1_000;

/// The last deleted topics and the last marks, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct History {
    deleted: Vector<TopicId>,
    deleted_ids: OrdSet<TopicId>,
    marks: Vector<HistoryMark>,
    /// The existing and kept topics that a rescue has created, each with the other topics that had its name.
    pub(super) rescued: OrdMap<TopicId, Vec<TopicId>>,
    pub(super) outcomes: Outcomes,
    /// The predecessors of existing and kept topics.
    pub(super) lineages: OrdMap<TopicId, Vec<TopicId>>,
    /// The topics that an unfinished rescue has set aside, by name.
    pub(super) replaced: OrdMap<String, ReplacedTopic>,
}

impl Eq for ReplacedTopic {}

impl History {
    pub(super) fn forget_origin(&mut self, id: TopicId) {
        self.rescued.remove(&id);
        self.lineages.remove(&id);
    }

    pub(super) fn add_deleted(&mut self, id: TopicId) {
        if self.deleted_ids.insert(id).is_none() {
            self.deleted.push_back(id);
        }
        if self.deleted.len() > DELETED_TOPICS_MAX
            && let Some(oldest) = self.deleted.pop_front()
        {
            self.deleted_ids.remove(&oldest);
        }
    }

    pub(super) fn add_mark(&mut self, mark: HistoryMark) {
        self.marks.push_back(mark);
        if self.marks.len() > MARKS_MAX {
            self.marks.pop_front();
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let deleted = self.deleted.iter().map(|id| {
            let topic_id = uuid_bytes(id.0);
            MetadataRecord::from(DeletedTopic { topic_id })
        });
        let rescued = self.rescued.iter().map(|(id, strangers)| {
            MetadataRecord::from(RescuedTopic {
                topic_id: uuid_bytes(id.0),
                strangers: strangers.iter().map(|id| uuid_bytes(id.0)).collect(),
            })
        });
        deleted
            .chain(rescued)
            .chain(self.replaced.values().cloned().map(MetadataRecord::from))
            .chain(self.outcomes.to_records())
            .chain(self.lineages.iter().map(|(id, earlier)| lineage_record(*id, earlier)))
            .chain(self.marks.iter().map(|mark| MetadataRecord::from(*mark)))
    }
}

impl MetadataImage {
    /// Whether the image proves that the topic was deleted (HISTORY-1). False doesn't prove the opposite.
    #[must_use]
    pub fn was_deleted(&self, id: TopicId) -> bool {
        self.history.deleted_ids.contains(&id) || self.kept_topic(id).is_some()
    }

    /// Whether `topic` has the logs of the topic `former`, which had the same name. The former ids of a rescued topic
    /// may be lost or damaged, so every id counts unless it was deleted, or the rescue has ruled it out.
    #[must_use]
    pub fn is_rescued_from(&self, topic: TopicId, former: TopicId) -> bool {
        let strangers = self.history.rescued.get(&topic);
        strangers.is_some_and(|strangers| !strangers.contains(&former)) && !self.was_deleted(former)
    }

    /// The end of this image's metadata.
    #[must_use]
    pub fn position(&self) -> MetadataPosition {
        MetadataPosition {
            offset: self.offset.0,
            mark: self.history.marks.last().map_or(0, |mark| mark.id),
        }
    }

    /// Whether this image results from a log with all the records up to `seen` (HISTORY-2). Without a mark to compare,
    /// only the offsets are compared.
    #[must_use]
    pub fn continues(&self, seen: MetadataPosition) -> bool {
        let marks = &self.history.marks;
        let ends_before = |next: Option<&HistoryMark>| seen.offset <= next.map_or(self.offset.0, |next| next.offset);
        match marks.iter().position(|mark| mark.id == seen.mark) {
            Some(at) => ends_before(marks.get(at + 1)),
            None if seen.mark == 0 => ends_before(None),
            // The image may have dropped the mark.
            None => marks.len() == MARKS_MAX && ends_before(marks.front()),
        }
    }
}
