//! Lists a source's groups. The broker that lists a group is its coordinator. FindCoordinator isn't used, because it
//! would create `__consumer_offsets` on the source (MIR-2).
//!
//! ListGroups silently leaves out a partition of that topic that is between two leaders. So a proof of completeness
//! describes one unused group id of each partition, before and after the list. Only a loaded coordinator answers for it.

use std::collections::{BTreeMap, BTreeSet};

use client::{checked, metadata_request, topic_name};
use coordinator::partition_for;
use futures::future::join_all;
use metadata::proto::MirrorFinding;
use mirror::finding::{blocking, unchecked};
use replicas::OFFSETS_TOPIC;
use types::{BrokerId, ErrorCode};
use wire::messages::list_groups_response::ListedGroup;
use wire::messages::{DescribeGroupsRequest, GroupId, ListGroupsRequest};

use super::Source;
use crate::refusal::Refusal;

/// The start of the unused group ids.
pub(crate) const PROBE: &str = "klamm-mirror-probe";
/// Kafka's default for the partitions of `__consumer_offsets`. It is assumed if the source hides the topic.
const USUAL_SHARDS: i32 = 50;
const SHARDS_MAX: usize = 10_000;
/// The groups that one broker takes from one broker of the source.
const GROUPS_MAX: usize = 100_000;

/// The kinds of groups differ in the request that describes their members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GroupKind {
    Empty,
    Classic,
    Consumer,
    Streams,
    Share,
}

impl GroupKind {
    fn of(group: &ListedGroup) -> Self {
        match group.group_type.to_ascii_lowercase().as_str() {
            "share" => Self::Share,
            _ if matches!(group.group_state.as_str(), "Empty" | "Dead") => Self::Empty,
            "consumer" => Self::Consumer,
            "streams" => Self::Streams,
            _ => Self::Classic,
        }
    }
}

/// The groups of one coordinator, by id.
pub(crate) type Listed = BTreeMap<String, GroupKind>;

/// The groups of a source.
#[derive(Debug, Default)]
pub(crate) struct GroupList {
    /// By the address of their coordinator.
    pub(super) coordinators: BTreeMap<String, Listed>,
    /// Why groups may be missing.
    pub(crate) findings: Vec<MirrorFinding>,
}

impl GroupList {
    pub(crate) fn groups(&self) -> impl Iterator<Item = (&String, &GroupKind)> {
        self.coordinators.values().flatten()
    }
}

/// The leader of each partition of the source's `__consumer_offsets`. Empty if the topic is missing or hidden.
#[derive(Debug)]
struct Leaders(Vec<BrokerId>);

impl Leaders {
    fn count(&self) -> i32 {
        i32::try_from(self.0.len())
            .ok()
            .filter(|count| *count > 0)
            .unwrap_or(USUAL_SHARDS)
    }

    /// A deposed coordinator may still answer, with old offsets.
    fn may_coordinate(&self, broker: BrokerId, group: &str) -> bool {
        let shard = partition_for(group, self.count()).0.unsigned_abs() as usize;
        self.0.get(shard).is_none_or(|leader| *leader == broker)
    }

    /// One group id for each partition. Java's hash reads a text as a number in base 31, so these ids have consecutive hashes.
    fn probes(&self) -> BTreeSet<String> {
        let (mut probes, count) = (BTreeMap::new(), self.count());
        let digit = |number: u32| char::from(b'0' + (number % 31) as u8);
        for number in 0..31 * 31 * 31 {
            let id = format!(
                "{PROBE}-{}{}{}",
                digit(number / 31 / 31),
                digit(number / 31),
                digit(number)
            );
            probes.entry(partition_for(&id, count)).or_insert(id);
            if probes.len() == count.unsigned_abs() as usize {
                break;
            }
        }
        probes.into_values().collect()
    }
}

