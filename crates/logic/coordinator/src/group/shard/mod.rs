//! A group shard holds the groups of one partition of `__consumer_offsets`. Each operation has its own file, with its
//! request and response.
//!
//! The operations of one protocol are in `classic/`, `consumer/`, `share/` and `streams/`. Those on committed offsets
//! are in `offsets/`.

mod classic;
mod consumer;
mod delete_groups;
mod describe_group;
mod group_activity;
mod group_progress;
mod group_shard;
mod growth;
mod invariants;
mod lifecycle;
mod list_groups;
mod memory;
mod offsets;
mod replay;
mod share;
mod streams;
mod tick;

pub use classic::{
    HeartbeatRequest, HeartbeatResponse, JoinGroupMember, JoinGroupRequest, JoinGroupResponse, JoinProtocol,
    LeaveGroupRequest, LeaveGroupResponse, LeavingMember, LeftMember, MemberAssignment, SyncGroupRequest,
    SyncGroupResponse, new_member_id,
};
pub use consumer::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, DescribedConsumer,
};
pub use delete_groups::DeleteGroupsResponse;
pub use describe_group::{DescribeGroupRequest, DescribeGroupResponse, DescribedMember};
pub use group_activity::{GroupActivity, GroupActivityResponse, StandingOffset};
pub use group_progress::{GroupProgress, GroupProgressResponse};
pub use group_shard::GroupShard;
pub use invariants::BrokenInvariant;
pub use list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
pub use offsets::{
    CommittedTopic, ComparedLog, CompleteTransactionResponse, CopyOffsetsResponse, CopyOutcome, FetchedOffset,
    HeldOffset, HeldOffsetsResponse, KeptOffsets, KeptOffsetsResponse, LowerOffsetsRequest, LowerOffsetsResponse,
    OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse, OffsetFetchRequest,
    OffsetFetchResponse, OffsetRelease, OffsetToCommit, OffsetToCopy, PartitionResult, REDRIVE_GROUP_PREFIX,
    ReleaseOffsetsResponse, SaveStartsRequest, SaveStartsResponse, SavedGroupsResponse, SavedOffsetsResponse,
    Stability, StartToSave, TopicPartitions, TxnOffsetCommitResponse,
};
pub use share::{
    AlterShareOffsetsRequest, AlterShareOffsetsResponse, DeleteShareOffsetsRequest, DeleteShareOffsetsResponse,
    DescribedShareGroup, DescribedShareMember, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, ShareMembership, ShareRefusal, ShareStateDone, ShareStateDoneResponse, ShareStateWork,
    ShareStateWorkResponse, StateToCreate, TopicDeletion,
};
pub use streams::*;
