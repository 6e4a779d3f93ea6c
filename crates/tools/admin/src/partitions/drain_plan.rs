//! Plans how to drain a broker, which means moving all its replicas to other brokers. This module does no I/O: it takes
//! the cluster's state and returns the new replica lists.
//!
//! The new replica takes the old one's position in the replica list. So if the drained broker is the preferred leader,
//! the broker with the new replica becomes the preferred leader.
//!
//! The controller's planner chooses the brokers.

use std::collections::BTreeMap;

use metadata::balance::{BrokerSlot, Disk, Goals, Layout, Leaving, MoveReason, PartitionSlot, StuckCause, plan};
use types::BrokerId;

use super::placement::{broker_ids, numbers};
use crate::groups::TopicPartition;

/// A broker to which replicas can be moved.
#[derive(Debug, Clone, Default)]
pub struct Candidate {
    /// The broker's `broker.rack`.
    pub rack: Option<String>,
    /// Free bytes in its log directories. `None` if unknown.
    pub room: Option<u64>,
}

/// A partition, with the size of its replica on the drained broker.
#[derive(Debug, Clone)]
pub struct PlacedPartition {
    /// The topic and the partition's number.
    pub place: TopicPartition,
    /// The brokers with a replica, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The size of its replica on the drained broker.
    pub bytes: u64,
}

/// The reason why a partition's replica can't be moved off the drained broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stuck {
    /// Every other live broker already has a replica of the partition.
    TooFewBrokers {
        /// The number of the partition's replicas.
        replicas: usize,
        /// The number of other live brokers.
        left: usize,
    },
    /// No other broker has enough free space.
    NoRoom {
        /// The replica's size.
        bytes: u64,
    },
}

/// The planned moves, and the partitions that can't move.
#[derive(Debug, Default)]
pub struct DrainPlan {
    /// The new replica list of each partition that moves.
    pub targets: BTreeMap<TopicPartition, Vec<i32>>,
    /// Partitions that can't move, with the reason.
    pub stuck: BTreeMap<TopicPartition, Stuck>,
}

/// Plans to move all replicas off `broker`. `others` are the other live brokers, `partitions` all partitions of the
/// cluster.
pub fn plan_drain(broker: i32, others: &BTreeMap<i32, Candidate>, partitions: &[PlacedPartition]) -> DrainPlan {
    let layout = Layout {
        brokers: broker_slots(broker, others),
        partitions: partition_slots(partitions),
    };
    let planned = plan(&layout, Goals::Drains);
    let targets = planned
        .moves
        .iter()
        .map(|one| (partitions[one.partition].place.clone(), numbers(&one.replicas)));
    let stuck = planned.stuck.iter().map(|one| {
        let partition = &partitions[one.partition];
        let stuck = if one.cause == StuckCause::NoRoom {
            Stuck::NoRoom { bytes: partition.bytes }
        } else {
            Stuck::TooFewBrokers {
                replicas: partition.replicas.len(),
                left: others.len(),
            }
        };
        (partition.place.clone(), stuck)
    });
    DrainPlan {
        targets: targets.collect(),
        stuck: stuck.collect(),
    }
}

fn broker_slots(broker: i32, others: &BTreeMap<i32, Candidate>) -> BTreeMap<BrokerId, BrokerSlot> {
    let slot = |candidate: &Candidate| BrokerSlot {
        rack: candidate.rack.clone(),
        disk: candidate.room.map(|free| Disk { total: free, free }),
        ..BrokerSlot::default()
    };
    let drained = BrokerSlot {
        leaving: Some(Leaving {
            reason: MoveReason::Drain,
            replacement: None,
        }),
        ..BrokerSlot::default()
    };
    let others = others.iter().map(|(id, candidate)| (BrokerId(*id), slot(candidate)));
    others.chain([(BrokerId(broker), drained)]).collect()
}

fn partition_slots(partitions: &[PlacedPartition]) -> Vec<PartitionSlot> {
    let mut topics: BTreeMap<&str, u32> = BTreeMap::new();
    let slots = (0..).zip(partitions).map(|(number, partition)| PartitionSlot {
        topic: *topics.entry(&partition.place.0).or_insert(number),
        replicas: broker_ids(&partition.replicas),
        bytes: partition.bytes,
        ..PartitionSlot::default()
    });
    slots.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn others(brokers: &[(i32, &str)]) -> BTreeMap<i32, Candidate> {
        let candidate = |rack: &str| Candidate {
            rack: Some(rack.to_owned()).filter(|rack| !rack.is_empty()),
            room: None,
        };
        brokers.iter().map(|(id, rack)| (*id, candidate(rack))).collect()
    }

    fn partitions(replicas: &[&[i32]]) -> Vec<PlacedPartition> {
        let replicas = replicas.iter().enumerate();
        replicas
            .map(|(index, replicas)| PlacedPartition {
                place: ("t".to_owned(), i32::try_from(index).unwrap()),
                replicas: replicas.to_vec(),
                bytes: 10,
            })
            .collect()
    }

    #[test]
    fn a_new_replica_is_in_the_same_rack_as_the_old_one() {
        let others = others(&[(2, "b"), (3, "c"), (4, "a"), (5, "b")]);
        let plan = plan_drain(1, &others, &partitions(&[&[1, 2, 3], &[2, 1, 3]]));
        assert_eq!(plan.targets[&("t".to_owned(), 0)], [4, 2, 3]);
        assert_eq!(plan.targets[&("t".to_owned(), 1)], [2, 4, 3]);
        assert!(plan.stuck.is_empty());
    }

    #[test]
    fn replicas_and_preferred_leaders_are_spread() {
        let others = others(&[(2, ""), (3, ""), (4, ""), (5, "")]);
        let plan = plan_drain(
            1,
            &others,
            &partitions(&[&[1], &[1], &[1], &[1], &[1], &[1], &[1], &[1]]),
        );
        let mut count: BTreeMap<i32, usize> = BTreeMap::new();
        for replicas in plan.targets.values() {
            *count.entry(replicas[0]).or_default() += 1;
        }
        assert_eq!(count, BTreeMap::from([(2, 2), (3, 2), (4, 2), (5, 2)]));
    }

    #[test]
    fn a_partition_with_replicas_on_every_broker_is_stuck_and_the_others_move() {
        let others = others(&[(2, ""), (3, "")]);
        let plan = plan_drain(1, &others, &partitions(&[&[1, 2, 3], &[3, 1]]));
        let stuck = Stuck::TooFewBrokers { replicas: 3, left: 2 };
        assert_eq!(plan.stuck, BTreeMap::from([(("t".to_owned(), 0), stuck)]));
        assert_eq!(plan.targets[&("t".to_owned(), 1)], [3, 2]);
    }

    #[test]
    fn a_broker_gets_no_replica_that_exceeds_its_free_space() {
        let mut others = others(&[(2, ""), (3, "")]);
        others.get_mut(&2).unwrap().room = Some(15);
        others.get_mut(&3).unwrap().room = Some(9);
        let plan = plan_drain(1, &others, &partitions(&[&[1], &[1]]));
        assert_eq!(plan.targets, BTreeMap::from([(("t".to_owned(), 0), vec![2])]));
        assert_eq!(
            plan.stuck,
            BTreeMap::from([(("t".to_owned(), 1), Stuck::NoRoom { bytes: 10 })])
        );
    }

    #[test]
    fn partitions_without_a_replica_on_the_broker_stay() {
        let plan = plan_drain(1, &others(&[(2, ""), (3, "")]), &partitions(&[&[2, 3], &[3]]));
        assert!(plan.targets.is_empty() && plan.stuck.is_empty());
    }
}
