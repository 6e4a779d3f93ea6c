//! The table of the requests that the group coordinator ([`GroupShard`]) handles, each with its response type.
//!
//! A new request needs:
//! - a file with the request, the response (a [`CoordinatorResponse`]) and the method that handles it. The file belongs
//!   in `shard/`, or in its folder `classic/`, `consumer/`, `share/`, `streams/` or `offsets/`;
//! - its declaration and exports in that folder's `mod.rs` and in `shard/mod.rs`, and a row in this table;
//! - the API's handler in the broker. The broker's code that runs the coordinators needs no change.

use std::sync::Arc;

use types::{ErrorCode, TimestampMs, TopicId};

use super::record::SaveCause;
use super::shard::*;
use super::undo::Undo;
use crate::{ClusterView, CoordinatorResponse, Effects, ReplyToken};

/// The result of a group coordinator's operation: records to append and replies to send.
pub type GroupEffects = Effects<GroupResponse, Undo>;

macro_rules! operations {
    (
        ($shard:ident, $now:ident, $token:ident, $cluster:ident)
        $($(#[$doc:meta])* $kind:ident($request:ident: $asked:ty) -> $response:ty { $decide:expr })+
    ) => {
        /// A request for a group shard.
        #[derive(Debug, Clone)]
        pub enum GroupRequest {
            $($(#[$doc])* $kind($asked),)+
        }

        /// The response to the [`GroupRequest`] of the same name.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum GroupResponse {
            $($(#[$doc])* $kind($response),)+
        }

        impl GroupRequest {
            pub(super) fn decide(
                self,
                $shard: &mut GroupShard,
                $now: TimestampMs,
                $token: ReplyToken,
                $cluster: &dyn ClusterView,
            ) -> GroupEffects {
                match self {
                    $(Self::$kind($request) => $decide,)+
                }
            }
        }

        impl CoordinatorResponse for GroupResponse {
            fn with_error(self, error: ErrorCode) -> Self {
                match self {
                    $(Self::$kind(response) => Self::$kind(response.with_error(error)),)+
                }
            }
        }

        $(impl From<$response> for GroupResponse {
            fn from(response: $response) -> Self {
                Self::$kind(response)
            }
        })+
    };
}

operations! {
    (shard, now, token, cluster)
    /// JoinGroup.
    JoinGroup(request: Box<JoinGroupRequest>) -> JoinGroupResponse {
        shard.join_group(now, token, *request, cluster)
    }
    /// SyncGroup.
    SyncGroup(request: SyncGroupRequest) -> SyncGroupResponse {
        shard.sync_group(now, token, request, cluster)
    }
    /// Heartbeat.
    Heartbeat(request: HeartbeatRequest) -> HeartbeatResponse {
        shard.heartbeat(now, token, &request, cluster)
    }
    /// LeaveGroup.
    LeaveGroup(request: LeaveGroupRequest) -> LeaveGroupResponse {
        shard.leave_group(now, token, request, cluster)
    }
    /// OffsetCommit.
    OffsetCommit(request: OffsetCommitRequest) -> OffsetCommitResponse {
        shard.offset_commit(now, token, request, cluster)
    }
    /// TxnOffsetCommit.
    TxnOffsetCommit(request: OffsetCommitRequest) -> TxnOffsetCommitResponse {
        shard.txn_offset_commit(now, token, request, cluster)
    }
    /// Ends a transaction that committed offsets. The broker appends the COMMIT or ABORT marker, and the response waits
    /// until the high watermark has passed the marker.
    CompleteTransaction(_request: ()) -> CompleteTransactionResponse {
        GroupEffects::read(token, CompleteTransactionResponse(Ok(())))
    }
    /// OffsetFetch for one group.
    OffsetFetch(request: OffsetFetchRequest) -> OffsetFetchResponse {
        shard.offset_fetch(token, request, cluster)
    }
    /// OffsetDelete.
    OffsetDelete(request: OffsetDeleteRequest) -> OffsetDeleteResponse {
        shard.with_copies(now, SaveCause::Deletion, None, shard.offset_delete(token, request), cluster)
    }
    /// Saves a share group's start offsets for an undo.
    SaveStarts(request: SaveStartsRequest) -> SaveStartsResponse {
        shard.save_starts(now, token, &request, cluster)
    }
    /// The saved offsets of the group with this id.
    SavedOffsets(group_id: String) -> SavedOffsetsResponse {
        shard.saved_offsets(now, token, &group_id, cluster)
    }
    /// The groups with offsets of this deleted topic, or else the deleted groups with saved offsets.
    SavedGroups(topic: Option<TopicId>) -> SavedGroupsResponse {
        shard.saved_groups(token, topic, cluster)
    }
    /// Stores the offsets that a mirror has read from its source.
    CopyOffsets(offsets: Vec<OffsetToCopy>) -> CopyOffsetsResponse {
        shard.copy_offsets(now, token, &offsets, cluster)
    }
    /// The offsets that a mirror compares with its source's, to find those that the source has removed.
    HeldOffsets(_request: ()) -> HeldOffsetsResponse {
        shard.held_offsets(token, cluster)
    }
    /// Lowers the offsets beyond the ends of mirrored partitions.
    LowerOffsets(request: LowerOffsetsRequest) -> LowerOffsetsResponse {
        shard.lower_offsets(token, &request, cluster)
    }
    /// The offsets that stay because their logs may still have them.
    KeptOffsets(_request: ()) -> KeptOffsetsResponse {
        shard.kept_offsets(now, token, cluster)
    }
    /// Lets some of those offsets expire.
    ReleaseOffsets(release: Arc<OffsetRelease>) -> ReleaseOffsetsResponse {
        shard.release_offsets(now, token, release)
    }
    /// DescribeGroups for one group.
    DescribeGroup(request: DescribeGroupRequest) -> DescribeGroupResponse {
        shard.describe_group(token, request)
    }
    /// ListGroups for the groups of one shard.
    ListGroups(request: ListGroupsRequest) -> ListGroupsResponse {
        shard.list_groups(token, &request)
    }
    /// The members and offsets of all groups of one shard, for metrics.
    GroupProgress(_request: ()) -> GroupProgressResponse {
        shard.group_progress(token)
    }
    /// The rebalances and commits of the group with this id, for the diagnosis of lag.
    GroupActivity(group_id: String) -> GroupActivityResponse {
        shard.group_activity(now, token, &group_id)
    }
    /// DeleteGroups for the groups of one shard. The request is the list of group ids.
    DeleteGroups(groups: Vec<String>) -> DeleteGroupsResponse {
        shard.with_copies(now, SaveCause::Deletion, None, shard.delete_groups(token, groups), cluster)
    }
    /// ConsumerGroupHeartbeat.
    ConsumerGroupHeartbeat(request: Box<ConsumerGroupHeartbeatRequest>) -> ConsumerGroupHeartbeatResponse {
        shard.consumer_group_heartbeat(now, token, &request, cluster)
    }
    /// ConsumerGroupDescribe for one group.
    ConsumerGroupDescribe(request: ConsumerGroupDescribeRequest) -> ConsumerGroupDescribeResponse {
        shard.consumer_group_describe(token, request)
    }
    /// ShareGroupHeartbeat.
    ShareGroupHeartbeat(request: Box<ShareGroupHeartbeatRequest>) -> ShareGroupHeartbeatResponse {
        shard.share_group_heartbeat(now, token, &request, cluster)
    }
    /// ShareGroupDescribe for the group with this id. DescribeShareGroupOffsets reads it, too.
    ShareGroupDescribe(group_id: String) -> ShareGroupDescribeResponse {
        shard.share_group_describe(token, &group_id)
    }
    /// The first step of AlterShareGroupOffsets.
    AlterShareOffsets(request: AlterShareOffsetsRequest) -> AlterShareOffsetsResponse {
        shard.alter_share_offsets(token, &request, cluster)
    }
    /// The first step of DeleteShareGroupOffsets.
    DeleteShareOffsets(request: DeleteShareOffsetsRequest) -> DeleteShareOffsetsResponse {
        shard.delete_share_offsets(token, &request, cluster)
    }
    /// The states that must be created or deleted for the share group with this id.
    ShareStateWork(group_id: String) -> ShareStateWorkResponse {
        shard.share_state_work(token, &group_id, cluster)
    }
    /// Reports the states that were created or deleted for a share group.
    ShareStateDone(request: ShareStateDone) -> ShareStateDoneResponse {
        shard.share_state_done(token, &request, cluster)
    }
    /// StreamsGroupHeartbeat.
    StreamsGroupHeartbeat(request: Box<StreamsGroupHeartbeatRequest>) -> StreamsGroupHeartbeatResponse {
        shard.streams_group_heartbeat(now, token, &request, cluster)
    }
    /// StreamsGroupDescribe for one group.
    StreamsGroupDescribe(request: StreamsGroupDescribeRequest) -> StreamsGroupDescribeResponse {
        shard.streams_group_describe(token, request, cluster)
    }
}
