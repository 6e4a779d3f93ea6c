//! The request of ShareFetch (key 78, KIP-932).

use kafka_protocol::protocol::StrBytes;
use types::Uuid;

use super::GroupId;
use super::structure::structures;

structures! {
    /// The request that acquires records of a share group, and acknowledges earlier ones.
    ShareFetchRequest {
        group_id with_group_id: Option<GroupId>;
        member_id with_member_id: Option<StrBytes> = Some(StrBytes::new());
        share_session_epoch with_share_session_epoch: i32;
        max_wait_ms with_max_wait_ms: i32;
        min_bytes with_min_bytes: i32;
        max_bytes with_max_bytes: i32 = i32::MAX;
        max_records with_max_records: i32;
        batch_size with_batch_size: i32;
        share_acquire_mode with_share_acquire_mode: i8 [2..];
        is_renew_ack with_is_renew_ack: bool [2..];
        topics with_topics: Vec<FetchTopic>;
        forgotten_topics_data with_forgotten_topics_data: Vec<ForgottenTopic>;
    }

    /// A topic to fetch from, or with acknowledgements.
    FetchTopic {
        topic_id with_topic_id: Uuid;
        partitions with_partitions: Vec<FetchPartition>;
    }

    /// A partition to add to the session, with its acknowledgements.
    FetchPartition {
        partition_index with_partition_index: i32;
        acknowledgement_batches with_acknowledgement_batches: Vec<AcknowledgementBatch>;
    }

    /// A range of offsets, with one acknowledgement type for all of them or one for each.
    AcknowledgementBatch {
        first_offset with_first_offset: i64;
        last_offset with_last_offset: i64;
        acknowledge_types with_acknowledge_types: Vec<i8>;
    }

    /// Partitions that leave the session.
    ForgottenTopic {
        topic_id with_topic_id: Uuid;
        partitions with_partitions: Vec<i32>;
    }
}
