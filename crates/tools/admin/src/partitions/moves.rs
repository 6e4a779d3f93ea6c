//! Reassigns partitions and waits until the reassignments finish. Only a few partitions move at a time, to leave enough
//! bandwidth for clients.
//!
//! REASSIGN-1: a partition counts as moved only when fresh metadata shows its target replicas. A partition's absence
//! from ListPartitionReassignments proves nothing, because its reassignment may have been cancelled or replaced, or its
//! topic deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use tokio::time::Instant;
use wire::messages::AlterPartitionReassignmentsRequest;

use super::last_copies;
use super::reassignments::{alter_reassignments, list_reassignments};
use super::replicas_of;
use crate::brokers::{Brokers, metadata_request};
use crate::connection::Connection;
use crate::groups::TopicPartition;
use crate::notices::Gauge;
use crate::words::join_ids;

/// The pause between two checks of the running reassignments.
const PAUSE: Duration = Duration::from_millis(200);
/// How long to wait for metadata to show the target replicas after a reassignment has ended. A broker's metadata may
/// lag behind the controller's.
const SETTLED_WITHIN: Duration = Duration::from_secs(10);
/// The first version of AlterPartitionReassignments that can forbid a change of the replication factor (KIP-860).
const VERSION_WITH_FACTOR: i16 = 1;

/// The target replicas of the partitions to reassign, with the limits on concurrency and waiting time.
#[derive(Debug)]
pub struct Moves<'a> {
    /// The new replicas of each partition.
    pub targets: &'a BTreeMap<TopicPartition, Vec<i32>>,
    /// Partitions that are already being reassigned to their target replicas. They need no new request.
    pub begun: BTreeSet<TopicPartition>,
    /// The maximum number of reassignments that run at the same time.
    pub at_once: usize,
    /// Whether a reassignment may change the replication factor. Controllers without KIP-860 always allow it.
    pub factor_may_change: bool,
    /// When to stop waiting. With `None`, the wait lasts until all reassignments have ended.
    pub deadline: Option<Instant>,
}

/// The outcome of the reassignments, by partition.
#[derive(Debug, Default)]
pub struct Moved {
    /// Partitions that now have their target replicas.
    pub done: BTreeSet<TopicPartition>,
    /// Reassignments that the controller refused.
    pub refused: BTreeMap<TopicPartition, Error>,
    /// Partitions whose reassignment ended without reaching the target.
    pub missed: BTreeMap<TopicPartition, Error>,
    /// Partitions that hadn't finished, or hadn't started, at the deadline.
    pub remaining: BTreeSet<TopicPartition>,
}

/// Starts the reassignments and waits until they finish or the deadline passes. Running reassignments continue after
/// the deadline.
pub async fn carry_out(
    connection: &Connection,
    brokers: &mut Brokers,
    moves: Moves<'_>,
    progress: &mut dyn Gauge,
) -> Result<Moved> {
    let targets = moves.targets;
    progress.start();
    let mut refused = last_copies::refusals(connection, targets).await.unwrap_or_default();
    refused.retain(|place, _| !moves.begun.contains(place));
    let mut waiting: Vec<&TopicPartition> = targets
        .keys()
        .rev()
        .filter(|place| !moves.begun.contains(*place) && !refused.contains_key(*place))
        .collect();
    let mut under_way = UnderWay::new(targets, moves.begun);
    let mut factor_may_change = moves.factor_may_change;
    if !factor_may_change && !waiting.is_empty() {
        let version = brokers.version_of_any::<AlterPartitionReassignmentsRequest>().await?;
        factor_may_change = version.is_none_or(|version| version < VERSION_WITH_FACTOR);
    }
    loop {
        let room = moves.at_once.saturating_sub(under_way.moving.len()).min(waiting.len());
        let next: BTreeMap<TopicPartition, Option<Vec<i32>>> = waiting
            .split_off(waiting.len() - room)
            .into_iter()
            .map(|place| (place.clone(), targets.get(place).cloned()))
            .collect();
        if !next.is_empty() {
            let answers = alter_reassignments(brokers, &next, factor_may_change).await?;
            let begun = next.into_keys().filter(|place| !answers.contains_key(place));
            under_way.moving.extend(begun);
            refused.extend(answers);
        }
        let listed = list_reassignments(brokers, Some(&under_way.places())).await?;
        under_way.on_listed(listed.iter().map(|one| one.place()).collect(), Instant::now());
        if !under_way.settling.is_empty() {
            let found = replicas_now(connection, under_way.settling.keys()).await?;
            under_way.on_metadata(&found, Instant::now());
        }
        if under_way.is_empty() && waiting.is_empty() {
            break;
        }
        let done = under_way.done.len() + refused.len();
        progress.advance(done as f64 / targets.len() as f64, done as u64, &|_| {
            format!("{done} of {} partitions have moved", targets.len())
        });
        if moves.deadline.is_some_and(|deadline| Instant::now() > deadline) {
            break;
        }
        if !under_way.is_empty() {
            tokio::time::sleep(PAUSE).await;
        }
    }
    progress.finish();
    let mut remaining: BTreeSet<TopicPartition> = under_way.places().into_iter().collect();
    remaining.extend(waiting.into_iter().cloned());
    Ok(Moved {
        done: under_way.done,
        refused,
        missed: under_way.missed,
        remaining,
    })
}

