//! What the coordinator reports for the diagnosis of lag.

use types::{LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::shell::Shell;
use crate::*;

fn ask(shell: &mut Shell, request: GroupRequest) -> GroupResponse {
    let token = shell.token();
    let effects = shell.shard.decide(shell.now, token, request, &shell.cluster);
    shell.run(effects);
    shell.answer(token).unwrap().clone()
}

/// Commits the offsets of two partitions, and lets five seconds pass.
fn commit(shell: &mut Shell, offsets: [i64; 2]) {
    let offsets = (0..).zip(offsets).map(|(partition, offset)| OffsetToCommit {
        topic: TopicName::new("t"),
        topic_id: None,
        partition: PartitionIndex(partition),
        offset: Offset(offset),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
    });
    let request = OffsetCommitRequest {
        api_version: 8,
        group_id: "g".into(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: crate::CommitOrigin::default(),
        offsets: offsets.collect(),
    };
    ask(shell, GroupRequest::OffsetCommit(request));
    shell.pass(5_000);
}

fn activity(shell: &mut Shell) -> GroupActivity {
    match ask(shell, GroupRequest::GroupActivity("g".into())) {
        GroupResponse::GroupActivity(response) => response.0.unwrap(),
        other => panic!("no activity but {other:?}"),
    }
}

fn standing_ms(shell: &mut Shell) -> Vec<i64> {
    activity(shell).offsets.iter().map(|offset| offset.for_ms).collect()
}

#[test]
fn an_offset_that_is_committed_again_still_stands_and_a_new_coordinator_gives_a_lower_bound() {
    let mut shell = Shell::new(GroupConfig::default());
    for moving in 1..=3 {
        commit(&mut shell, [7, moving]);
    }
    assert_eq!(standing_ms(&mut shell), [15_000, 5_000]);
    shell.fail_over(shell.log.len());
    assert_eq!(standing_ms(&mut shell), [5_000, 5_000]);
    assert_eq!(activity(&mut shell).pace, None);
}

#[test]
fn the_pace_covers_two_minutes_and_starts_again_after_a_reset() {
    let mut shell = Shell::new(GroupConfig::default());
    for round in 0..=60 {
        commit(&mut shell, [round * 10, round * 40]);
    }
    let expected = ReadPace {
        offsets: 1_200,
        from_ago_ms: 125_000,
        to_ago_ms: 5_000,
    };
    assert_eq!(activity(&mut shell).pace, Some(expected));
    commit(&mut shell, [0, 0]);
    assert_eq!(activity(&mut shell).pace, None);
}

#[test]
fn the_last_leaving_is_no_rebalance_and_a_deleted_group_is_forgotten() {
    let mut shell = Shell::stable(GroupConfig::default(), &["a"]);
    assert_eq!(activity(&mut shell).rebalances_ago_ms.len(), 1);
    shell.leave(&[("a", None)]);
    assert_eq!(activity(&mut shell).rebalances_ago_ms.len(), 1);
    ask(&mut shell, GroupRequest::DeleteGroups(vec!["g".into()]));
    assert!(activity(&mut shell).rebalances_ago_ms.is_empty());
}