impl Source {
    /// The groups that the settings include and `takes` accepts. With `proves`, a list without findings is complete.
    pub(crate) async fn list_groups(
        &self,
        takes: &(dyn Fn(&str) -> bool + Sync),
        proves: bool,
    ) -> Result<GroupList, Refusal> {
        if self.settings.groups.excludes_all() {
            return Ok(GroupList::default());
        }
        let (brokers, leaders) = (
            self.metadata(Some(&[])).await?.brokers,
            self.leaders_of_offsets().await?,
        );
        let probes = if proves { leaders.probes() } else { BTreeSet::new() };
        let calls: Vec<_> = brokers
            .values()
            .map(|address| self.list_at(address, takes, &probes))
            .collect();
        let (mut list, mut proven) = (GroupList::default(), BTreeSet::new());
        for ((broker, address), answer) in brokers.iter().zip(join_all(calls).await) {
            let subject = format!("groups of the source's broker {broker}");
            match answer {
                Ok((groups, _)) if groups.len() > GROUPS_MAX => list.findings.push(blocking(
                    subject,
                    format!("there are more than {GROUPS_MAX}"),
                    "choose fewer with the mirror's groups.include",
                )),
                Ok((mut groups, answered)) => {
                    groups.retain(|id, _| leaders.may_coordinate(*broker, id));
                    proven.extend(answered.into_iter().filter(|id| leaders.may_coordinate(*broker, id)));
                    list.coordinators.insert(address.clone(), groups);
                }
                Err(refusal) => list.findings.push(unchecked(subject, refusal, "")),
            }
        }
        let has_topic = !leaders.0.is_empty() || !proven.is_empty() || list.groups().next().is_some();
        if has_topic && proven != probes && list.findings.is_empty() {
            list.findings.push(unchecked(
                "groups of the source",
                "a partition of its __consumer_offsets has no loaded coordinator",
                "",
            ));
        }
        Ok(list)
    }

    /// Whether the mirror's user may describe a group that no ACL names.
    pub(crate) async fn shows_any_group(&self) -> Result<bool, Refusal> {
        let request = DescribeGroupsRequest::default().with_groups(vec![wire_group(PROBE)]);
        let groups = self.call_any(&request, i16::MAX).await?.groups;
        Ok(groups
            .iter()
            .all(|group| checked(group.error_code) != Err(ErrorCode::GroupAuthorizationFailed)))
    }

    async fn leaders_of_offsets(&self) -> Result<Leaders, Refusal> {
        let request = metadata_request(Some(&[OFFSETS_TOPIC]));
        let mut partitions = self
            .call_any(&request, i16::MAX)
            .await?
            .topics
            .pop()
            .unwrap_or_default()
            .partitions;
        if partitions.len() > SHARDS_MAX {
            return Err(Refusal::new(
                ErrorCode::InvalidConfig,
                format!("the source's {OFFSETS_TOPIC} has more than {SHARDS_MAX} partitions"),
            ));
        }
        partitions.sort_by_key(|partition| partition.partition_index);
        Ok(Leaders(
            partitions
                .iter()
                .map(|partition| BrokerId(partition.leader_id.0))
                .collect(),
        ))
    }

    /// One broker's groups, and the probes that it has answered before and after them.
    async fn list_at(
        &self,
        address: &str,
        takes: &(dyn Fn(&str) -> bool + Sync),
        probes: &BTreeSet<String>,
    ) -> Result<(Listed, BTreeSet<String>), Refusal> {
        let before = self.answered(address, probes).await?;
        let response = self.call(address, &ListGroupsRequest::default(), i16::MAX).await?;
        checked(response.error_code).map_err(|code| Refusal::new(code, format!("it answers {}", code.name())))?;
        let groups = response
            .groups
            .into_iter()
            .filter(|group| self.settings.groups.takes(&group.group_id) && takes(&group.group_id))
            .map(|group| (group.group_id.to_string(), GroupKind::of(&group)))
            .take(GROUPS_MAX + 1)
            .collect();
        Ok((groups, self.answered(address, &before).await?))
    }

    async fn answered(&self, address: &str, probes: &BTreeSet<String>) -> Result<BTreeSet<String>, Refusal> {
        if probes.is_empty() {
            return Ok(BTreeSet::new());
        }
        let request = DescribeGroupsRequest::default().with_groups(probes.iter().map(|id| wire_group(id)).collect());
        let groups = self.call(address, &request, i16::MAX).await?.groups.into_iter();
        // A user that may describe only some groups must rely on the leaders in the metadata.
        let answered = groups.filter(|group| {
            matches!(
                checked(group.error_code),
                Ok(()) | Err(ErrorCode::GroupIdNotFound | ErrorCode::GroupAuthorizationFailed)
            )
        });
        Ok(answered
            .filter_map(|group| probes.get(group.group_id.as_str()).cloned())
            .collect())
    }
}

pub(super) fn wire_group(id: &str) -> GroupId {
    GroupId(topic_name(id).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_has_one_probe_that_only_its_leader_may_answer() {
        for count in [1, 31, 50, 200, 961, 10_000] {
            let leaders = Leaders((0..count).map(BrokerId).collect());
            let probes = leaders.probes();
            assert_eq!(probes.len(), leaders.0.len());
            assert_eq!(
                probes
                    .iter()
                    .filter(|id| leaders.may_coordinate(BrokerId(0), id))
                    .count(),
                1
            );
        }
    }
}
