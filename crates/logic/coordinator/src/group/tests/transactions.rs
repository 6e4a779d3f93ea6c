//! Offsets in transactions.

use proptest::prelude::*;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicName};

use super::cluster::TestCluster;
use super::consumer_groups::{Group, joining};
use super::shell::{Shell, join};
use crate::group::record::CommittedOffset;
use crate::*;

const NOW: TimestampMs = TimestampMs(0);
const TOKEN: ReplyToken = ReplyToken(0);
const PRODUCER: ProducerId = ProducerId(1);

#[derive(Debug, Clone)]
enum Entry {
    Record(Option<ProducerId>, CoordinatorRecord),
    Marker(ProducerId, bool),
}

impl Entry {
    fn replay(&self, shard: &mut GroupShard, at: usize) {
        let at = Offset(at.try_into().unwrap());
        match self {
            Self::Record(None, record) => shard.replay(&record.key, record.value.as_deref(), at).unwrap(),
            Self::Record(Some(producer), record) => shard
                .replay_in_transaction(*producer, &record.key, record.value.as_deref(), at)
                .unwrap(),
            Self::Marker(producer, committed) => shard.replay_marker(*producer, *committed, at),
        }
    }
}

/// A shard and its log. All records are about partition 0 of topic `t` in group `g`.
struct Logged {
    shard: GroupShard,
    log: Vec<Entry>,
}

impl Logged {
    fn load(log: Vec<Entry>) -> Self {
        let mut shard = GroupShard::new(GroupConfig::default());
        for (at, entry) in log.iter().enumerate() {
            entry.replay(&mut shard, at);
        }
        assert!(shard.on_load_finished(NOW, &TestCluster::default()).is_empty());
        shard.check_invariants().unwrap();
        Self { shard, log }
    }

    fn push(&mut self, entry: Entry) {
        entry.replay(&mut self.shard, self.log.len());
        self.log.push(entry);
        self.shard.check_invariants().unwrap();
    }

    fn append(&mut self, producer: Option<ProducerId>, records: Vec<CoordinatorRecord>) {
        for record in records {
            self.push(Entry::Record(producer, record));
        }
    }

    fn commit(&mut self, producer: Option<ProducerId>, offset: i64) {
        let request = match producer {
            Some(_) => GroupRequest::TxnOffsetCommit(request(offset)),
            None => GroupRequest::OffsetCommit(request(offset)),
        };
        let effects = self.shard.decide(NOW, TOKEN, request, &TestCluster::default());
        assert_eq!(effects.records.len(), 1);
        self.append(producer, effects.records);
    }

    fn fetch(&mut self, stability: Stability) -> (i64, ErrorCode) {
        let request = OffsetFetchRequest {
            group_id: "g".into(),
            topics: Some(topics()),
            member: None,
            stability,
        };
        match &self.shard.offset_fetch(TOKEN, request, &TestCluster::default()).replies[0].response {
            GroupResponse::OffsetFetch(response) => (response.offsets[0].offset.0, response.offsets[0].error),
            other => panic!("{other:?}"),
        }
    }

    /// Whether the log entry is a record that takes effect. `None` while its transaction is open.
    fn counts(&self, at: usize) -> Option<bool> {
        match &self.log[at] {
            Entry::Record(None, _) => Some(true),
            Entry::Record(Some(producer), _) => self.log[at..].iter().find_map(|entry| match entry {
                Entry::Marker(ended, committed) if ended == producer => Some(*committed),
                _ => None,
            }),
            Entry::Marker(..) => Some(false),
        }
    }

    fn last_that_counts(&self, end: usize) -> Option<usize> {
        (0..end).rfind(|at| self.counts(*at) == Some(true))
    }

    /// The log after compaction. Below the last stable offset, only markers and the last effective record remain.
    fn compacted(&self) -> Vec<Entry> {
        let stable = (0..self.log.len()).take_while(|at| self.counts(*at).is_some()).count();
        let last = self.last_that_counts(stable);
        let entries = self.log.iter().enumerate();
        let kept =
            entries.filter(|(at, entry)| *at >= stable || Some(*at) == last || matches!(entry, Entry::Marker(..)));
        kept.map(|(_, entry)| entry.clone()).collect()
    }

    /// The offset in a record, or -1 for a tombstone.
    fn offset_at(&self, at: usize) -> Option<i64> {
        let Entry::Record(_, record) = &self.log[at] else {
            return None;
        };
        Some(
            record
                .value
                .as_ref()
                .map_or(-1, |value| CommittedOffset::decode(value).unwrap().offset.0),
        )
    }
}

fn topics() -> Vec<TopicPartitions> {
    vec![TopicPartitions {
        topic: TopicName::new("t"),
        partitions: vec![PartitionIndex(0)],
    }]
}

fn request(offset: i64) -> OffsetCommitRequest {
    OffsetCommitRequest {
        api_version: 5,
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
            topic_id: None,
            partition: PartitionIndex(0),
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: None,
        }],
    }
}

