//! Asks a source's coordinators for the offsets of their groups, and for the topics that the members read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use client::checked;
use coordinator::subscribed_topics;
use futures::future::{join_all, try_join_all};
use mirror::finding::unchecked;
use mirror::{SourceGroup, SourceMetadata};
use types::{ErrorCode, Offset, PartitionIndex, TopicName, TopicPartition};
use wire::SHARE_WINDOW_TAG;
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, DescribeShareGroupOffsetsRequest, GroupId, OffsetFetchRequest,
    ShareGroupDescribeRequest, StreamsGroupDescribeRequest,
};

use super::Source;
use super::group_list::{GroupKind, GroupList, Listed, wire_group};
use crate::refusal::Refusal;

/// The groups in one request.
const GROUPS_AT_ONCE: usize = 200;
/// A coordinator asks other brokers for each share group's offsets, so these take longer.
const SHARE_GROUPS_AT_ONCE: usize = 20;
/// Kafka 2.8 takes one group in an OffsetFetch. Many groups are then spread over this many connections.
const CONNECTIONS_MAX: usize = 16;
const GROUPS_PER_CONNECTION_MIN: usize = 50;
const LAST_VERSION_WITH_ONE_GROUP: i16 = 7;
pub(super) const LAST_VERSION_WITH_NAMES: i16 = 9;
/// The memory for the offsets of one round on one broker. Each counts as `OFFSET_BYTES` and its metadata.
const BYTES_MAX: usize = 256 << 20;
const OFFSET_BYTES: usize = 128;

/// Groups by id.
pub(crate) type SourceGroups = BTreeMap<String, SourceGroup>;

/// The answer of a group's only coordinator.
#[derive(Debug)]
pub(crate) struct ProvenGroup {
    pub(crate) group: SourceGroup,
    /// The coordinator's view of the topics, after its answer. It leaves out the offsets of deleted and hidden topics.
    pub(crate) metadata: Arc<SourceMetadata>,
    /// The coordinator's `host:port`.
    pub(crate) address: String,
}

/// A partition's index, error code, offset and metadata, in any version of OffsetFetch.
type Row<'a> = (i32, i16, i64, Option<&'a str>);

/// One reading of the offsets in some topics.
#[derive(Debug)]
struct Reading<'a> {
    source: &'a Source,
    topics: &'a BTreeSet<TopicName>,
    is_check: bool,
    bytes: AtomicUsize,
}

impl Source {
    /// The listed groups with their offsets in `topics`. A coordinator that fails adds a finding to `list`.
    ///
    /// Only a check asks for members and for stable offsets. The periodic copy takes the last committed offset, because a
    /// busy application may always have another one in an open transaction.
    pub(crate) async fn read_groups(
        &self,
        list: &mut GroupList,
        topics: &BTreeSet<TopicName>,
        is_check: bool,
    ) -> SourceGroups {
        let reading = Reading {
            source: self,
            topics,
            is_check,
            bytes: AtomicUsize::new(0),
        };
        let calls: Vec<_> = list
            .coordinators
            .iter()
            .map(|(address, listed)| reading.groups_at(address, listed))
            .collect();
        let mut all = SourceGroups::new();
        for answer in join_all(calls).await {
            match answer {
                Ok(groups) => {
                    for (id, group) in groups {
                        // If two brokers answer for a group, one of them is deposed.
                        all.entry(id)
                            .and_modify(|known| *known = failed(ErrorCode::NotCoordinator))
                            .or_insert(group);
                    }
                }
                Err(refusal) => list.findings.push(unchecked("groups of the source", refusal, "")),
            }
        }
        all
    }

