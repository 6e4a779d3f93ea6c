//! Members join, hand tasks over, commit, fall silent and leave.

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::application::*;
use crate::group::tests::shell::Shell;
use crate::streams::*;
use crate::*;

/// Commits an offset for a partition of `in`. Returns the errors of OffsetCommit and of TxnOffsetCommit v5.
pub(super) fn commit(shell: &mut Shell, member_id: &str, epoch: i32, partition: i32) -> [ErrorCode; 2] {
    let request = |api_version| OffsetCommitRequest {
        api_version,
        group_id: "g".into(),
        generation_id: epoch,
        member_id: member_id.into(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: crate::CommitOrigin::default(),
        offsets: vec![OffsetToCommit {
            topic: TopicName::new("in"),
            topic_id: None,
            partition: PartitionIndex(partition),
            offset: Offset(7),
            leader_epoch: LeaderEpoch::NONE,
            metadata: None,
        }],
    };
    let requests = [
        GroupRequest::OffsetCommit(request(9)),
        GroupRequest::TxnOffsetCommit(request(5)),
    ];
    requests.map(|request| match ask(shell, request) {
        GroupResponse::OffsetCommit(response) | GroupResponse::TxnOffsetCommit(TxnOffsetCommitResponse(response)) => {
            response.partitions[0].error
        }
        other => panic!("{other:?}"),
    })
}

/// Thread `a` runs both tasks, and `b` has just joined.
fn second_has_joined() -> (Shell, Thread, Thread) {
    let mut shell = with_tasks(2);
    let (mut a, mut b) = (Thread::new("a", "p"), Thread::new("b", "q"));
    a.beat(&mut shell);
    assert_eq!(a.tasks, tasks(&[0, 1], &[]));
    b.beat(&mut shell);
    (shell, a, b)
}

#[test]
fn an_active_task_moves_only_after_its_owner_has_revoked_it() {
    let (mut shell, mut a, mut b) = second_has_joined();
    let old_epoch = a.epoch;
    a.beat(&mut shell);
    assert_eq!((a.epoch, &a.tasks), (old_epoch, &tasks(&[0], &[])));
    b.beat(&mut shell);
    assert_eq!(b.tasks, Tasks::new());
    assert_eq!(state(&mut shell), StreamsGroupState::Reconciling);
    a.beat(&mut shell);
    b.beat(&mut shell);
    assert_eq!((a.epoch, &b.tasks), (b.epoch, &tasks(&[1], &[])));
    assert_eq!(state(&mut shell), StreamsGroupState::Stable);
}

#[test]
fn a_task_becomes_active_only_after_the_standby_in_its_process_is_revoked() {
    let mut shell = with_tasks(2);
    let [mut a, mut b] = [("a", "p"), ("b", "q")].map(|(id, process)| Thread::new(id, process).with_standbys(1));
    settle(&mut shell, &mut [&mut a, &mut b]);
    assert_eq!(b.tasks, tasks(&[1], &[0]));
    a.leave(&mut shell, -1);
    let mut sibling = Thread::new("c", "q").with_standbys(1);
    sibling.beat(&mut shell);
    assert_eq!(sibling.tasks, Tasks::new());
    settle(&mut shell, &mut [&mut b, &mut sibling]);
    assert_eq!((b.tasks, sibling.tasks), (tasks(&[1], &[]), tasks(&[0], &[])));
}

#[test]
fn a_members_own_task_changes_its_role_in_one_heartbeat() {
    let mut shell = with_tasks(2);
    let [mut a, mut b] = [("a", "p"), ("b", "q")].map(|(id, process)| Thread::new(id, process).with_standbys(1));
    a.beat(&mut shell);
    b.beat(&mut shell);
    a.beat(&mut shell);
    b.beat(&mut shell);
    assert_eq!((&a.tasks, &b.tasks), (&tasks(&[0], &[1]), &tasks(&[], &[0])));
    settle(&mut shell, &mut [&mut a, &mut b]);
    a.leave(&mut shell, -1);
    b.beat(&mut shell);
    assert_eq!(b.tasks, tasks(&[0, 1], &[]));
}

#[test]
#[should_panic(expected = "STR-1")]
fn a_task_that_is_given_before_it_is_revoked_is_noticed() {
    bugs::plant(Some(bugs::Bug::StreamsTaskGivenBeforeRevoked));
    an_active_task_moves_only_after_its_owner_has_revoked_it();
}

#[test]
#[should_panic(expected = "STR-3")]
fn a_process_that_holds_a_task_twice_is_noticed() {
    bugs::plant(Some(bugs::Bug::StreamsProcessHoldsTaskTwice));
    a_task_becomes_active_only_after_the_standby_in_its_process_is_revoked();
}

#[test]
fn a_member_that_revokes_nothing_is_removed_after_its_rebalance_timeout() {
    let (mut shell, mut a, mut b) = second_has_joined();
    send(&mut shell, a.request());
    shell.pass(i64::from(REBALANCE_MS) - 1);
    assert_eq!(send(&mut shell, a.request()).error, ErrorCode::None);
    shell.pass(1);
    assert_eq!(a.beat(&mut shell).error, ErrorCode::UnknownMemberId);
    b.beat(&mut shell);
    assert_eq!(b.tasks, tasks(&[0, 1], &[]));
}

#[test]
fn a_lost_revocation_is_repeated_although_the_member_has_not_taken_the_task_yet() {
    let (mut shell, mut a, mut b) = second_has_joined();
    settle(&mut shell, &mut [&mut a, &mut b]);
    b.leave(&mut shell, -1);
    let granted = send(&mut shell, a.request());
    assert_eq!(granted.tasks, Some(tasks(&[0, 1], &[])));
    a.epoch = granted.member_epoch;
    Thread::new("c", "q").beat(&mut shell);
    let lost = send(&mut shell, a.request());
    assert_eq!(lost.tasks.as_ref(), Some(&a.tasks));
    assert_eq!(send(&mut shell, a.request()).tasks, lost.tasks);
    fail_over(&mut shell);
    assert_eq!(a.beat(&mut shell).tasks, lost.tasks);
    assert_eq!(a.beat(&mut shell).tasks, None);
}

#[test]
fn a_lost_response_is_repeated_and_other_epochs_are_fenced() {
    let (mut shell, mut a, mut b) = second_has_joined();
    settle(&mut shell, &mut [&mut a, &mut b]);
    b.leave(&mut shell, -1);
    let lost = send(&mut shell, a.request());
    assert_eq!(lost.tasks, Some(tasks(&[0, 1], &[])));
    assert_eq!(a.beat(&mut shell), lost);
    assert_eq!(a.beat(&mut shell).tasks, None);
    for epoch in [a.epoch + 1, a.epoch - 2] {
        let mut confused = Thread { epoch, ..a.clone() };
        assert_eq!(confused.beat(&mut shell).error, ErrorCode::FencedMemberEpoch);
    }
}

#[test]
fn tasks_are_sent_again_only_if_their_response_may_be_lost() {
    let (mut shell, mut a, mut b) = second_has_joined();
    a.beat(&mut shell);
    a.beat(&mut shell);
    // Taking over a released task leaves the epoch as it is.
    let lost = send(&mut shell, b.request());
    assert_eq!((lost.member_epoch, &lost.tasks), (b.epoch, &Some(tasks(&[1], &[]))));
    assert_eq!(b.beat(&mut shell), lost);

    a.tasks.clear();
    assert_eq!(a.beat(&mut shell).tasks, None);
}

#[test]
fn an_older_epoch_may_commit_only_for_tasks_that_the_member_has_held_since() {
    const ACCEPTED: [ErrorCode; 2] = [ErrorCode::None; 2];
    const STALE: [ErrorCode; 2] = [ErrorCode::StaleMemberEpoch, ErrorCode::IllegalGeneration];
    let (mut shell, mut a, mut b) = second_has_joined();
    let first = a.epoch;
    settle(&mut shell, &mut [&mut a, &mut b]);
    assert_eq!(commit(&mut shell, "a", first, 0), ACCEPTED);
    assert_eq!(commit(&mut shell, "a", first, 1), STALE);
    assert_eq!(commit(&mut shell, "a", a.epoch + 1, 0), STALE);
    assert_eq!(commit(&mut shell, "c", a.epoch, 0), [ErrorCode::UnknownMemberId; 2]);

    // The task comes back. What `a` had processed before it gave the task up is stale all the same.
    b.leave(&mut shell, -1);
    a.beat(&mut shell);
    fail_over(&mut shell);
    assert_eq!(commit(&mut shell, "a", first, 0), ACCEPTED);
    assert_eq!(commit(&mut shell, "a", first, 1), STALE);
    assert_eq!(commit(&mut shell, "a", a.epoch, 1), ACCEPTED);
}

#[test]
fn a_static_member_comes_back_to_its_tasks_without_a_rebalance() {
    let instance = |member_id| Thread::new(member_id, "p").with(|request| request.instance_id = Some("i".into()));
    let mut shell = with_tasks(2);
    let (mut old, mut other, mut new) = (instance("old"), Thread::new("b", "q"), instance("new"));
    settle(&mut shell, &mut [&mut old, &mut other]);
    let mut zombie = old.clone();
    assert_eq!(new.beat(&mut shell).error, ErrorCode::UnreleasedInstanceId);
    old.leave(&mut shell, -2);
    assert_eq!(other.beat(&mut shell).tasks, None);
    new.beat(&mut shell);
    assert_eq!((new.epoch, &new.tasks), (zombie.epoch, &zombie.tasks));
    assert_eq!(zombie.beat(&mut shell).error, ErrorCode::FencedInstanceId);
    assert_eq!(state(&mut shell), StreamsGroupState::Stable);
}

#[test]
fn a_delay_is_listed_before_missing_topics_as_in_kafka() {
    let mut shell = with_tasks(1);
    shell.cluster.delete("log");
    let mut a = Thread::new("a", "p").with(|request| request.settings.initial_rebalance_delay_ms = 3_000);
    assert_eq!(
        codes(&a.beat(&mut shell)),
        [StatusCode::AssignmentDelayed, StatusCode::MissingInternalTopics]
    );
}

#[test]
fn assignments_wait_for_the_initial_delay_and_for_the_interval() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|id| {
        Thread::new(id, id).with(|request| {
            request.settings.initial_rebalance_delay_ms = 3_000;
            request.settings.assignment_interval_ms = 1_000;
        })
    });
    let mut shell = with_tasks(6);
    assert_eq!(codes(&a.beat(&mut shell)), [StatusCode::AssignmentDelayed]);
    shell.pass(2_999);
    b.beat(&mut shell);
    assert_eq!(state(&mut shell), StreamsGroupState::Assigning);
    shell.pass(1);
    assert_eq!(codes(&a.beat(&mut shell)), []);
    assert_eq!(a.tasks.len(), 3);
    assert_eq!(codes(&c.beat(&mut shell)), [StatusCode::AssignmentDelayed]);
    shell.pass(1_000);
    settle(&mut shell, &mut [&mut a, &mut b, &mut c]);
    assert_eq!(c.tasks.len(), 2);
}

