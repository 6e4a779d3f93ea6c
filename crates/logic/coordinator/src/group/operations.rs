//! The table of the requests that a [`GroupShard`] decides, each with its response.
//!
//! To add one:
//! - a file with the request, the response (a [`CoordinatorResponse`]) and the decision. It belongs in `shard/`, or in
//!   its folder `classic/`, `consumer/` or `offsets/`;
//! - its lines in that folder's `mod.rs` and in `shard/mod.rs`, and a row here;
//! - the API's handler in the broker. The broker's coordinator needs no change.

use types::{ErrorCode, TimestampMs};

use super::shard::*;
use super::undo::Undo;
use crate::{ClusterView, CoordinatorResponse, Effects, ReplyToken};

/// The effects of the operations below.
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
    /// Waits for the transaction marker that the runtime appends with this request.
    CompleteTransaction(_request: ()) -> CompleteTransactionResponse {
        GroupEffects::read(token, CompleteTransactionResponse(Ok(())))
    }
    /// OffsetFetch of one group.
    OffsetFetch(request: OffsetFetchRequest) -> OffsetFetchResponse {
        shard.offset_fetch(token, request)
    }
    /// OffsetDelete.
    OffsetDelete(request: OffsetDeleteRequest) -> OffsetDeleteResponse {
        shard.offset_delete(token, request)
    }
    /// DescribeGroups of one group.
    DescribeGroup(request: DescribeGroupRequest) -> DescribeGroupResponse {
        shard.describe_group(token, request)
    }
    /// ListGroups of one shard.
    ListGroups(request: ListGroupsRequest) -> ListGroupsResponse {
        shard.list_groups(token, &request)
    }
    /// The members and offsets of all groups of one shard, for metrics.
    GroupProgress(_request: ()) -> GroupProgressResponse {
        shard.group_progress(token)
    }
    /// DeleteGroups of one shard: the groups' ids.
    DeleteGroups(groups: Vec<String>) -> DeleteGroupsResponse {
        shard.delete_groups(token, groups)
    }
    /// ConsumerGroupHeartbeat.
    ConsumerGroupHeartbeat(request: Box<ConsumerGroupHeartbeatRequest>) -> ConsumerGroupHeartbeatResponse {
        shard.consumer_group_heartbeat(now, token, &request, cluster)
    }
    /// ConsumerGroupDescribe of one group.
    ConsumerGroupDescribe(request: ConsumerGroupDescribeRequest) -> ConsumerGroupDescribeResponse {
        shard.consumer_group_describe(token, request)
    }
}
