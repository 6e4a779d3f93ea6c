//! Classic members keep their partitions and may commit when the last member of the consumer protocol has gone.

use types::{ErrorCode, LeaderEpoch, Offset, TopicName};

use super::consumer_groups::{Group, heartbeat, joining, mixed};
use super::shell::join;
use crate::group::record::Assignment;
use crate::*;

fn commit(group: &mut Group, member_id: &str, generation_id: i32, held: &Assignment) -> ErrorCode {
    let offset = |partition: &types::PartitionIndex| OffsetToCommit {
        topic: TopicName::new("t"),
        topic_id: None,
        partition: *partition,
        offset: Offset(1),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
    };
    let request = OffsetCommitRequest {
        api_version: 8,
        group_id: "g".into(),
        generation_id,
        member_id: member_id.into(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: CommitOrigin::default(),
        offsets: held.values().flatten().map(offset).collect(),
    };
    let (token, shell) = (group.shell.token(), &mut group.shell);
    let effects = shell.shard.offset_commit(shell.now, token, request, &group.cluster);
    shell.run(effects);
    match shell.answer(token) {
        Some(GroupResponse::OffsetCommit(response)) => response.partitions[0].error,
        other => panic!("no commit but {other:?}"),
    }
}

#[test]
fn a_classic_member_commits_after_the_other_has_left_or_expired() {
    let leaves: fn(&mut Group) = |group| drop(group.send(&heartbeat("a", -1)));
    let is_removed: fn(&mut Group) = |group| drop(group.shell.leave(&[("a", None)]));
    let expires: fn(&mut Group) = |group| {
        for _ in 0..45 {
            assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::None);
            group.shell.pass(1_000);
        }
    };
    for ends in [leaves, is_removed, expires] {
        for fails_over in [false, true] {
            let (mut group, of_b) = mixed();
            ends(&mut group);
            if fails_over {
                group.shell.fail_over(group.shell.log.len());
            }
            assert_eq!(group.shell.describe().state, GroupState::PreparingRebalance);
            assert_eq!(commit(&mut group, "b", 3, &of_b), ErrorCode::None);
            assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::RebalanceInProgress);
        }
    }
}

#[test]
fn a_classic_member_commits_after_the_other_has_left_and_returned() {
    let (mut group, of_b) = mixed();
    group.send(&heartbeat("a", -1));
    group.send(&joining("c", &["t"]));
    assert_eq!(commit(&mut group, "b", 3, &of_b), ErrorCode::None);
    assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::RebalanceInProgress);
}

#[test]
fn members_with_different_epochs_form_a_classic_group_when_they_have_the_same() {
    let (mut group, of_b) = mixed();
    group.shell.pass(1_000);
    let token = group.shell.join(join("c", "c"));
    assert_eq!(group.shell.joined(token).generation_id, 4);
    group.send(&heartbeat("a", -1));
    assert_eq!(commit(&mut group, "b", 3, &of_b), ErrorCode::None);
    assert_eq!(group.shell.heartbeat("b", 3), ErrorCode::RebalanceInProgress);
    let token = group.shell.join(join("b", "b"));
    assert_eq!(group.shell.joined(token).generation_id, 4);
    assert_eq!(group.shell.describe().state, GroupState::PreparingRebalance);
    for member_id in ["b", "c"] {
        assert_eq!(group.shell.heartbeat(member_id, 4), ErrorCode::RebalanceInProgress);
    }
}

#[test]
fn a_classic_client_that_replaces_the_last_static_member_makes_the_group_classic() {
    let mut group = Group::new(&[("t", 2)]);
    group.shell.cluster = group.cluster.clone();
    let old = ConsumerGroupHeartbeatRequest {
        instance_id: Some("i".into()),
        ..joining("a", &["t"])
    };
    let all = group.send(&old).assignment.unwrap();
    let token = group.shell.join(JoinGroupRequest {
        group_instance_id: Some("i".into()),
        ..join("", "b")
    });
    let generation = group.shell.joined(token).generation_id;
    assert_eq!(group.shell.describe().state, GroupState::PreparingRebalance);
    assert_eq!(commit(&mut group, "b", generation, &all), ErrorCode::None);
}
