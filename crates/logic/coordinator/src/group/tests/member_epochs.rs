//! The epochs in which members of a consumer group may commit and fetch offsets, and the changes that begin a new
//! epoch.

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::consumer_groups::{Group, heartbeat, joining, mixed};
use super::shell::join;
use crate::group::record::Assignment;
use crate::*;

/// Commits an offset for each of the partitions of topic `t`.
fn commit(group: &mut Group, member_id: &str, epoch: i32, partitions: &[PartitionIndex]) -> ErrorCode {
    let request = OffsetCommitRequest {
        api_version: 9,
        group_id: "g".into(),
        generation_id: epoch,
        member_id: member_id.into(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: crate::CommitOrigin::default(),
        offsets: partitions
            .iter()
            .map(|partition| OffsetToCommit {
                topic: TopicName::new("t"),
                topic_id: None,
                partition: *partition,
                offset: Offset(7),
                leader_epoch: LeaderEpoch(0),
                metadata: None,
            })
            .collect(),
    };
    let shell = &mut group.shell;
    let token = shell.token();
    let effects = shell.shard.offset_commit(shell.now, token, request, &group.cluster);
    shell.run(effects);
    let Some(GroupResponse::OffsetCommit(response)) = shell.answer(token) else {
        panic!("no answer to a commit");
    };
    let error = response.partitions[0].error;
    assert!(response.partitions.iter().all(|partition| partition.error == error));
    error
}

fn fetch(group: &mut Group, member_id: &str, epoch: i32) -> ErrorCode {
    let request = OffsetFetchRequest {
        stability: crate::Stability::NotRequired,
        group_id: "g".into(),
        topics: None,
        member: Some((member_id.into(), epoch)),
    };
    let token = group.shell.token();
    let effects = group.shell.shard.offset_fetch(token, request, &group.cluster);
    group.shell.run(effects);
    match group.shell.answer(token) {
        Some(GroupResponse::OffsetFetch(response)) => response.error,
        other => panic!("no answer but {other:?}"),
    }
}

fn partitions(assignment: &Assignment) -> Vec<PartitionIndex> {
    assignment.values().flatten().copied().collect()
}

#[test]
fn a_member_that_is_behind_commits_for_partitions_that_it_has_kept() {
    let mut group = Group::new(&[("t", 4)]);
    let all = group.send(&joining("a", &["t"])).assignment.unwrap();
    group.shell.pass(1_000);
    group.send(&joining("b", &["t"]));
    let kept = group.tell("a", 2, &all).1.unwrap();
    // Until it has revoked the other partitions, the member may commit offsets for them.
    assert_eq!(commit(&mut group, "a", 2, &partitions(&all)), ErrorCode::None);
    assert_eq!(group.tell("a", 2, &kept).0, 3);
    let got = group.tell("b", 3, &Assignment::new()).1.unwrap();
    for fails_over in [false, true] {
        if fails_over {
            group.shell.fail_over(group.shell.log.len());
        }
        let (kept, got) = (partitions(&kept), partitions(&got));
        assert_eq!(commit(&mut group, "a", 3, &kept), ErrorCode::None);
        assert_eq!(commit(&mut group, "a", 2, &kept), ErrorCode::None);
        assert_eq!(commit(&mut group, "a", 1, &kept), ErrorCode::StaleMemberEpoch);
        assert_eq!(commit(&mut group, "a", 4, &kept), ErrorCode::StaleMemberEpoch);
        // The whole commit is refused if one of its partitions was revoked.
        assert_eq!(
            commit(&mut group, "a", 2, &[kept[0], got[0]]),
            ErrorCode::StaleMemberEpoch
        );
        assert_eq!(commit(&mut group, "b", 2, &got), ErrorCode::StaleMemberEpoch);
        assert_eq!(commit(&mut group, "b", 3, &got), ErrorCode::None);
        assert_eq!(commit(&mut group, "c", 3, &got), ErrorCode::UnknownMemberId);
        assert_eq!(commit(&mut group, "", -1, &got), ErrorCode::UnknownMemberId);
    }
    assert_eq!(fetch(&mut group, "a", 3), ErrorCode::None);
    assert_eq!(fetch(&mut group, "a", 2), ErrorCode::StaleMemberEpoch);
    assert_eq!(fetch(&mut group, "c", 3), ErrorCode::UnknownMemberId);
}

#[test]
fn a_classic_member_in_another_epoch_has_an_illegal_generation() {
    let (mut group, of_b) = mixed();
    let of_b = partitions(&of_b);
    assert_eq!(commit(&mut group, "b", 2, &of_b), ErrorCode::IllegalGeneration);
    group.shell.pass(1_000);
    group.send(&joining("c", &["t"]));
    assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::RebalanceInProgress);
    let token = group.shell.join(join("b", "b"));
    assert_eq!(group.shell.joined(token).generation_id, 4);
    assert_eq!(
        commit(&mut group, "b", 3, &of_b),
        ErrorCode::None,
        "it has kept the partition"
    );
    assert_eq!(commit(&mut group, "b", 2, &of_b), ErrorCode::IllegalGeneration);
    assert_eq!(commit(&mut group, "b", 5, &of_b), ErrorCode::IllegalGeneration);
    assert_eq!(fetch(&mut group, "b", 4), ErrorCode::None);
    assert_eq!(fetch(&mut group, "b", 3), ErrorCode::IllegalGeneration);
    assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::IllegalGeneration);
    let token = group.shell.sync("b", 3, &[]);
    assert_eq!(group.shell.synced(token).error, ErrorCode::IllegalGeneration);
}

#[test]
fn a_classic_member_that_is_named_twice_leaves_once() {
    let (mut group, _) = mixed();
    let left = group.shell.leave(&[("b", None), ("b", None), ("x", None)]);
    let errors: Vec<ErrorCode> = left.members.iter().map(|member| member.error).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::None, ErrorCode::UnknownMemberId]);
    assert_eq!(group.describe().members.len(), 1);
}

#[test]
fn another_assignor_begins_another_epoch() {
    let mut group = Group::new(&[("t", 2)]);
    group.send(&joining("a", &["t"]));
    let mut ask_for = |member_id: &str, epoch: i32, assignor: &str| {
        group.shell.pass(1_000);
        let answer = group.send(&ConsumerGroupHeartbeatRequest {
            assignor: Some(assignor.into()),
            ..heartbeat(member_id, epoch)
        });
        assert_eq!(answer.error, ErrorCode::None);
        (answer.member_epoch, group.describe().assignor)
    };
    // `uniform` is the default assignor.
    assert_eq!(ask_for("a", 2, "uniform"), (2, "uniform".into()));
    assert_eq!(ask_for("a", 2, "range"), (3, "range".into()));
    assert_eq!(ask_for("a", 3, "range"), (3, "range".into()));
    assert_eq!(ask_for("a", 3, "uniform"), (4, "uniform".into()));
}
