//! Plans a topic's new replication factor. This module does no I/O.
//!
//! Replicas stay where they are, and keep their order. A new replica goes to a rack without one, then to the broker
//! with the fewest replicas. Replicas that are out of sync are removed first, and the leader's never.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};

use crate::groups::TopicPartition;
use crate::topics::TopicDescription;

/// The new replicas of each partition that doesn't have `factor` replicas. `racks` has the live brokers, and `placed`
/// the replicas of all partitions of the cluster.
pub fn plan_replication_factor(
    topic: &TopicDescription,
    factor: usize,
    racks: &BTreeMap<i32, Option<String>>,
    placed: &BTreeMap<TopicPartition, Vec<i32>>,
) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
    let mut loads: BTreeMap<i32, usize> = BTreeMap::new();
    for broker in placed.values().flatten() {
        *loads.entry(*broker).or_default() += 1;
    }
    let rack = |broker: i32| racks.get(&broker).and_then(Option::as_deref);
    let shares_rack = |broker: i32, replicas: &[i32]| {
        let mut others = replicas.iter().filter(|other| **other != broker);
        rack(broker).is_some() && others.any(|other| rack(*other) == rack(broker))
    };
    let mut targets = BTreeMap::new();
    for partition in topic.partitions.iter().filter(|one| one.replicas.len() != factor) {
        let name = format!("{}-{}", topic.topic, partition.partition);
        let Some(leader) = partition.leader else {
            bail!("{name} has no leader: start its replicas, then change the replication factor");
        };
        let mut replicas = partition.replicas.clone();
        while replicas.len() < factor {
            let free = racks.keys().copied().filter(|broker| !replicas.contains(broker));
            let best = free.min_by_key(|broker| (shares_rack(*broker, &replicas), loads.get(broker).copied()));
            let best = best.with_context(|| {
                format!(
                    "replication factor {factor} needs {factor} brokers, and {} are alive",
                    racks.len()
                )
            })?;
            *loads.entry(best).or_default() += 1;
            replicas.push(best);
        }
        while replicas.len() > factor {
            let followers = replicas.iter().copied().filter(|broker| *broker != leader);
            let worst = followers.max_by_key(|broker| {
                let is_preferred = replicas.first() == Some(broker);
                let load = loads.get(broker).copied();
                (
                    !partition.isr.contains(broker),
                    !is_preferred,
                    shares_rack(*broker, &replicas),
                    load,
                )
            });
            let worst = worst.with_context(|| format!("{name} needs at least one replica"))?;
            loads.entry(worst).and_modify(|load| *load = load.saturating_sub(1));
            replicas.retain(|broker| *broker != worst);
        }
        targets.insert((topic.topic.clone(), partition.partition), replicas);
    }
    Ok(targets)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::PartitionDescription;

    /// Each partition has its replicas and its ISR, whose first member leads. Broker 1 has the first rack, and so on.
    fn plan(partitions: &[(&[i32], &[i32])], factor: usize, racks: &[Option<&str>]) -> Result<Vec<Vec<i32>>> {
        let mut topic = TopicDescription::new("t".to_owned(), types::Uuid::nil(), false);
        let mut placed = BTreeMap::new();
        for (partition, (replicas, isr)) in (0..).zip(partitions) {
            placed.insert(("t".to_owned(), partition), replicas.to_vec());
            topic.partitions.push(PartitionDescription {
                partition,
                leader: isr.first().copied(),
                leader_epoch: 0,
                replicas: replicas.to_vec(),
                isr: isr.to_vec(),
                elr: None,
                last_known_elr: None,
                offline_replicas: Vec::new(),
            });
        }
        let racks = (1..).zip(racks.iter().map(|rack| rack.map(str::to_owned))).collect();
        Ok(plan_replication_factor(&topic, factor, &racks, &placed)?
            .into_values()
            .collect())
    }

    #[test]
    fn new_replicas_go_to_other_racks_and_to_the_emptiest_brokers() {
        let racks = [Some("a"), Some("a"), Some("b")];
        assert_eq!(
            plan(&[(&[1], &[1]), (&[3], &[3])], 2, &racks).unwrap(),
            [[1, 3], [3, 2]]
        );
        assert_eq!(
            plan(&[(&[1], &[1]), (&[1], &[1])], 2, &[None; 3]).unwrap(),
            [[1, 2], [1, 3]]
        );
        assert!(plan(&[(&[1, 2], &[1])], 2, &racks).unwrap().is_empty());
    }

    #[test]
    fn a_lower_factor_keeps_the_leader_the_replicas_in_sync_and_the_racks() {
        assert_eq!(plan(&[(&[1, 2, 3], &[3, 2])], 2, &[None; 3]).unwrap(), [[2, 3]]);
        assert_eq!(plan(&[(&[1, 2, 3], &[2, 1, 3])], 1, &[None; 3]).unwrap(), [[2]]);
        let racks = [Some("a"), Some("a"), Some("b")];
        assert_eq!(plan(&[(&[1, 2, 3], &[1, 2, 3])], 2, &racks).unwrap(), [[1, 3]]);
    }

    #[test]
    fn too_few_brokers_and_a_missing_leader_are_refused() {
        let error = plan(&[(&[1], &[1])], 3, &[None; 2]).unwrap_err().to_string();
        assert!(error.contains("needs 3 brokers, and 2 are alive"), "{error}");
        let error = plan(&[(&[1, 2], &[])], 1, &[None; 2]).unwrap_err().to_string();
        assert!(error.contains("t-0 has no leader"), "{error}");
    }
}
