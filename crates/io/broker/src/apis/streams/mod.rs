//! Streams groups (KIP-1071), the protocol of Kafka Streams with `group.protocol=streams`.
//!
//! Each handler passes its request to the shard that owns the group. The shard names the internal topics that are
//! missing, and the heartbeat's handler creates them.

mod heartbeat_request;
mod missing_topics;
mod served;
pub(super) mod streams_group_describe;
pub(super) mod streams_group_heartbeat;
pub(super) mod streams_group_topology_description_update;
