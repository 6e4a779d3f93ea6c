//! Members join, leave and expire.

use types::ErrorCode;

use super::queue::{INTERVAL_MS, Queue, SESSION_MS, heartbeat, joining};
use crate::group::record::Assignment;
use crate::*;

#[test]
fn a_partition_is_assigned_when_its_state_exists() {
    let mut queue = Queue::new(&[("t", 2)]);
    let first = queue.send(&joining("a", &["t"])).unwrap();
    assert_eq!((first.member_epoch, first.waits_for_state), (2, true));
    assert_eq!(first.assignment, Some(Assignment::new()));

    queue.settle();
    let second = queue.send(&heartbeat("a", 2)).unwrap();
    assert_eq!((second.member_epoch, second.waits_for_state), (3, false));
    assert_eq!(second.assignment, Some(queue.partitions(&[("t", &[0, 1])])));

    let written = queue.shell.log.len();
    assert_eq!(queue.send(&heartbeat("a", 3)).unwrap().assignment, None);
    assert_eq!(queue.shell.log.len(), written);
}

#[test]
fn a_further_member_is_assigned_by_its_first_heartbeat() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.beat(joining("a", &["t"]));
    let second = queue.send(&joining("b", &["t"])).unwrap();
    assert_eq!(second.assignment, Some(queue.partitions(&[("t", &[1])])));
    let first = queue.send(&heartbeat("a", 3)).unwrap();
    assert_eq!(first.assignment, Some(queue.partitions(&[("t", &[0])])));
    assert_eq!((first.member_epoch, second.member_epoch), (4, 4));
}

#[test]
fn members_with_different_subscriptions_get_only_their_topics() {
    let mut queue = Queue::new(&[("t", 1), ("u", 2)]);
    let first = queue.beat(joining("a", &["t"]));
    let second = queue.beat(joining("b", &["t", "u", "missing"]));
    assert_eq!(
        second.assignment,
        Some(queue.partitions(&[("t", &[0]), ("u", &[0, 1])]))
    );
    assert_eq!(queue.beat(heartbeat("a", first.member_epoch)).assignment, None);
}

/// Without an assignment interval, a new topic or partition raises the epoch twice, as in Kafka: for the metadata, and
/// for the state.
#[test]
fn the_assignment_follows_the_topics() {
    let mut queue = Queue::new(&[]);
    assert_eq!(queue.beat(joining("a", &["t", "u"])).member_epoch, 2);
    let mut expect = |change: fn(&mut Queue), from, to, topics: &[(&str, &[i32])]| {
        change(&mut queue);
        let membership = queue.beat(ShareGroupHeartbeatRequest {
            assignment_interval_ms: 0,
            ..heartbeat("a", from)
        });
        assert_eq!(membership.member_epoch, to);
        assert_eq!(membership.assignment, Some(queue.partitions(topics)));
    };
    expect(|queue| queue.shell.cluster.set("t", 1), 2, 4, &[("t", &[0])]);
    expect(
        |queue| queue.shell.cluster.set("u", 1),
        4,
        6,
        &[("t", &[0]), ("u", &[0])],
    );
    expect(
        |queue| queue.shell.cluster.set("u", 2),
        6,
        8,
        &[("t", &[0]), ("u", &[0, 1])],
    );
    expect(|queue| queue.shell.cluster.delete("t"), 8, 9, &[("u", &[0, 1])]);
    expect(
        |queue| queue.shell.cluster.set("t", 1),
        9,
        11,
        &[("t", &[0]), ("u", &[0, 1])],
    );
}

#[test]
fn only_an_assignment_that_moves_nothing_waits_for_the_interval() {
    let mut queue = Queue::new(&[]);
    assert_eq!(queue.beat(joining("a", &["t"])).member_epoch, 2);
    let beat = |queue: &mut Queue, epoch| {
        let membership = queue.beat(heartbeat("a", epoch));
        (membership.member_epoch, membership.assignment)
    };
    queue.shell.cluster.set("t", 1);
    assert_eq!(beat(&mut queue, 2), (3, Some(queue.partitions(&[("t", &[0])]))));

    queue.shell.cluster.delete("t");
    assert_eq!(beat(&mut queue, 3), (3, Some(Assignment::new())));
    assert_eq!(beat(&mut queue, 3), (3, None));
    queue.shell.pass(INTERVAL_MS.into());
    assert_eq!(beat(&mut queue, 3), (4, None));
}