#[test]
fn a_request_to_shut_down_reaches_all_members_until_the_group_is_empty() {
    let (mut shell, mut a, mut b) = second_has_joined();
    b.joining.shutdown_application = true;
    b.leave(&mut shell, -1);
    assert_eq!(codes(&a.beat(&mut shell)), [StatusCode::ShutdownApplication]);
    a.leave(&mut shell, -1);
    assert_eq!(codes(&Thread::new("c", "p").beat(&mut shell)), []);
}

#[test]
fn a_full_group_refuses_only_new_members() {
    let mut config = GroupConfig::default();
    config.streams.max_size = 1;
    let mut shell = Shell::new(config);
    let errors = ["a", "b", "a"].map(|id| Thread::new(id, id).beat(&mut shell).error);
    assert_eq!(
        errors,
        [ErrorCode::None, ErrorCode::GroupMaxSizeReached, ErrorCode::None]
    );
}

#[test]
fn a_malformed_heartbeat_is_refused_and_stores_nothing() {
    let changes: [fn(&mut StreamsGroupHeartbeatRequest); 8] = [
        |request| request.member_id = " ".into(),
        |request| request.member_epoch = -2,
        |request| request.member_epoch = 1,
        |request| request.rebalance_timeout_ms = -1,
        |request| request.topology = None,
        |request| request.owned[1] = None,
        |request| request.process_id = Some("p".repeat(40_000)),
        |request| request.topology.as_mut().unwrap().subtopologies[0].source_topic_patterns = vec!["a.*".into()],
    ];
    let mut shell = with_tasks(2);
    for change in changes {
        let request = Thread::new("a", "p").with(change).joining;
        assert_eq!(send(&mut shell, request).error, ErrorCode::InvalidRequest);
    }
    assert_eq!(shell.log, []);
}
