//! Offsets that a mirror copies (MIR-5). All are in partition 0 of topic `t`.

use std::sync::Arc;

use types::{
    ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName, TopicPartition,
};

use super::shell::{Shell, join};
use crate::CopyOutcome::{CommittedHigher, CommittedLower, Complete, InUse, Lagging, Moved, Pending, Unfit};
use crate::*;

const DAY_MS: i64 = 86_400_000;

fn partition() -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("t"),
        partition: PartitionIndex(0),
    }
}

fn with_topic(mut shell: Shell) -> Shell {
    shell.cluster.set("t", 1);
    shell
}

fn start(shell: &mut Shell, start: i64, is_adopted: bool) {
    let id = shell.cluster.view("t").unwrap().id;
    shell.cluster.mirrored = Some(MirroredTopic {
        id,
        start: TimestampMs(start),
        is_adopted,
        is_running: true,
    });
}

fn mirrored() -> Shell {
    let mut shell = with_topic(Shell::new(GroupConfig::default()));
    start(&mut shell, 7, false);
    shell
}

fn ask(shell: &mut Shell, request: GroupRequest) -> GroupResponse {
    let token = shell.token();
    let effects = shell.shard.decide(shell.now, token, request, &shell.cluster);
    shell.run(effects);
    shell.answer(token).unwrap().clone()
}

fn source(shell: &Shell, offset: i64, replicated: i64) -> OffsetToCopy {
    OffsetToCopy {
        group_id: "g".into(),
        partition: partition(),
        offset: Offset(offset),
        metadata: "stream time".into(),
        log: shell.cluster.mirrored.map(|topic| ComparedLog {
            topic_id: topic.id,
            start: topic.start,
            replicated: Offset(replicated),
            end: Offset(1_000),
        }),
    }
}

fn send(shell: &mut Shell, offsets: Vec<OffsetToCopy>) -> Result<Vec<CopyOutcome>, ErrorCode> {
    match ask(shell, GroupRequest::CopyOffsets(offsets)) {
        GroupResponse::CopyOffsets(response) => response.0,
        other => panic!("{other:?}"),
    }
}

/// The outcome, and the group's offset afterwards.
fn copy(shell: &mut Shell, offset: i64, replicated: i64) -> (CopyOutcome, Option<i64>) {
    let offsets = vec![source(shell, offset, replicated)];
    (send(shell, offsets).unwrap()[0], held(shell))
}

fn fetched(shell: &mut Shell) -> Option<FetchedOffset> {
    let request = OffsetFetchRequest {
        stability: Stability::NotRequired,
        group_id: "g".into(),
        topics: None,
        member: None,
    };
    match ask(shell, GroupRequest::OffsetFetch(request)) {
        GroupResponse::OffsetFetch(mut response) => response.offsets.pop(),
        other => panic!("{other:?}"),
    }
}

fn held(shell: &mut Shell) -> Option<i64> {
    fetched(shell).map(|found| found.offset.0)
}