#[test]
fn a_lost_response_is_repeated_and_other_epochs_are_fenced() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.beat(joining("a", &["t"]));
    queue.beat(joining("b", &["t"]));
    let lost = queue.send(&heartbeat("a", 3));
    assert_eq!(queue.send(&heartbeat("a", 3)), lost);
    for epoch in [2, 5] {
        assert_eq!(queue.send(&heartbeat("a", epoch)), Err(ErrorCode::FencedMemberEpoch));
    }
    assert_eq!(queue.send(&joining("a", &["t"])), lost);
}

#[test]
fn malformed_heartbeats_are_refused() {
    let mut queue = Queue::new(&[("t", 1)]);
    let changes: [fn(&mut ShareGroupHeartbeatRequest); 8] = [
        |request| request.member_id.clear(),
        |request| request.member_id = "m".repeat(37),
        |request| request.group_id.clear(),
        |request| request.group_id = "g".repeat(40_000),
        |request| request.rack_id = Some(String::new()),
        |request| request.topics = None,
        |request| request.topics = Some(Vec::new()),
        |request| request.member_epoch = -2,
    ];
    for change in changes {
        let mut request = joining("a", &["t"]);
        change(&mut request);
        assert_eq!(queue.send(&request), Err(ErrorCode::InvalidRequest));
    }
    for epoch in [1, -1] {
        assert_eq!(queue.send(&heartbeat("a", epoch)), Err(ErrorCode::GroupIdNotFound));
    }
    assert!(queue.shell.log.is_empty());
}

#[test]
fn a_full_group_admits_only_its_members() {
    let config = GroupConfig {
        share_max_size: 1,
        ..GroupConfig::default()
    };
    let mut queue = Queue::with_config(&[("t", 1)], config);
    queue.beat(joining("a", &["t"]));
    assert_eq!(queue.send(&joining("b", &["t"])), Err(ErrorCode::GroupMaxSizeReached));
    queue.beat(joining("a", &["t"]));
    queue.beat(heartbeat("a", -1));
    assert!(queue.send(&joining("b", &["t"])).is_ok());
}

/// GROUP_ID_NOT_FOUND would end the client. After UNKNOWN_MEMBER_ID it joins again.
#[test]
fn the_group_stays_when_all_members_pause_past_their_session() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.beat(joining("a", &["t"]));
    queue.shell.pass(i64::from(SESSION_MS) - 1);
    assert_eq!(queue.describe().unwrap().state, "Stable");
    queue.shell.pass(1);
    let group = queue.describe().unwrap();
    assert_eq!((group.state, group.epoch, group.target_epoch), ("Empty", 4, 4));

    queue.fail_over();
    queue.shell.pass(30 * 86_400_000);
    assert_eq!(queue.send(&heartbeat("a", 3)), Err(ErrorCode::UnknownMemberId));
    let again = queue.send(&joining("a", &["t"])).unwrap();
    assert_eq!(again.assignment, Some(queue.partitions(&[("t", &[0])])));
}

#[test]
fn a_new_coordinator_keeps_the_members_for_a_whole_session() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.beat(joining("a", &["t"]));
    queue.beat(joining("b", &["t"]));
    queue.shell.pass(i64::from(SESSION_MS) - 1);
    queue.fail_over();
    queue.shell.pass(i64::from(SESSION_MS) - 1);
    let kept = queue.beat(heartbeat("b", 4));
    assert_eq!((kept.member_epoch, kept.assignment), (4, None));
    queue.shell.pass(1);
    let alone = queue.beat(heartbeat("b", 4));
    assert_eq!(alone.assignment, Some(queue.partitions(&[("t", &[0, 1])])));
}

#[test]
fn a_repeated_heartbeat_does_not_bring_back_a_member_that_has_left() {
    let mut queue = Queue::new(&[("t", 1)]);
    let mut request = joining("a", &["t"]);
    queue.send(&request).unwrap();
    queue.send(&heartbeat("a", -1)).unwrap();
    request.is_repeated = true;
    assert_eq!(queue.send(&request), Err(ErrorCode::UnknownMemberId));
}

#[test]
fn a_member_whose_leave_was_not_stored_still_expires() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.beat(joining("a", &["t"]));
    queue.shell.refuse_appends = Some(ErrorCode::NotEnoughReplicas);
    assert_eq!(queue.send(&heartbeat("a", -1)), Err(ErrorCode::CoordinatorNotAvailable));
    queue.shell.refuse_appends = None;
    assert_eq!(queue.describe().unwrap().state, "Stable");
    queue.shell.pass(SESSION_MS.into());
    assert_eq!(queue.describe().unwrap().state, "Empty");
}
