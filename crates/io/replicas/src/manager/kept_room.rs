//! Which kept topics a volume has room for (UNDO-3 of `metadata`). An empty log takes several blocks and inodes, so the
//! topics of a test suite can fill a disk without any record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::MetadataImage;
use metadata::balance::{Disk, Volume};
use metadata::undo::without_room;
use storage::{FileRoom, SetAsideLog};
use types::TopicId;

use super::ReplicaManager;

/// Topics that lived for less than this are discarded first, the shortest life first. They are rarely missed.
const SHORT_LIFE_MS: i64 = 3_600_000;
/// About the inodes of a log with one segment.
const LOG_INODES: u64 = 8;

/// What logs take of a volume.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Footprint {
    segment_bytes: u64,
    inodes: u64,
}

impl Footprint {
    pub(super) fn add(&mut self, log: &SetAsideLog) {
        self.segment_bytes += log.size_bytes;
        self.inodes += log.inodes;
    }
}

/// The free space and inodes of a volume.
#[derive(Debug)]
pub(super) struct Room {
    pub(super) volume: Volume,
    pub(super) files: FileRoom,
}

impl Room {
    /// Those of `kept` that must go. The first ones go first.
    pub(super) fn lacking_for<T: Copy + Ord>(&self, kept: &[(T, Footprint)]) -> BTreeSet<T> {
        let inodes = Disk {
            total: self.files.inodes,
            free: self.files.free_inodes,
        };
        let by_bytes = Vec::from_iter(
            kept.iter()
                .map(|(id, it)| (*id, it.segment_bytes + it.inodes * self.files.block_bytes)),
        );
        let by_inodes = Vec::from_iter(kept.iter().map(|(id, it)| (*id, it.inodes)));
        without_room(self.volume.disk, &by_bytes)
            .into_iter()
            .chain(without_room(inodes, &by_inodes))
            .collect()
    }

    /// Each topic's unclaimed logs on this volume: the short-lived topics first, and then the oldest deletion.
    pub(super) fn topics(&self, image: &MetadataImage, logs: &[(usize, SetAsideLog)]) -> Vec<(TopicId, Footprint)> {
        #[derive(Default)]
        struct Kept {
            life_ms: i64,
            deleted_ms: i64,
            footprint: Footprint,
        }
        let mut topics: BTreeMap<TopicId, Kept> = BTreeMap::new();
        for (_, log) in logs
            .iter()
            .filter(|(at, log)| self.volume.directories.contains(at) && log.note.is_only_kept())
        {
            let Some(topic) = log.note.topic_id.and_then(|id| image.kept_topic(id)) else {
                continue;
            };
            let life_ms = log
                .created
                // An undelete or a rescue has renewed that time.
                .filter(|_| image.predecessors(topic.id()).is_empty())
                .map_or(SHORT_LIFE_MS, |created| topic.deleted_ms.saturating_sub(created.0));
            let kept = topics.entry(topic.id()).or_default();
            kept.life_ms = kept.life_ms.max(life_ms).min(SHORT_LIFE_MS);
            kept.deleted_ms = topic.deleted_ms;
            kept.footprint.add(log);
        }
        let mut ordered = Vec::from_iter(topics);
        ordered.sort_by_key(|(_, kept)| (kept.life_ms, kept.deleted_ms));
        ordered.into_iter().map(|(id, kept)| (id, kept.footprint)).collect()
    }
}

impl ReplicaManager {
    /// The partitions whose logs this broker would discard for lack of space, if these topics were deleted now.
    pub async fn without_room_to_keep(&self, topics: &[TopicId]) -> BTreeMap<TopicId, Vec<i32>> {
        let (image, kept) = (self.shared.image.load_full(), self.kept_logs());
        let mut lacking: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
        for room in self.rooms().await {
            let here = |id: TopicId| {
                let all = self.partitions_of_topic(id).into_iter();
                Vec::from_iter(all.filter(|it| room.volume.directories.contains(&it.directory())))
            };
            let mut footprints = room.topics(&image, &kept);
            for id in topics {
                let logs = here(*id);
                let segment_bytes = logs.iter().map(|it| it.gauges().size_bytes).sum();
                footprints.push((
                    *id,
                    Footprint {
                        segment_bytes,
                        inodes: LOG_INODES * logs.len() as u64,
                    },
                ));
            }
            for id in room.lacking_for(&footprints) {
                lacking
                    .entry(id)
                    .or_default()
                    .extend(here(id).iter().map(|it| it.id().partition.0));
            }
        }
        lacking
    }

    pub(super) async fn rooms(&self) -> Vec<Room> {
        let mut rooms = Vec::new();
        for volume in self.volumes().await {
            let (Some(&at), logs) = (volume.directories.first(), Arc::clone(&self.logs)) else {
                continue;
            };
            let asked = self.reads_of(at).run(move || logs.file_room(at));
            let files = self.unless_stalled(at, asked).await.flatten().unwrap_or_default();
            rooms.push(Room { volume, files });
        }
        rooms
    }
}
