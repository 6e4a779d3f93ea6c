//! The balancer's actions, rounds and steps.

use types::{BrokerId, ErrorCode, TimestampMs};

use super::balancer_cluster::{Balanced, call};
use super::cluster::Cluster;
use crate::balance::settings::BalancePolicy;
use crate::control::{Loads, SMALL_MOVES_MAX, preview_balance};
use crate::image::MetadataImage;
use crate::levels::{Level, Release};
use crate::proto::BalanceAction::{Balance, Cancel, Cordon, Drain, Maintenance, Resume};
use crate::proto::control_request::Request;
use crate::proto::{
    BalanceCall, BalancerStep, ClusterLevel, LoadReport, MoveReason, RemoveTopic, ReplicaSize, UnregisterBrokerRequest,
};
use crate::record::uuid_bytes;

const MINUTE: i64 = 60_000;

/// One partition on 1, 2 and 3, whose replicas on `drained` have begun to move.
fn draining(brokers: i32, drained: &[i32]) -> Balanced {
    let mut test = Balanced::new(brokers, 1, &[1, 2, 3]);
    for broker in drained {
        test.act(Drain, *broker);
    }
    assert_eq!(test.step().started, 1);
    test
}

#[test]
fn an_idle_balancer_reads_no_partition_and_sets_no_timer() {
    let round = Balanced::new(4, 8, &[1, 2]).round();
    assert_eq!((round.step, round.status, round.due_in_ms), (None, None, None));
}

#[test]
fn a_replica_that_has_left_the_isr_gives_the_size_while_the_others_have_not_reported_it() {
    let mut test = Balanced::new(3, 9, &[1, 2]);
    let mut loads = Loads::default();
    let sizes = test.ids.iter().map(|id| ReplicaSize {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
        bytes: 100_000_000,
    });
    for (broker_id, sizes) in [(1, sizes.collect()), (2, Vec::new()), (3, Vec::new())] {
        let report = LoadReport {
            broker_id,
            sizes,
            ..LoadReport::default()
        };
        loads.set(&test.cluster.image, &report);
    }
    test.cluster.fence(1);
    test.act(Drain, 1);
    let round = test.look_with(&loads, |situation| situation.round());
    assert_eq!(round.step.unwrap().starts.len(), 4);
}

#[test]
fn a_drain_copies_four_at_a_time_and_removes_the_broker_when_it_has_stopped() {
    let mut test = Balanced::new(4, 9, &[1, 2, 3]);
    test.send(BalanceCall {
        remove: true,
        ..call(Drain, 1)
    });
    assert_eq!([test.step().started, test.step().started], [4, 0]);
    let status = test.status();
    assert_eq!((status.running_total, status.planned_total), (4, 5));
    assert_eq!((status.bytes_left, status.seconds_left), (900_000_000, 18));
    assert_eq!((status.brokers[0].replicas, status.brokers[0].replicas_after), (9, 0));
    assert_eq!(
        (status.running[0].reason(), &status.running[0].from),
        (MoveReason::Drain, &vec![1, 2, 3])
    );
    test.cluster.fence(1);
    assert!(test.step().removed_brokers.is_empty());
    test.cluster.unfence(1);
    test.settle();
    assert_eq!(test.status().waits_for, ["broker 1 to stop, so that it can be removed"]);
    assert!(
        test.ids
            .iter()
            .all(|id| test.cluster.partition(*id).has_preferred_leader())
    );
    test.cluster.fence(1);
    assert_eq!(test.step().removed_brokers, [1]);
    assert_eq!((test.status().brokers.len(), test.count(4)), (3, 9));
}

#[test]
fn a_drained_broker_is_filled_again_on_the_same_day() {
    let mut test = Balanced::new(2, 8, &[1]);
    for action in [Drain, Resume, Balance] {
        test.act(action, 1);
        test.settle();
    }
    assert_eq!([1, 2].map(|id| test.count(id)), [4, 4]);
}

#[test]
fn small_partitions_move_by_hundreds_once_their_size_is_known() {
    let mut test = Balanced::new(2, SMALL_MOVES_MAX + 1, &[1]);
    test.act(Drain, 1);
    for (bytes, starts) in [(None, 0), (Some(1_000), SMALL_MOVES_MAX)] {
        test.replica_bytes = bytes;
        assert_eq!(test.round().step.unwrap_or_default().starts.len(), starts);
    }
    assert_eq!(test.status().planned.len(), 100);
}

