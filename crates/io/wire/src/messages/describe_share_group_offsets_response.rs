//! The response of DescribeShareGroupOffsets (key 90, KIP-932).

use kafka_protocol::protocol::StrBytes;
use types::Uuid;

use super::structure::structures;
use super::{GroupId, TopicName};

structures! {
    /// The response to DescribeShareGroupOffsets.
    DescribeShareGroupOffsetsResponse {
        throttle_time_ms with_throttle_time_ms: i32;
        groups with_groups: Vec<DescribeShareGroupOffsetsResponseGroup>;
    }

    /// A group's offsets, or its error.
    DescribeShareGroupOffsetsResponseGroup {
        group_id with_group_id: GroupId;
        topics with_topics: Vec<DescribeShareGroupOffsetsResponseTopic>;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
    }

    /// A group's offsets in one topic.
    DescribeShareGroupOffsetsResponseTopic {
        topic_name with_topic_name: TopicName;
        topic_id with_topic_id: Uuid;
        partitions with_partitions: Vec<DescribeShareGroupOffsetsResponsePartition>;
    }

    /// The start offset and lag of a share-partition.
    DescribeShareGroupOffsetsResponsePartition {
        partition_index with_partition_index: i32;
        start_offset with_start_offset: i64;
        leader_epoch with_leader_epoch: i32;
        lag with_lag: i64 [1..] = -1;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
    }
}
