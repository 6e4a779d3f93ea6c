//! Carries a stopped topic's place in its mirror through a deletion, to the undeleted or rescued successor. `copy-back`
//! needs it to find the records since the stop.
//!
//! A topic that is still mirrored passes nothing on. The mirror copies it anew, and its successor takes writes.

use std::collections::BTreeSet;
use std::sync::Arc;

use types::TopicId;

use super::{MetadataImage, TopicImage};
use crate::levels::Level;
use crate::proto::metadata_record::Record;
use crate::proto::{MetadataRecord, MirrorTopic};
use crate::record::uuid_bytes;

impl MetadataImage {
    /// The names of the mirror's topics that were deleted or set aside after their stop. A topic that was deleted below
    /// level 5 doesn't know its mirror, and counts for all while it is kept.
    #[must_use]
    pub fn removed_from_mirror(&self, mirror: &str) -> BTreeSet<&str> {
        let removed = &self.mirrors.removed;
        let unlinked = self.kept_topics().filter(|kept| {
            let has_returned = self
                .topic(&kept.name)
                .is_some_and(|topic| self.mirror_topic(topic.id).is_some());
            let was_stopped = kept.partitions.first().is_some_and(|first| first.stop_epoch != 0);
            was_stopped && !has_returned && !removed.contains_key(&kept.name)
        });
        let own = removed.values().filter(|state| state.mirror == mirror);
        let names = own.map(|state| state.removed_name.as_str());
        names.chain(unlinked.map(|kept| kept.name.as_str())).collect()
    }

    /// Completes the `records` that create `topic` and its partitions from the logs of the `former` topics. A mirror
    /// renames nothing, so a successor with another name stays outside it.
    pub(crate) fn pass_on_mirror(
        &self,
        topic: TopicId,
        name: &str,
        former: &[TopicId],
        records: &mut Vec<MetadataRecord>,
    ) {
        let replaced = self.topic(name).and_then(|namesake| self.as_removed(namesake));
        let state = replaced
            .as_ref()
            .or_else(|| self.mirrors.removed.get(name).map(|state| &**state));
        let mut lineage = former.iter().chain(former.iter().flat_map(|id| self.predecessors(*id)));
        let Some(state) = state.filter(|state| lineage.any(|id| uuid_bytes(id.0) == state.topic_id)) else {
            return;
        };
        let partitions = records.iter_mut().filter_map(|record| match &mut record.record {
            Some(Record::Partition(partition)) => Some(partition),
            _ => None,
        });
        for (partition, stop_epoch) in partitions.zip(&state.stop_epochs) {
            // A rescue knows only the epochs in the logs, which may all be the source's.
            partition.leader_epoch = partition.leader_epoch.max(stop_epoch.saturating_add(1));
            partition.stop_epoch = *stop_epoch;
        }
        records.push(MetadataRecord::from(MirrorTopic {
            topic_id: uuid_bytes(topic.0),
            removed_name: String::new(),
            stop_epochs: Vec::new(),
            ..state.clone()
        }));
    }

    pub(super) fn remove_mirror_topic(&mut self, topic: &TopicImage) {
        if let Some(state) = self.as_removed(topic) {
            self.mirrors.removed.insert(topic.name.to_string(), Arc::new(state));
        }
        self.mirrors.topics.remove(&topic.id);
    }

    /// Below level 5, the image must equal that of release 0.4.
    fn as_removed(&self, topic: &TopicImage) -> Option<MirrorTopic> {
        if bugs::is_planted(bugs::Bug::UndeleteForgetsMirror) {
            return None;
        }
        let state = self.mirror_topic(topic.id)?;
        let epochs = topic
            .partitions
            .iter()
            .map(|partition| partition.mirroring.stop_epoch());
        (state.is_stopped() && self.level() >= Level::RECOVERY).then(|| MirrorTopic {
            removed_name: topic.name.to_string(),
            stop_epochs: epochs.map(|epoch| epoch.map_or(0, |epoch| epoch.0)).collect(),
            ..MirrorTopic::clone(state)
        })
    }
}
