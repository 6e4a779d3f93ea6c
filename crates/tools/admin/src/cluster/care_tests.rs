use super::*;
use crate::cluster::View;
use crate::cluster::description::{LogDirHealth, NodeDescription};
use crate::quorum::QuorumDescription;

/// Three healthy brokers, which are also the voters.
fn whole() -> ClusterDescription {
    let nodes = (1..=3).map(|id| NodeDescription {
        id,
        address: Some(format!("h{id}:9092")),
        fenced: Some(false),
        ..NodeDescription::default()
    });
    ClusterDescription {
        nodes: nodes.collect(),
        quorum: led((1..=3).map(|id| voter(id, Some(20), Some(20)))),
        ..ClusterDescription::default()
    }
}

fn led(voters: impl IntoIterator<Item = QuorumReplica>) -> QuorumState {
    QuorumState::Led {
        voters: voters.into_iter().collect(),
        observers: Vec::new(),
    }
}

fn voter(node: i32, heard: Option<i64>, caught_up: Option<i64>) -> QuorumReplica {
    QuorumReplica {
        node,
        role: if node == 1 {
            QuorumRole::Leader
        } else {
            QuorumRole::Voter
        },
        directory_id: None,
        address: None,
        log_end_offset: 23,
        lag: Some(5),
        last_fetch_ms_ago: heard,
        last_caught_up_ms_ago: caught_up,
    }
}

fn kinds(cluster: &ClusterDescription) -> Vec<CareKind> {
    needs_care(cluster).iter().map(|care| care.kind).collect()
}

/// Asserts that the cluster has exactly one problem, and returns that problem.
fn only(cluster: &ClusterDescription) -> Care {
    let mut care = needs_care(cluster);
    assert_eq!(care.len(), 1, "{care:?}");
    care.remove(0)
}

#[test]
fn a_healthy_cluster_has_no_problem_even_while_partitions_move() {
    let mut cluster = whole();
    cluster.partitions.moving = vec!["orders-0".to_owned()];
    assert_eq!(kinds(&cluster), []);
}

#[test]
fn partitions_under_min_isr_come_first_and_name_the_node_to_start() {
    let mut cluster = whole();
    cluster.nodes[2].fenced = Some(true);
    cluster.partitions.under_min_isr = vec!["orders-0".to_owned()];
    cluster.partitions.under_replicated = vec!["orders-0".to_owned(), "orders-1".to_owned()];
    cluster.partitions.lagging_nodes = BTreeSet::from([3]);
    let care = needs_care(&cluster);
    assert_eq!(
        care[0],
        Care {
            kind: CareKind::PartitionsUnderMinIsr,
            problem: "1 partition (orders-0) under min.insync.replicas: writes with acks=all are refused".to_owned(),
            next: "start node 3; `klamm topic describe --under-replicated` shows which replicas are out of sync"
                .to_owned(),
        }
    );
    assert_eq!(care[1].kind, CareKind::BrokerDown);
    assert_eq!(care[2].problem, "1 partition (orders-1) with replicas out of sync");
}

#[test]
fn a_failed_login_between_nodes_is_named() {
    let mut cluster = whole();
    cluster.nodes[1].failed_logins = vec!["h1:9092: invalid credentials".to_owned()];
    assert_eq!(
        only(&cluster).problem,
        "node 2 fails to log in to other nodes: h1:9092: invalid credentials"
    );
}

#[test]
fn a_drain_is_advised_only_if_the_other_brokers_can_take_the_replicas() {
    let mut cluster = whole();
    cluster.nodes[2].fenced = Some(true);
    cluster.partitions.highest_factors.insert(3, 2);
    assert!(only(&cluster).next.contains("cluster drain 3"));
    cluster.partitions.highest_factors.insert(3, 3);
    assert_eq!(
        only(&cluster).next,
        "start node 3; if it is gone for good, start a new node with node.id=3 and empty disks"
    );
}

#[test]
fn offline_partitions_are_named() {
    let mut cluster = whole();
    cluster.partitions.offline = (0..7).map(|index| format!("t-{index}")).collect();
    assert_eq!(
        only(&cluster).problem,
        "7 partitions (t-0, t-1, t-2, t-3, t-4, …) without a leader: writes and reads fail"
    );
}

#[test]
fn a_broker_may_be_unreachable_for_clients_or_for_other_brokers() {
    let mut cluster = whole();
    cluster.nodes[1].unreachable = Some("Connection refused".to_owned());
    assert_eq!(
        only(&cluster).problem,
        "clients can't reach broker 2 at h2:9092: Connection refused"
    );
    cluster.nodes[1].unreachable = None;
    cluster.nodes[1].unreachable_for_brokers = true;
    assert!(only(&cluster).problem.starts_with("other nodes can't reach broker 2"));
}

#[test]
fn brokers_that_advertise_one_address_are_named_together() {
    let mut cluster = whole();
    cluster.nodes[2].address = Some("h1:9092".to_owned());
    let shared = only(&cluster);
    assert_eq!(shared.kind, CareKind::AddressShared);
    assert_eq!(
        shared.problem,
        "brokers 1,3 advertise one address, h1:9092: clients reach only one of them"
    );
    cluster.nodes[2].fenced = Some(true);
    assert_eq!(only(&cluster).kind, CareKind::BrokerDown);
}

