//! The requests with which members of the classic protocol join a group, stay in it and leave it.

mod heartbeat;
mod join_group;
mod leave_group;
mod static_member;
mod sync_group;

pub use heartbeat::{HeartbeatRequest, HeartbeatResponse};
pub(super) use join_group::FIRST_VERSION_REQUIRING_MEMBER_ID;
pub use join_group::{JoinGroupMember, JoinGroupRequest, JoinGroupResponse, JoinProtocol, new_member_id};
pub use leave_group::{LeaveGroupRequest, LeaveGroupResponse, LeavingMember, LeftMember};
pub use sync_group::{MemberAssignment, SyncGroupRequest, SyncGroupResponse};
