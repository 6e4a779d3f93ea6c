//! The states of a group's partitions are created, reset and deleted.

use types::{ErrorCode, Offset, PartitionIndex};

use super::queue::{Queue, heartbeat, joining};
use crate::group::record::Assignment;
use crate::*;

fn start_offsets(queue: &Queue) -> Vec<i64> {
    queue.states.values().map(|(_, start)| start.0).collect()
}

#[test]
fn partitions_that_are_added_later_begin_at_zero() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.visit(&["t"]);
    queue.shell.cluster.set("t", 3);
    queue.visit(&["t"]);
    assert_eq!(start_offsets(&queue), [-1, 0, 0]);
}

#[test]
fn work_is_named_only_when_its_record_is_committed() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.shell.instant_commit = false;
    queue.submit(GroupRequest::ShareGroupHeartbeat(Box::new(joining("a", &["t"]))));
    let token = queue.submit(GroupRequest::ShareStateWork("g".into()));
    assert_eq!(queue.shell.answer(token), None);
    queue.shell.commit();
    assert!(queue.shell.answer(token).is_some());
}

#[test]
fn a_new_coordinator_finishes_a_creation() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.send(&joining("a", &["t"])).unwrap();
    queue.fail_over();
    let membership = queue.beat(heartbeat("a", 2));
    assert_eq!(membership.assignment, Some(queue.partitions(&[("t", &[0])])));
}

#[test]
fn offsets_change_only_in_a_group_without_members() {
    let mut queue = Queue::new(&[("t", 1)]);
    assert_eq!(queue.delete_offsets(&["t"]), Err(ErrorCode::GroupIdNotFound));
    queue.beat(joining("a", &["t"]));
    assert_eq!(
        queue.alter(queue.partitions(&[("t", &[0])])),
        Err(ErrorCode::NonEmptyGroup)
    );
    assert_eq!(queue.delete_offsets(&["t"]), Err(ErrorCode::NonEmptyGroup));
    assert_eq!(queue.delete_group(), ErrorCode::NonEmptyGroup);
}

#[test]
fn altering_offsets_creates_the_group_and_raises_the_state_epoch_each_time() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.alter(Assignment::new()).unwrap();
    assert_eq!(queue.describe(), Err(ErrorCode::GroupIdNotFound));

    let partitions = queue.partitions(&[("t", &[1])]);
    assert_eq!(queue.alter(partitions.clone()), Ok(1));
    queue.settle();
    assert_eq!(queue.alter(partitions.clone()), Ok(2));
    let group = queue.describe().unwrap();
    assert_eq!((group.state, group.epoch, group.target_epoch), ("Empty", 2, 2));
    assert_eq!(group.initialized, partitions);
}

#[test]
fn the_epoch_passes_that_of_a_state_which_an_earlier_group_left_behind() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue
        .states
        .insert((queue.id("t"), PartitionIndex(0)), (70, Offset(-1)));
    queue.visit(&["t"]);
    queue.delete_offsets(&["t"]).unwrap();
    queue.settle();
    assert!(queue.states.is_empty());
}

#[test]
fn deleting_offsets_answers_for_each_topic() {
    let mut queue = Queue::new(&[("t", 2), ("u", 1), ("v", 1)]);
    queue.visit(&["t", "u"]);
    let begun = TopicDeletion::Begun(queue.id("t"));
    let expected = vec![begun, TopicDeletion::NoState, TopicDeletion::UnknownTopic];
    assert_eq!(queue.delete_offsets(&["t", "v", "missing"]), Ok(expected));
    queue.settle();
    assert_eq!(queue.states.len(), 1);
    assert_eq!(queue.describe().unwrap().initialized, queue.partitions(&[("u", &[0])]));
    assert_eq!(queue.delete_offsets(&["t"]), Ok(vec![TopicDeletion::NoState]));
}

#[test]
fn new_state_waits_for_the_deletion_of_the_old_one() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.visit(&["t"]);
    queue.states.values_mut().for_each(|(_, start)| *start = Offset(9));
    queue.delete_offsets(&["t"]).unwrap();
    let partitions = queue.partitions(&[("t", &[0])]);
    assert_eq!(queue.alter(partitions.clone()), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(queue.beat(joining("a", &["t"])).assignment, Some(partitions));
    assert_eq!(start_offsets(&queue), [-1]);
}

#[test]
fn a_late_deletion_by_an_earlier_coordinator_spares_the_new_state() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.visit(&["t"]);
    queue.delete_offsets(&["t"]).unwrap();
    let late = queue.work();
    queue.fail_over();
    assert_eq!(
        queue.shell.shard.share_groups_deleting_state().collect::<Vec<_>>(),
        ["g"]
    );
    queue.beat(joining("a", &["t"]));
    assert_eq!(queue.shell.shard.share_groups_deleting_state().count(), 0);

    queue.fail_over();
    let done = queue.carry_out(&late);
    assert_eq!(queue.report(done), Err(ErrorCode::NotCoordinator));
    assert_eq!(queue.states.len(), 1);
}

/// Each failover also loads the log in several stages of compaction.
#[test]
fn a_group_goes_after_its_state_and_does_not_come_back() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.visit(&["t"]);
    assert_eq!(queue.delete_group(), ErrorCode::CoordinatorNotAvailable);
    queue.fail_over();
    queue.settle();
    assert_eq!(queue.delete_group(), ErrorCode::None);
    assert!(queue.states.is_empty());
    queue.fail_over();
    assert_eq!(queue.shell.shard.entry_count(), 0);
    assert!(queue.beat(joining("a", &["t"])).assignment.is_some());
}

#[test]
fn a_late_deletion_spares_the_state_of_a_new_group_with_the_same_id() {
    let beginnings: [fn(&mut Queue); 2] = [
        |queue| queue.visit(&["t"]),
        |queue| {
            queue.alter(queue.partitions(&[("t", &[0])])).unwrap();
            queue.settle();
        },
    ];
    for begin_again in beginnings {
        let mut queue = Queue::new(&[("t", 1)]);
        queue.visit(&["t"]);
        queue.delete_group();
        let late = queue.work();
        queue.fail_over();
        queue.settle();
        assert_eq!(queue.delete_group(), ErrorCode::None);
        queue.fail_over();
        begin_again(&mut queue);
        queue.carry_out(&late);
        assert_eq!(queue.states.len(), 1);
    }
}

#[test]
fn a_log_without_its_beginning_never_brings_back_a_deleted_group() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.beat(joining("a", &["t"]));
    queue.visit(&["t"]);
    queue.beat(heartbeat("a", -1));
    queue.delete_group();
    queue.settle();
    queue.delete_group();
    while !queue.shell.log.is_empty() {
        assert_eq!(queue.shell.loaded().entry_count(), 0);
        queue.shell.log.remove(0);
    }
}

#[test]
fn a_deleted_topic_is_forgotten() {
    let mut queue = Queue::new(&[("t", 1), ("u", 1)]);
    queue.visit(&["t", "u"]);
    queue.shell.cluster.delete("t");
    queue.shell.cluster.set("t", 1);
    queue.notice_deleted_topics();
    assert_eq!(queue.describe().unwrap().initialized, queue.partitions(&[("u", &[0])]));
}

/// As in Kafka 4.4.
#[test]
fn after_a_reset_of_one_partition_the_others_begin_at_zero() {
    let mut queue = Queue::new(&[("t", 2)]);
    queue.alter(queue.partitions(&[("t", &[1])])).unwrap();
    queue.settle();
    queue.visit(&["t"]);
    assert_eq!(start_offsets(&queue), [0, -1]);
}
