//! Elections after replicas fail and return.

use types::ErrorCode;

use super::cluster::Cluster;
use crate::image::LeaderRecovery;
use crate::levels::Level;
use crate::proto::ConfigResourceType;
use crate::proto::control_request::Request;

/// `comparisons` has the elections of later levels.
fn three_brokers_of_level_5() -> Cluster {
    let mut cluster = Cluster::at(Level::OLDEST, 2);
    (1..=3).for_each(|broker| cluster.start(broker, false));
    cluster
}

#[test]
fn the_last_member_stays_in_the_isr_and_leads_again() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.fence(2);
    cluster.fence(1);
    assert_eq!(cluster.state(id), (-1, vec![1], vec![], vec![]));
    cluster.start(2, false);
    assert_eq!(cluster.state(id).0, -1);
    cluster.start(1, false);
    assert_eq!(cluster.state(id), (1, vec![1], vec![], vec![]));
}

#[test]
fn an_eligible_replica_leads_when_the_isr_is_gone() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(3);
    cluster.fence(2);
    cluster.fence(1);
    assert_eq!(cluster.state(id), (-1, vec![1], vec![2], vec![]));
    cluster.start(3, false);
    assert_eq!(cluster.state(id).0, -1);
    cluster.start(2, false);
    assert_eq!(cluster.state(id), (2, vec![2], vec![1], vec![]));
    assert_eq!(cluster.partition(id).recovery, LeaderRecovery::Recovered);
}

#[test]
fn replicas_lead_in_their_order_of_preference() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[3, 1, 2]);
    cluster.fence(3);
    assert_eq!(cluster.state(id).0, 1);
    cluster.fence(1);
    assert_eq!(cluster.state(id).0, 2);
}

#[test]
fn preferred_leaders_come_back_once_in_sync() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    cluster.fence(1);
    cluster.start(1, false);
    assert_eq!(cluster.rebalance(), 0);
    assert_eq!(cluster.elect("t", false), ErrorCode::PreferredLeaderNotAvailable);
    cluster.propose(id, &[1, 2]);
    assert_eq!(cluster.rebalance(), 1);
    assert_eq!(cluster.state(id).0, 1);
    assert_eq!(cluster.elect("t", false), ErrorCode::ElectionNotNeeded);
    assert_eq!(cluster.elect("nothing", false), ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn an_operator_can_start_an_unclean_election_which_is_marked() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.elect("t", true), ErrorCode::ElectionNotNeeded);
    cluster.fence(2);
    cluster.fence(1);
    assert_eq!(cluster.elect("t", true), ErrorCode::EligibleLeadersNotAvailable);
    cluster.start(2, false);
    assert_eq!(cluster.state(id).0, -1);
    assert_eq!(cluster.elect("t", true), ErrorCode::None);
    assert_eq!(cluster.state(id), (2, vec![2], vec![], vec![]));
    assert_eq!(cluster.partition(id).recovery, LeaderRecovery::Recovering);
    assert_eq!(cluster.propose(id, &[2]).error_code, 0);
    assert_eq!(cluster.partition(id).recovery, LeaderRecovery::Recovered);
}

#[test]
fn below_level_6_an_unclean_election_prefers_the_longest_log_that_is_available() {
    // Broker 1 is gone, broker 2 was eligible, and broker 3 comes first in the assignment.
    for (reports, leader) in [
        (&[(2, 0, 50), (3, 0, 44)][..], 2),
        (&[(2, 0, 0), (3, 0, 44)], 3),
        (&[(2, 1, 40), (3, 0, 44)], 2),
        (&[(2, -1, 68), (3, 0, 44)], 2),
        (&[(2, 0, 44), (3, -1, 68)], 2),
        (&[(1, 0, 99), (2, 0, 50), (3, 0, 44)], 2),
        // A broker of an earlier release doesn't report, and may have the longest log.
        (&[(2, 0, 50)], 3),
        (&[(2, -1, 0)], 3),
        (&[(3, 0, 44)], 3),
        (&[], 3),
    ] {
        let mut cluster = three_brokers_of_level_5();
        let id = cluster.topic("t", &[3, 2, 1]);
        for broker in [3, 2, 1] {
            cluster.fence(broker);
        }
        cluster.start(3, true);
        cluster.start(2, true);
        assert_eq!(cluster.state(id), (-1, vec![1], vec![], vec![2]));
        let log_ends = cluster.log_ends(id, reports);
        assert_eq!(cluster.elect_with("t", true, log_ends), ErrorCode::None);
        assert_eq!(cluster.state(id).0, leader, "{reports:?}");
    }
}

