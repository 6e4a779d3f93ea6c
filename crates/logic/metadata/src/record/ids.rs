//! Ids and names as metadata records store them.

use bytes::Bytes;
use types::{PartitionIndex, TopicId, TopicIdPartition, Uuid};

use super::ReplayError;
use crate::proto;

/// The name of the metadata log in Kafka's protocol. No topic may have this name.
pub const CLUSTER_METADATA_TOPIC: &str = "__cluster_metadata";

/// Converts a UUID to the 16 bytes that records store.
#[must_use]
pub fn uuid_bytes(id: Uuid) -> Bytes {
    Bytes::copy_from_slice(id.as_bytes())
}

/// Reads a UUID from the bytes in a record.
///
/// # Errors
/// There aren't exactly 16 bytes.
pub fn uuid_from(bytes: &[u8]) -> Result<Uuid, ReplayError> {
    Uuid::from_slice(bytes).map_err(|_| ReplayError::InvalidUuid(bytes.len()))
}

/// Builds a `TopicIdPartition` from a record's topic id and partition index.
pub(crate) fn partition_from(topic_id: &[u8], index: i32) -> Result<TopicIdPartition, ReplayError> {
    Ok(TopicIdPartition {
        topic_id: TopicId(uuid_from(topic_id)?),
        partition: PartitionIndex(index),
    })
}

impl From<TopicIdPartition> for proto::PartitionId {
    fn from(id: TopicIdPartition) -> Self {
        Self {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
        }
    }
}

impl TryFrom<&proto::PartitionId> for TopicIdPartition {
    type Error = ReplayError;

    fn try_from(id: &proto::PartitionId) -> Result<Self, ReplayError> {
        partition_from(&id.topic_id, id.index)
    }
}
