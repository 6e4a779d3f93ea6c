//! The topics, partitions and marks of a restored cluster.

use std::collections::BTreeMap;

use types::{LeaderEpoch, TopicIdPartition};

use super::placement::Placement;
use crate::control::partitions::partition_change::difference;
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::image::{MetadataImage, PartitionRegistration, TopicImage};
use crate::proto::{MetadataRecord, RestoreRequest, RestoredLog, TierMark, Topic};
use crate::record::uuid_bytes;

/// The records of the `lost` cluster's topics that `image` still lacks. At least one broker must be registered.
pub(super) fn restored_topics(
    image: &MetadataImage,
    lost: &MetadataImage,
    request: &RestoreRequest,
    epoch_gap: i32,
) -> Result<Vec<MetadataRecord>, String> {
    let logs: BTreeMap<TopicIdPartition, &RestoredLog> = request
        .logs
        .iter()
        .filter_map(|log| Some((log.partition.as_ref()?.try_into().ok()?, log)))
        .collect();
    let (mut placement, mut records) = (Placement::new(image, lost), Vec::new());
    for topic in lost.topics() {
        if image.topic_by_id(topic.id).is_none() {
            let (topic_id, name) = (uuid_bytes(topic.id.0), topic.name.as_str().to_owned());
            records.push(Topic { topic_id, name }.into());
        }
        let is_local = needs_local_records(lost, topic) || request.downloads && !is_tiered(lost, topic);
        let mut spread = topic.spread();
        for (id, before) in topic.partitions_with_ids() {
            let lacks = || format!("the restore point lacks {}-{}", topic.name, id.partition);
            let log = logs.get(&id).ok_or_else(lacks)?;
            let replicas = placement.place(&mut spread, &difference(&before.replicas, &before.removing));
            let present = image.partition(id);
            if present.is_none() {
                // The first replica loads the records. It is elected when its broker is unfenced.
                let isr = replicas.iter().copied().take(1).collect();
                let partition = PartitionRegistration {
                    leader: None,
                    leader_epoch: LeaderEpoch(before.leader_epoch.0.saturating_add(epoch_gap)),
                    mirroring: before.mirroring,
                    grows: before.grows,
                    undelete_epoch: before.undelete_epoch,
                    ..PartitionRegistration::new(replicas, isr)
                };
                records.push(partition.to_record(id).into());
            }
            if log.end_offset > 0 && present.is_none_or(|present| present.tier.is_none()) {
                records.push(restored_mark(id, before.tier.as_deref(), log, is_local).into());
            }
        }
    }
    Ok(records)
}

/// Coordinators, the cleaner and mirrors work on local records only. If a topic is compacted by its broker's default,
/// that broker corrects the mark.
fn needs_local_records(lost: &MetadataImage, topic: &TopicImage) -> bool {
    let policy = lost.topic_config(&topic.name).get("cleanup.policy");
    policy.is_some_and(|policy| policy.contains("compact"))
        || is_coordinator_topic(topic.name.as_str())
        || lost.is_mirrored(topic.id)
}

fn is_tiered(lost: &MetadataImage, topic: &TopicImage) -> bool {
    let enabled = lost.topic_config(&topic.name).get("remote.storage.enable");
    enabled.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn restored_mark(id: TopicIdPartition, before: Option<&TierMark>, log: &RestoredLog, is_local: bool) -> TierMark {
    let pieces = before.filter(|mark| log.has_manifest && !mark.manifest.is_empty());
    let pieces = pieces.filter(|mark| mark.end_offset > log.start_offset);
    let tiered = pieces.filter(|_| !is_local);
    let without_pieces = TierMark {
        end_offset: log.start_offset,
        last_epoch: -1,
        ..TierMark::blank(id)
    };
    TierMark {
        version: 1,
        start_offset: log.start_offset,
        tiered_end: tiered.map_or(0, |mark| mark.end_offset),
        tiered_epoch: tiered.map_or(0, |mark| mark.last_epoch),
        is_restored: true,
        is_restoring: true,
        ..pieces.cloned().unwrap_or(without_pieces)
    }
}
