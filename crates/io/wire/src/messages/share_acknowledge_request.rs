//! The request of ShareAcknowledge (key 79, KIP-932).

use kafka_protocol::protocol::StrBytes;
use types::Uuid;

use super::GroupId;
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

    /// A topic with acknowledgements.
    AcknowledgeTopic {
        topic_id with_topic_id: Uuid;
        partitions with_partitions: Vec<AcknowledgePartition>;
    }

    /// A partition's acknowledgements.
    AcknowledgePartition {
        partition_index with_partition_index: i32;
        acknowledgement_batches with_acknowledgement_batches: Vec<AcknowledgementBatch>;
    }

    /// A range of offsets, with one acknowledgement type for all of them or one for each.
    AcknowledgementBatch {
        first_offset with_first_offset: i64;
        last_offset with_last_offset: i64;
        acknowledge_types with_acknowledge_types: Vec<i8>;
    }
}
