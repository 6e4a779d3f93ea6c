//! The request of DescribeShareGroupOffsets (key 90, KIP-932).

use super::structure::structures;
use super::{GroupId, TopicName};

structures! {
    /// The request that reads the start offsets of share groups.
    DescribeShareGroupOffsetsRequest {
        groups with_groups: Vec<DescribeShareGroupOffsetsRequestGroup>;
    }

    /// A group to describe. Null topics stand for all of its topics.
    DescribeShareGroupOffsetsRequestGroup {
        group_id with_group_id: GroupId;
        topics with_topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic>> = Some(Vec::new());
    }

    /// The partitions of one topic to describe.
    DescribeShareGroupOffsetsRequestTopic {
        topic_name with_topic_name: TopicName;
        partitions with_partitions: Vec<i32>;
    }
}
