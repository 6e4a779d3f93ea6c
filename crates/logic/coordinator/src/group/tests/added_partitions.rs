//! Where a group starts in partitions that are added to its topic.

use types::{LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::shell::{Shell, join};
use crate::record::FirstViewKey;
use crate::*;

fn of_t(partitions: &[i32]) -> Vec<TopicPartitions> {
    vec![TopicPartitions {
        topic: TopicName::new("t"),
        partitions: partitions.iter().copied().map(PartitionIndex).collect(),
    }]
}

fn ask(shell: &mut Shell, request: GroupRequest) -> GroupResponse {
    let token = shell.token();
    let effects = shell.shard.decide(shell.now, token, request, &shell.cluster);
    shell.run(effects);
    shell.answer(token).unwrap().clone()
}

/// The offsets of `g` in all partitions of `t`.
fn starts(shell: &mut Shell) -> Vec<i64> {
    let request = OffsetFetchRequest {
        group_id: "g".into(),
        topics: Some(of_t(&Vec::from_iter(0..shell.cluster.view("t").unwrap().partitions))),
        member: None,
        stability: Stability::Required,
    };
    let GroupResponse::OffsetFetch(response) = ask(shell, GroupRequest::OffsetFetch(request)) else {
        panic!("no OffsetFetch response");
    };
    response.offsets.iter().map(|it| it.offset.0).collect()
}

fn commit(shell: &mut Shell, partition: i32, offset: i64) {
    let request = OffsetCommitRequest {
        api_version: 9,
        group_id: "g".into(),
        generation_id: 1,
        member_id: "a".into(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: CommitOrigin::default(),
        offsets: vec![OffsetToCommit {
            topic: TopicName::new("t"),
            topic_id: shell.cluster.view("t").map(|topic| topic.id),
            partition: PartitionIndex(partition),
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: None,
        }],
    };
    ask(shell, GroupRequest::OffsetCommit(request));
}

/// A new group, which has begun to read two partitions.
fn running() -> Shell {
    let mut shell = Shell::stable(GroupConfig::default(), &["a"]);
    shell.cluster.set("t", 2);
    assert_eq!(starts(&mut shell), [-1, -1]);
    shell
}

fn rejoin(shell: &mut Shell) {
    shell.join(join("", "b"));
    shell.pass(6_000);
}

#[test]
fn an_added_partition_starts_at_0_through_later_commits_and_failovers() {
    let mut shell = running();
    commit(&mut shell, 0, 5);
    shell.cluster.set("t", 3);
    commit(&mut shell, 0, 6);
    shell.fail_over(shell.log.len());
    assert_eq!(starts(&mut shell), [6, -1, 0]);
    shell.leave(&[("a", None)]);
    shell.cluster.set("t", 4);
    assert_eq!(starts(&mut shell), [6, -1, -1, -1], "a tool sees only commits");
    rejoin(&mut shell);
    assert_eq!(starts(&mut shell), [6, -1, 0, 0]);
}

#[test]
fn a_group_without_commits_starts_an_added_partition_at_0() {
    for has_failed_over in [false, true] {
        let mut shell = running();
        shell.cluster.set("t", 3);
        if has_failed_over {
            shell.fail_over(shell.log.len());
        }
        assert_eq!(starts(&mut shell), [-1, -1, 0]);
        commit(&mut shell, 0, 5);
        shell.fail_over(shell.log.len());
        assert_eq!(starts(&mut shell), [5, -1, 0]);
    }
}

#[test]
fn deleted_offsets_and_a_new_topic_of_the_same_name_follow_the_clients_reset() {
    for (deleted, expected) in [(&[2][..], [5, -1, -1, 0]), (&[0, 2][..], [-1; 4])] {
        let mut shell = running();
        shell.cluster.set("t", 4);
        commit(&mut shell, 0, 5);
        commit(&mut shell, 2, 7);
        shell.leave(&[("a", None)]);
        let request = OffsetDeleteRequest {
            group_id: "g".into(),
            topics: of_t(deleted),
        };
        ask(&mut shell, GroupRequest::OffsetDelete(request));
        rejoin(&mut shell);
        assert_eq!(starts(&mut shell), expected);
        shell.cluster.delete("t");
        shell.cluster.set("t", 5);
        assert_eq!(starts(&mut shell), [-1; 5]);
    }
}

#[test]
fn a_first_view_is_removed_once_it_is_not_needed() {
    let ends: [fn(&mut Shell); 3] = [
        |shell| commit(shell, 0, 5),
        |shell| shell.cluster.delete("t"),
        |shell| drop(shell.leave(&[("a", None)])),
    ];
    for end in ends {
        let config = GroupConfig {
            offsets_retention_check_interval_ms: 100,
            ..GroupConfig::default()
        };
        let mut shell = Shell::stable(config, &["a"]);
        shell.cluster.set("t", 2);
        let views = |shell: &Shell| {
            let records = shell.log.iter().filter(|record| FirstViewKey::matches(&record.key));
            Vec::from_iter(records.map(|record| record.value.is_some()))
        };
        for _ in 0..2 {
            starts(&mut shell);
            shell.pass(200);
        }
        assert_eq!(views(&shell), [true]);
        end(&mut shell);
        shell.fail_over(shell.log.len());
        shell.pass(200);
        assert_eq!(views(&shell), [true, false]);
    }
}