    /// Asks every broker for the groups, whether it lists them or not. A group is missing unless one broker answers for
    /// it, and all others say that they aren't its coordinator.
    pub(crate) async fn ask_all_brokers(
        &self,
        groups: &Listed,
        topics: &BTreeSet<TopicName>,
    ) -> Result<BTreeMap<String, ProvenGroup>, Refusal> {
        let reading = &Reading {
            source: self,
            topics,
            is_check: false,
            bytes: AtomicUsize::new(0),
        };
        let brokers = self.metadata(Some(&[])).await?.brokers;
        let calls: Vec<_> = brokers
            .values()
            .map(|address| async move {
                let groups = reading.groups_at(address, groups).await?;
                Ok::<_, Refusal>((address, groups, Arc::new(self.metadata_at(address, topics).await?)))
            })
            .collect();
        let (mut all, mut doubted) = (BTreeMap::new(), BTreeSet::new());
        for (address, mut groups, metadata) in try_join_all(calls).await? {
            groups.retain(|_, group| group.error != Some(ErrorCode::NotCoordinator));
            for (id, group) in groups {
                let proven = ProvenGroup {
                    group,
                    metadata: Arc::clone(&metadata),
                    address: address.clone(),
                };
                if proven.group.error.is_some() || all.insert(id.clone(), proven).is_some() {
                    doubted.insert(id);
                }
            }
        }
        all.retain(|id, _| !doubted.contains(id));
        Ok(all)
    }
}

