//! The copies for an undo (UNDO-4), and that a new topic inherits none of them (UNDO-1).

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName, Uuid};

use super::shell::Shell;
use crate::record::SaveCause::{self, Commit, Deletion, Reset, TopicDeletion};
use crate::record::{SavedKey, SavedOffset};
use crate::*;

const KEEP_MS: i64 = 3_600_000;

macro_rules! ask {
    ($shell:ident, $kind:ident, $request:expr) => {{
        let (request, token) = (GroupRequest::$kind($request), $shell.token());
        let effects = $shell.shard.decide($shell.now, token, request, &$shell.cluster);
        $shell.run(effects);
        match $shell.answer(token).cloned() {
            Some(GroupResponse::$kind(response)) => response,
            other => panic!("unexpected answer {other:?}"),
        }
    }};
}

/// The empty group `g`, whose member has committed offset 50 in `t`.
fn consumed() -> Shell {
    let mut shell = Shell::stable(GroupConfig::default(), &["a"]);
    shell.cluster.set("t", 5_000);
    shell.cluster.undo_keep_ms = KEEP_MS;
    let request = OffsetCommitRequest {
        generation_id: 1,
        member_id: "a".into(),
        ..request(&shell, 50)
    };
    let records = shell.log.len();
    ask!(shell, OffsetCommit, request);
    assert_eq!(shell.log.len(), records + 1, "a member's commit writes no copy");
    shell.leave(&[("a", None)]);
    shell
}

fn request(shell: &Shell, offset: i64) -> OffsetCommitRequest {
    OffsetCommitRequest {
        api_version: 9,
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
            leader_epoch: LeaderEpoch::NONE,
            metadata: Some(format!("at {offset}")),
        }],
    }
}

fn commit(shell: &mut Shell, cause: SaveCause, offset: i64) {
    let request = OffsetCommitRequest {
        is_from_tool: cause == Reset,
        ..request(shell, offset)
    };
    ask!(shell, OffsetCommit, request);
}

/// The copies of `g`, the oldest first.
fn copies(shell: &mut Shell) -> Vec<(TopicIdPartition, SavedOffset)> {
    let mut copies = ask!(shell, SavedOffsets, "g".into()).0.unwrap();
    copies.sort_by_key(|(_, copy)| copy.saved_at);
    copies
}

fn saved(shell: &mut Shell) -> Vec<(SaveCause, i64)> {
    copies(shell)
        .iter()
        .map(|(_, copy)| (copy.cause, copy.offset.0))
        .collect()
}

fn groups(shell: &mut Shell, topic: Option<TopicId>) -> Option<usize> {
    ask!(shell, SavedGroups, topic).0.ok().map(|groups| groups.len())
}

fn remove_topic(shell: &mut Shell, id: TopicId) {
    let topics = [CommittedTopic::Id(id), CommittedTopic::Name(TopicName::new("t"))];
    let mut records = shell.shard.copies_for_undelete(&topics, &shell.cluster);
    records.extend(shell.shard.on_topics_deleted(&topics));
    shell.run(GroupEffects {
        records,
        ..GroupEffects::default()
    });
}

#[test]
fn the_offset_of_the_members_outlives_many_resets_failovers_and_compaction() {
    let mut shell = consumed();
    for offset in [1, 2, 3, 4, 5, 5] {
        commit(&mut shell, Reset, offset);
        shell.fail_over(shell.log.len());
    }
    assert_eq!(saved(&mut shell), [(Reset, 50), (Reset, 3), (Reset, 4)]);
    assert_eq!(copies(&mut shell)[0].1.metadata, "at 50");
    let [first, after_gap, last] = [0, 1, 2].map(|at| copies(&mut shell)[at].1.clone());
    assert_eq!((first.previous_at, last.previous_at), (None, Some(after_gap.saved_at)));
    assert!(after_gap.previous_at > Some(first.saved_at));
    // An undo is a reset, so it can be undone. A clock that has gone back doesn't change the order.
    shell.now = shell.now.plus_ms(-1_000);
    commit(&mut shell, Reset, 50);
    assert_eq!(saved(&mut shell), [(Reset, 50), (Reset, 4), (Reset, 5)]);
}

