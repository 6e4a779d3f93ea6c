//! Chooses the brokers for the replicas of new partitions.
//!
//! The rules resemble those of Kafka's StripedReplicaPlacer:
//! - A broker never has two replicas of a partition.
//! - The replicas of a partition are in as many racks as possible.
//! - Leaders and replicas are spread evenly over the brokers. Ties are broken at random.
//! - Brokers that are fenced, shutting down or out of disk space get replicas only if there are too few others.
//! - An unreachable broker becomes the leader only if all active brokers are unreachable.

use std::collections::BTreeMap;

use thiserror::Error;
use types::BrokerId;

use crate::image::MetadataImage;

/// Why partitions can't be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PlacementError {
    /// A replication factor below one.
    #[error("replication factor must be larger than 0")]
    NotPositive,
    /// The replication factor is higher than the number of registered brokers.
    #[error("unable to replicate the partition {wanted} time(s): the cluster has {registered} broker(s)")]
    TooFewBrokers {
        /// The replication factor.
        wanted: usize,
        /// The number of registered brokers.
        registered: usize,
    },
    /// No broker is active, so none could lead.
    #[error("all brokers are currently fenced or shutting down")]
    NoActiveBroker,
}

#[derive(Debug)]
struct Candidate<'a> {
    id: BrokerId,
    rack: Option<&'a str>,
    active: bool,
    full: bool,
    unreachable: bool,
    leads: u32,
    holds: u32,
}

/// Chooses the replicas of `partitions` new partitions. Each replica list starts with the leader.
///
/// # Errors
/// There are fewer brokers than replicas, or none is active.
pub fn place(
    image: &MetadataImage,
    partitions: usize,
    replication_factor: usize,
    random: &mut dyn FnMut() -> u64,
) -> Result<Vec<Vec<BrokerId>>, PlacementError> {
    let mut candidates: Vec<Candidate<'_>> = image
        .brokers()
        .map(|broker| Candidate {
            id: broker.id,
            rack: broker.rack.as_deref(),
            active: broker.is_active(),
            full: image.is_broker_full(broker.id),
            unreachable: broker.unreachable,
            leads: 0,
            holds: 0,
        })
        .collect();
    if replication_factor == 0 {
        return Err(PlacementError::NotPositive);
    }
    if replication_factor > candidates.len() {
        return Err(PlacementError::TooFewBrokers {
            wanted: replication_factor,
            registered: candidates.len(),
        });
    }
    if !candidates.iter().any(|candidate| candidate.active) {
        return Err(PlacementError::NoActiveBroker);
    }
    Ok((0..partitions)
        .map(|_| place_one(&mut candidates, replication_factor, random))
        .collect())
}

fn place_one(
    candidates: &mut [Candidate<'_>],
    replication_factor: usize,
    random: &mut dyn FnMut() -> u64,
) -> Vec<BrokerId> {
    let mut replicas = Vec::with_capacity(replication_factor);
    let mut racks: BTreeMap<Option<&str>, u32> = BTreeMap::new();
    while replicas.len() < replication_factor {
        let leads = replicas.is_empty();
        // The best broker is chosen by these criteria, in order:
        // 1. The broker is active.
        // 2. It is reachable (only when choosing the leader).
        // 3. It has free disk space.
        // 4. Its rack has the fewest replicas of this partition.
        // 5. It leads the fewest partitions (only when choosing the leader).
        // 6. It has the fewest replicas.
        // 7. A random number breaks ties.
        let best = candidates
            .iter_mut()
            .filter(|candidate| !replicas.contains(&candidate.id))
            .map(|candidate| {
                let rack = racks.get(&candidate.rack).copied().unwrap_or(0);
                let leaderships = if leads { candidate.leads } else { 0 };
                let unfit = (!candidate.active, leads && candidate.unreachable, candidate.full);
                ((unfit, rack, leaderships, candidate.holds, random()), candidate)
            })
            .min_by_key(|(rank, _)| *rank);
        let Some((_, candidate)) = best else { break };
        candidate.holds += 1;
        candidate.leads += u32::from(leads);
        *racks.entry(candidate.rack).or_default() += 1;
        replicas.push(candidate.id);
    }
    replicas
}
