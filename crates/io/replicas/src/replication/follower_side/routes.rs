//! Chooses the replication streams of a follower replica.
//!
//! A stream has one task at each end, so it uses at most one core. The partitions from one leader are therefore spread
//! over several *fetchers*, each with streams and connections of its own. The coordinators' topics have one more
//! fetcher, so that a commit never waits behind megabytes of other records.

use std::collections::HashMap;

use config::FETCHERS_MAX;
use types::{BrokerId, TopicIdPartition};

use crate::internal_topics::is_internal;

/// Without a setting, a broker has one fetcher for this many cores.
const CORES_PER_FETCHER: usize = 4;
/// The limit for all leaders together. In a large cluster, the number of leaders spreads the work.
const ALL_FETCHERS_MAX: usize = 128;
/// The fetcher of the coordinators' topics.
const COORDINATORS_FETCHER: usize = FETCHERS_MAX;

/// Identifies a pair of streams: the tail lane and the catch-up lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Route {
    pub(super) leader: BrokerId,
    /// The index of the replica's log directory. A hanging write delays only that directory's streams.
    pub(super) directory: usize,
    pub(super) fetcher: usize,
}

impl Route {
    /// The first fetcher of the first directory.
    pub(super) fn first(leader: BrokerId) -> Self {
        Self {
            leader,
            directory: 0,
            fetcher: 0,
        }
    }
}

/// The route of each followed partition.
#[derive(Debug, Default)]
pub(super) struct Routes {
    by_partition: HashMap<TopicIdPartition, Route>,
    /// How many partitions were assigned to the fetchers of each leader.
    assigned: HashMap<BrokerId, usize>,
    /// The number of fetchers for each leader.
    fetchers: usize,
}

impl Routes {
    /// Sets `num.replica.fetchers`, for the partitions that get a new leader from now on.
    pub(super) fn configure(&mut self, fetchers: usize, cores: usize, brokers: usize) {
        let wanted = fetchers.max(cores / CORES_PER_FETCHER);
        self.fetchers = wanted.min(FETCHERS_MAX).min(ALL_FETCHERS_MAX / brokers.max(1));
    }

    /// Returns the partition's new route and its previous one. The partitions of a leader take the fetchers in turn.
    pub(super) fn assign(
        &mut self,
        id: TopicIdPartition,
        topic: &str,
        leader: BrokerId,
        directory: usize,
    ) -> (Route, Option<Route>) {
        let fetcher = match self.by_partition.get(&id) {
            Some(before) if before.leader == leader => before.fetcher,
            _ if is_internal(topic) => COORDINATORS_FETCHER,
            _ => {
                let assigned = self.assigned.entry(leader).or_default();
                *assigned += 1;
                *assigned % self.fetchers.max(1)
            }
        };
        let route = Route {
            leader,
            directory,
            fetcher,
        };
        (route, self.by_partition.insert(id, route))
    }

    pub(super) fn remove(&mut self, id: TopicIdPartition) -> Option<Route> {
        self.by_partition.remove(&id)
    }

    pub(super) fn clear(&mut self) {
        self.by_partition.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use types::{PartitionIndex, TopicId};

    use super::*;

    fn fetcher_of(routes: &mut Routes, partition: i32, topic: &str, leader: i32) -> usize {
        let id = TopicIdPartition {
            topic_id: TopicId::ZERO,
            partition: PartitionIndex(partition),
        };
        routes.assign(id, topic, BrokerId(leader), 0).0.fetcher
    }

    #[test]
    fn each_leader_uses_all_its_fetchers_and_coordinators_have_another() {
        for (setting, cores, brokers, expected) in [
            (1, 2, 3, 1),
            (1, 16, 3, 4),
            (6, 16, 3, 6),
            (99, 2, 3, 16),
            (1, 64, 64, 2),
            (8, 64, 300, 1),
        ] {
            let mut routes = Routes::default();
            routes.configure(setting, cores, brokers);
            let all: Vec<_> = (0..64)
                .map(|at| fetcher_of(&mut routes, at, "orders", at % 2))
                .collect();
            let of_one_leader: BTreeSet<_> = all.iter().step_by(2).collect();
            assert_eq!(of_one_leader.len(), expected, "{setting} {cores} {brokers}");
            assert!(!all.contains(&fetcher_of(&mut routes, 64, "__transaction_state", 0)));
        }
    }

    #[test]
    fn a_partition_keeps_its_fetcher_until_its_leader_changes() {
        let mut routes = Routes::default();
        routes.configure(4, 1, 3);
        let first = fetcher_of(&mut routes, 0, "orders", 1);
        routes.configure(1, 1, 3);
        assert_eq!(fetcher_of(&mut routes, 0, "orders", 1), first);
        assert_ne!(fetcher_of(&mut routes, 0, "orders", 2), first);
    }
}
