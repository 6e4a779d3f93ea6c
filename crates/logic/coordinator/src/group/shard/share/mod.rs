//! The requests, timers and replay of share groups (KIP-932).

mod share_group_describe;
mod share_group_heartbeat;
mod share_lifecycle;
mod share_offsets;
mod share_refusal;
mod share_state_work;

pub use share_group_describe::{DescribedShareGroup, DescribedShareMember, ShareGroupDescribeResponse};
pub use share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, ShareMembership};
pub use share_offsets::{
    AlterShareOffsetsRequest, AlterShareOffsetsResponse, DeleteShareOffsetsRequest, DeleteShareOffsetsResponse,
    TopicDeletion,
};
pub use share_refusal::ShareRefusal;
pub(super) use share_refusal::share_response;
pub use share_state_work::{
    ShareStateDone, ShareStateDoneResponse, ShareStateWork, ShareStateWorkResponse, StateToCreate,
};