#[test]
fn an_unclean_election_prefers_a_disk_with_room_only_among_equal_logs() {
    for (full_log_end, leader) in [(50, 2), (51, 3)] {
        let mut cluster = Cluster::with_brokers(3, 1);
        let id = cluster.topic("t", &[3, 2, 1]);
        for broker in [3, 2, 1] {
            cluster.fence(broker);
        }
        cluster.start(3, false);
        cluster.start(2, false);
        cluster.report_room(3, &[id], true);
        let log_ends = cluster.log_ends(id, &[(2, 0, 50), (3, 0, full_log_end)]);
        assert_eq!(cluster.elect_with("t", true, log_ends), ErrorCode::None);
        assert_eq!(cluster.state(id).0, leader);
    }
}

#[test]
fn a_topic_that_allows_unclean_elections_gets_the_best_log_as_its_leader() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    for broker in [2, 3, 1] {
        cluster.fence(broker);
    }
    let key = "unclean.leader.election.enable";
    let elect = |cluster: &mut Cluster, allowed| {
        cluster.set_config(ConfigResourceType::Topic, "t", key, Some(allowed));
        assert_eq!(
            (cluster.rebalance(), cluster.state(id).0),
            (0, -1),
            "no log was compared"
        );
        let partitions = cluster.log_ends(id, &[(2, 0, 10), (3, 0, 12)]);
        cluster.request(Request::ElectUncleanly(crate::proto::ElectLastKnownRequest {
            partitions,
        }));
        cluster.state(id)
    };
    cluster.start(2, false);
    cluster.start(3, false);
    assert_eq!(elect(&mut cluster, "false").0, -1);
    assert_eq!(elect(&mut cluster, "true"), (3, vec![3], vec![], vec![]));
}

#[test]
fn below_level_6_the_longest_log_leads_once_all_replicas_have_reported() {
    let mut cluster = three_brokers_of_level_5();
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(3);
    cluster.fence(2);
    cluster.fence(1);
    cluster.start(2, true);
    cluster.start(3, true);
    assert!(
        !cluster.report(id, &[(2, 0, 10), (3, 0, 99)]),
        "broker 1 is still in the ISR"
    );
    let _ = cluster.register(1, true);
    assert_eq!(cluster.state(id), (-1, vec![], vec![], vec![1, 2, 3]));
    assert!(
        !cluster.report(id, &[(1, 0, 12), (2, 0, 10), (3, 0, 9)]),
        "broker 1 is fenced"
    );
    cluster.unfence(1);
    assert!(
        !cluster.report(id, &[(2, 0, 10), (3, 0, 99)]),
        "broker 1 hasn't reported"
    );
    assert!(
        !cluster.report(id, &[(1, 0, 12), (2, 1, 10)]),
        "broker 3 may have left the ISR after the others had lost records"
    );
    assert!(cluster.report(id, &[(1, 0, 12), (2, 1, 10), (3, 9, 99)]));
    assert_eq!(cluster.state(id), (2, vec![2], vec![], vec![]));
}

#[test]
fn below_level_6_an_expired_log_leads_only_if_it_was_eligible_last_and_ends_later() {
    // Broker 1 was eligible last. The epoch -1 stands for a log without records.
    for (reports, leader) in [
        ([(1, -1, 68), (2, -1, 68), (3, 0, 44)], 1),
        ([(1, -1, 44), (2, -1, 44), (3, 0, 44)], 3),
        ([(1, -1, 0), (2, 0, 44), (3, 0, 40)], 2),
        ([(1, 1, 50), (2, 1, 40), (3, -1, 68)], 1),
        // If broker 1 has lost its disk, broker 2 takes its place, because the min ISR is 2.
        ([(1, -1, 0), (2, -1, 68), (3, 0, 44)], 2),
        ([(1, -1, 0), (2, 1, 40), (3, -1, 68)], 2),
        ([(1, -1, 0), (2, -1, 0), (3, 0, 44)], 3),
    ] {
        let mut cluster = three_brokers_of_level_5();
        let id = cluster.topic("t", &[3, 2, 1]);
        for broker in [3, 2, 1] {
            cluster.fence(broker);
        }
        for broker in [3, 2, 1] {
            cluster.start(broker, true);
        }
        assert_eq!(cluster.state(id), (-1, vec![], vec![], vec![1, 2, 3]));
        assert!(cluster.report(id, &reports));
        assert_eq!(cluster.state(id).0, leader, "{reports:?}");
    }
}

#[test]
fn a_cancellation_does_not_remove_the_replica_that_was_eligible_last() {
    let mut cluster = Cluster::with_brokers(4, 2);
    let id = cluster.topic("t", &[1, 2]);
    assert_eq!(cluster.reassign("t", Some(&[1, 3, 4])), ErrorCode::None);
    cluster.propose(id, &[1, 2, 3]);
    for broker in [1, 2, 3] {
        cluster.fence(broker);
    }
    for broker in [1, 2, 3] {
        cluster.start(broker, true);
    }
    assert_eq!(cluster.state(id), (-1, vec![], vec![], vec![3, 2, 1]));
    assert_eq!(cluster.reassign("t", None), ErrorCode::InvalidReplicaAssignment);
}
