//! Turns the nodes' findings about the network between them into problems for `klamm cluster describe`.

use std::collections::BTreeMap;

use metadata::proto::FindingKind;

use super::care::{Care, CareKind};
use super::description::NodeDescription;

/// One problem for each slow node, and for each port that other nodes can't reach. Most brokers report the same ones.
pub(super) fn care_for_paths(nodes: &[NodeDescription]) -> Vec<Care> {
    let findings = nodes.iter().flat_map(|node| &node.findings);
    let by_subject = BTreeMap::from_iter(findings.filter_map(|finding| {
        let (kind, next) = match finding.kind() {
            FindingKind::PathBroken => (
                CareKind::PathBroken,
                "check the firewalls, routes, names and MTU between these hosts; the node gets its roles back by itself",
            ),
            FindingKind::NodeSlow => (
                CareKind::NodeSlow,
                "check the network and the load of its host; if it is this far away on purpose, raise \
                 klamm.slow.round.trip.ms on the controllers",
            ),
            _ => return None,
        };
        let (problem, next) = (finding.reason.clone(), next.to_owned());
        Some((&finding.path, Care { kind, problem, next }))
    }));
    by_subject.into_values().collect()
}

#[cfg(test)]
mod tests {
    use metadata::proto::Finding;

    use super::*;

    #[test]
    fn a_trouble_that_several_brokers_report_is_named_once() {
        let finding = |kind: FindingKind, path: &str| Finding {
            kind: kind.into(),
            path: path.to_owned(),
            ..Finding::default()
        };
        let node = NodeDescription {
            findings: vec![
                finding(FindingKind::NodeSlow, "node 1"),
                finding(FindingKind::PathBroken, "the broker port of node 2"),
                finding(FindingKind::ReplicaStuck, "t-0"),
            ],
            ..NodeDescription::default()
        };
        let kinds = care_for_paths(&[node.clone(), node]).into_iter().map(|care| care.kind);
        assert!(kinds.eq([CareKind::NodeSlow, CareKind::PathBroken]));
    }
}
