//! Selects the replicas that a periodic task visits. A pass over all of them is too slow to run every few seconds.

use std::sync::Arc;

use types::{TopicId, TopicIdPartition};

use super::ReplicaManager;
use crate::partition::Partition;

/// About this many replicas have their turn in one round of a task that needn't be prompt.
const TURN_REPLICAS: usize = 2_048;

impl ReplicaManager {
    /// The number of replicas on this broker.
    pub(crate) fn partition_count(&self) -> usize {
        self.table.hosted().len()
    }

    /// The replicas for which `is_wanted` holds.
    #[must_use]
    pub fn partitions_that(&self, is_wanted: impl Fn(&Partition) -> bool) -> Vec<Arc<Partition>> {
        let hosted = self.table.hosted();
        hosted
            .values()
            .filter(|partition| is_wanted(partition))
            .cloned()
            .collect()
    }

    /// This broker's replicas of one topic.
    #[must_use]
    pub fn partitions_of_topic(&self, topic_id: TopicId) -> Vec<Arc<Partition>> {
        let image = self.shared.image.load();
        let all = image
            .topic_by_id(topic_id)
            .into_iter()
            .flat_map(|topic| topic.partitions());
        all.filter_map(|(partition, _)| self.partition(TopicIdPartition { topic_id, partition }))
            .collect()
    }

    /// The replicas that need periodic work (IDLE-1).
    pub(super) fn busy_partitions(&self) -> impl Iterator<Item = Arc<Partition>> + '_ {
        let busy = self.shared.activity.busy();
        busy.into_iter().filter_map(|id| self.partition(id))
    }

    /// The replicas of a directory that have their turn in this round. On a small broker, these are all.
    pub(crate) fn partitions_in_turn(&self, directory: usize, round: usize) -> Vec<Arc<Partition>> {
        let hosted = self.table.hosted();
        let due = hosted.iter().filter(|(id, _)| has_turn(**id, round, hosted.len()));
        let due = due.map(|(_, partition)| partition);
        due.filter(|partition| partition.directory() == directory)
            .cloned()
            .collect()
    }
}

fn has_turn(id: TopicIdPartition, round: usize, replicas: usize) -> bool {
    let rounds = replicas.div_ceil(TURN_REPLICAS).next_power_of_two();
    let [.., high, low] = *id.topic_id.0.as_bytes();
    let place = usize::from(u16::from_be_bytes([high, low])) + id.partition.0.unsigned_abs() as usize;
    place.wrapping_add(round) & (rounds - 1) == 0
}

#[cfg(test)]
mod tests {
    use types::{PartitionIndex, Uuid};

    use super::*;

    #[test]
    fn every_replica_has_one_turn_in_a_cycle() {
        for (replicas, rounds) in [(1, 1), (2_048, 1), (2_049, 2), (100_000, 64)] {
            for index in 0..100 {
                let id = TopicIdPartition {
                    topic_id: TopicId(Uuid::from_u128(77)),
                    partition: PartitionIndex(index),
                };
                assert_eq!(
                    (5..5 + rounds).filter(|round| has_turn(id, *round, replicas)).count(),
                    1
                );
            }
        }
    }
}
