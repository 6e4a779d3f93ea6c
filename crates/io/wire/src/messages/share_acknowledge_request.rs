//! The request of ShareAcknowledge (key 79, KIP-932).

use kafka_protocol::protocol::StrBytes;

use super::GroupId;
pub use super::share_fetch_request::{
    AcknowledgementBatch, FetchPartition as AcknowledgePartition, FetchTopic as AcknowledgeTopic,
};
use super::structure::structures;

structures! {
    /// The request that acknowledges records of a share group.
    ShareAcknowledgeRequest {
        group_id with_group_id: Option<GroupId>;
        member_id with_member_id: Option<StrBytes> = Some(StrBytes::new());
        share_session_epoch with_share_session_epoch: i32;
        is_renew_ack with_is_renew_ack: bool [2..];
        topics with_topics: Vec<AcknowledgeTopic>;
    }
}
