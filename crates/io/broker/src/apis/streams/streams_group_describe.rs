//! StreamsGroupDescribe (89, KIP-1071).

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::streams::{ASSIGNOR_NAME, InternalTopic, Role, TaskOffsets, Tasks, Topology, by_subtopology};
use coordinator::{DescribedStreamsGroup, DescribedStreamsMember, GroupRequest, StreamsGroupDescribeRequest};
use futures::future::join_all;
use replicas::ResponseRoom;
use types::ErrorCode;
use wire::messages::{self, GroupId, streams_group_describe_response as shown};

use super::served::check_served;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text, wire_topic};
use crate::apis::groups::group_answers::{check_group, pick, read, wire_text};
use crate::context::{ApiRequest, BrokerContext};

/// The message for a client that may describe a group, but not all topics of its topology.
const HIDDEN_TOPICS: &str = "The described group uses topics that the client is not authorized to describe.";
/// The status of a topology description that was asked for. Klamm stores none, like Kafka without a plugin.
const DESCRIPTION_NOT_STORED: i8 = 1;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::StreamsGroupDescribeRequest = decode(&header, request.body)?;
    let described = body
        .group_ids
        .iter()
        .map(|group| describe(&broker, &access, &request.room, group));
    let groups = join_all(described).await.into_iter().zip(&body.group_ids);
    let groups = groups.map(|(answer, group_id)| match answer {
        Ok(group) => {
            let mut group = wire_group(&group).with_group_id(group_id.clone());
            if body.include_authorized_operations {
                group.authorized_operations = access.authorized_operations(Resource::group(&group_id.0));
            }
            if body.include_topology_description {
                group.topology_description_status = DESCRIPTION_NOT_STORED;
            }
            group
        }
        Err((error, message)) => shown::DescribedGroup::default()
            .with_group_id(group_id.clone())
            .with_error_code(error.code())
            .with_error_message(wire_text(message.as_deref())),
    });
    let response = messages::StreamsGroupDescribeResponse::default().with_groups(groups.collect());
    respond(&header, &response)
}

async fn describe(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    room: &ResponseRoom,
    group_id: &GroupId,
) -> Result<DescribedStreamsGroup, (ErrorCode, Option<String>)> {
    let permitted = check_served(broker).and_then(|()| check_group(access, Operation::Describe, group_id));
    permitted.map_err(|error| (error, None))?;
    let request = GroupRequest::StreamsGroupDescribe(StreamsGroupDescribeRequest {
        group_id: group_id.0.to_string(),
    });
    let answer = read(broker, room, &group_id.0, request, pick!(StreamsGroupDescribe)).await;
    let group = answer.map_err(|error| (error, None))?.0?;
    for topic in group.topology.iter().flat_map(Topology::topics) {
        let permitted = access.check(Operation::Describe, Resource::topic(topic.as_str()));
        permitted.map_err(|error| (error, Some(HIDDEN_TOPICS.to_owned())))?;
    }
    Ok(group)
}

fn wire_group(group: &DescribedStreamsGroup) -> shown::DescribedGroup {
    shown::DescribedGroup::default()
        .with_group_state(text(group.state.name()))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.target_epoch)
        .with_topology(group.topology.as_ref().map(wire_topology))
        .with_members(group.members.iter().map(wire_member).collect())
        .with_assignor_name(Some(text(ASSIGNOR_NAME)))
}

fn wire_tasks(tasks: &Tasks, role: Role) -> Vec<shown::TaskIds> {
    let lists = by_subtopology(tasks, role).into_iter().map(|(id, partitions)| {
        shown::TaskIds::default()
            .with_subtopology_id(text(id))
            .with_partitions(partitions)
    });
    lists.collect()
}

fn wire_topology(topology: &Topology) -> shown::Topology {
    let subtopologies = topology.subtopologies.iter().map(|each| {
        shown::Subtopology::default()
            .with_subtopology_id(text(&each.id))
            .with_source_topics(each.source_topics.iter().map(wire_topic).collect())
            .with_repartition_sink_topics(each.repartition_sink_topics.iter().map(wire_topic).collect())
            .with_state_changelog_topics(each.changelog_topics.iter().map(wire_internal_topic).collect())
            .with_repartition_source_topics(each.repartition_source_topics.iter().map(wire_internal_topic).collect())
    });
    shown::Topology::default()
        .with_epoch(topology.epoch)
        .with_subtopologies(Some(subtopologies.collect()))
}

fn wire_internal_topic(topic: &InternalTopic) -> shown::TopicInfo {
    shown::TopicInfo::default()
        .with_name(wire_topic(&topic.name))
        .with_partitions(topic.partitions)
        .with_replication_factor(topic.replication_factor)
        .with_topic_configs(topic.configs.iter().map(|(key, value)| pair(key, value)).collect())
}

fn pair(key: &str, value: &str) -> shown::KeyValue {
    shown::KeyValue::default().with_key(text(key)).with_value(text(value))
}

fn wire_member(member: &DescribedStreamsMember) -> shown::Member {
    let metadata = &member.metadata;
    let endpoint = metadata.endpoint.as_ref().map(|endpoint| {
        shown::Endpoint::default()
            .with_host(text(&endpoint.host))
            .with_port(endpoint.port)
    });
    let tags = metadata.client_tags.iter().map(|(key, value)| pair(key, value));
    shown::Member::default()
        .with_member_id(text(&member.member_id))
        .with_member_epoch(member.epoch)
        .with_instance_id(wire_text(metadata.instance_id.as_deref()))
        .with_rack_id(wire_text(metadata.rack_id.as_deref()))
        .with_client_id(text(&metadata.client_id))
        .with_client_host(text(&metadata.client_host))
        .with_topology_epoch(metadata.topology_epoch)
        .with_process_id(text(&metadata.process_id))
        .with_user_endpoint(endpoint)
        .with_client_tags(tags.collect())
        .with_task_offsets(wire_offsets(&member.reported.offsets))
        .with_task_end_offsets(wire_offsets(&member.reported.end_offsets))
        .with_assignment(wire_assignment(&member.assigned))
        .with_target_assignment(wire_assignment(&member.target))
}

fn wire_offsets(offsets: &TaskOffsets) -> Vec<shown::TaskOffset> {
    let offsets = offsets.iter().map(|(task, offset)| {
        shown::TaskOffset::default()
            .with_subtopology_id(text(&task.subtopology))
            .with_partition(task.partition.0)
            .with_offset(*offset)
    });
    offsets.collect()
}

fn wire_assignment(tasks: &Tasks) -> shown::Assignment {
    shown::Assignment::default()
        .with_active_tasks(wire_tasks(tasks, Role::Active))
        .with_standby_tasks(wire_tasks(tasks, Role::Standby))
        .with_warmup_tasks(wire_tasks(tasks, Role::Warmup))
}
