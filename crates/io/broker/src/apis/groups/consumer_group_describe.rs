//! ConsumerGroupDescribe (69, KIP-848).

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::record::Assignment;
use coordinator::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedConsumer, GroupRequest};
use futures::future::join_all;
use metadata::MetadataImage;
use replicas::ResponseRoom;
use types::ErrorCode;
use wire::messages::consumer_group_describe_response::{
    Assignment as WireAssignment, DescribedGroup, Member, TopicPartitions,
};
use wire::messages::{self, GroupId};

use super::group_answers::{HIDDEN_TOPICS, check_group, pick, read, wire_group, wire_text};
use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess};
use crate::apis::exchange::{Handled, decode, respond, text, wire_topic};
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_MEMBER_TYPE: i16 = 1;
/// The member type for the `consumer` group protocol. Responses have a member type from version 1 on.
const CONSUMER: i8 = 1;
const CLASSIC: i8 = 0;
/// The member type "unknown", for responses before version 1.
const UNKNOWN: i8 = -1;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::ConsumerGroupDescribeRequest = decode(&header, request.body)?;
    let described = body
        .group_ids
        .iter()
        .map(|group| describe(&broker, &access, &request.room, group));
    let image = broker.shared.image.load_full();
    let groups = join_all(described).await.into_iter().zip(&body.group_ids);
    let groups = groups.map(|(answer, group)| match answer {
        Ok(answer) => {
            let operations = if body.include_authorized_operations && answer.error.is_none() {
                access.authorized_operations(Resource::group(&answer.group_id))
            } else {
                OPERATIONS_NOT_REQUESTED
            };
            without_hidden_topics(&access, to_response(answer, &image, header.api_version, operations))
        }
        Err(error) => DescribedGroup::default()
            .with_group_id(group.clone())
            .with_error_code(error.code()),
    });
    let response = messages::ConsumerGroupDescribeResponse::default().with_groups(groups.collect());
    respond(&header, &response)
}

async fn describe(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    room: &ResponseRoom,
    group: &GroupId,
) -> Result<ConsumerGroupDescribeResponse, ErrorCode> {
    check_group(access, Operation::Describe, group)?;
    let asked = ConsumerGroupDescribeRequest {
        group_id: group.0.to_string(),
    };
    let request = GroupRequest::ConsumerGroupDescribe(asked);
    read(broker, room, &group.0, request, pick!(ConsumerGroupDescribe)).await
}

/// As in Kafka, a group is shown only if the client may describe all topics that its members are assigned.
fn without_hidden_topics(access: &RequestAccess<'_>, group: DescribedGroup) -> DescribedGroup {
    let assignments = group
        .members
        .iter()
        .flat_map(|member| [&member.assignment, &member.target_assignment]);
    let hidden = assignments
        .flat_map(|assignment| &assignment.topic_partitions)
        .find_map(|topic| {
            let name = &topic.topic_name.0;
            access.check(Operation::Describe, Resource::topic(name)).err()
        });
    match hidden {
        None => group,
        Some(error) => DescribedGroup::default()
            .with_group_id(group.group_id)
            .with_error_code(error.code())
            .with_error_message(Some(text(HIDDEN_TOPICS))),
    }
}

fn to_response(
    answer: ConsumerGroupDescribeResponse,
    image: &MetadataImage,
    version: i16,
    operations: i32,
) -> DescribedGroup {
    let group = DescribedGroup::default()
        .with_group_id(wire_group(&answer.group_id))
        .with_error_code(answer.error.code())
        .with_error_message(wire_text(answer.message.as_deref()))
        .with_authorized_operations(operations);
    if !answer.error.is_none() {
        return group;
    }
    let members = answer
        .members
        .iter()
        .map(|member| to_response_member(member, image, version));
    group
        .with_group_state(text(answer.state.name()))
        .with_group_epoch(answer.epoch)
        .with_assignment_epoch(answer.target_epoch)
        .with_assignor_name(text(&answer.assignor))
        .with_members(members.collect())
}

fn to_response_member(member: &DescribedConsumer, image: &MetadataImage, version: i16) -> Member {
    let wants = &member.subscription;
    let kind = match &wants.classic {
        _ if version < FIRST_VERSION_WITH_MEMBER_TYPE => UNKNOWN,
        Some(_) => CLASSIC,
        None => CONSUMER,
    };
    Member::default()
        .with_member_id(text(&member.member_id))
        .with_instance_id(wire_text(wants.instance_id.as_deref()))
        .with_rack_id(wire_text(wants.rack_id.as_deref()))
        .with_member_epoch(member.epoch)
        .with_client_id(text(&wants.client_id))
        .with_client_host(text(&wants.client_host))
        .with_subscribed_topic_names(wants.topics.iter().map(wire_topic).collect())
        .with_subscribed_topic_regex(Some(text(wants.pattern.as_deref().unwrap_or_default())))
        .with_assignment(wire_assignment(&member.assigned, image))
        .with_target_assignment(wire_assignment(&member.target, image))
        .with_member_type(kind)
}

/// Converts an assignment for the response. Deleted topics are left out, because their names are unknown.
fn wire_assignment(assignment: &Assignment, image: &MetadataImage) -> WireAssignment {
    let topics = assignment.iter().filter_map(|(topic, partitions)| {
        let name = &image.topic_by_id(*topic)?.name;
        let shown = TopicPartitions::default()
            .with_topic_id(topic.0)
            .with_topic_name(wire_topic(name))
            .with_partitions(partitions.iter().map(|partition| partition.0).collect());
        Some(shown)
    });
    WireAssignment::default().with_topic_partitions(topics.collect())
}
