//! The requests, timers and replay of consumer groups (KIP-848), and the migration between the protocols.

mod classic_member;
mod consumer_draft;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod consumer_place;
mod consumer_replay;
mod consumer_request;
mod consumer_tick;
mod migration;

pub use consumer_group_describe::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedConsumer};
pub use consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