#[test]
fn full_and_failed_log_directories_are_different_problems() {
    let mut cluster = whole();
    let directory = |state| LogDirHealth {
        path: "/data".to_owned(),
        state,
        total_bytes: None,
        stored_bytes: 0,
        usable_bytes: Some(0),
        largest_topic: Some("orders".to_owned()),
    };
    cluster.nodes[0].log_dirs = vec![directory(LogDirState::Online), directory(LogDirState::Full)];
    let full = only(&cluster);
    assert_eq!(full.kind, CareKind::LogDirFull);
    assert!(
        full.next
            .contains("`klamm config alter topic orders --config retention.ms=MS`")
    );
    cluster.nodes[0].log_dirs = vec![directory(LogDirState::Offline)];
    assert_eq!(only(&cluster).kind, CareKind::LogDirOffline);
}

#[test]
fn silent_and_lagging_voters_are_different_problems() {
    let mut cluster = whole();
    let voters = vec![
        voter(1, None, None),
        voter(2, Some(9_000), Some(9_000)),
        voter(3, Some(20), Some(60_000)),
    ];
    cluster.quorum = led(voters);
    let care = needs_care(&cluster);
    assert_eq!(
        care.iter().map(|care| care.kind).collect::<Vec<_>>(),
        [CareKind::VoterSilent, CareKind::VoterBehind]
    );
    assert!(care[0].next.ends_with("`klamm quorum remove 2`"));
    assert!(care[1].problem.contains("behind by 5 entries"));
}

#[test]
fn with_an_even_number_of_voters_a_silent_one_should_be_removed() {
    let mut cluster = whole();
    let voters = |silent: i32| {
        let voter = |id| voter(id, Some(if id == silent { 9_000 } else { 20 }), Some(20));
        led((1..=4).map(voter))
    };
    cluster.quorum = voters(0);
    let even = only(&cluster);
    assert_eq!(
        even.problem,
        "the metadata quorum has 4 voters and survives the loss of 1, no more than with 3 voters"
    );
    assert!(even.next.contains("quorum remove 4`"));
    cluster.quorum = voters(2);
    let care = needs_care(&cluster);
    assert_eq!(care[1].kind, CareKind::VotersEven);
    assert!(care[1].next.contains("quorum remove 2`"));
}

#[test]
fn an_even_number_of_voters_is_completed_by_a_controller_without_a_vote() {
    let mut cluster = whole();
    cluster.quorum = QuorumState::Led {
        voters: (1..=2).map(|id| voter(id, Some(20), Some(20))).collect(),
        observers: vec![3],
    };
    let even = only(&cluster);
    assert!(even.next.ends_with("`klamm quorum add 3`"), "{}", even.next);
}

#[test]
fn running_observers_are_named_if_their_votes_would_help() {
    let with_observers = |silences: [i64; 2]| {
        let voters = (1..=3).map(|id| voter(id, Some(20), Some(20)));
        let observers = (4..).zip(silences).map(|(id, silence)| QuorumReplica {
            role: QuorumRole::Observer,
            address: Some(format!("h{id}:9093")),
            ..voter(id, Some(silence), Some(silence))
        });
        let mut cluster = whole();
        cluster.add_quorum(QuorumDescription {
            leader: Some(1),
            epoch: 1,
            high_watermark: 23,
            replicas: voters.chain(observers).collect(),
            view: View::default(),
        });
        cluster
    };
    let care = only(&with_observers([20, 20]));
    assert_eq!(
        care.problem,
        "controllers 4,5 run without a vote: the metadata quorum survives the loss of 1, not 2"
    );
    assert!(care.next.ends_with("`klamm quorum add 5`"), "{care:?}");
    assert_eq!(kinds(&with_observers([20, 9_000])), []);
}

#[test]
fn a_cut_off_broker_is_not_called_down() {
    let mut cluster = whole();
    cluster.controller = Some(1);
    (cluster.nodes[1].fenced, cluster.nodes[1].cut_off) = (Some(true), true);
    assert_eq!(
        only(&cluster).problem,
        "broker 2 runs, but can't reach the active controller, node 1"
    );
}

#[test]
fn the_quorum_is_not_called_leaderless_while_a_broker_could_not_be_asked() {
    let mut cluster = whole();
    cluster.quorum = QuorumState::Leaderless;
    cluster.nodes[1].unreachable = Some("no answer".to_owned());
    let care = needs_care(&cluster).remove(0);
    assert!(care.problem.contains("broker 2 couldn't be asked: writes"), "{care:?}");
    assert!(care.next.starts_with("check node 2"), "{care:?}");
}

#[test]
fn a_quorum_without_a_leader_is_a_problem_and_an_unknown_one_is_not() {
    let mut cluster = whole();
    cluster.quorum = QuorumState::Leaderless;
    assert!(only(&cluster).next.contains("klamm quorum recover"));
    cluster.quorum = QuorumState::Unknown;
    assert_eq!(kinds(&cluster), []);
}
