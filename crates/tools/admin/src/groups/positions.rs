//! How far many groups have read, with a few requests to their coordinator.

use std::collections::BTreeMap;

use anyhow::{Error, Result};

use super::listing::{ListedGroup, SHARE};
use super::members::{GroupMember, members_at};
use super::offsets::{OFFSET_FETCH_VERSION_MAX, TopicPartition, committed_in, committed_offsets_request};
use super::share::{share_offsets_request, windows_in};
use crate::brokers::Brokers;

/// One request names this many groups. Commits and heartbeats wait behind it at the coordinator.
const GROUPS_AT_ONCE: usize = 250;

/// How far a group is in one partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// The committed offset, or a share group's start offset. `None` if the partition is only assigned.
    pub offset: Option<i64>,
    /// The number of a share group's unfinished records, if the cluster knows it.
    pub unfinished: Option<i64>,
}

/// The members and the positions of one group.
#[derive(Debug, Default)]
pub struct GroupPositions {
    /// The members. `None` if the coordinator didn't describe the group.
    pub members: Option<Vec<GroupMember>>,
    /// The partitions that have an offset or are assigned.
    pub partitions: BTreeMap<TopicPartition, Position>,
    /// Why the offsets are missing.
    pub error: Option<Error>,
}

/// Describes the groups of one coordinator, and returns them by name. It doesn't retry.
pub async fn positions_at(
    brokers: &mut Brokers,
    coordinator: i32,
    groups: &[ListedGroup],
) -> Result<BTreeMap<String, GroupPositions>> {
    let mut found: BTreeMap<String, GroupPositions> = BTreeMap::new();
    let mut by_kind: BTreeMap<(&str, bool), Vec<&str>> = BTreeMap::new();
    for group in groups {
        let names = by_kind.entry((&group.kind, group.is_empty())).or_default();
        names.push(&group.group);
        found.entry(group.group.clone()).or_default().members = group.is_empty().then(Vec::new);
    }
    for ((kind, is_empty), names) in by_kind {
        for names in names.chunks(GROUPS_AT_ONCE) {
            if !is_empty {
                add_members(brokers, coordinator, kind, names, &mut found).await?;
            }
            let offsets = if kind == SHARE {
                start_offsets(brokers, coordinator, names).await?
            } else {
                committed_offsets(brokers, coordinator, names).await?
            };
            for (name, offsets) in offsets {
                let group = found.entry(name).or_default();
                match offsets {
                    Ok(offsets) => group.partitions.extend(offsets),
                    Err(error) => group.error = Some(error),
                }
            }
        }
    }
    Ok(found)
}

async fn add_members(
    brokers: &mut Brokers,
    coordinator: i32,
    kind: &str,
    names: &[&str],
    found: &mut BTreeMap<String, GroupPositions>,
) -> Result<()> {
    for (name, members) in members_at(brokers, coordinator, kind, names).await? {
        let Ok(members) = members else { continue };
        let group = found.entry(name).or_default();
        for place in members.iter().flat_map(|member| member.places()) {
            group.partitions.entry(place).or_default();
        }
        group.members = Some(members);
    }
    Ok(())
}

/// The positions of each group in a response, or the group's error.
type Offsets = Vec<(String, Result<Vec<(TopicPartition, Position)>>)>;

async fn committed_offsets(brokers: &mut Brokers, coordinator: i32, names: &[&str]) -> Result<Offsets> {
    let request = committed_offsets_request(names);
    let response = brokers.call_up_to(coordinator, &request, OFFSET_FETCH_VERSION_MAX);
    let groups = response.await?.groups.into_iter().map(|group| {
        let positions = committed_in(&group).map(|committed| {
            let at = |offset| Position {
                offset: Some(offset),
                unfinished: None,
            };
            Vec::from_iter(committed.into_iter().map(|(place, it)| (place, at(it.offset))))
        });
        (group.group_id.to_string(), positions)
    });
    Ok(groups.collect())
}

async fn start_offsets(brokers: &mut Brokers, coordinator: i32, names: &[&str]) -> Result<Offsets> {
    let response = brokers.call(coordinator, &share_offsets_request(names)).await?;
    let groups = response.groups.into_iter().map(|group| {
        let name = group.group_id.to_string();
        let positions = windows_in(group).map(|found| {
            Vec::from_iter(found.windows.into_iter().map(|(place, (it, _))| {
                let (offset, unfinished) = (it.start_offset, it.lag);
                (place, Position { offset, unfinished })
            }))
        });
        (name, positions)
    });
    Ok(groups.collect())
}
