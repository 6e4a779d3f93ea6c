//! A streams group begins and ends, and survives its coordinator.

use types::ErrorCode;

use super::application::*;
use super::members::commit;
use crate::group::tests::shell::{Shell, join};
use crate::streams::*;
use crate::*;

fn delete(shell: &mut Shell) -> ErrorCode {
    match ask(shell, GroupRequest::DeleteGroups(vec!["g".into()])) {
        GroupResponse::DeleteGroups(response) => response.results[0].1,
        other => panic!("{other:?}"),
    }
}

/// GROUP_ID_NOT_FOUND would end the application.
#[test]
fn members_that_all_pause_past_their_session_may_join_again() {
    let mut shell = with_tasks(2);
    let mut thread = Thread::new("a", "p");
    thread.beat(&mut shell);
    shell.pass(SESSION_MS.into());
    assert_eq!(state(&mut shell), StreamsGroupState::Empty);
    assert_eq!(thread.beat(&mut shell).error, ErrorCode::UnknownMemberId);
    thread.beat(&mut shell);
    assert_eq!(thread.tasks, tasks(&[0, 1], &[]));
}

#[test]
fn a_new_coordinator_removes_silent_members_after_a_full_session() {
    let mut shell = with_tasks(2);
    Thread::new("a", "p").beat(&mut shell);
    shell.pass(1_000);
    fail_over(&mut shell);
    shell.pass(i64::from(SESSION_MS) - 1);
    assert_eq!(state(&mut shell), StreamsGroupState::Stable);
    shell.pass(1);
    assert_eq!(state(&mut shell), StreamsGroupState::Empty);
}

/// KAFKA-20254, KAFKA-19862. Each failover also loads the log as compaction would leave it.
#[test]
fn a_group_changes_its_protocol_with_its_offsets_and_stays_deleted() {
    let mut shell = Shell::stable(GroupConfig::default(), &["classic"]);
    shell.cluster = with_tasks(2).cluster;
    let mut thread = Thread::new("a", "p");
    assert_eq!(thread.beat(&mut shell).error, ErrorCode::GroupIdNotFound);
    shell.leave(&[("classic", None)]);
    assert_eq!(commit(&mut shell, "", -1, 0), [ErrorCode::None; 2]);

    settle(&mut shell, &mut [&mut thread]);
    fail_over(&mut shell);
    assert_eq!(state(&mut shell), StreamsGroupState::Stable);
    assert_eq!(delete(&mut shell), ErrorCode::NonEmptyGroup);

    thread.leave(&mut shell, -1);
    shell.join(join("", "back"));
    shell.pass(6_000);
    shell.leave(&[("back", None)]);
    fail_over(&mut shell);
    assert_eq!(describe(&mut shell), Err(ErrorCode::GroupIdNotFound));

    let mut thread = Thread::new("b", "p");
    settle(&mut shell, &mut [&mut thread]);
    thread.leave(&mut shell, -1);
    fail_over(&mut shell);
    assert_eq!(shell.shard.offset_count(), 1);
    assert_eq!(delete(&mut shell), ErrorCode::None);
    fail_over(&mut shell);
    assert_eq!(shell.shard.entry_count(), 0);

    for start in 0..shell.log.len() {
        let mut shard = GroupShard::new(shell.config);
        for (offset, record) in (0..).zip(&shell.log).skip(start) {
            let replayed = shard.replay(&record.key, record.value.as_deref(), types::Offset(offset));
            replayed.unwrap();
        }
        assert_eq!(shard.entry_count(), 0, "without the first {start} records");
    }
}

#[test]
fn a_first_join_whose_append_is_refused_leaves_nothing_behind() {
    let mut shell = with_tasks(2);
    shell.refuse_appends = Some(ErrorCode::NotEnoughReplicas);
    let refused = Thread::new("a", "p").beat(&mut shell);
    assert_eq!(refused.error, ErrorCode::CoordinatorNotAvailable);
    shell.refuse_appends = None;
    let other = topology([reading("1", &["in"])]);
    let mut thread = Thread::new("a", "p").with(|request| request.topology = Some(other));
    thread.beat(&mut shell);
    assert_eq!(thread.tasks, Task::list(Role::Active, "1", [0, 1]).collect());
}

/// The host of each entry in the thread's list of endpoints, with its active and its standby partitions.
fn hosts(thread: &Thread) -> Vec<(&str, Vec<i32>, Vec<i32>)> {
    let indexes = |inputs: &InputPartitions| inputs.values().flatten().map(|partition| partition.0).collect();
    let entries = thread.endpoints.iter();
    entries
        .map(|entry| (&*entry.endpoint.host, indexes(&entry.active), indexes(&entry.standby)))
        .collect()
}

/// KAFKA-20719, KAFKA-20782
#[test]
fn endpoints_are_sent_when_they_change_and_are_right_after_a_failover() {
    let mut shell = with_tasks(2);
    let [mut a, mut b] = ["a", "b"].map(|id| Thread::new(id, id).with_standbys(1).with_endpoint());
    settle(&mut shell, &mut [&mut a, &mut b]);
    assert_eq!(hosts(&a), [("a", vec![0], vec![1]), ("b", vec![1], vec![0])]);
    assert_eq!(hosts(&a), hosts(&b));
    assert_eq!(a.beat(&mut shell).endpoints, None);

    fail_over(&mut shell);
    b.leave(&mut shell, -1);
    let mut c = Thread::new("c", "c").with_standbys(1).with_endpoint();
    // The first response of the new coordinator is lost.
    send(&mut shell, a.request());
    settle(&mut shell, &mut [&mut c, &mut a]);
    assert_eq!(hosts(&a).iter().map(|entry| entry.0).collect::<Vec<_>>(), ["a", "c"]);
    assert_eq!(hosts(&a), hosts(&c));
}

#[test]
fn the_threads_of_an_instance_share_one_entry_in_the_list_of_endpoints() {
    let mut shell = with_tasks(2);
    let [mut a, mut b] = ["a", "b"].map(|id| Thread::new(id, "p").with_endpoint());
    settle(&mut shell, &mut [&mut a, &mut b]);
    assert_eq!(hosts(&a), [("p", vec![0, 1], vec![])]);
}
