//! The response of ShareAcknowledge (key 79, KIP-932).

use kafka_protocol::protocol::StrBytes;
use types::Uuid;

pub use super::share_fetch_response::{LeaderIdAndEpoch, NodeEndpoint};
use super::structure::structures;

structures! {
    /// The response to ShareAcknowledge.
    ShareAcknowledgeResponse {
        throttle_time_ms with_throttle_time_ms: i32;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
        acquisition_lock_timeout_ms with_acquisition_lock_timeout_ms: i32 [2..];
        responses with_responses: Vec<ShareAcknowledgeTopicResponse>;
        node_endpoints with_node_endpoints: Vec<NodeEndpoint>;
    }

    /// A topic's results.
    ShareAcknowledgeTopicResponse {
        topic_id with_topic_id: Uuid;
        partitions with_partitions: Vec<PartitionData>;
    }

    /// A partition's result.
    PartitionData {
        partition_index with_partition_index: i32;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
        current_leader with_current_leader: LeaderIdAndEpoch;
    }
}
