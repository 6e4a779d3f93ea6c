//! ShareGroupDescribe (77, KIP-932).

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{DescribedShareGroup, DescribedShareMember, GroupRequest, ShareRefusal};
use futures::future::join_all;
use metadata::MetadataImage;
use replicas::ResponseRoom;
use wire::messages::share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use wire::messages::{GroupId, ShareGroupDescribeRequest, ShareGroupDescribeResponse};

use super::share_answers::check_served;
use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess};
use crate::apis::exchange::{Handled, decode, respond, text, wire_topic};
use crate::apis::groups::group_answers::{HIDDEN_TOPICS, check_group, pick, read, wire_text};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: ShareGroupDescribeRequest = decode(&header, request.body)?;
    let described = join_all(
        body.group_ids
            .iter()
            .map(|group| describe(&broker, &access, &request.room, group)),
    )
    .await;
    let groups = described.into_iter().zip(body.group_ids).map(|(described, group_id)| {
        let group = match described {
            Ok(group) if body.include_authorized_operations => {
                group.with_authorized_operations(access.authorized_operations(Resource::group(&group_id.0)))
            }
            Ok(group) => group.with_authorized_operations(OPERATIONS_NOT_REQUESTED),
            Err(refusal) => DescribedGroup::default()
                .with_error_code(refusal.error.code())
                .with_error_message(wire_text(refusal.message.as_deref())),
        };
        group.with_group_id(group_id)
    });
    let response = ShareGroupDescribeResponse::default().with_groups(groups.collect());
    respond(&header, &response)
}

/// As in Kafka, a group is shown only if the client may describe all topics that its members are assigned.
async fn describe(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    room: &ResponseRoom,
    group_id: &GroupId,
) -> Result<DescribedGroup, ShareRefusal> {
    check_served(broker)?;
    check_group(access, Operation::Describe, group_id)?;
    let request = GroupRequest::ShareGroupDescribe(group_id.0.to_string());
    let group = read(broker, room, &group_id.0, request, pick!(ShareGroupDescribe))
        .await?
        .0?;
    let group = to_response(&group, &broker.shared.image.load());
    for topic in group
        .members
        .iter()
        .flat_map(|member| &member.assignment.topic_partitions)
    {
        let checked = access.check(Operation::Describe, Resource::topic(&topic.topic_name.0));
        checked.map_err(|error| ShareRefusal::new(error, HIDDEN_TOPICS))?;
    }
    Ok(group)
}

fn to_response(group: &DescribedShareGroup, image: &MetadataImage) -> DescribedGroup {
    DescribedGroup::default()
        .with_group_state(text(group.state))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.target_epoch)
        .with_assignor_name(text(group.assignor))
        .with_members(group.members.iter().map(|member| to_member(member, image)).collect())
}

/// Deleted topics are left out of the assignment, because their names are unknown.
fn to_member(member: &DescribedShareMember, image: &MetadataImage) -> Member {
    let topics = member.assigned.iter().filter_map(|(topic, partitions)| {
        let shown = TopicPartitions::default()
            .with_topic_id(topic.0)
            .with_topic_name(wire_topic(&image.topic_by_id(*topic)?.name))
            .with_partitions(partitions.iter().map(|partition| partition.0).collect());
        Some(shown)
    });
    let wants = &member.subscription;
    Member::default()
        .with_member_id(text(&member.member_id))
        .with_rack_id(wire_text(wants.rack_id.as_deref()))
        .with_member_epoch(member.epoch)
        .with_client_id(text(&wants.client_id))
        .with_client_host(text(&wants.client_host))
        .with_subscribed_topic_names(wants.topics.iter().map(wire_topic).collect())
        .with_assignment(Assignment::default().with_topic_partitions(topics.collect()))
}
