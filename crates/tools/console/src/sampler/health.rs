//! Puts the parts of a snapshot together to the description that `klamm cluster describe` shows.

use std::collections::BTreeMap;

use admin::cluster::{ClusterDescription, NodeDescription, PartitionHealth, QuorumState, needs_care};

use super::snapshot::Snapshot;
use super::topology::Broker;

/// The description from the parts that are at hand.
pub(super) fn describe(snapshot: &Snapshot) -> ClusterDescription {
    let (no_min_isrs, no_moves) = (BTreeMap::new(), BTreeMap::new());
    let min_isrs = snapshot.min_isrs().and_then(Result::ok).unwrap_or(&no_min_isrs);
    let moves = snapshot.moves().and_then(Result::ok).unwrap_or(&no_moves);
    let mut description = ClusterDescription {
        cluster_id: snapshot.topology.cluster_id.clone().unwrap_or_default(),
        nodes: brokers(snapshot),
        partitions: PartitionHealth::of(snapshot.topics(), min_isrs, moves),
        ..ClusterDescription::default()
    };
    description.add_shared_racks(snapshot.topics(), moves);
    if let Some(Ok(quorum)) = snapshot.quorum() {
        description.add_quorum(quorum.clone());
    } else if snapshot.control.as_ref().is_some_and(|control| control.is_leaderless) {
        description.quorum = QuorumState::Leaderless;
    }
    description.needs_care = needs_care(&description);
    if let Some(Ok(more)) = &snapshot.more_care {
        description.needs_care.extend(more.iter().cloned());
    }
    for (id, disks) in snapshot.disks.iter().flat_map(|disks| &disks.brokers) {
        if let Some(problem) = &disks.problem {
            description.check.miss(format!("the disks of broker {id}"), problem);
        }
    }
    description
}

impl Snapshot {
    /// The servers for suggested commands. A running broker stands in if all bootstrap servers are brokers that are down.
    pub(crate) fn servers(&self, nodes: &[NodeDescription]) -> String {
        let down = || nodes.iter().filter(|node| node.fenced == Some(true));
        let is_down = |server: &str| down().any(|node| node.address.as_deref() == Some(server));
        let stand_in = self
            .brokers()
            .first()
            .filter(|_| self.bootstrap.split(',').all(is_down));
        stand_in.map_or_else(|| self.bootstrap.clone(), Broker::address)
    }
}

/// The brokers that run, are registered or hold a replica. The topology decides which run, because it is newest.
fn brokers(snapshot: &Snapshot) -> Vec<NodeDescription> {
    let registered = snapshot.control.iter().flat_map(|control| &control.brokers);
    let mut nodes: BTreeMap<i32, NodeDescription> = registered.map(|node| (node.id, node.clone())).collect();
    for id in snapshot.topology.loads.keys() {
        nodes.entry(*id).or_default();
    }
    for broker in snapshot.brokers() {
        let disks = snapshot.disks.as_ref().and_then(|disks| disks.brokers.get(&broker.id));
        let node = nodes.entry(broker.id).or_default();
        *node = NodeDescription {
            address: Some(broker.address()),
            rack: broker.rack.clone(),
            cut_off: node.cut_off,
            unreachable_for_brokers: node.unreachable_for_brokers,
            ..disks.map(|disks| disks.node.clone()).unwrap_or_default()
        };
    }
    let brokers = nodes.into_iter().map(|(id, node)| NodeDescription {
        id,
        roles: vec!["broker"],
        fenced: Some(!snapshot.topology.has_broker(id)),
        ..node
    });
    brokers.collect()
}

#[cfg(test)]
mod tests {
    use admin::cluster::CareKind;

    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    #[test]
    fn commands_name_a_running_broker_if_the_bootstrap_server_is_down() {
        let node = |fenced| NodeDescription {
            address: Some("h1:9092".to_owned()),
            fenced: Some(fenced),
            ..NodeDescription::default()
        };
        let snapshot = snapshot(&[2], Vec::new());
        assert_eq!(
            [false, true].map(|is_down| snapshot.servers(&[node(is_down)])),
            ["h1:9092", "h2:9092"]
        );
    }

    #[test]
    fn a_broker_that_only_its_replicas_name_is_down() {
        let snapshot = snapshot(&[1], vec![topic("t", &[(1, &[2, 1], &[1])])]);
        let description = snapshot.description();
        let nodes: Vec<_> = description.nodes.iter().map(|node| (node.id, node.fenced)).collect();
        assert_eq!(nodes, [(1, Some(false)), (2, Some(true))]);
        let kinds: Vec<_> = description.needs_care.iter().map(|care| care.kind).collect();
        assert_eq!(kinds, [CareKind::BrokerDown, CareKind::PartitionsUnderReplicated]);
    }
}