#[test]
fn refusals_dry_runs_and_repeated_calls_change_nothing() {
    let mut test = Balanced::new(4, 1, &[1, 2]);
    test.act(Drain, 3);
    let before = test.cluster.image.clone();
    let replace = |other| BalanceCall {
        replacement: Some(other),
        ..call(Drain, 1)
    };
    let dry = |call| BalanceCall { dry_run: true, ..call };
    for (call, code) in [
        (dry(call(Cordon, 9)), ErrorCode::BrokerIdNotRegistered),
        (replace(9), ErrorCode::BrokerIdNotRegistered),
        (replace(1), ErrorCode::InvalidRequest),
        (replace(3), ErrorCode::InvalidRequest),
        (call(Maintenance, 3), ErrorCode::InvalidRequest),
        (
            BalanceCall {
                remove: true,
                ..call(Cordon, 1)
            },
            ErrorCode::InvalidRequest,
        ),
        (
            BalanceCall {
                action: 99,
                ..call(Cordon, 1)
            },
            ErrorCode::UnsupportedVersion,
        ),
        (dry(replace(4)), ErrorCode::None),
        (call(Drain, 3), ErrorCode::None),
        (call(Resume, 1), ErrorCode::None),
    ] {
        assert_eq!(test.send(call), code, "{call:?}");
    }
    assert_eq!(test.cluster.image, before);
    let previewed = preview_balance(&before, &dry(replace(4)), &test.cluster.defaults).unwrap();
    test.send(replace(4));
    assert_eq!(test.cluster.image, previewed);
}

#[test]
fn a_step_from_an_older_image_starts_nothing_that_is_out_of_date() {
    let changes: [fn(&mut Balanced); 4] = [
        |test| test.act(Resume, 1),
        |test| test.act(Cordon, 4),
        |test| drop(test.cluster.fence(4)),
        |test| assert_eq!(test.cluster.reassign("t0", Some(&[1, 3, 2])), ErrorCode::None),
    ];
    for change in changes {
        let mut test = Balanced::new(4, 1, &[1, 2, 3]);
        test.act(Drain, 1);
        let step = test.round().step.unwrap();
        change(&mut test);
        assert_eq!(test.take(step).started, 0);
    }
}

#[test]
fn resume_restores_the_replicas_but_leaves_an_operators_reassignment() {
    let mut test = draining(5, &[1]);
    let id = test.ids[0];
    test.act(Resume, 1);
    assert_eq!(test.replicas(id), [1, 2, 3]);
    test.act(Drain, 1);
    test.step();
    test.cluster.reassign("t0", Some(&[4, 5, 2]));
    test.act(Resume, 1);
    assert_eq!(test.round().step, None);
    assert_eq!(test.status().running[0].reason(), MoveReason::Operator);
}

#[test]
fn a_target_that_is_fenced_for_five_minutes_is_replaced() {
    let mut test = draining(5, &[1]);
    let target = test.cluster.partition(test.ids[0]).adding[0].0;
    test.cluster.fence(target);
    test.dead_ms = 4 * MINUTE;
    assert_eq!((test.round().step, test.round().due_in_ms), (None, Some(MINUTE)));
    assert_eq!(
        test.status().waits_for,
        [format!("broker {target} to return or to be drained")]
    );
    test.dead_ms = 5 * MINUTE;
    assert_eq!(test.step().cancelled, 1);
    test.settle();
    assert_eq!([1, target, 9 - target].map(|id| test.count(id)), [0, 0, 1]);
}

#[test]
fn a_move_that_keeps_a_dead_replica_gives_way_to_its_drain() {
    let mut test = draining(5, &[1]);
    test.cluster.fence(2);
    test.settle();
    test.act(Drain, 2);
    test.settle();
    assert_eq!([1, 2, 3, 4, 5].map(|id| test.count(id)), [0, 0, 1, 1, 1]);
}

