//! Places replicas with the controller's ranking of brokers. This module does no I/O.

use std::collections::BTreeMap;

use metadata::balance::{BrokerSlot, Placer, Spread, scatter};
use types::BrokerId;

use crate::groups::TopicPartition;

/// Places whole topics anew on the brokers in `racks`. Each partition gets the replication factor of its topic's first
/// one. The same arguments give the same result. The error is a replication factor that needs more brokers.
pub fn place_topics(
    current: &BTreeMap<TopicPartition, Vec<i32>>,
    racks: &BTreeMap<i32, Option<String>>,
) -> Result<BTreeMap<TopicPartition, Vec<i32>>, usize> {
    let mut topics: BTreeMap<&str, (usize, Vec<TopicPartition>)> = BTreeMap::new();
    for (place, replicas) in current {
        let (_, places) = topics.entry(&place.0).or_insert((replicas.len(), Vec::new()));
        places.push(place.clone());
    }
    let (mut placer, mut proposed) = (placer(racks, &Spread::default()), BTreeMap::new());
    let mut ties = 0;
    let mut break_tie = || {
        ties += 1;
        scatter(ties)
    };
    for (factor, places) in topics.into_values() {
        if factor > racks.len() {
            return Err(factor);
        }
        let placed = placer.place(&mut Spread::default(), places.len(), factor, &mut break_tie);
        proposed.extend(places.into_iter().zip(placed.iter().map(|replicas| numbers(replicas))));
    }
    Ok(proposed)
}

/// A placer for the live brokers in `racks`, which have the replicas in `present`.
pub(super) fn placer(racks: &BTreeMap<i32, Option<String>>, present: &Spread) -> Placer {
    let slot = |rack: &Option<String>| BrokerSlot {
        rack: rack.clone(),
        ..BrokerSlot::default()
    };
    Placer::new(racks.iter().map(|(id, rack)| (BrokerId(*id), slot(rack))), |id| {
        present.on(id)
    })
}

pub(super) fn broker_ids(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().copied().map(BrokerId).collect()
}

pub(super) fn numbers(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}
