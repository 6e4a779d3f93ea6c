//! Plans how to drain a broker, which means moving all its replicas to other brokers. This module does no I/O: it takes
//! the cluster's state and returns the new replica lists.
//!
//! The new replica takes the old one's position in the replica list. So if the drained broker is the preferred leader,
//! the broker with the new replica becomes the preferred leader.
//!
//! For each new replica, the plan prefers a broker whose rack has no other replica of the partition. Ties go to the
//! broker with the fewest replicas, then the most free space, then the lowest id. When a preferred leader is replaced,
//! the number of preferred leaderships is compared before the number of replicas.

use std::collections::{BTreeMap, BTreeSet};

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

#[derive(Debug, Default)]
struct Load {
    replicas: usize,
    leaders: usize,
    taken: u64,
}

/// Plans to move all replicas off `broker`. `others` are the other live brokers, `partitions` all partitions of the
/// cluster.
pub fn plan_drain(broker: i32, others: &BTreeMap<i32, Candidate>, partitions: &[PlacedPartition]) -> DrainPlan {
    let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
    for partition in partitions {
        for (at, replica) in partition.replicas.iter().enumerate() {
            let load = loads.entry(*replica).or_default();
            load.replicas += 1;
            load.leaders += usize::from(at == 0);
        }
    }
    let mut plan = DrainPlan::default();
    let mut leaving: Vec<&PlacedPartition> = partitions
        .iter()
        .filter(|partition| partition.replicas.contains(&broker))
        .collect();
    // Place the largest replicas first, because small ones still fit when little space is left.
    leaving.sort_by(|one, other| other.bytes.cmp(&one.bytes).then_with(|| one.place.cmp(&other.place)));
    for partition in leaving {
        let leads = partition.replicas.first() == Some(&broker);
        let racks: BTreeSet<&str> = partition
            .replicas
            .iter()
            .filter_map(|replica| others.get(replica)?.rack.as_deref())
            .collect();
        let free = others.iter().filter(|(id, _)| !partition.replicas.contains(*id));
        let mut free: Vec<(&i32, &Candidate)> = free.collect();
        if free.is_empty() {
            let stuck = Stuck::TooFewBrokers {
                replicas: partition.replicas.len(),
                left: others.len(),
            };
            plan.stuck.insert(partition.place.clone(), stuck);
            continue;
        }
        let room = |id: &i32, candidate: &Candidate| {
            let taken = loads.get(id).map_or(0, |load| load.taken);
            candidate.room.map(|room| room.saturating_sub(taken))
        };
        free.retain(|(id, candidate)| room(id, candidate).is_none_or(|room| room >= partition.bytes));
        let best = free.into_iter().min_by_key(|(id, candidate)| {
            let same_rack = candidate.rack.as_deref().is_some_and(|rack| racks.contains(rack));
            let load = loads.get(*id);
            let (replicas, leaders) = load.map_or((0, 0), |load| (load.replicas, load.leaders));
            let busy = if leads { (leaders, replicas) } else { (replicas, 0) };
            let room = room(id, candidate).unwrap_or(u64::MAX);
            (same_rack, busy, u64::MAX - room, **id)
        });
        let Some((best, _)) = best else {
            let bytes = partition.bytes;
            plan.stuck.insert(partition.place.clone(), Stuck::NoRoom { bytes });
            continue;
        };
        let load = loads.entry(*best).or_default();
        load.replicas += 1;
        load.leaders += usize::from(leads);
        load.taken = load.taken.saturating_add(partition.bytes);
        let replicas = partition.replicas.iter();
        let replicas = replicas.map(|replica| if *replica == broker { *best } else { *replica });
        plan.targets.insert(partition.place.clone(), replicas.collect());
    }
    plan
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