proptest! {
    /// A regression test for KAFKA-5247 and redpanda#10669.
    #[test]
    fn the_last_committed_record_wins_live_and_after_any_load(
        steps in prop::collection::vec((0..8, 0..3_i64), 1..30),
    ) {
        let mut live = Logged::load(Vec::new());
        for (offset, (step, producer)) in (0..).zip(steps) {
            match step {
                0 => live.commit(None, offset),
                1 => live.append(None, live.shard.on_topics_deleted(&[CommittedTopic::Name(TopicName::new("t"))])),
                2..5 => live.commit(Some(ProducerId(producer)), offset),
                _ => live.push(Entry::Marker(ProducerId(producer), step > 5)),
            }
            let end = live.log.len();
            let expected = live.last_that_counts(end).and_then(|at| live.offset_at(at)).unwrap_or(-1);
            let mut since_tombstone = (0..end).rev().take_while(|at| live.offset_at(*at) != Some(-1));
            let is_pending = since_tombstone.any(|at| live.counts(at).is_none());
            let stable = if is_pending { (-1, ErrorCode::UnstableOffsetCommit) } else { (expected, ErrorCode::None) };
            let (mut whole, mut compacted) = (Logged::load(live.log.clone()), Logged::load(live.compacted()));
            prop_assert!(whole.shard.same_durable_state(&live.shard) && compacted.shard.same_durable_state(&live.shard));
            for each in [&mut live, &mut whole, &mut compacted] {
                prop_assert_eq!(each.fetch(Stability::NotRequired), (expected, ErrorCode::None));
                prop_assert_eq!(each.fetch(Stability::Required), stable);
                prop_assert_eq!(each.shard.entry_count(), usize::from(is_pending || expected >= 0));
            }
        }
    }
}

/// Commits `offset` for the topic `t` as `cluster` has it.
fn commit_with_id(live: &mut Logged, producer: Option<ProducerId>, offset: i64, cluster: &TestCluster) {
    let mut request = request(offset);
    request.offsets[0].topic_id = cluster.view("t").map(|topic| topic.id);
    let records = live.shard.offset_commit(NOW, TOKEN, request, cluster).records;
    live.append(producer, records);
}

fn fetch_in(live: &mut Logged, cluster: &TestCluster) -> Vec<i64> {
    let request = OffsetFetchRequest {
        group_id: "g".into(),
        topics: None,
        member: None,
        stability: Stability::NotRequired,
    };
    match &live.shard.offset_fetch(TOKEN, request, cluster).replies[0].response {
        GroupResponse::OffsetFetch(response) => response.offsets.iter().map(|found| found.offset.0).collect(),
        other => panic!("{other:?}"),
    }
}

/// A cluster with the topic `t`, and the same cluster after `t` was deleted and created again.
fn recreated() -> (TestCluster, TestCluster) {
    let before = TestCluster::with(&[("t", 1)]);
    let mut after = before.clone();
    after.delete("t");
    after.set("t", 1);
    (before, after)
}

#[test]
fn a_topic_that_was_created_again_while_no_coordinator_ran_inherits_no_offset() {
    let (before, after) = recreated();
    for producer in [None, Some(PRODUCER)] {
        let mut first = Logged::load(Vec::new());
        commit_with_id(&mut first, producer, 5, &before);
        let mut next = Logged::load(first.log.clone());
        assert_eq!(next.shard.missing_topics(&before), []);
        assert_eq!(fetch_in(&mut next, &after), [0; 0]);
        next.append(None, next.shard.on_topics_deleted(&next.shard.missing_topics(&after)));
        next.push(Entry::Marker(PRODUCER, true));
        assert_eq!(next.shard.entry_count(), 0);
    }
}

#[test]
fn a_new_coordinator_keeps_the_offsets_of_a_topic_that_awaits_its_rescue() {
    let mut cluster = TestCluster::with(&[("t", 1)]);
    let mut first = Logged::load(Vec::new());
    commit_with_id(&mut first, None, 5, &cluster);
    cluster.delete("t");
    let next = Logged::load(first.log.clone());
    assert_eq!(next.shard.missing_topics(&cluster).len(), 1);
    cluster.awaits_rescue = true;
    assert_eq!(next.shard.missing_topics(&cluster), []);
}

#[test]
fn the_removal_of_a_deleted_topics_offsets_spares_those_of_its_successor() {
    let (before, after) = recreated();
    let id = before.view("t").unwrap().id;
    for producer in [None, Some(PRODUCER)] {
        let mut live = Logged::load(Vec::new());
        commit_with_id(&mut live, None, 5, &before);
        commit_with_id(&mut live, producer, 2, &after);
        let deleted = [CommittedTopic::Id(id), CommittedTopic::Name(TopicName::new("t"))];
        live.append(None, live.shard.on_topics_deleted(&deleted));
        live.push(Entry::Marker(PRODUCER, true));
        assert_eq!(fetch_in(&mut live, &after), [2]);

        let mut late = request(6);
        late.offsets[0].topic_id = Some(id);
        assert!(live.shard.offset_commit(NOW, TOKEN, late, &after).records.is_empty());
    }
}

