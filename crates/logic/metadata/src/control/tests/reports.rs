//! Tests of the reports of changed leaders and ISRs, which the active controller logs.

use super::cluster::Cluster;
use crate::control::ChangeKind;

/// The reports since the last call, one line each.
fn take_lines(cluster: &mut Cluster) -> Vec<String> {
    let reports = cluster.reports.drain(..);
    reports
        .map(|report| format!("{:?} ({}) {}", report.kind, report.reason, report.first.join("; ")))
        .collect()
}

#[test]
fn a_report_has_the_old_and_new_values_and_the_reason() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let (a, _) = (cluster.topic("a", &[1, 2]), cluster.topic("b", &[2, 1]));
    assert_eq!(take_lines(&mut cluster), [""; 0]);
    cluster.fence(1);
    assert_eq!(
        take_lines(&mut cluster),
        [
            "LeaderElected (broker 1 was fenced) a-0: leader 1 -> 2, ISR [1,2] -> [2]",
            "IsrShrank (broker 1 was fenced) b-0: leader 2, ISR [2,1] -> [2]",
        ]
    );
    cluster.start(1, false);
    cluster.propose(a, &[1, 2]);
    assert_eq!(
        take_lines(&mut cluster),
        ["IsrExpanded (a follower has caught up with broker 2) a-0: leader 2, ISR [2] -> [1,2]"]
    );
}

#[test]
fn a_lost_leader_and_an_unclean_election_have_reports_of_their_own() {
    let mut cluster = Cluster::with_brokers(2, 1);
    cluster.topic("t", &[1, 2]);
    cluster.fence(2);
    take_lines(&mut cluster);
    cluster.fence(1);
    cluster.start(2, false);
    cluster.elect("t", true);
    assert_eq!(
        take_lines(&mut cluster),
        [
            "LeaderLost (broker 1 was fenced) t-0: leader 1 -> none, ISR [1]",
            "UncleanElection (a client has requested an election) t-0: leader none -> 2, ISR [1] -> [2]",
        ]
    );
    // The new leader dies before it has recovered.
    cluster.fence(2);
    cluster.start(1, false);
    cluster.elect("t", true);
    assert_eq!(cluster.reports.last().unwrap().kind, ChangeKind::UncleanElection);
}

#[test]
fn many_changes_are_one_report_with_a_count() {
    let mut cluster = Cluster::with_brokers(2, 1);
    for number in 0..9 {
        cluster.topic(&format!("t{number}"), &[1, 2]);
    }
    cluster.fence(1);
    let sizes = cluster
        .reports
        .iter()
        .map(|report| (report.partitions, report.first.len()));
    assert_eq!(sizes.collect::<Vec<_>>(), [(9, 5)]);
}
