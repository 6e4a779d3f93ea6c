//! Estimates the memory of a group shard. The sizes include the indexes and timers, and the unused slots of their maps.

use std::collections::BTreeMap;

use types::TopicName;

use super::{GroupShard, JoinProtocol};
use crate::ShardMemory;
use crate::group::classic::ClassicGroup;
use crate::group::consumer::ConsumerGroup;
use crate::group::kinds::Group;
use crate::group::record::Assignment;
use crate::group::share::ShareGroup;
use crate::group::shared_map::SharedMap;
use crate::group::streams::StreamsGroup;

pub(super) const GROUP_BYTES: usize = 2_304;
/// A topic in which a group has offsets.
pub(super) const TOPIC_BYTES: usize = 1_024;
pub(super) const OFFSET_BYTES: usize = 288;
pub(super) const MEMBER_BYTES: usize = 2_048;
/// The maps of a group with members. Their first nodes have room for many members.
const MEMBER_MAPS_BYTES: usize = 5_120;
/// An element of a list or a map, such as a name or an assigned partition.
const ITEM_BYTES: usize = 96;

impl GroupShard {
    pub(super) fn estimate_memory(&self) -> ShardMemory {
        let (mut entries, mut members) = (self.saved.memory_bytes(), 0);
        for (id, group) in self.groups.iter() {
            entries += GROUP_BYTES + id.len() + lasting_bytes(group);
            members += group.member_count() * MEMBER_BYTES + group.member_count().min(1) * MEMBER_MAPS_BYTES;
            members += match group {
                Group::Classic(group) => classic_bytes(group),
                Group::Consumer(group) => consumer_bytes(group),
                Group::Share(group) => share_bytes(group),
                Group::Streams(group) => streams_bytes(group),
            };
        }
        for (topic, offsets) in self.offsets.values().flatten() {
            entries += TOPIC_BYTES + offsets.len() * (OFFSET_BYTES + topic.as_str().len());
            entries += offsets.values().map(|offset| offset.metadata.len()).sum::<usize>();
        }
        for (id, topics) in &self.first_views {
            members += TOPIC_BYTES + id.len() + names_bytes(topics.keys());
        }
        for id in self.pending_offsets.group_ids() {
            entries += self.pending_offsets.partitions_of(id).count() * 2 * OFFSET_BYTES;
        }
        for member in self.metadata.values().flat_map(|record| &record.members) {
            members += member.subscription.len() + member.assignment.len();
        }
        for reported in self.streams_memory.values().flat_map(|it| it.reported.values()) {
            members += (reported.offsets.len() + reported.end_offsets.len()) * ITEM_BYTES;
        }
        ShardMemory { entries, members }
    }
}

/// What a group keeps without members, apart from its offsets.
fn lasting_bytes(group: &Group) -> usize {
    match group {
        Group::Classic(_) | Group::Consumer(_) => group.protocol_type().len(),
        Group::Share(group) => (group.topics.initialized.len() + group.topics.initializing.len()) * TOPIC_BYTES,
        Group::Streams(group) => {
            let parts = group.topology.iter().flat_map(|topology| &topology.subtopologies);
            let bytes = parts.map(|part| {
                let internal = part.changelog_topics.len() + part.repartition_source_topics.len();
                (1 + internal) * TOPIC_BYTES + names_bytes(&part.source_topics)
            });
            bytes.sum()
        }
    }
}

fn classic_bytes(group: &ClassicGroup) -> usize {
    let members = group.members.iter().map(|(id, member)| {
        ids_bytes(id, &member.client_id) + protocols_bytes(&member.protocols) + member.assignment.len()
    });
    let names = group.pending.keys().chain(group.subscribed_topics.iter().flatten());
    members.chain(names.map(|name| ITEM_BYTES + name.len())).sum()
}

fn consumer_bytes(group: &ConsumerGroup) -> usize {
    let members = group.members.iter().map(|(id, member)| {
        let it = &member.subscription;
        let classic = it.classic.as_ref().map_or(0, |it| protocols_bytes(&it.protocols));
        ids_bytes(id, &it.client_id) + names_bytes(&it.topics) + classic
    });
    let patterns = group
        .patterns
        .iter()
        .map(|(text, it)| text.len() + names_bytes(&it.topics));
    members.chain(patterns).sum::<usize>() + assigned_bytes(&group.targets)
}

fn share_bytes(group: &ShareGroup) -> usize {
    let members = group.members.iter();
    let members =
        members.map(|(id, it)| ids_bytes(id, &it.subscription.client_id) + names_bytes(&it.subscription.topics));
    members.sum::<usize>() + assigned_bytes(&group.targets)
}

fn streams_bytes(group: &StreamsGroup) -> usize {
    let members = group.members.iter();
    let members =
        members.map(|(id, it)| ids_bytes(id, &it.metadata.client_id) + it.metadata.client_tags.len() * ITEM_BYTES);
    members
        .chain(group.targets.values().map(|tasks| 3 * tasks.len() * ITEM_BYTES))
        .sum()
}

/// Several maps and the timers have a copy of a member's id.
pub(super) fn ids_bytes(member_id: &str, client_id: &str) -> usize {
    4 * member_id.len() + 2 * client_id.len()
}

pub(super) fn protocols_bytes(protocols: &[JoinProtocol]) -> usize {
    protocols
        .iter()
        .map(|it| ITEM_BYTES + it.name.len() + it.metadata.len())
        .sum()
}

pub(super) fn names_bytes<'a>(names: impl IntoIterator<Item = &'a TopicName>) -> usize {
    names.into_iter().map(|name| ITEM_BYTES + name.as_str().len()).sum()
}

fn assigned_bytes(targets: &SharedMap<Assignment>) -> usize {
    let topics = targets.values().flat_map(BTreeMap::values);
    topics.map(|partitions| (3 + partitions.len()) * ITEM_BYTES).sum()
}
