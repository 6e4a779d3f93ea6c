//! Streams groups: their description, and the partitions that their tasks read.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use wire::messages::StreamsGroupDescribeRequest;
use wire::messages::streams_group_describe_response::{DescribedGroup, Member, Subtopology};

use super::coordinator::ask_coordinator;
use super::offsets::TopicPartition;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// The state, the topology and the members of a streams group.
pub async fn describe_streams_group(brokers: &mut Brokers, group: &str) -> Result<DescribedGroup> {
    describe(brokers, group, StreamsGroupDescribeRequest::default()).await
}

/// Like [`describe_streams_group`], with the nodes of the topology if the cluster stores them (KIP-1331).
pub async fn describe_streams_topology(brokers: &mut Brokers, group: &str) -> Result<DescribedGroup> {
    let request = StreamsGroupDescribeRequest::default().with_include_topology_description(true);
    describe(brokers, group, request).await
}

async fn describe(brokers: &mut Brokers, group: &str, request: StreamsGroupDescribeRequest) -> Result<DescribedGroup> {
    let request = request.with_group_ids(vec![group_id(group)]);
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        let found = response.groups.into_iter().next();
        let found = found.with_context(|| format!("the response doesn't contain group {group}"))?;
        let what = format!("describing group {group}");
        accepted(&what, found.error_code, found.error_message.as_deref())?;
        Ok(found)
    })
    .await
}

/// The group's subtopologies. There are none while the coordinator can't tell their partitions.
pub fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    let topology = group.topology.iter();
    topology.flat_map(|topology| topology.subtopologies.iter().flatten())
}

/// The partitions of source and repartition topics that a member's active tasks read.
pub fn active_partitions(group: &DescribedGroup, member: &Member) -> BTreeSet<TopicPartition> {
    let mut found = BTreeSet::new();
    for tasks in &member.assignment.active_tasks {
        for part in subtopologies(group).filter(|part| part.subtopology_id == tasks.subtopology_id) {
            let repartitioned = part.repartition_source_topics.iter().map(|topic| &topic.name);
            for topic in part.source_topics.iter().chain(repartitioned) {
                found.extend(tasks.partitions.iter().map(|index| (topic.to_string(), *index)));
            }
        }
    }
    found
}
