//! Names the nodes whose wall clocks differ.

use std::collections::BTreeMap;

use metadata::proto::{Finding, FindingKind};

use super::care::{Care, CareKind};

/// The problems with clocks, from the findings of all brokers. Each broker reports every node's clock.
pub(super) fn care_for_clocks<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<Care> {
    let (mut differing, mut care) = (BTreeMap::new(), Vec::new());
    for finding in findings {
        let node = finding.clock_node_id;
        if finding.kind() == FindingKind::ClockDiffers {
            differing.insert(node, finding.clock_ahead_ms);
        } else if finding.kind() == FindingKind::ClockUncompared {
            care.push(Care {
                kind: CareKind::ClockUncompared,
                problem: format!("node {node} has compared its clock with no other node's: it deletes nothing by age"),
                next: "start another node, or unregister the brokers that are gone for good".to_owned(),
            });
        }
    }
    care.extend(differing.into_iter().map(|(node, ahead_ms)| Care {
        kind: CareKind::ClockDiffers,
        problem: format!(
            "the clock of node {node} is {} {} the other nodes' clocks",
            span(ahead_ms.unsigned_abs()),
            if ahead_ms > 0 { "ahead of" } else { "behind" }
        ),
        next: format!("check the time synchronisation on the machine of node {node}; the node needs no restart"),
    }));
    care
}

fn span(ms: u64) -> String {
    let mut units = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min")].into_iter();
    let (unit_ms, name) = units.find(|(unit_ms, _)| ms >= 2 * unit_ms).unwrap_or((1_000, "s"));
    format!("{} {name}", (ms + unit_ms / 2) / unit_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_wrong_clock_is_named_once() {
        let findings =
            [(2, 691_199_990), (3, -4_000), (2, 691_199_998)].map(|(clock_node_id, clock_ahead_ms)| Finding {
                kind: FindingKind::ClockDiffers.into(),
                clock_node_id,
                clock_ahead_ms,
                ..Finding::default()
            });
        let problems: Vec<_> = care_for_clocks(findings.iter())
            .into_iter()
            .map(|care| care.problem)
            .collect();
        assert_eq!(
            problems,
            [
                "the clock of node 2 is 8 days ahead of the other nodes' clocks",
                "the clock of node 3 is 4 s behind the other nodes' clocks"
            ]
        );
    }
}
