//! The group coordinator: classic groups, consumer groups (KIP-848), share groups (KIP-932), streams groups (KIP-1071)
//! and committed offsets. Its state for one partition of `__consumer_offsets` is called a shard.

mod activity;
mod classic;
mod commit_connections;
mod config;
mod consumer;
mod kinds;
mod membership;
mod operations;
mod pending_offsets;
pub mod record;
mod saved_offsets;
mod shard;
mod share;
mod shared_map;
pub mod streams;
mod tally;
mod timers;
mod undo;

pub use activity::ReadPace;
pub use classic::GroupState;
pub use commit_connections::{CommitOrigin, LATE_COMMIT};
pub use config::GroupConfig;
pub use consumer::{
    AssignorKind, ClusterView, ConsumerGroupState, GroupOverrides, KeptView, MirroredTopic, Successor, TopicFilter,
    TopicView, subscribed_topics,
};
pub use operations::{GroupEffects, GroupRequest, GroupResponse};
pub use shard::*;
pub use undo::Undo as GroupUndo;

#[cfg(test)]
mod tests;
