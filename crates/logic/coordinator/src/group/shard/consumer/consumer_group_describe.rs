//! ConsumerGroupDescribe (KIP-848) for one group.

use types::ErrorCode;

use crate::group::classic::CONSUMER;
use crate::group::record::{Assignment, HeldPartitions, MemberSubscription};
use crate::group::shard::GroupShard;
use crate::{ConsumerGroupState, CoordinatorResponse, GroupEffects, ReplyToken};

/// ConsumerGroupDescribe (key 69) for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupDescribeRequest {
    /// The group id.
    pub group_id: String,
}

/// A member of a consumer group in a ConsumerGroupDescribe response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConsumer {
    /// The member id.
    pub member_id: String,
    /// The member's subscribed topics and client details, such as its client id and rack.
    pub subscription: MemberSubscription,
    /// The member epoch.
    pub epoch: i32,
    /// The partitions that are currently assigned to the member.
    pub assigned: Assignment,
    /// The member's target assignment.
    pub target: Assignment,
}

/// The response to ConsumerGroupDescribe for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupDescribeResponse {
    /// The group id.
    pub group_id: String,
    /// The error code, or NONE on success.
    pub error: ErrorCode,
    /// The reason for the error.
    pub message: Option<String>,
    /// The group's state, or `Dead` if there is an error.
    pub state: ConsumerGroupState,
    /// The group's epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// The assignor in use.
    pub assignor: String,
    /// The group's members, ordered by member id.
    pub members: Vec<DescribedConsumer>,
}

impl CoordinatorResponse for ConsumerGroupDescribeResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::error(self.group_id, error, None)
    }
}

impl GroupShard {
    /// Describes a consumer group and its members. The id of another kind of group gets GROUP_ID_NOT_FOUND.
    pub fn consumer_group_describe(&self, token: ReplyToken, request: ConsumerGroupDescribeRequest) -> GroupEffects {
        let group_id = request.group_id;
        let Some(group) = self.groups.consumer(group_id.as_str()) else {
            let message = self.groups.not_found(&group_id, CONSUMER);
            return GroupEffects::read(
                token,
                ConsumerGroupDescribeResponse::error(group_id, ErrorCode::GroupIdNotFound, Some(message)),
            );
        };
        let members = group.members.iter().map(|(member_id, member)| DescribedConsumer {
            member_id: member_id.clone(),
            subscription: member.subscription.clone(),
            epoch: member.current.epoch,
            assigned: all_held(&member.current.assigned),
            target: group.target_of(member_id),
        });
        let response = ConsumerGroupDescribeResponse {
            group_id,
            error: ErrorCode::None,
            message: None,
            state: group.state(),
            epoch: group.epoch.epoch,
            target_epoch: group.target_epoch.epoch,
            assignor: self.assignor_of(group).name().to_owned(),
            members: members.collect(),
        };
        GroupEffects::read(token, response)
    }
}

/// The held partitions, without the epochs in which they were assigned.
pub(super) fn all_held(held: &HeldPartitions) -> Assignment {
    held.iter()
        .map(|(topic, partitions)| (*topic, partitions.keys().copied().collect()))
        .collect()
}

impl ConsumerGroupDescribeResponse {
    pub(crate) fn error(group_id: String, error: ErrorCode, message: Option<String>) -> Self {
        Self {
            group_id,
            error,
            message,
            state: ConsumerGroupState::Dead,
            epoch: 0,
            target_epoch: 0,
            assignor: String::new(),
            members: Vec::new(),
        }
    }
}
