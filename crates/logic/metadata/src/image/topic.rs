//! A topic: its id, its name and its partitions.

use std::sync::Arc;

use imbl::Vector;
use types::{PartitionIndex, TopicId, TopicIdPartition, TopicName};

use super::PartitionRegistration;

/// The committed metadata of a topic. It is cheap to clone, because the clones share the partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicImage {
    /// The topic id.
    pub id: TopicId,
    /// The topic name.
    pub name: TopicName,
    /// The partitions by index.
    pub partitions: Vector<Arc<PartitionRegistration>>,
}

impl TopicImage {
    /// The partition with this index.
    #[must_use]
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<PartitionRegistration>> {
        usize::try_from(index.0).ok().and_then(|at| self.partitions.get(at))
    }

    /// The partitions, ordered by index.
    pub fn partitions(&self) -> impl Iterator<Item = (PartitionIndex, &Arc<PartitionRegistration>)> {
        (0_i32..).map(PartitionIndex).zip(self.partitions.iter())
    }

    /// The partitions with their ids, ordered by index.
    pub fn partitions_with_ids(&self) -> impl Iterator<Item = (TopicIdPartition, &Arc<PartitionRegistration>)> {
        let topic_id = self.id;
        self.partitions()
            .map(move |(partition, registration)| (TopicIdPartition { topic_id, partition }, registration))
    }

    /// The number of partitions.
    #[must_use]
    pub fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).unwrap_or(i32::MAX)
    }
}
