//! Plans a topic's new replication factor. This module does no I/O.
//!
//! Replicas stay where they are, and keep their order. The controller's ranking chooses the brokers.
//! Replicas that are out of sync are removed first, and the leader's never.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};
use metadata::balance::Spread;

use super::placement::{broker_ids, numbers, placer};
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
    let mut placer = placer(racks, &Spread::of(placed.values().map(|replicas| broker_ids(replicas))));
    let mut spread = Spread::of(topic.partitions.iter().map(|one| broker_ids(&one.replicas)));
    let mut targets = BTreeMap::new();
    for partition in topic.partitions.iter().filter(|one| one.replicas.len() != factor) {
        let name = format!("{}-{}", topic.topic, partition.partition);
        let Some(leader) = partition.leader else {
            bail!("{name} has no leader: start its replicas, then change the replication factor");
        };
        let mut replicas = broker_ids(&partition.replicas);
        for position in replicas.len()..factor {
            let alive = racks.len();
            let added = placer.add_replica(&mut spread, &mut replicas, position);
            added.with_context(|| {
                format!("replication factor {factor} needs {factor} brokers, and {alive} are alive")
            })?;
        }
        while replicas.len() > factor {
            let followers = replicas.iter().copied().filter(|id| id.0 != leader);
            let (in_sync, lagging): (Vec<_>, Vec<_>) = followers.partition(|id| partition.isr.contains(&id.0));
            let candidates = if lagging.is_empty() { in_sync } else { lagging };
            let removed = placer.remove_replica(&mut spread, &mut replicas, &candidates);
            removed.with_context(|| format!("{name} needs at least one replica"))?;
        }
        targets.insert((topic.topic.clone(), partition.partition), numbers(&replicas));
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