/// Tracks running reassignments without any I/O. The caller passes in the results of ListPartitionReassignments and
/// Metadata requests.
#[derive(Debug)]
struct UnderWay<'a> {
    targets: &'a BTreeMap<TopicPartition, Vec<i32>>,
    moving: BTreeSet<TopicPartition>,
    /// Partitions whose reassignment has ended, but whose metadata doesn't show the target replicas yet. The value is
    /// the time when the end was noticed.
    settling: BTreeMap<TopicPartition, Instant>,
    done: BTreeSet<TopicPartition>,
    missed: BTreeMap<TopicPartition, Error>,
}

impl<'a> UnderWay<'a> {
    fn new(targets: &'a BTreeMap<TopicPartition, Vec<i32>>, begun: BTreeSet<TopicPartition>) -> Self {
        Self {
            targets,
            moving: begun,
            settling: BTreeMap::new(),
            done: BTreeSet::new(),
            missed: BTreeMap::new(),
        }
    }

    fn is_empty(&self) -> bool {
        self.moving.is_empty() && self.settling.is_empty()
    }

    fn places(&self) -> Vec<TopicPartition> {
        self.moving.iter().chain(self.settling.keys()).cloned().collect()
    }

    /// Handles a ListPartitionReassignments result. A reassignment that is no longer listed has ended.
    fn on_listed(&mut self, listed: BTreeSet<TopicPartition>, now: Instant) {
        self.settling.retain(|place, _| !listed.contains(place));
        for place in self.moving.difference(&listed) {
            self.settling.entry(place.clone()).or_insert(now);
        }
        self.moving = listed;
    }

    /// Compares the replicas of ended reassignments with their targets.
    fn on_metadata(&mut self, found: &BTreeMap<TopicPartition, Vec<i32>>, now: Instant) {
        for (place, since) in std::mem::take(&mut self.settling) {
            let target = self.targets.get(&place).map(Vec::as_slice).unwrap_or_default();
            let replicas = found.get(&place);
            if replicas.is_some_and(|replicas| replicas == target) {
                self.done.insert(place);
            } else if now.saturating_duration_since(since) < SETTLED_WITHIN {
                self.settling.insert(place, since);
            } else {
                let (topic, index) = &place;
                let error = match replicas {
                    None => anyhow!("{topic}-{index} was deleted"),
                    Some(replicas) => anyhow!(
                        "{topic}-{index} isn't moving, but its replicas are {} instead of {}: its reassignment may have \
                         been cancelled or replaced",
                        join_ids(replicas),
                        join_ids(target)
                    ),
                };
                self.missed.insert(place, error);
            }
        }
    }
}

/// The current replicas of all partitions of these topics, from any broker.
async fn replicas_now(
    connection: &Connection,
    places: impl Iterator<Item = &TopicPartition>,
) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
    let topics: BTreeSet<&str> = places.map(|place| place.0.as_str()).collect();
    let request = metadata_request(Some(&Vec::from_iter(topics)));
    Ok(replicas_of(&connection.call(&request).await?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(index: i32) -> TopicPartition {
        ("t".to_owned(), index)
    }

    #[test]
    fn a_move_that_has_left_the_list_is_done_when_the_replicas_are_the_target() {
        let targets: BTreeMap<_, _> = (0..4).map(|index| (place(index), vec![4, 2, 3])).collect();
        let mut under_way = UnderWay::new(&targets, targets.keys().cloned().collect());
        let start = Instant::now();
        under_way.on_listed(BTreeSet::from([place(3)]), start);
        assert_eq!(under_way.moving, BTreeSet::from([place(3)]));
        // The broker returns stale metadata for partition 1, and none for partition 2.
        let mut found = BTreeMap::from([(place(0), vec![4, 2, 3]), (place(1), vec![4, 2, 3, 1])]);
        under_way.on_metadata(&found, start);
        assert_eq!(under_way.done, BTreeSet::from([place(0)]));
        assert!(under_way.missed.is_empty());
        assert_eq!(under_way.places(), [place(3), place(1), place(2)]);
        found.insert(place(1), vec![4, 2, 3]);
        under_way.on_listed(BTreeSet::from([place(3)]), start);
        under_way.on_metadata(&found, start);
        assert!(under_way.done.contains(&place(1)));
        // The reassignment of partition 3 is cancelled, and partition 2 is deleted.
        let later = start + SETTLED_WITHIN;
        under_way.on_listed(BTreeSet::new(), start);
        found.insert(place(3), vec![1, 2, 3]);
        under_way.on_metadata(&found, later);
        assert!(under_way.is_empty());
        assert_eq!(under_way.done.len(), 2);
        assert_eq!(under_way.missed[&place(2)].to_string(), "t-2 was deleted");
        let error = under_way.missed[&place(3)].to_string();
        assert!(error.contains("its replicas are 1,2,3 instead of 4,2,3"), "{error}");
    }

    #[test]
    fn a_partition_that_moves_again_is_waited_for_again() {
        let targets = BTreeMap::from([(place(0), vec![4])]);
        let mut under_way = UnderWay::new(&targets, BTreeSet::from([place(0)]));
        let start = Instant::now();
        under_way.on_listed(BTreeSet::new(), start);
        under_way.on_listed(BTreeSet::from([place(0)]), start);
        assert!(under_way.settling.is_empty());
        under_way.on_listed(BTreeSet::new(), start + SETTLED_WITHIN);
        under_way.on_metadata(&BTreeMap::new(), start + SETTLED_WITHIN);
        assert_eq!(under_way.places(), [place(0)]);
    }
}
