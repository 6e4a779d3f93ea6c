//! Sets the start offsets of share groups to the source's. The rules are in `coordinator::share_state::copy_start`.

use std::collections::BTreeMap;

use coordinator::record::Assignment;
use coordinator::share_state::{NO_START_OFFSET, SharePartitionKey, copy_start};
use coordinator::{CopyOutcome, GroupRequest, GroupResponse, MirroredTopic, OffsetToCopy};
use futures::future::join_all;
use mirror::GroupGap;
use types::{ErrorCode, TimestampMs, TopicId, TopicIdPartition};

use super::shards::gap_of;
use crate::Mirrors;

/// The groups that are copied together, and the states that each of them reads together.
const GROUPS_AT_ONCE: usize = 32;
pub(super) const STATES_AT_ONCE: usize = 128;

/// Copies `offsets`, in which those of one group follow each other. Returns the first gap of each kind that a group has.
pub(super) async fn copy_share_groups(mirrors: &Mirrors, offsets: &[OffsetToCopy]) -> Vec<(String, GroupGap)> {
    if bugs::is_planted(bugs::Bug::ShareOffsetsStayBehind) {
        return Vec::new();
    }
    let groups: Vec<&[OffsetToCopy]> = offsets
        .chunk_by(|left, right| left.group_id == right.group_id)
        .collect();
    let mut all = Vec::new();
    for groups in groups.chunks(GROUPS_AT_ONCE) {
        let calls: Vec<_> = groups
            .iter()
            .map(|offsets| copy_group(mirrors, &offsets[0].group_id, offsets))
            .collect();
        let results = join_all(calls).await;
        for (offsets, result) in groups.iter().zip(results) {
            let gaps = result.unwrap_or_else(|code| match code {
                ErrorCode::GroupIdNotFound | ErrorCode::InvalidGroupId => vec![GroupGap::Unfit],
                code => vec![GroupGap::Unstored(code)],
            });
            all.extend(gaps.into_iter().map(|gap| (offsets[0].group_id.to_string(), gap)));
        }
    }
    all
}

async fn copy_group(mirrors: &Mirrors, id: &str, offsets: &[OffsetToCopy]) -> Result<Vec<GroupGap>, ErrorCode> {
    let image = mirrors.image();
    let (has_members, initialized) = describe(mirrors, id).await?;
    let (mut keys, mut states) = (Vec::new(), Vec::new());
    for source in offsets {
        let topic = image
            .topic(source.partition.topic.as_str())
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        keys.push(SharePartitionKey::new(
            id,
            TopicIdPartition {
                topic_id: topic.id,
                partition: source.partition.partition,
            },
        ));
    }
    for keys in keys.chunks(STATES_AT_ONCE) {
        let calls: Vec<_> = keys.iter().map(|key| mirrors.share_leaders.summary(key)).collect();
        states.extend(join_all(calls).await);
    }
    let (mut starts, mut gaps) = (BTreeMap::new(), BTreeMap::new());
    for ((source, key), held) in offsets.iter().zip(&keys).zip(states) {
        let (held, topic) = (held?, mirrored(mirrors, key.partition.topic_id));
        // A copy that a crash has interrupted leaves a state that the group doesn't list. It is made again.
        let listed = initialized.get(&key.partition.topic_id);
        let is_listed = listed.is_some_and(|listed| listed.contains(&key.partition.partition));
        let held = held.filter(|_| is_listed || has_members || topic.is_none());
        let (start, outcome) = copy_start(source, held.as_ref(), topic, has_members);
        starts.extend(start.map(|start| (key.partition, start)));
        let is_unstarted =
            source.offset == NO_START_OFFSET && held.is_none_or(|held| held.start_offset == NO_START_OFFSET);
        let gap = match outcome {
            CopyOutcome::Complete if is_unstarted => Some(GroupGap::Unstarted(source.partition.clone())),
            CopyOutcome::Lagging if has_members && topic.is_some() => {
                Some(GroupGap::Unstored(ErrorCode::NonEmptyGroup))
            }
            outcome => gap_of(outcome, source.partition.clone()),
        };
        if let Some(gap) = gap {
            gaps.entry(outcome as u8).or_insert(gap);
        }
    }
    if !starts.is_empty() {
        let altered = mirrors
            .share_groups
            .alter(id, starts, true)
            .await
            .map_err(|refusal| refusal.error)?;
        altered.into_values().collect::<Result<(), _>>()?;
    }
    Ok(gaps.into_values().collect())
}

/// Whether the group has members, and the partitions whose states it lists.
async fn describe(mirrors: &Mirrors, id: &str) -> Result<(bool, Assignment), ErrorCode> {
    let request = GroupRequest::ShareGroupDescribe(id.to_owned());
    let GroupResponse::ShareGroupDescribe(response) = mirrors.groups.ask(id, request).await? else {
        return Err(ErrorCode::UnknownServerError);
    };
    match response.0 {
        Ok(group) => Ok((!group.members.is_empty(), group.initialized)),
        Err(refusal) if refusal.error == ErrorCode::GroupIdNotFound => Ok((false, Assignment::new())),
        Err(refusal) => Err(refusal.error),
    }
}

fn mirrored(mirrors: &Mirrors, id: TopicId) -> Option<MirroredTopic> {
    let image = mirrors.shared.image.load();
    let state = image.mirror_topic(id).filter(|state| !state.is_stopped())?;
    Some(MirroredTopic {
        id,
        start: TimestampMs(state.started_ms),
        is_adopted: state.is_adopted,
        is_running: state.is_running(),
    })
}
