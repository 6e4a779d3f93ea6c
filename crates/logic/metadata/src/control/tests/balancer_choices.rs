//! The balancer respects what the operator has chosen, or hasn't said yet.

use types::{ErrorCode, TimestampMs};

use super::balancer_cluster::Balanced;
use crate::balance::settings::BalancePolicy;
use crate::image::MetadataImage;
use crate::proto::BalanceAction::{Balance, Drain};
use crate::proto::control_request::Request;
use crate::proto::{RegisterBrokerRequest, RemoveTopic};
use crate::record::uuid_bytes;

const WEEK: TimestampMs = TimestampMs(7 * 24 * 3_600_000);

/// Six partitions on 1 and 2, and the new broker 3.
fn filling() -> Balanced {
    let mut test = Balanced::new(2, 6, &[1, 2]);
    test.cluster.start(3, false);
    test.cluster.now = WEEK;
    test
}

fn reassign_all(test: &mut Balanced, replicas: &[i32]) {
    for at in 0..test.ids.len() {
        assert_eq!(
            test.cluster.reassign(&format!("t{at}"), Some(replicas)),
            ErrorCode::None
        );
    }
}

#[test]
fn a_reassignment_stays_until_the_operator_asks_for_a_balance_or_a_drain() {
    for (action, moved) in [(Balance, 4), (Drain, 6)] {
        let mut test = filling();
        let late = test.round().step.unwrap();
        reassign_all(&mut test, &[1, 2]);
        assert_eq!(test.take(late).started, 0);
        test.cluster.defaults.balance.policy = Some(BalancePolicy::All);
        test.cluster.now = TimestampMs(2 * WEEK.0);
        test.settle();
        assert!(test.ids.iter().all(|id| test.replicas(*id) == [1, 2]));
        assert_eq!(test.status().pinned_total, 6);
        test.act(action, 1);
        test.settle();
        assert_eq!(test.count(3), moved);
    }
}

#[test]
fn a_new_broker_stays_empty_while_it_may_replace_a_dead_one() {
    let mut test = filling();
    test.cluster.fence(2);
    assert_eq!(test.round().step, None);
}

#[test]
fn a_cancelled_move_does_not_start_again() {
    let mut test = filling();
    test.step();
    let cancelled =
        Vec::from_iter((0..6).filter(|at| test.cluster.reassign(&format!("t{at}"), None) == ErrorCode::None));
    test.settle();
    assert_eq!((cancelled.len(), test.count(3)), (4, 2));
    assert!(cancelled.iter().all(|at| test.replicas(test.ids[*at]) == [1, 2]));
}

#[test]
fn a_new_topic_or_factor_is_pinned_only_while_the_balancer_has_work() {
    for (mut test, pinned) in [(Balanced::new(3, 6, &[1, 2]), 0), (filling(), 7)] {
        reassign_all(&mut test, &[1]);
        test.cluster.topic("by-hand", &[1]);
        assert_eq!(test.status().pinned_total, pinned);
    }
}

#[test]
fn a_pin_is_in_the_snapshot_and_ends_with_its_topic() {
    let mut test = filling();
    reassign_all(&mut test, &[2, 1]);
    let (mut image, topic_id) = (test.cluster.image.clone(), uuid_bytes(test.ids[0].topic_id.0));
    image.replay(&RemoveTopic { topic_id }.into()).unwrap();
    let loaded = MetadataImage::from_snapshot(image.offset(), image.to_records()).unwrap();
    assert_eq!(loaded.pinned_count(), 5);
}

#[test]
fn a_new_broker_is_filled_when_it_has_named_its_rack() {
    fn start(test: &mut Balanced, id: i32, rack: &str) {
        let request = RegisterBrokerRequest {
            rack: Some(rack.to_owned()),
            ..test.cluster.registration(id)
        };
        test.cluster.request(Request::RegisterBroker(request));
        test.cluster.unfence(id);
    }
    let mut test = Balanced::new(0, 0, &[]);
    start(&mut test, 1, "a");
    start(&mut test, 2, "b");
    for at in 0..6 {
        test.cluster.topic(&format!("t{at}"), &[1, 2]);
    }
    test.cluster.start(3, false);
    test.cluster.now = WEEK;
    test.settle();
    assert_eq!(test.count(3), 0);
    assert!(test.status().waits_for[0].contains("broker.rack"));
    start(&mut test, 3, "a");
    test.settle();
    assert_eq!([1, 2, 3].map(|id| test.count(id)), [3, 6, 3]);
}
