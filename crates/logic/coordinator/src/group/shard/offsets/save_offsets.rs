//! Saves offsets before a reset or a deletion, and reads the copies for an undo.
//!
//! UNDO-4: saved offsets survive failovers and compaction. An undo applies them only to the topic that they were
//! committed for, or to its undeleted successor. So a copy precedes its change in the log, under a key with the topic's id.

use std::collections::BTreeMap;

use types::{ErrorCode, Offset, TimestampMs, TopicId, TopicIdPartition, TopicName};

use super::deleted_topics::{CommittedTopic, is_of_deleted_topic};
use crate::group::record::{CommittedOffset, RecordKey, SaveCause, SavedKey, SavedOffset};
use crate::group::saved_offsets::{TOPIC_SLOT, is_expired};
use crate::group::shard::GroupShard;
use crate::group::shard::share::share_response;
use crate::{ClusterView, CoordinatorRecord, GroupEffects, KeptView, ReplyToken};

/// How long after a topic's deletion a coordinator may still accept commits for it, by its own clock.
const LATE_COMMIT_MS: i64 = 5_000;

/// The start offsets that a share group is about to lose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaveStartsRequest {
    /// The group.
    pub group_id: String,
    /// A reset or a deletion.
    pub cause: SaveCause,
    /// The partitions.
    pub starts: Vec<StartToSave>,
}

/// One partition of a [`SaveStartsRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StartToSave {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The epoch of its stored state, or 0.
    pub state_epoch: i32,
    /// The stored start offset, or -1.
    pub before: Offset,
    /// The next start offset, or -1.
    pub after: Offset,
}

share_response! {
    /// The response to a [`SaveStartsRequest`].
    SaveStartsResponse(())
}

share_response! {
    /// The copies of a group, each with the partition that it was committed for.
    SavedOffsetsResponse(Vec<(TopicIdPartition, SavedOffset)>)
}

share_response! {
    /// Groups with copies, each with the time of the latest.
    SavedGroupsResponse(Vec<(String, TimestampMs)>)
}

impl GroupShard {
    /// Adds a copy of each committed offset that the records of `effects` change or remove. `standalone` is the
    /// connection of a client that may be a standalone consumer.
    pub(in crate::group) fn with_copies(
        &mut self,
        now: TimestampMs,
        cause: SaveCause,
        standalone: Option<u64>,
        mut effects: GroupEffects,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let (keep_ms, stored) = (cluster.undo_keep_ms(), self.wall.stored(now));
        if keep_ms <= 0 {
            return effects;
        }
        let (mut copies, mut times) = (Vec::new(), BTreeMap::new());
        for record in &effects.records {
            let Ok(RecordKey::OffsetCommit {
                group_id,
                topic,
                partition,
            }) = RecordKey::decode(&record.key)
            else {
                continue;
            };
            let Some(topic_id) = cluster.topic(&topic).map(|topic| topic.id) else {
                continue;
            };
            let old = self
                .offsets
                .get(group_id.as_str())
                .and_then(|topics| topics.get(&topic)?.get(&partition));
            let old = old.filter(|old| !is_of_deleted_topic(&topic, old.topic_id, cluster));
            let new = record
                .value
                .as_ref()
                .and_then(|value| CommittedOffset::decode(value).ok());
            let [before, after] = [old, new.as_ref()]
                .map(|it| it.map_or((SavedOffset::NONE, ""), |it| (it.offset, it.metadata.as_str())));
            let previous = standalone.and_then(|it| self.saved.note_standalone(now, &record.key, it, after.0));
            let is_progress = previous == Some(before.0);
            if is_progress || before == after {
                continue;
            }
            let copy = SavedOffset {
                topic,
                offset: before.0,
                metadata: before.1.to_owned(),
                after: after.0,
                state_epoch: None,
                cause,
                is_interim: false,
                saved_at: *times
                    .entry(group_id.clone())
                    .or_insert_with(|| self.saved.next_time(&group_id, stored)),
                deadline: stored.plus_ms(keep_ms),
                previous_at: None,
            };
            copies.extend(
                self.saved
                    .put(&group_id, TopicIdPartition { topic_id, partition }, copy),
            );
        }
        effects.records.splice(..0, copies);
        effects
    }

    /// Saves the start offsets of a share group. The broker changes the states after the response.
    pub fn save_starts(
        &self,
        now: TimestampMs,
        token: ReplyToken,
        request: &SaveStartsRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let (keep_ms, stored) = (cluster.undo_keep_ms(), self.wall.stored(now));
        let saved_at = self.saved.next_time(&request.group_id, stored);
        let changed = request
            .starts
            .iter()
            .filter(|start| keep_ms > 0 && start.before != start.after);
        let records = changed.filter_map(|start| {
            let copy = SavedOffset {
                topic: cluster.name_of(start.partition.topic_id)?,
                offset: start.before,
                metadata: String::new(),
                after: start.after,
                state_epoch: Some(start.state_epoch.max(0)),
                cause: request.cause,
                is_interim: false,
                saved_at,
                deadline: stored.plus_ms(keep_ms),
                previous_at: None,
            };
            self.saved.put(&request.group_id, start.partition, copy)
        });
        GroupEffects {
            records: records.collect(),
            ..GroupEffects::read(token, SaveStartsResponse(Ok(())))
        }
    }