#[test]
fn a_new_replica_that_the_min_isr_needs_takes_the_place_of_a_dead_one() {
    let mut test = draining(6, &[1]);
    let id = test.ids[0];
    let new = test.replicas(id)[0];
    test.cluster.propose(id, &[1, new]);
    for broker in [2, 3] {
        test.cluster.fence(broker);
        test.act(Drain, broker);
    }
    assert_eq!(test.step().cancelled, 1);
    assert_eq!(test.replicas(id), [1, new, 3]);
    test.settle();
    assert_eq!([1, 2, 3, 4, 5, 6].map(|id| test.count(id)), [0, 0, 0, 1, 1, 1]);
}

#[test]
fn a_cancellation_waits_while_the_min_isr_needs_the_new_replica() {
    let mut test = draining(4, &[1]);
    let id = test.ids[0];
    test.cluster.propose(id, &[1, 4]);
    test.act(Resume, 1);
    assert_eq!((test.round().step, test.cluster.state(id).1), (None, vec![1, 4]));
    // A second old replica beside the new one would complete the move.
    test.cluster.propose(id, &[1, 2]);
    assert_eq!(test.step().cancelled, 1);
    assert_eq!(
        (test.replicas(id), test.cluster.state(id).1),
        (vec![1, 2, 3], vec![1, 2])
    );
}

#[test]
fn a_cancellation_keeps_a_complete_copy_instead_of_a_dead_replica() {
    let mut test = draining(5, &[2, 3]);
    let id = test.ids[0];
    test.cluster.propose(id, &[1, 2, 3, 4]);
    for broker in [2, 3, 5] {
        test.cluster.fence(broker);
    }
    test.dead_ms = 5 * MINUTE;
    assert_eq!(test.step().cancelled, 1);
    assert_eq!(
        (test.replicas(id), test.cluster.state(id).1),
        (vec![1, 4, 3], vec![1, 4])
    );
}

#[test]
fn new_brokers_fill_together_after_the_delay_and_only_once() {
    let mut test = Balanced::new(2, 8, &[1, 2]);
    test.cluster.start(3, false);
    test.cluster.now = TimestampMs(MINUTE);
    test.cluster.start(4, false);
    assert_eq!((test.round().step, test.round().due_in_ms), (None, Some(2 * MINUTE)));
    test.cluster.now = TimestampMs(3 * MINUTE);
    test.settle();
    assert_eq!([1, 2, 3, 4].map(|id| test.count(id)), [4; 4]);
    test.cluster.start(4, false);
    test.cluster.start(5, false);
    test.cluster
        .request(Request::UnregisterBroker(UnregisterBrokerRequest { broker_id: 5 }));
    assert_eq!(test.cluster.image.new_brokers().count(), 0);
}

#[test]
fn an_upgraded_cluster_moves_nothing_until_its_operator_says_so() {
    let mut test = Balanced::new(0, 0, &[]);
    test.cluster = Cluster::unmarked(2);
    test.cluster.adopt();
    test.cluster.start(1, false);
    for name in ["a", "b", "c", "d"] {
        test.cluster.topic(name, &[1]);
    }
    test.cluster
        .image
        .replay(&ClusterLevel { level: Level::NEWEST.0 }.into())
        .unwrap();
    test.cluster.start(2, false);
    test.cluster.now = TimestampMs(60 * MINUTE);
    assert_eq!((test.round().step, test.status().policy.as_str()), (None, "leaders"));
    test.cluster.set_config(
        crate::proto::ConfigResourceType::Broker,
        "",
        crate::balance::settings::POLICY,
        None,
    );
    test.settle();
    assert_eq!(test.count(2), 2);
}

