//! ShareGroupDescribe for one group.

use super::share_refusal::share_response;
use crate::group::record::{Assignment, ShareSubscription};
use crate::group::shard::GroupShard;
use crate::group::share::ASSIGNOR;
use crate::{GroupEffects, ReplyToken};

/// A member in a ShareGroupDescribe response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedShareMember {
    /// The member id.
    pub member_id: String,
    /// The member's epoch.
    pub epoch: i32,
    /// The member's subscription.
    pub subscription: ShareSubscription,
    /// The partitions that the member may fetch.
    pub assigned: Assignment,
}

/// A share group with its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedShareGroup {
    /// `Empty` or `Stable`.
    pub state: &'static str,
    /// The group's epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// The assignor's name.
    pub assignor: &'static str,
    /// The members, ordered by id.
    pub members: Vec<DescribedShareMember>,
    /// The partitions for which the group has state.
    pub initialized: Assignment,
}

share_response! {
    /// The response to ShareGroupDescribe for one group.
    ShareGroupDescribeResponse(DescribedShareGroup)
}

impl GroupShard {
    /// Describes a share group and its members.
    pub fn share_group_describe(&self, token: ReplyToken, group_id: &str) -> GroupEffects {
        let described = self.share_group(group_id).map(|group| {
            let members = group.members.iter().map(|(member_id, member)| DescribedShareMember {
                member_id: member_id.clone(),
                epoch: member.current.epoch,
                subscription: member.subscription.clone(),
                assigned: member.current.assigned.clone(),
            });
            let topics = group.topics.initialized.iter();
            DescribedShareGroup {
                state: group.state_name(),
                epoch: group.epoch.epoch,
                target_epoch: group.target_epoch.epoch,
                assignor: ASSIGNOR,
                members: members.collect(),
                initialized: topics.map(|(id, topic)| (*id, topic.partitions.clone())).collect(),
            }
        });
        GroupEffects::read(token, ShareGroupDescribeResponse(described))
    }
}
