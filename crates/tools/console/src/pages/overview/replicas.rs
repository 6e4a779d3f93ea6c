//! Sorts the cluster's replicas by broker, for the picture.

use std::collections::BTreeMap;

use admin::topics::PartitionDescription;

use crate::sampler::Snapshot;

/// Above this many replicas, only the faulty ones are squares. A browser lays out 3,000 squares in 0.1 s.
pub(super) const SQUARES_MAX: usize = 3_000;

/// The state of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Leader,
    InSync,
    Behind,
    Offline,
}

impl Kind {
    /// All states, in the legend's order.
    pub(super) const ALL: [Self; 4] = [Self::Leader, Self::InSync, Self::Behind, Self::Offline];

    fn of(partition: &PartitionDescription, broker: i32, is_running: bool) -> Self {
        if !is_running || partition.offline_replicas.contains(&broker) {
            Self::Offline
        } else if partition.leader == Some(broker) {
            Self::Leader
        } else if partition.leader.is_some() && partition.isr.contains(&broker) {
            Self::InSync
        } else {
            Self::Behind
        }
    }

    /// The CSS class, and the words for the legend and the tooltip.
    pub(super) fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Leader => ("lead", "leader"),
            Self::InSync => ("sync", "in sync"),
            Self::Behind => ("late", "out of sync"),
            Self::Offline => ("off", "offline"),
        }
    }
}

/// One replica.
#[derive(Debug)]
pub(super) struct Square<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    /// A number that the replicas of one partition share.
    pub(super) link: usize,
    pub(super) kind: Kind,
    pub(super) is_new_leader: bool,
}

/// The replicas of one broker.
#[derive(Debug, Default)]
pub(super) struct Held<'a> {
    pub(super) squares: Vec<Square<'a>>,
    /// The squares of internal topics. They would outnumber the others in a small cluster, so they are drawn apart.
    pub(super) internal: Vec<Square<'a>>,
    /// The number of all replicas in each state, with or without a square.
    pub(super) counts: BTreeMap<Kind, usize>,
    /// The faulty replicas for which there is no room.
    pub(super) left_out: usize,
}

/// The replicas of all brokers.
#[derive(Debug, Default)]
pub(super) struct Replicas<'a> {
    pub(super) by_broker: BTreeMap<i32, Held<'a>>,
    /// Whether the healthy replicas have no squares.
    pub(super) is_merged: bool,
}

impl<'a> Replicas<'a> {
    /// Sorts the snapshot's replicas.
    pub(super) fn of(snapshot: &'a Snapshot) -> Self {
        let partitions = || {
            snapshot
                .topics()
                .iter()
                .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)))
        };
        let is_merged = partitions().map(|(_, it)| it.replicas.len()).sum::<usize>() > SQUARES_MAX;
        // Faulty squares take a fraction of the room, so that a dead broker's card stays about as high as the others.
        let room = SQUARES_MAX / snapshot.description().nodes.len().max(10);
        let mut by_broker: BTreeMap<i32, Held<'a>> = BTreeMap::new();
        for (link, (topic, partition)) in partitions().enumerate() {
            for id in &partition.replicas {
                let kind = Kind::of(partition, *id, snapshot.is_running(*id));
                let held = by_broker.entry(*id).or_default();
                *held.counts.entry(kind).or_default() += 1;
                if is_merged && kind < Kind::Behind {
                    continue;
                }
                if is_merged && held.squares.len() >= room {
                    held.left_out += 1;
                    continue;
                }
                let squares = if topic.internal && !is_merged {
                    &mut held.internal
                } else {
                    &mut held.squares
                };
                squares.push(Square {
                    topic: &topic.topic,
                    partition: partition.partition,
                    link,
                    kind,
                    is_new_leader: kind == Kind::Leader && snapshot.has_new_leader(&topic.topic, partition.partition),
                });
            }
        }
        Self { by_broker, is_merged }
    }
}

impl Held<'_> {
    /// The number of replicas in this state.
    pub(super) fn count(&self, kind: Kind) -> usize {
        self.counts.get(&kind).copied().unwrap_or(0)
    }
}
