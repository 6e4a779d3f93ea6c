//! Turns a broker's findings about followers without progress into problems for `klamm cluster describe`.

use std::collections::BTreeMap;

use metadata::proto::{Finding, FindingKind};

use super::care::{Care, CareKind};

/// The maximum number of replicas to name in one problem.
const NAMED: usize = 5;

/// One problem for each reason why followers on broker `id` make no progress.
pub(super) fn stuck_replicas(id: i32, findings: &[Finding]) -> Vec<Care> {
    let mut by_reason: BTreeMap<&str, Vec<&Finding>> = BTreeMap::new();
    for finding in findings
        .iter()
        .filter(|finding| finding.kind() == FindingKind::ReplicaStuck)
    {
        by_reason.entry(&finding.reason).or_default().push(finding);
    }
    let care = |(reason, stuck): (&str, Vec<&Finding>)| Care {
        kind: CareKind::ReplicaStuck,
        problem: format!("broker {id} makes no progress replicating {}: {reason}", named(&stuck)),
        next: format!(
            "remove the cause, and replication resumes by itself; the logs of node {id} and of the leader have details, \
             and `klamm cluster reassign TOPIC/PARTITION=BROKERS` moves a replica to another broker"
        ),
    };
    by_reason.into_iter().map(care).collect()
}

fn named(stuck: &[&Finding]) -> String {
    let name = |finding: &&Finding| {
        format!(
            "{}-{} (at offset {})",
            finding.topic, finding.partition, finding.start_offset
        )
    };
    let names = stuck.iter().take(NAMED).map(name).collect::<Vec<_>>().join(", ");
    match stuck.len().saturating_sub(NAMED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_with_the_same_reason_are_one_problem() {
        let finding = |partition, reason: &str| Finding {
            kind: FindingKind::ReplicaStuck.into(),
            topic: "t".to_owned(),
            partition,
            start_offset: 150,
            reason: reason.to_owned(),
            ..Finding::default()
        };
        let mut findings: Vec<Finding> = (1..8).map(|at| finding(at, "the log directory is full")).collect();
        findings.push(finding(0, "the leader sends no records"));
        let [silent, full] = &stuck_replicas(3, &findings)[..] else {
            panic!("two problems");
        };
        assert_eq!(
            silent.problem,
            "broker 3 makes no progress replicating t-0 (at offset 150): the leader sends no records"
        );
        assert!(
            full.problem
                .ends_with("t-5 (at offset 150) and 2 more: the log directory is full")
        );
    }
}