    /// The missing copies for those of the deleted topics that are kept. A share group's copy only names the partition,
    /// whose state stays in `__share_group_state`.
    pub(in crate::group::shard) fn copies_of_kept(
        &self,
        deleted: &[CommittedTopic],
        cluster: &dyn ClusterView,
    ) -> Vec<CoordinatorRecord> {
        if bugs::is_planted(bugs::Bug::DeletedTopicSavesNoOffsets) {
            return Vec::new();
        }
        let mut by_name: BTreeMap<TopicName, BTreeMap<TopicId, KeptView>> = BTreeMap::new();
        for topic in deleted {
            if let CommittedTopic::Id(id) = topic
                && let Some(kept) = cluster.kept_topic(*id)
            {
                by_name.entry(kept.name.clone()).or_default().insert(*id, kept);
            }
        }
        let mut records = Vec::new();
        let mut save = |group_id: &str, id: TopicIdPartition, kept: &KeptView, old: Option<&CommittedOffset>| {
            let copy = SavedOffset {
                topic: kept.name.clone(),
                offset: old.map_or(SavedOffset::NONE, |old| old.offset),
                metadata: old.map(|old| old.metadata.clone()).unwrap_or_default(),
                after: SavedOffset::NONE,
                state_epoch: old.is_none().then_some(0),
                cause: SaveCause::TopicDeletion,
                is_interim: false,
                saved_at: kept.deleted_at,
                deadline: kept.deadline,
                previous_at: None,
            };
            // A transaction can commit a later offset after the deletion.
            let is_outdated = |held: &SavedOffset| {
                old.is_some_and(|old| old.topic_id == Some(id.topic_id) && old.offset != held.offset)
            };
            if self.saved.get(group_id, id, TOPIC_SLOT).is_none_or(is_outdated) {
                records.push(CoordinatorRecord::put(
                    SavedKey::encode(group_id, id, TOPIC_SLOT),
                    copy.encode(),
                ));
            }
        };
        for (group_id, topics) in self.offsets_in_order() {
            for (name, offsets) in topics {
                let Some(of_name) = by_name.get(name) else { continue };
                for (&partition, old) in offsets {
                    let owners = of_name.iter().filter(|(id, kept)| belongs_to(old, **id, kept, cluster));
                    if let Some((&topic_id, kept)) = owners.min_by_key(|(_, kept)| kept.deleted_at) {
                        save(group_id, TopicIdPartition { topic_id, partition }, kept, Some(old));
                    }
                }
            }
        }
        for group in self.groups.all_share() {
            for (&topic_id, topic) in &group.topics.initialized {
                if let Some(kept) = by_name.get(&topic.name).and_then(|of_name| of_name.get(&topic_id)) {
                    for &partition in &topic.partitions {
                        save(&group.id, TopicIdPartition { topic_id, partition }, kept, None);
                    }
                }
            }
        }
        records
    }

    /// Reads the copies of a group, which needn't exist any more.
    pub fn saved_offsets(
        &self,
        now: TimestampMs,
        token: ReplyToken,
        group_id: &str,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let copies = self
            .saved
            .of(group_id)
            .filter(|(id, copy)| !is_expired(*id, copy, self.wall.agreed(now), cluster));
        let copies = copies.map(|(id, copy)| (id, copy.clone())).collect();
        GroupEffects::read(token, SavedOffsetsResponse(Ok(copies)))
    }

    /// Lists the groups that had offsets when `topic` was deleted. Without a topic, it lists the deleted groups.
    pub fn saved_groups(&self, token: ReplyToken, topic: Option<TopicId>, cluster: &dyn ClusterView) -> GroupEffects {
        if topic.is_some_and(|id| !self.copies_of_kept(&[CommittedTopic::Id(id)], cluster).is_empty()) {
            // The log has refused these copies so far, so the list would lack groups.
            return GroupEffects::read(
                token,
                SavedGroupsResponse(Err(ErrorCode::CoordinatorNotAvailable.into())),
            );
        }
        let groups = self
            .saved
            .groups
            .keys()
            .filter(|group_id| topic.is_some() || !self.groups.contains(group_id));
        let groups = groups.filter_map(|group_id| {
            let copies = self.saved.of(group_id).filter(|(id, copy)| match topic {
                Some(topic) => copy.cause == SaveCause::TopicDeletion && id.topic_id == topic,
                None => copy.cause == SaveCause::Deletion,
            });
            Some((group_id.clone(), copies.map(|(_, copy)| copy.saved_at).max()?))
        });
        GroupEffects::read(token, SavedGroupsResponse(Ok(groups.collect())))
    }
}

/// Whether an offset under the name of a kept topic was committed for that topic. Without an id, only its time tells.
fn belongs_to(offset: &CommittedOffset, id: TopicId, kept: &KeptView, cluster: &dyn ClusterView) -> bool {
    let late_ms = offset.commit_timestamp.since(kept.deleted_at);
    match offset.topic_id {
        Some(own) => own == id || (late_ms == 0 && cluster.is_rescued_from(id, own)),
        None => late_ms == 0 || (late_ms <= LATE_COMMIT_MS && cluster.topic(&kept.name).is_none()),
    }
}
