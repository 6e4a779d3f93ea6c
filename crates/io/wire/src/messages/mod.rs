//! The requests and responses of Kafka's protocol.
//!
//! Most come from the codec (`kafka-protocol`). The messages that it lacks, or has only in an older version, are
//! defined here and replace its own. They follow the codec's conventions, so callers can't tell them apart. The one
//! exception is [`Records`]. A structure that several messages have is defined once, and the others export it.
//!
//! - MESSAGE-1: these messages are encoded to the same bytes as by Kafka 4.4 (`tests/kafka_messages`).
//! - MESSAGE-2: a field that a version lacks isn't encoded, whatever its value, and is decoded as its default.

mod api_key;
mod field;
mod records;
mod structure;

pub mod describe_share_group_offsets_request;
pub mod describe_share_group_offsets_response;
pub mod share_acknowledge_request;
pub mod share_acknowledge_response;
pub mod share_fetch_request;
pub mod share_fetch_response;
pub mod streams_group_describe_request;
pub mod streams_group_describe_response;
pub mod streams_group_heartbeat_request;
pub mod streams_group_heartbeat_response;
pub mod streams_group_topology_description_update_request;
pub mod streams_group_topology_description_update_response;

pub use api_key::ApiKey;
pub use describe_share_group_offsets_request::DescribeShareGroupOffsetsRequest;
pub use describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse;
pub use kafka_protocol::messages::*;
pub use records::Records;
pub use share_acknowledge_request::ShareAcknowledgeRequest;
pub use share_acknowledge_response::ShareAcknowledgeResponse;
pub use share_fetch_request::ShareFetchRequest;
pub use share_fetch_response::ShareFetchResponse;
pub use streams_group_describe_request::StreamsGroupDescribeRequest;
pub use streams_group_describe_response::StreamsGroupDescribeResponse;
pub use streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
pub use streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
pub use streams_group_topology_description_update_request::StreamsGroupTopologyDescriptionUpdateRequest;
pub use streams_group_topology_description_update_response::StreamsGroupTopologyDescriptionUpdateResponse;

structure::apis! {
    ShareFetch, 1..=2: ShareFetchRequest => ShareFetchResponse;
    ShareAcknowledge, 1..=2: ShareAcknowledgeRequest => ShareAcknowledgeResponse;
    DescribeShareGroupOffsets, 0..=1: DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse;
    StreamsGroupHeartbeat, 0..=1: StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse;
    StreamsGroupDescribe, 0..=1: StreamsGroupDescribeRequest => StreamsGroupDescribeResponse;
    StreamsGroupTopologyDescriptionUpdate, 0..=0: StreamsGroupTopologyDescriptionUpdateRequest => StreamsGroupTopologyDescriptionUpdateResponse;
}