fn commit_request(shell: &Shell, offset: i64) -> OffsetCommitRequest {
    OffsetCommitRequest {
        api_version: 8,
        group_id: "g".into(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: crate::CommitOrigin::default(),
        offsets: vec![OffsetToCommit {
            topic: TopicName::new("t"),
            topic_id: shell.cluster.view("t").map(|topic| topic.id),
            partition: PartitionIndex(0),
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(2),
            metadata: None,
        }],
    }
}

fn commit(shell: &mut Shell, offset: i64) {
    let request = commit_request(shell, offset);
    ask(shell, GroupRequest::OffsetCommit(request));
}

fn lower(shell: &mut Shell, end: i64, only_outdated: bool) -> Option<i64> {
    let ends = Arc::new([(partition(), Offset(end))].into());
    ask(
        shell,
        GroupRequest::LowerOffsets(LowerOffsetsRequest { ends, only_outdated }),
    );
    held(shell)
}

#[test]
fn a_copy_follows_the_source_up_to_the_replicated_records() {
    let shell = &mut mirrored();
    assert_eq!(copy(shell, 50, 0), (Lagging, Some(0)));
    assert_eq!(copy(shell, 50, 30), (Lagging, Some(30)));
    assert_eq!(copy(shell, 50, 90), (Complete, Some(50)));
    assert_eq!(copy(shell, 60, 40), (Lagging, Some(50)), "a new leader rewinds nothing");
    assert_eq!(
        copy(shell, 10, 90),
        (Complete, Some(10)),
        "a reset on the source is copied"
    );
    let found = fetched(shell).unwrap();
    assert_eq!(
        (found.leader_epoch, found.metadata.as_str()),
        (LeaderEpoch::NONE, "stream time")
    );
}

#[test]
fn only_a_copy_that_no_member_uses_is_removed() {
    let shell = &mut mirrored();
    copy(shell, 50, 90);
    let unproven = OffsetToCopy {
        log: None,
        ..source(shell, -1, 90)
    };
    send(shell, vec![unproven]).unwrap();
    assert_eq!(held(shell), Some(50));
    assert_eq!(copy(shell, -1, 90), (Complete, None));
    copy(shell, 50, 90);
    shell.join(join("", "a"));
    shell.pass(6_000);
    assert_eq!(copy(shell, -1, 90), (InUse, Some(50)));
    start(shell, 8, true);
    assert_eq!(copy(shell, -1, 90).1, Some(50));
}

#[test]
fn an_unchanged_offset_is_not_written_again() {
    for replicated in [30, 90] {
        let shell = &mut mirrored();
        copy(shell, 50, replicated);
        shell.fail_over(1);
        copy(shell, 50, replicated);
        assert_eq!(shell.log.len(), 1);
    }
}

#[test]
fn only_commits_from_before_an_adoption_are_replaced_whatever_the_clocks_say() {
    for controller_time in [0, i64::MAX] {
        let shell = &mut mirrored();
        commit(shell, 500);
        assert_eq!(copy(shell, 50, 90), (CommittedHigher, Some(500)));
        start(shell, controller_time, true);
        assert_eq!(copy(shell, 50, 40), (Lagging, Some(40)));
        commit(shell, 60);
        shell.fail_over(shell.log.len());
        assert_eq!(copy(shell, 50, 90), (CommittedHigher, Some(60)));
        assert_eq!(copy(shell, 70, 90), (CommittedLower, Some(60)));
    }
}

#[test]
fn a_commit_of_no_offset_is_complete_only_if_the_source_has_none_either() {
    let shell = &mut mirrored();
    commit(shell, -1);
    assert_eq!(copy(shell, -1, 90).0, Complete);
    assert_eq!(copy(shell, 0, 90).0, CommittedLower);
}

#[test]
fn members_keep_their_offset_unless_it_is_from_before_an_adoption() {
    let shell = &mut mirrored();
    copy(shell, 50, 90);
    shell.join(join("", "a"));
    shell.pass(6_000);
    assert_eq!(copy(shell, 50, 90), (Complete, Some(50)));
    assert_eq!(copy(shell, 60, 90), (InUse, Some(50)));
    start(shell, 8, true);
    assert_eq!(copy(shell, 20, 90), (Complete, Some(20)));
}

#[test]
fn only_members_show_that_a_commit_is_not_from_a_trial_run() {
    let shell = &mut mirrored();
    assert_eq!(copy(shell, -1, 90), (Complete, None));
    commit(shell, 10);
    assert_eq!(copy(shell, -1, 90), (CommittedHigher, Some(10)));
    assert_eq!(copy(shell, 5, 90), (CommittedHigher, Some(10)));
    assert_eq!(copy(shell, 10, 90), (Complete, Some(10)));
    shell.join(join("", "a"));
    shell.pass(6_000);
    assert_eq!(copy(shell, 5, 90), (Moved, Some(10)));
    shell.cluster.mirrored = None;
    assert_eq!([5, 11].map(|offset| copy(shell, offset, 90).0), [Complete, Lagging]);
}

#[test]
fn an_open_transaction_keeps_its_offset() {
    let shell = &mut mirrored();
    let request = GroupRequest::TxnOffsetCommit(commit_request(shell, 70));
    let record = shell
        .shard
        .decide(shell.now, ReplyToken(0), request, &shell.cluster)
        .records
        .remove(0);
    shell
        .shard
        .replay_in_transaction(ProducerId(1), &record.key, record.value.as_deref(), Offset(0))
        .unwrap();
    shell.high_watermark = Offset(2);
    assert_eq!(copy(shell, 50, 90), (Pending, None));
    shell.shard.replay_marker(ProducerId(1), true, Offset(1));
    assert_eq!(copy(shell, 50, 90), (CommittedHigher, Some(70)));
}

#[test]
fn nothing_is_written_if_the_topic_has_changed_since_the_source_was_asked() {
    let shell = &mut mirrored();
    let (late, topic) = (source(shell, 50, 90), shell.cluster.mirrored.unwrap());
    assert_eq!(
        send(
            shell,
            vec![OffsetToCopy {
                log: None,
                ..late.clone()
            }]
        ),
        Ok(vec![Lagging])
    );
    for now in [
        None,
        Some(MirroredTopic {
            is_running: false,
            ..topic
        }),
        Some(MirroredTopic {
            start: TimestampMs(8),
            ..topic
        }),
        Some(MirroredTopic {
            id: TopicId::ZERO,
            ..topic
        }),
    ] {
        shell.cluster.mirrored = now;
        assert_eq!(send(shell, vec![late.clone()]), Ok(vec![Lagging]));
    }
    assert!(shell.log.is_empty());
}

#[test]
fn a_truncation_lowers_the_offsets_beyond_it() {
    let shell = &mut with_topic(Shell::new(GroupConfig::default()));
    commit(shell, 500);
    assert_eq!(lower(shell, 100, false), Some(500), "the topic isn't mirrored");
    start(shell, 7, true);
    assert_eq!(lower(shell, 600, false), Some(500));
    assert_eq!(lower(shell, 100, true), Some(100));
    assert_eq!(copy(shell, 150, 200), (Complete, Some(150)));
    commit(shell, 190);
    assert_eq!(lower(shell, 180, true), Some(190));
    assert_eq!(lower(shell, 180, false), Some(180));
    assert_eq!(copy(shell, 150, 200), (CommittedHigher, Some(180)));
}

#[test]
fn the_retention_of_a_copy_begins_at_the_stop() {
    let mut left = with_topic(Shell::stable(GroupConfig::default(), &["a"]));
    left.leave(&[("a", None)]);
    start(&mut left, 7, true);
    for shell in [&mut mirrored(), &mut left] {
        copy(shell, 50, 90);
        shell.pass(10 * DAY_MS);
        shell.cluster.mirrored = None;
        shell.pass(6 * DAY_MS);
        shell.fail_over(shell.log.len());
        assert_eq!(held(shell), Some(50));
        shell.pass(2 * DAY_MS);
        assert_eq!(held(shell), None);
    }
}

#[test]
fn a_batch_is_bounded_and_a_refused_one_is_an_error() {
    let shell = &mut mirrored();
    let large = |bytes| OffsetToCopy {
        metadata: "m".repeat(bytes),
        ..source(shell, 50, 90)
    };
    let (fitting, unfit) = (large(30_000), large(40_000));
    assert_eq!(send(shell, vec![unfit]), Ok(vec![Unfit]));
    let many = (0..100).map(|group| OffsetToCopy {
        group_id: group.to_string().into(),
        ..fitting.clone()
    });
    assert_eq!(send(shell, many.collect()), Ok(vec![Complete; 9]));
    shell.refuse_appends = Some(ErrorCode::NotEnoughReplicas);
    assert_eq!(send(shell, vec![fitting]), Err(ErrorCode::CoordinatorNotAvailable));
}
