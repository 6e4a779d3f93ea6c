//! Checks DEL-3. After a confirmed DeleteRecords, every leader starts at that offset or later, also after an undelete.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::metadata::levels::Level;
use ::metadata::{MetadataImage, Mirroring};
use types::{BrokerId, Offset, TopicIdPartition};

use super::Violation;
use crate::history::History;
use crate::view::{NodeView, partitions_of};

/// The highest offset of a confirmed DeleteRecords in each partition.
#[derive(Debug, Default)]
pub(super) struct Deletions(BTreeMap<TopicIdPartition, Offset>);

impl Deletions {
    pub(super) fn check(
        &mut self,
        views: &[NodeView],
        history: &History,
        image: Option<&Arc<MetadataImage>>,
    ) -> Result<(), Violation> {
        let confirmed = history.take_deletions();
        let Some(image) = image.filter(|image| image.level() >= Level::ELECTIONS) else {
            return Ok(());
        };
        for deletion in confirmed {
            let mut ids = partitions_of(image, &deletion.topic).into_iter();
            if let Some(id) = ids.find(|id| id.partition.0 == deletion.partition) {
                let below = self.0.entry(id).or_default();
                *below = deletion.below.max(*below);
            }
        }
        self.follow_undeletes(image);
        // A mirrored log follows the start of its source (MIR-9).
        let is_mirrored = |id| {
            image
                .partition(id)
                .is_some_and(|it| it.mirroring == Mirroring::Mirrored)
        };
        self.0.retain(|id, _| !is_mirrored(*id));
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            let (Some(below), Some(registration)) = (self.0.get(&replica.id), image.partition(replica.id)) else {
                continue;
            };
            let leads = replica.is_leader
                && registration.leader == Some(BrokerId(replica.node))
                && registration.leader_epoch == replica.leader_epoch;
            if leads && replica.first_offset < *below {
                let why = format!("the records below {below} were deleted, but the leader has them: {replica:?}");
                return Err(Violation::new("DEL-3", why));
            }
        }
        Ok(())
    }

    /// The deletions of a deleted topic also hold for its undeleted successor.
    fn follow_undeletes(&mut self, image: &MetadataImage) {
        for kept in image.kept_topics().filter(|kept| kept.is_undeleted) {
            let inherited = Vec::from_iter(self.0.extract_if(.., |id, _| id.topic_id == kept.id()));
            for (id, below) in inherited {
                let topic_id = kept.successor();
                let known = self.0.entry(TopicIdPartition { topic_id, ..id }).or_default();
                *known = below.max(*known);
            }
        }
    }

    pub(super) fn below(&self, id: TopicIdPartition) -> Offset {
        self.0.get(&id).copied().unwrap_or_default()
    }

    /// New records will get the offsets from `offset` on, and no earlier request has deleted them.
    pub(super) fn on_truncation(&mut self, id: TopicIdPartition, offset: Offset) {
        self.0.entry(id).and_modify(|below| *below = offset.min(*below));
    }
}