#[test]
fn a_standalone_consumer_saves_once_and_neither_hides_nor_displaces_a_reset() {
    let mut shell = consumed();
    for offset in 51..=60 {
        shell.pass(30_000);
        commit(&mut shell, Commit, offset);
    }
    commit(&mut shell, Reset, 0);
    assert_eq!(saved(&mut shell), [(Commit, 50), (Reset, 60)]);
    for offset in 1..=5 {
        shell.pass(60_000);
        commit(&mut shell, Commit, offset);
    }
    assert_eq!(saved(&mut shell), [(Reset, 60), (Commit, 3), (Commit, 4)]);
}

#[test]
fn the_repetition_of_a_refused_commit_saves() {
    let mut shell = consumed();
    for refusal in [Some(ErrorCode::NotEnoughReplicas), None] {
        shell.refuse_appends = refusal;
        commit(&mut shell, Commit, 0);
    }
    assert_eq!(saved(&mut shell), [(Commit, 50)]);
}

#[test]
fn a_deletion_saves_before_it_removes_and_a_missing_offset_is_saved_too() {
    let mut shell = consumed();
    let topics = vec![TopicPartitions {
        topic: TopicName::new("t"),
        partitions: vec![PartitionIndex(0)],
    }];
    let (group_id, first) = ("g".into(), shell.log.len());
    ask!(shell, OffsetDelete, OffsetDeleteRequest { group_id, topics });
    assert!(GroupShard::is_copy(&shell.log[first]));
    commit(&mut shell, Reset, 7);
    assert_eq!(groups(&mut shell, None), Some(0));
    ask!(shell, DeleteGroups, vec!["g".into()]);
    shell.fail_over(shell.log.len());
    assert_eq!((shell.shard.entry_count(), groups(&mut shell, None)), (0, Some(1)));
    assert_eq!(saved(&mut shell), [(Deletion, 50), (Reset, -1), (Deletion, 7)]);
}

#[test]
fn copies_expire_by_the_agreed_clock_and_without_a_group() {
    let mut shell = consumed();
    ask!(shell, DeleteGroups, vec!["g".into()]);
    shell.fail_over(shell.log.len());
    shell.shard.set_wall_shift(WallShift {
        stored_ms: 2 * KEEP_MS,
        agreed_ms: 0,
    });
    shell.pass(KEEP_MS - 1);
    assert_eq!(saved(&mut shell), [(Deletion, 50)]);
    shell.pass(60_001);
    assert!(shell.loaded().same_durable_state(&GroupShard::new(shell.config)));
    assert_eq!(shell.shard.next_deadline(), None);
}

#[test]
fn nothing_is_written_while_undo_is_off() {
    let mut shell = consumed();
    shell.cluster.undo_keep_ms = 0;
    commit(&mut shell, Reset, 0);
    ask!(shell, DeleteGroups, vec!["g".into()]);
    assert!(!shell.log.iter().any(GroupShard::is_copy));
}

#[test]
fn the_copy_of_a_deleted_topic_stays_apart_from_a_new_topic_until_it_is_purged() {
    let mut shell = consumed();
    let old = shell.cluster.keep("t", shell.now);
    shell.cluster.set("t", 1);
    assert_eq!(groups(&mut shell, Some(old)), None, "the copy isn't written yet");
    remove_topic(&mut shell, old);
    assert_eq!(shell.shard.offset_count(), 0);
    (1..=5).for_each(|offset| commit(&mut shell, Reset, offset));
    shell.fail_over(shell.log.len());
    remove_topic(&mut shell, old);
    assert_eq!(
        saved(&mut shell),
        [(TopicDeletion, 50), (Reset, -1), (Reset, 3), (Reset, 4)]
    );
    assert!(
        copies(&mut shell)
            .iter()
            .all(|(id, copy)| (id.topic_id == old) == (copy.cause == TopicDeletion))
    );
    assert_eq!(groups(&mut shell, Some(old)), Some(1));
    shell.cluster.kept.clear();
    shell.pass(60_000);
    assert_eq!(groups(&mut shell, Some(old)), Some(0));
}