impl Reading<'_> {
    async fn groups_at(&self, address: &str, listed: &Listed) -> Result<SourceGroups, Refusal> {
        let ids_of = |wanted: &[GroupKind]| -> Vec<GroupId> {
            listed
                .iter()
                .filter(|(_, kind)| wanted.contains(kind))
                .map(|(id, _)| wire_group(id))
                .collect()
        };
        // The members come first. A member that has left by then has also made its last commit.
        let mut read = BTreeMap::new();
        if self.is_check {
            for kind in [GroupKind::Classic, GroupKind::Consumer, GroupKind::Streams] {
                for ids in ids_of(&[kind]).chunks(GROUPS_AT_ONCE) {
                    let described = self.read_topics(address, kind, ids.to_vec()).await?;
                    read.extend(described.into_iter().filter(|(id, _)| listed.contains_key(id)));
                }
            }
        }
        let ids = ids_of(&[
            GroupKind::Empty,
            GroupKind::Classic,
            GroupKind::Consumer,
            GroupKind::Streams,
        ]);
        let version = self.source.version_of::<OffsetFetchRequest>(address).await?;
        let mut groups = if version > Some(LAST_VERSION_WITH_ONE_GROUP) {
            self.offsets_in_batches(address, &ids).await?
        } else {
            let each = ids.len().div_ceil(CONNECTIONS_MAX).max(GROUPS_PER_CONNECTION_MIN);
            let calls: Vec<_> = ids
                .chunks(each)
                .map(|ids| self.offsets_one_by_one(address, ids))
                .collect();
            try_join_all(calls).await?.into_iter().flatten().collect()
        };
        for (id, group) in &mut groups {
            let is_empty = listed.get(id) == Some(&GroupKind::Empty);
            group.read_topics = read.remove(id).or(is_empty.then(Vec::new));
        }
        for ids in ids_of(&[GroupKind::Share]).chunks(SHARE_GROUPS_AT_ONCE) {
            // A source that can't tell the start offsets still has its other groups copied.
            let mut answer = self.share_groups(address, ids).await;
            for id in ids {
                let group = match &mut answer {
                    Ok(found) => found.remove(id.as_str()).ok_or(ErrorCode::UnknownServerError),
                    Err(refusal) => Err(refusal.code),
                };
                groups.insert(id.to_string(), self.counted(group.unwrap_or_else(failed))?);
            }
        }
        Ok(groups)
    }

    async fn share_groups(&self, address: &str, ids: &[GroupId]) -> Result<SourceGroups, Refusal> {
        let mut read = BTreeMap::new();
        if self.is_check {
            let request = ShareGroupDescribeRequest::default().with_group_ids(ids.to_vec());
            for group in self.source.call(address, &request, i16::MAX).await?.groups {
                let names = group.members.iter().flat_map(|member| &member.subscribed_topic_names);
                read.extend(self.first_selected(&group.group_id, group.error_code, names.map(|name| name.as_str())));
            }
        }
        let asked = ids
            .iter()
            .map(|id| {
                DescribeShareGroupOffsetsRequestGroup::default()
                    .with_group_id(id.clone())
                    .with_topics(None)
            })
            .collect();
        let mut request = DescribeShareGroupOffsetsRequest::default().with_groups(asked);
        // With this tag, Klamm also tells the start offset of a partition that never had a record.
        request.unknown_tagged_fields.insert(SHARE_WINDOW_TAG, Bytes::new());
        let mut groups = SourceGroups::new();
        for answer in self.source.call(address, &request, i16::MAX).await?.groups {
            let mut group = group_of(self.topics, answer.error_code, std::iter::empty());
            (group.is_share, group.read_topics) = (true, read.remove(answer.group_id.as_str()));
            for topic in &answer.topics {
                let Some(name) = self.topics.get(topic.topic_name.as_str()) else {
                    continue;
                };
                for row in topic.partitions.iter().filter(|row| row.partition_index >= 0) {
                    let partition = TopicPartition {
                        topic: name.clone(),
                        partition: PartitionIndex(row.partition_index),
                    };
                    group.lags.extend((row.lag >= 0).then(|| (partition.clone(), row.lag)));
                    let start = (Offset(row.start_offset.max(-1)), String::new());
                    match checked(row.error_code) {
                        Ok(()) => _ = group.offsets.insert(partition, start),
                        Err(code) => group.error = Some(code),
                    }
                }
            }
            groups.insert(answer.group_id.to_string(), group);
        }
        Ok(groups)
    }

    async fn offsets_in_batches(&self, address: &str, ids: &[GroupId]) -> Result<SourceGroups, Refusal> {
        let mut groups = SourceGroups::new();
        for ids in ids.chunks(GROUPS_AT_ONCE) {
            let asked = ids
                .iter()
                .map(|id| {
                    OffsetFetchRequestGroup::default()
                        .with_group_id(id.clone())
                        .with_topics(None)
                })
                .collect();
            let request = OffsetFetchRequest::default()
                .with_groups(asked)
                .with_require_stable(self.is_check);
            let response = self.source.call(address, &request, LAST_VERSION_WITH_NAMES).await?;
            let answers: BTreeMap<_, _> = response.groups.iter().map(|group| (&group.group_id, group)).collect();
            for id in ids {
                let answer = answers.get(id).ok_or_else(|| {
                    Refusal::new(
                        ErrorCode::NetworkException,
                        format!("{address} has left a group out of its response"),
                    )
                })?;
                let rows = answer.topics.iter().flat_map(|topic| {
                    topic.partitions.iter().map(|row| {
                        (
                            topic.name.as_str(),
                            (
                                row.partition_index,
                                row.error_code,
                                row.committed_offset,
                                row.metadata.as_deref(),
                            ),
                        )
                    })
                });
                groups.insert(
                    id.to_string(),
                    self.counted(group_of(self.topics, answer.error_code, rows))?,
                );
            }
        }
        Ok(groups)
    }

    async fn offsets_one_by_one(&self, address: &str, ids: &[GroupId]) -> Result<SourceGroups, Refusal> {
        let mut groups = SourceGroups::new();
        for id in ids {
            let request = OffsetFetchRequest::default()
                .with_group_id(id.clone())
                .with_topics(None)
                .with_require_stable(self.is_check);
            let answer = self.source.call(address, &request, LAST_VERSION_WITH_ONE_GROUP).await?;
            let rows = answer.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|row| {
                    (
                        topic.name.as_str(),
                        (
                            row.partition_index,
                            row.error_code,
                            row.committed_offset,
                            row.metadata.as_deref(),
                        ),
                    )
                })
            });
            groups.insert(
                id.to_string(),
                self.counted(group_of(self.topics, answer.error_code, rows))?,
            );
        }
        Ok(groups)
    }

    fn counted(&self, group: SourceGroup) -> Result<SourceGroup, Refusal> {
        let bytes = group
            .offsets
            .values()
            .map(|(_, metadata)| OFFSET_BYTES + metadata.len())
            .sum();
        if self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes > BYTES_MAX {
            let message = format!(
                "their offsets need more than {} MiB: choose fewer with the mirror's groups.include",
                BYTES_MAX >> 20
            );
            return Err(Refusal::new(ErrorCode::InvalidConfig, message));
        }
        Ok(group)
    }

    /// A selected topic that each group's members read, if there is one. A group is missing if the source doesn't tell, as
    /// during a rebalance.
    async fn read_topics(
        &self,
        address: &str,
        kind: GroupKind,
        ids: Vec<GroupId>,
    ) -> Result<Vec<(String, Vec<TopicName>)>, Refusal> {
        let mut read = Vec::new();
        if kind == GroupKind::Consumer {
            let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids);
            for group in self.source.call(address, &request, i16::MAX).await?.groups {
                let names = group.members.iter().flat_map(|member| {
                    let assigned = member
                        .assignment
                        .topic_partitions
                        .iter()
                        .chain(&member.target_assignment.topic_partitions);
                    assigned
                        .map(|topic| &topic.topic_name)
                        .chain(&member.subscribed_topic_names)
                });
                read.extend(self.first_selected(&group.group_id, group.error_code, names.map(|name| name.as_str())));
            }
        } else if kind == GroupKind::Streams {
            let request = StreamsGroupDescribeRequest::default().with_group_ids(ids);
            for group in self.source.call(address, &request, 0).await?.groups {
                let Some(parts) = group.topology.and_then(|topology| topology.subtopologies) else {
                    continue;
                };
                let names = parts.iter().flat_map(|part| {
                    part.repartition_source_topics
                        .iter()
                        .map(|topic| &topic.name)
                        .chain(&part.source_topics)
                });
                read.extend(self.first_selected(&group.group_id, group.error_code, names.map(|name| name.as_str())));
            }
        } else {
            let request = DescribeGroupsRequest::default().with_groups(ids);
            for group in self.source.call(address, &request, i16::MAX).await?.groups {
                let names: Result<Vec<_>, _> = group
                    .members
                    .iter()
                    .map(|member| subscribed_topics(&member.member_metadata))
                    .collect();
                if let (Ok(names), "consumer") = (names, group.protocol_type.as_str()) {
                    read.extend(self.first_selected(
                        &group.group_id,
                        group.error_code,
                        names.iter().flatten().map(TopicName::as_str),
                    ));
                }
            }
        }
        Ok(read)
    }

    fn first_selected<'a>(
        &self,
        group: &str,
        code: i16,
        names: impl Iterator<Item = &'a str>,
    ) -> Option<(String, Vec<TopicName>)> {
        checked(code).ok()?;
        let first = names.filter_map(|name| self.topics.get(name)).min();
        Some((group.to_owned(), Vec::from_iter(first.cloned())))
    }
}

