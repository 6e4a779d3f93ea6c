//! The response of StreamsGroupTopologyDescriptionUpdate (key 93, Kafka 4.4).

use kafka_protocol::protocol::StrBytes;

use super::structure::structures;

structures! {
    /// The response to StreamsGroupTopologyDescriptionUpdate.
    StreamsGroupTopologyDescriptionUpdateResponse {
        throttle_time_ms with_throttle_time_ms: i32;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
    }
}
