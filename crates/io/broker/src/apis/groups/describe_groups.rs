//! DescribeGroups (15).

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{DescribeGroupRequest, DescribeGroupResponse, GroupRequest};
use futures::future::join_all;
use replicas::ResponseRoom;
use types::ErrorCode;
use wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use wire::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};

use super::group_answers::{pick, read, wire_group, wire_text};
use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_OPERATIONS: i16 = 3;
const FIRST_VERSION_WITH_INSTANCE_IDS: i16 = 4;
const FIRST_VERSION_WITH_MESSAGE: i16 = 6;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: DescribeGroupsRequest = decode(&header, request.body)?;
    let described = body
        .groups
        .iter()
        .map(|group| describe(&broker, &access, &request.room, group, version));
    let with_operations = version >= FIRST_VERSION_WITH_OPERATIONS && body.include_authorized_operations;
    let groups = join_all(described)
        .await
        .into_iter()
        .zip(&body.groups)
        .map(|(answer, group)| match answer {
            Ok(answer) => {
                let operations = if with_operations && answer.error.is_none() {
                    access.authorized_operations(Resource::group(&answer.group_id))
                } else {
                    OPERATIONS_NOT_REQUESTED
                };
                to_response(answer, version, operations)
            }
            Err(error) => DescribedGroup::default()
                .with_group_id(group.clone())
                .with_error_code(error.code()),
        });
    let response = DescribeGroupsResponse::default().with_groups(groups.collect());
    respond(&header, &response)
}

async fn describe(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    room: &ResponseRoom,
    group: &GroupId,
    version: i16,
) -> Result<DescribeGroupResponse, ErrorCode> {
    access.check(Operation::Describe, Resource::group(&group.0))?;
    let request = GroupRequest::DescribeGroup(DescribeGroupRequest {
        api_version: version,
        group_id: group.0.to_string(),
    });
    read(broker, room, &group.0, request, pick!(DescribeGroup)).await
}

fn to_response(answer: DescribeGroupResponse, version: i16, operations: i32) -> DescribedGroup {
    let missing = answer.error == ErrorCode::GroupIdNotFound && version >= FIRST_VERSION_WITH_MESSAGE;
    let message = answer.message.as_deref().filter(|_| missing).map(text);
    let members = answer.members.into_iter().map(|member| {
        let instance = member
            .group_instance_id
            .filter(|_| version >= FIRST_VERSION_WITH_INSTANCE_IDS);
        DescribedGroupMember::default()
            .with_member_id(text(&member.member_id))
            .with_group_instance_id(wire_text(instance.as_deref()))
            .with_client_id(text(&member.client_id))
            .with_client_host(text(&member.client_host))
            .with_member_metadata(member.metadata)
            .with_member_assignment(member.assignment)
    });
    DescribedGroup::default()
        .with_group_id(wire_group(&answer.group_id))
        .with_error_code(answer.error.code())
        .with_error_message(message)
        .with_group_state(text(answer.state.name()))
        .with_protocol_type(text(&answer.protocol_type))
        .with_protocol_data(text(&answer.protocol_data))
        .with_members(members.collect())
        .with_authorized_operations(operations)
}

#[cfg(test)]
mod tests {
    use coordinator::{DescribedMember, GroupState};

    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn every_version_carries_the_group_and_its_members() {
        let member = DescribedMember {
            member_id: "m".to_owned(),
            group_instance_id: Some("i".to_owned()),
            client_id: "c".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            metadata: bytes::Bytes::from_static(b"topics"),
            assignment: bytes::Bytes::from_static(b"partitions"),
        };
        let answer = DescribeGroupResponse {
            message: Some("Group g not found.".to_owned()),
            group_id: "g".to_owned(),
            error: ErrorCode::GroupIdNotFound,
            state: GroupState::Dead,
            protocol_type: "consumer".to_owned(),
            protocol_data: String::new(),
            members: vec![member],
        };
        for version in 0..=6 {
            let groups = vec![to_response(answer.clone(), version, OPERATIONS_NOT_REQUESTED)];
            let response = DescribeGroupsResponse::default().with_groups(groups);
            let received = received::<DescribeGroupsRequest>(version, &response);
            let [group] = &received.groups[..] else {
                panic!("version {version}: {received:?}");
            };
            assert_eq!(group.group_id.0.as_str(), "g");
            assert_eq!(group.error_code, ErrorCode::GroupIdNotFound.code());
            let message = (version >= FIRST_VERSION_WITH_MESSAGE).then_some("Group g not found.");
            assert_eq!(group.error_message.as_deref(), message, "version {version}");
            assert_eq!(
                (group.group_state.as_str(), group.protocol_type.as_str()),
                ("Dead", "consumer")
            );
            assert_eq!(group.authorized_operations, OPERATIONS_NOT_REQUESTED);
            let [member] = &group.members[..] else {
                panic!("version {version}: {group:?}");
            };
            assert_eq!(member.member_id.as_str(), "m");
            let instance = (version >= FIRST_VERSION_WITH_INSTANCE_IDS).then_some("i");
            assert_eq!(member.group_instance_id.as_deref(), instance, "version {version}");
            assert_eq!(
                (member.client_id.as_str(), member.client_host.as_str()),
                ("c", "/127.0.0.1")
            );
            assert_eq!(&member.member_metadata[..], b"topics");
            assert_eq!(&member.member_assignment[..], b"partitions");
        }
    }
}