#[test]
fn a_deleted_offset_group_or_topic_does_not_return_with_the_marker() {
    let deletions: [fn(&GroupShard) -> Vec<CoordinatorRecord>; 3] = [
        |shard| {
            let (group_id, topics) = ("g".into(), topics());
            shard
                .offset_delete(TOKEN, OffsetDeleteRequest { group_id, topics })
                .records
        },
        |shard| shard.delete_groups(TOKEN, vec!["g".into()]).records,
        |shard| shard.on_topics_deleted(&shard.missing_topics(&TestCluster::default())),
    ];
    for delete in deletions {
        let mut live = Logged::load(Vec::new());
        live.commit(Some(PRODUCER), 7);
        live.append(None, delete(&live.shard));
        live.push(Entry::Marker(PRODUCER, true));
        assert_eq!(live.fetch(Stability::Required), (-1, ErrorCode::None));
        assert_eq!(live.shard.entry_count(), 0);
    }
}

/// A regression test for KAFKA-19163. Neither a committed offset nor its group may expire while an open transaction has
/// an offset for the partition.
#[test]
fn nothing_expires_while_an_offset_is_pending() {
    for has_committed in [false, true] {
        let mut shell = Shell::stable(GroupConfig::default(), &["a"]);
        shell.leave(&[("a", None)]);
        let mut live = Logged::load(
            shell
                .log
                .into_iter()
                .map(|record| Entry::Record(None, record))
                .collect(),
        );
        if has_committed {
            live.commit(None, 3);
        }
        live.commit(Some(PRODUCER), 7);
        let retention = shell.config.offsets_retention_ms;
        assert!(live.shard.tick(NOW.plus_ms(2 * retention), &shell.cluster).is_empty());
        live.push(Entry::Marker(PRODUCER, false));
        let expired = live.shard.tick(NOW.plus_ms(3 * retention), &shell.cluster);
        live.append(None, expired.records);
        assert_eq!(live.shard.entry_count(), 0);
    }
}

fn verdict(shell: &mut Shell, api_version: i16, member_id: &str, generation_id: i32) -> ErrorCode {
    let request = OffsetCommitRequest {
        api_version,
        generation_id,
        member_id: member_id.into(),
        ..request(7)
    };
    let effects = shell.shard.txn_offset_commit(shell.now, TOKEN, request, &shell.cluster);
    let GroupResponse::TxnOffsetCommit(response) = &effects.replies[0].response else {
        panic!("{effects:?}");
    };
    let error = response.0.partitions[0].error;
    assert_eq!(effects.records.len(), usize::from(error.is_none()));
    error
}

#[test]
fn a_classic_member_is_checked_only_if_named_and_may_commit_during_a_rebalance() {
    let mut shell = Shell::new(GroupConfig::default());
    assert_eq!(verdict(&mut shell, 5, "a", 1), ErrorCode::IllegalGeneration);
    assert_eq!(verdict(&mut shell, 6, "a", 1), ErrorCode::GroupIdNotFound);
    shell.join(join("", "a"));
    shell.pass(6_000);
    assert_eq!(shell.describe().state, GroupState::CompletingRebalance);
    assert_eq!(verdict(&mut shell, 5, "", -1), ErrorCode::None);
    assert_eq!(verdict(&mut shell, 5, "a", 1), ErrorCode::None);
    assert_eq!(verdict(&mut shell, 5, "a", 0), ErrorCode::IllegalGeneration);
    assert_eq!(verdict(&mut shell, 5, "b", 1), ErrorCode::UnknownMemberId);
}

#[test]
fn a_stale_member_epoch_has_its_own_error_from_version_6() {
    let mut group = Group::new(&[("t", 1)]);
    let epoch = group.send(&joining("a", &["t"])).member_epoch;
    let shell = &mut group.shell;
    assert_eq!(verdict(shell, 3, "", -1), ErrorCode::None);
    assert_eq!(verdict(shell, 3, "a", epoch), ErrorCode::None);
    assert_eq!(verdict(shell, 5, "a", epoch - 1), ErrorCode::IllegalGeneration);
    assert_eq!(verdict(shell, 6, "a", epoch - 1), ErrorCode::StaleMemberEpoch);
}

#[test]
fn a_late_copy_of_a_commit_joins_no_later_transaction() {
    let commit = |shell: &mut Shell, producer: Option<i64>, connection| {
        let origin = crate::CommitOrigin {
            next_connection: 9,
            producer: producer.map(ProducerId),
        };
        let request = OffsetCommitRequest {
            connection,
            origin,
            ..request(1)
        };
        let effects = shell.shard.txn_offset_commit(shell.now, TOKEN, request, &shell.cluster);
        !effects.records.is_empty()
    };
    let mut shell = Shell::stable(GroupConfig::default(), &["a"]);
    assert!(commit(&mut shell, Some(1), 7) && commit(&mut shell, Some(1), 8));
    assert!(!commit(&mut shell, Some(1), 7));
    assert!(commit(&mut shell, Some(2), 7) && commit(&mut shell, None, 7));
    shell.fail_over(shell.log.len());
    assert!(!commit(&mut shell, Some(1), 8));
    assert!(commit(&mut shell, Some(1), 9));
}
