//! Stores which mirrored logs have records that their source lacks, and which have skipped some of its records.
//!
//! A new leader can't always find that again: the source's log start may have passed the log's end (MIR-9). A divergence
//! ends only together with a leader epoch, so a late request can't undo a newer one.

use std::collections::BTreeMap;

use types::{TopicId, TopicIdPartition};

use crate::image::MetadataImage;
use crate::proto::{MetadataRecord, MirrorTopic, OvertakenLog, SkippedOffsets};

/// The changes of one request, with one record for each topic.
pub(super) struct Divergences<'a> {
    image: &'a MetadataImage,
    changed: BTreeMap<TopicId, MirrorTopic>,
}

impl<'a> Divergences<'a> {
    pub(super) fn new(image: &'a MetadataImage) -> Self {
        let changed = BTreeMap::new();
        Self { image, changed }
    }

    pub(super) fn set(&mut self, id: TopicIdPartition, has_diverged: bool) {
        let stored = self.image.mirror_topic(id.topic_id);
        let Some(stored) = stored.filter(|stored| stored.has_diverged(id.partition) != has_diverged) else {
            return;
        };
        let topic = self
            .changed
            .entry(id.topic_id)
            .or_insert_with(|| MirrorTopic::clone(stored));
        match topic.diverged.binary_search(&id.partition.0) {
            Err(at) if has_diverged => topic.diverged.insert(at, id.partition.0),
            Ok(at) if !has_diverged => _ = topic.diverged.remove(at),
            Ok(_) | Err(_) => {}
        }
    }

    /// An offset counts once, however many leaders report it.
    pub(super) fn skip(&mut self, id: TopicIdPartition, log: &OvertakenLog) {
        let Some(stored) = self.image.mirror_topic(id.topic_id) else {
            return;
        };
        let known = stored.skipped_in(id.partition).unwrap_or_default();
        let (index, start, end) = (log.index, log.start.max(known.end), log.end);
        if start < end {
            let topic = self
                .changed
                .entry(id.topic_id)
                .or_insert_with(|| MirrorTopic::clone(stored));
            topic.skipped.retain(|skipped| skipped.index != index);
            let at = topic.skipped.partition_point(|skipped| skipped.index < index);
            topic.skipped.insert(
                at,
                SkippedOffsets {
                    index,
                    start,
                    end,
                    count: known.count + (end - start),
                },
            );
        }
    }

    pub(super) fn into_records(self) -> Vec<MetadataRecord> {
        self.changed.into_values().map(Into::into).collect()
    }
}
