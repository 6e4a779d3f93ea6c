//! The operations of the streams protocol (KIP-1071).

mod streams_draft;
mod streams_group_describe;
mod streams_group_heartbeat;
mod streams_place;
mod streams_replay;
mod streams_request;
mod streams_tick;

pub use streams_group_describe::{
    DescribedStreamsGroup, DescribedStreamsMember, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
pub use streams_request::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