fn failed(code: ErrorCode) -> SourceGroup {
    SourceGroup {
        error: Some(code),
        ..SourceGroup::default()
    }
}

fn group_of<'a>(
    topics: &BTreeSet<TopicName>,
    code: i16,
    rows: impl Iterator<Item = (&'a str, Row<'a>)>,
) -> SourceGroup {
    let mut group = match checked(code) {
        Ok(()) | Err(ErrorCode::GroupIdNotFound) => SourceGroup::default(),
        Err(code) => return failed(code),
    };
    for (topic, (index, code, offset, metadata)) in rows {
        let Some(topic) = topics.get(topic).cloned() else {
            continue;
        };
        match checked(code) {
            Ok(()) if offset >= 0 && index >= 0 => {
                let partition = TopicPartition {
                    topic,
                    partition: PartitionIndex(index),
                };
                group
                    .offsets
                    .insert(partition, (Offset(offset), metadata.unwrap_or_default().to_owned()));
            }
            Ok(()) => {}
            Err(code) => group.error = Some(code),
        }
    }
    group
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_offsets_and_errors_of_selected_topics_count() {
        let (topics, unstable) = ([TopicName::new("t")].into(), ErrorCode::UnstableOffsetCommit);
        let rows = [
            ("t", (0, 0, 5, Some("m"))),
            ("t", (1, 0, -1, None)),
            ("u", (0, unstable.code(), -1, None)),
        ];
        let group = group_of(&topics, 0, rows.into_iter());
        assert_eq!(group.error, None);
        assert_eq!(
            Vec::from_iter(group.offsets.into_values()),
            [(Offset(5), "m".to_owned())]
        );
        assert_eq!(
            group_of(&[TopicName::new("u")].into(), 0, rows.into_iter()).error,
            Some(unstable)
        );
        let loading = group_of(&topics, ErrorCode::CoordinatorLoadInProgress.code(), rows.into_iter());
        assert_eq!(
            (loading.error, loading.offsets.len()),
            (Some(ErrorCode::CoordinatorLoadInProgress), 0)
        );
    }
}
