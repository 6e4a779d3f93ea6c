//! Turns the brokers' findings about share groups into problems for `klamm cluster describe`.

use std::collections::BTreeMap;

use metadata::proto::FindingKind;

use super::care::{Care, CareKind};
use super::description::NodeDescription;
use crate::mirrors::some_names;
use crate::printable::printable;

/// One problem for each group with a window that failing records hold up.
pub(super) fn blocked_queues(nodes: &[NodeDescription]) -> Vec<Care> {
    let mut by_group: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let findings = nodes.iter().flat_map(|node| &node.findings);
    for found in findings.filter(|found| found.kind() == FindingKind::QueueBlocked) {
        let partition = format!("{}-{}", found.topic, found.partition);
        by_group.entry(&found.path).or_default().push(partition);
    }
    let problems = by_group.into_iter().map(|(group, partitions)| Care {
        kind: CareKind::QueueBlocked,
        problem: format!(
            "failing records hold up the window of group {} in {}, which slows or stops the other records there",
            printable(group),
            some_names(&partitions)
        ),
        next: format!(
            "`klamm group describe {}` names the records; fix the worker, let it reject them, or give the group a dead-letter topic",
            types::shell::name(group)
        ),
    });
    problems.collect()
}