#[test]
fn obstacles_hold_back_optional_moves_but_no_drain() {
    fn check(words: &str, obstruct: fn(&mut Balanced)) {
        let mut test = Balanced::new(4, 8, &[1, 2]);
        test.act(Balance, 0);
        assert!(test.round().step.is_some());
        obstruct(&mut test);
        assert_eq!(test.round().step, None, "{words}");
        assert!(test.status().waits_for[0].contains(words));
        test.act(Drain, 2);
        // A drain needs the sizes, too.
        test.replica_bytes = Some(100_000_000);
        let starts = test.round().step.unwrap().starts;
        assert!(
            starts
                .iter()
                .all(|order| order.reason() == MoveReason::Drain && order.replicas.contains(&1))
        );
    }
    check("report", |test| test.replica_bytes = None);
    check("under-replicated", |test| drop(test.cluster.propose(test.ids[0], &[1])));
    check("operator", |test| {
        assert_eq!(test.cluster.reassign("t0", Some(&[1, 3])), ErrorCode::None)
    });
    check("upgrade", |test| {
        let mut request = test.cluster.registration(4);
        request.features = vec![
            Release {
                name: "9.0.0".to_owned(),
                ..Release::current()
            }
            .to_feature(),
        ];
        test.cluster.request(Request::RegisterBroker(request));
        test.cluster.unfence(4);
    });
}

#[test]
fn a_balance_is_audited_and_can_be_cancelled_and_requested_again() {
    let mut test = Balanced::new(4, 8, &[1]);
    test.act(Balance, 0);
    let late = test.round().step.unwrap();
    test.act(Cancel, 0);
    assert_eq!(test.take(late).started, 0);
    let events = Vec::from_iter(test.cluster.changes.iter().map(|change| change.event));
    assert_eq!(events, ["requested a balance", "cancelled a balance"]);
    test.act(Balance, 0);
    assert_eq!(test.step().started, 4);
    test.act(Cancel, 0);
    assert!(test.ids.iter().all(|id| test.replicas(*id) == [1]));
    test.act(Balance, 0);
    test.settle();
    assert!(test.count(1) <= 3 && !test.status().is_requested);
}

#[test]
fn a_dead_broker_is_replaced_only_under_all_and_not_in_maintenance() {
    let mut test = Balanced::new(4, 2, &[1, 2, 3]);
    test.cluster.fence(3);
    test.dead_ms = 30 * MINUTE;
    assert_eq!(test.round().step, None);
    test.cluster.defaults.balance.policy = Some(BalancePolicy::All);
    test.act(Maintenance, 3);
    assert_eq!(test.round().step, None);
    test.act(Resume, 3);
    test.dead_ms -= 1;
    assert_eq!((test.round().step, test.round().due_in_ms), (None, Some(1)));
    test.dead_ms += 1;
    assert_eq!(test.round().step.unwrap().starts[0].reason(), MoveReason::DeadBroker);
    test.cluster
        .request(Request::UnregisterBroker(UnregisterBrokerRequest { broker_id: 3 }));
    test.settle();
    assert_eq!([3, 4].map(|id| test.count(id)), [0, 2]);
}

#[test]
fn a_move_is_remembered_for_a_day_and_ends_with_its_topic() {
    let mut test = Balanced::new(2, 2, &[1]);
    test.act(Balance, 0);
    test.step();
    let (id, mut deleted) = (
        test.cluster.image.running_moves().next().unwrap().0,
        test.cluster.image.clone(),
    );
    deleted
        .replay(
            &RemoveTopic {
                topic_id: uuid_bytes(id.topic_id.0),
            }
            .into(),
        )
        .unwrap();
    assert_eq!(deleted.last_move(id), None);
    assert_eq!(
        MetadataImage::from_snapshot(deleted.offset(), deleted.to_records()).as_ref(),
        Ok(&deleted)
    );
    test.settle();
    for (now, left) in [
        (24 * 60 * MINUTE - 1, Some(vec![BrokerId(1)])),
        (24 * 60 * MINUTE, None),
    ] {
        test.cluster.now = TimestampMs(now);
        assert_eq!(test.cluster.image.has_old_moves(test.cluster.now), left.is_none());
        test.take(BalancerStep {
            forgets_old_moves: true,
            ..BalancerStep::default()
        });
        assert_eq!(test.cluster.image.last_move(id).map(|moved| moved.left.clone()), left);
    }
}

#[test]
fn a_registration_time_in_the_future_does_not_delay_a_new_broker() {
    let mut test = Balanced::new(2, 6, &[1, 2]);
    test.cluster.now = TimestampMs(600 * MINUTE);
    test.cluster.start(3, false);
    test.cluster.now = TimestampMs(3 * MINUTE);
    test.settle();
    assert_eq!(test.count(3), 4);
}