#[test]
fn an_offset_without_a_topic_id_belongs_to_the_topic_of_its_time() {
    for (deleted_in_ms, expected) in [(1, 1), (-1, 0)] {
        let mut shell = consumed();
        let request = OffsetCommitRequest {
            retention_time_ms: KEEP_MS,
            ..request(&shell, 60)
        };
        ask!(shell, OffsetCommit, request);
        let old = shell.cluster.keep("t", shell.now.plus_ms(deleted_in_ms));
        shell.cluster.set("t", 1);
        remove_topic(&mut shell, old);
        assert_eq!(groups(&mut shell, Some(old)), Some(expected));
    }
}

#[test]
fn a_full_shard_drops_its_oldest_changes_whole() {
    let mut shell = consumed();
    for offset in 1..=3 {
        let mut wide = request(&shell, offset);
        let one = OffsetToCommit {
            metadata: Some("m".repeat(4_000)),
            ..wide.offsets[0].clone()
        };
        let in_partition = |partition| OffsetToCommit {
            partition,
            ..one.clone()
        };
        wide.offsets = (0..2_500).map(PartitionIndex).map(in_partition).collect();
        wide.is_from_tool = true;
        ask!(shell, OffsetCommit, wide);
    }
    shell.pass(1_000);
    assert_eq!(saved(&mut shell), [(Reset, 2); 2_500]);
}

#[test]
fn a_repeated_step_of_a_share_group_saves_once() {
    let mut shell = consumed();
    let topic_id = shell.cluster.view("t").unwrap().id;
    for (state_epoch, expected) in [(1, 1), (1, 1), (2, 2)] {
        let starts = vec![StartToSave {
            partition: TopicIdPartition {
                topic_id,
                partition: PartitionIndex(0),
            },
            state_epoch,
            before: Offset(9),
            after: SavedOffset::NONE,
        }];
        let request = SaveStartsRequest {
            group_id: "g".into(),
            cause: Deletion,
            starts,
        };
        ask!(shell, SaveStarts, request).0.unwrap();
        assert_eq!(saved(&mut shell), vec![(Deletion, 9); expected]);
    }
}

#[test]
fn the_record_keeps_its_bytes() {
    let id = TopicIdPartition {
        topic_id: TopicId(Uuid::from_bytes([b'i'; 16])),
        partition: PartitionIndex(2),
    };
    assert_eq!(
        &SavedKey::encode("g", id, 1)[..],
        b"\x27\x10\0\x01giiiiiiiiiiiiiiii\0\0\0\x02\x01"
    );
    let copy = SavedOffset {
        topic: TopicName::new("t"),
        offset: Offset(1),
        metadata: "m".into(),
        after: Offset(2),
        state_epoch: Some(3),
        cause: Deletion,
        is_interim: true,
        saved_at: TimestampMs(4),
        deadline: TimestampMs(5),
        previous_at: None,
    };
    let long = i64::to_be_bytes;
    let parts: [&[u8]; 8] = [
        b"\0\0\x02t",
        &long(1),
        b"\x02m",
        &long(2),
        &[0, 0, 0, 3, 2, 1],
        &long(4),
        &long(5),
        &[0],
    ];
    let bytes = parts.concat();
    assert_eq!(copy.encode(), bytes);
    assert_eq!(SavedOffset::decode(&bytes), Ok(copy));
    assert!((0..bytes.len() - 1).all(|end| SavedOffset::decode(&bytes[..end]).is_err()));
}
