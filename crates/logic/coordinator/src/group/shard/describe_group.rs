//! DescribeGroups for one group.

use bytes::Bytes;
use types::ErrorCode;

use super::GroupShard;
use crate::{CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// DescribeGroups (key 15) for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribeGroupRequest {
    /// The request's version. Since v6, an unknown group gets `GROUP_ID_NOT_FOUND`. Earlier versions report it with the
    /// state `Dead` and no error.
    pub api_version: i16,
    /// The group.
    pub group_id: String,
}

/// A group member in a DescribeGroups response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedMember {
    /// The member id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// The client id from the member's JoinGroup.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// The member's metadata for the chosen protocol. Empty unless the group is Stable.
    pub metadata: Bytes,
    /// The member's assignment, as the group's leader encoded it.
    pub assignment: Bytes,
}

/// The response to DescribeGroups for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribeGroupResponse {
    /// The group.
    pub group_id: String,
    /// The error code, or NONE on success. For an unknown group, the code depends on
    /// [`crate::DescribeGroupRequest::api_version`].
    pub error: ErrorCode,
    /// Why the group wasn't found.
    pub message: Option<String>,
    /// The group's state, or `Dead` if the group doesn't exist.
    pub state: GroupState,
    /// The protocol type, such as `consumer`. Empty for a group that only stores offsets.
    pub protocol_type: String,
    /// The name of the chosen protocol, such as the assignor `range`. Empty unless the group is Stable.
    pub protocol_data: String,
    /// The group's members.
    pub members: Vec<DescribedMember>,
}

impl CoordinatorResponse for DescribeGroupResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::dead(self.group_id, error)
    }
}

impl DescribeGroupResponse {
    fn dead(group_id: String, error: ErrorCode) -> Self {
        Self {
            group_id,
            error,
            message: None,
            state: GroupState::Dead,
            protocol_type: String::new(),
            protocol_data: String::new(),
            members: Vec::new(),
        }
    }
}

/// From this version of DescribeGroups on, an unknown group gets `GROUP_ID_NOT_FOUND` (KIP-1043).
const FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND: i16 = 6;

impl GroupShard {
    /// Describes a classic group and its members.
    pub fn describe_group(&self, token: ReplyToken, request: DescribeGroupRequest) -> GroupEffects {
        let DescribeGroupRequest { api_version, group_id } = request;
        let Some(group) = self.groups.classic(group_id.as_str()) else {
            let error = if api_version >= FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND {
                ErrorCode::GroupIdNotFound
            } else {
                ErrorCode::None
            };
            let response = DescribeGroupResponse {
                message: Some(self.groups.not_found(&group_id, "classic")),
                ..DescribeGroupResponse::dead(group_id, error)
            };
            return GroupEffects::read(token, response);
        };
        // The protocol is only reported for a Stable group, because a rebalance may still change it.
        let protocol = group.protocol.as_deref().filter(|_| group.state == GroupState::Stable);
        let members = group.members.iter().map(|(member_id, member)| DescribedMember {
            member_id: member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            metadata: member.metadata(protocol),
            assignment: member.assignment.clone(),
        });
        let response = DescribeGroupResponse {
            group_id,
            error: ErrorCode::None,
            message: None,
            state: group.state,
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            protocol_data: protocol.unwrap_or_default().to_owned(),
            members: members.collect(),
        };
        GroupEffects::read(token, response)
    }
}
