//! The share coordinator's shard, driven as the runtime drives it, over a log in memory.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, Uuid};

use super::StateOperation::{Close, Create, Cut, Delete, Inherit, Read, Reset, Summarize, Write};
use super::state::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE};
use super::*;
use crate::{CoordinatorRecord, CoordinatorShard, ReplyToken, Wait};

const TOPIC: TopicId = TopicId(Uuid::from_bytes([7; 16]));
const SETTINGS: ShareStateSettings = ShareStateSettings {
    updates_per_snapshot: 3,
    prune_interval_ms: 1_000,
};

/// The number of partitions of [`TOPIC`], if it exists.
struct Cluster(Option<i32>);

impl ShareStateCluster for Cluster {
    fn partition_count(&self, topic_id: TopicId) -> Option<i32> {
        self.0.filter(|_| topic_id == TOPIC)
    }
}

const CLUSTER: &Cluster = &Cluster(Some(3));

fn key(index: i32) -> SharePartitionKey {
    let partition = TopicIdPartition {
        topic_id: TOPIC,
        partition: PartitionIndex(index),
    };
    SharePartitionKey::new("g", partition)
}

fn batch(first: i64, last: i64, delivery_state: i8, delivery_count: i16) -> StateBatch {
    StateBatch {
        first_offset: Offset(first),
        last_offset: Offset(last),
        delivery_state,
        delivery_count,
        retry_at: None,
    }
}

fn fresh(state_epoch: i32, start: i64) -> FreshState {
    FreshState {
        state_epoch,
        start_offset: Offset(start),
        marks: StateMarks::default(),
    }
}

/// A state or a write with state epoch 1 and leader epoch 5.
fn state(start: i64, delivery_complete_count: i32, batches: &[StateBatch]) -> ShareState {
    ShareState {
        state_epoch: 1,
        leader_epoch: LeaderEpoch(5),
        start_offset: Offset(start),
        delivery_complete_count,
        batches: batches.to_vec(),
        marks: StateMarks::default(),
    }
}

struct Shell {
    shard: ShareStateShard,
    log: Vec<CoordinatorRecord>,
    log_start: usize,
    now: TimestampMs,
}

impl Shell {
    fn new() -> Self {
        Self {
            shard: ShareStateShard::new(SETTINGS),
            log: Vec::new(),
            log_start: 0,
            now: TimestampMs(1),
        }
    }

    /// A shell in which leader epoch 5 has read partition 0.
    fn in_use() -> Self {
        let mut shell = Self::new();
        shell.ask(0, Create(fresh(1, 0))).unwrap();
        shell.ask(0, Read(LeaderEpoch(5))).unwrap();
        shell
    }

    fn queue(&mut self, index: i32, operation: StateOperation) {
        let key = key(index);
        let request = ShareStateRequest { key, operation };
        assert!(self.shard.decide(self.now, ReplyToken(0), request, CLUSTER).is_empty());
    }

    fn append(&mut self, records: Vec<CoordinatorRecord>) {
        for record in records {
            let offset = Offset(self.log.len() as i64);
            self.shard.replay(&record.key, record.value.as_deref(), offset).unwrap();
            self.log.push(record);
        }
    }

    fn tick(&mut self) -> Vec<ShareStateResponse> {
        let effects = self.shard.tick(self.now, CLUSTER);
        self.append(effects.records);
        assert!(effects.replies.iter().all(|reply| reply.wait == Wait::Committed));
        effects.replies.into_iter().map(|reply| reply.response).collect()
    }

    fn ask(&mut self, index: i32, operation: StateOperation) -> ShareStateResponse {
        self.queue(index, operation);
        assert!(self.shard.next_deadline().unwrap() <= self.now);
        self.tick().remove(0)
    }

    /// Commits the first `count` records, and prunes the log if the shard allows it.
    fn commit(&mut self, count: usize) {
        assert!(self.shard.on_committed(self.now, Offset(count as i64)).is_empty());
        if let Some(before) = self.shard.take_obsolete() {
            self.log_start = before.0 as usize;
        }
    }

    /// A new coordinator that has replayed the records from `start` up to `end`.
    fn loaded(&self, start: usize, end: usize) -> ShareStateShard {
        let mut shard = ShareStateShard::new(SETTINGS);
        for (offset, record) in self.log.iter().enumerate().take(end).skip(start) {
            let offset = Offset(offset as i64);
            shard.replay(&record.key, record.value.as_deref(), offset).unwrap();
        }
        shard
    }

    fn after_failover(&self) -> Option<ShareState> {
        self.loaded(self.log_start, self.log.len()).state(&key(0)).cloned()
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The expected bytes were written by Kafka 4.4's `ShareCoordinatorRecordSerde`.
#[test]
fn a_state_is_listed_while_a_record_waits_for_its_dead_letter() {
    let archived = Write(state(0, 1, &[batch(1, 1, ARCHIVED, 1)]));
    for ending in [archived, Write(state(2, 0, &[])), Reset(fresh(2, 0)), Delete(1)] {
        let mut shell = Shell::in_use();
        shell.ask(0, Write(state(0, 0, &[batch(1, 1, ARCHIVING, 1)]))).unwrap();
        assert_eq!(*shell.loaded(0, shell.log.len()).archiving(), [key(0)].into());
        shell.ask(0, ending).unwrap();
        assert!(shell.shard.archiving().is_empty());
    }
}

#[test]
fn a_cut_forgets_the_dropped_records_and_a_late_one_changes_nothing() {
    let of_epoch = |epoch, state: ShareState| ShareState {
        marks: StateMarks {
            log_epoch: Some(LeaderEpoch(epoch)),
            changed_in_mirror: Some(TimestampMs(7)),
            ..StateMarks::default()
        },
        ..state
    };
    let mut shell = Shell::in_use();
    let batches = [batch(4, 7, ACKNOWLEDGED, 1), batch(9, 9, AVAILABLE, 4)];
    shell.ask(0, Write(of_epoch(1, state(3, 4, &batches)))).unwrap();
    for (end, left) in [(6, state(3, 2, &[batch(4, 5, ACKNOWLEDGED, 1)])), (2, state(2, 0, &[]))] {
        shell.ask(0, Cut(of_epoch(1, state(end, 0, &[])))).unwrap();
        assert_eq!(shell.after_failover(), Some(of_epoch(1, left)));
    }
    let (later, late) = (of_epoch(5, state(8, 0, &[])), Cut(of_epoch(1, state(2, 0, &[]))));
    shell.ask(0, Write(later.clone())).unwrap();
    shell.ask(0, late.clone()).unwrap();
    assert_eq!(shell.after_failover(), Some(later));
    shell.ask(0, Read(LeaderEpoch(6))).unwrap();
    assert_eq!(shell.ask(0, late), Err(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn a_tenure_is_closed_also_late_and_neither_a_late_call_nor_a_reset_closes_the_next() {
    let mut shell = Shell::in_use();
    let open = |tenure| {
        let mut write = state(0, 0, &[]);
        write.marks.tenures.opened = tenure;
        Write(write)
    };
    for (operation, opened, closed) in [
        (open(1), 1, 0),
        (open(2), 2, 0),
        (open(3), 3, 0),
        (open(1), 3, 0),
        (Read(LeaderEpoch(6)), 3, 0),
        (Close(2), 3, 2),
        (Close(1), 3, 2),
        (Reset(fresh(2, 0)), 3, 2),
        (Close(3), 3, 3),
    ] {
        shell.ask(0, operation).unwrap();
        assert_eq!(
            shell.after_failover().unwrap().marks.tenures,
            Tenures {
                opened,
                closed,
                ..Tenures::default()
            }
        );
    }
    assert_eq!(shell.ask(0, Close(4)), Err(ErrorCode::FencedStateEpoch));
}

#[test]
fn no_late_write_shortens_the_lock_that_the_next_tenure_waits_for() {
    let mut shell = Shell::in_use();
    for (opened, lock_ms, earlier_lock_ms, longest_ms) in [
        (1, 30, 0, 30),
        (1, 60, 0, 60),
        (1, 30, 0, 60),
        (2, 15, 60, 60),
        (1, 30, 0, 60),
        (0, 0, 0, 60),
        (2, 15, 0, 15),
        (2, 15, 60, 15),
    ] {
        let mut write = state(0, 0, &[]);
        write.marks.tenures = Tenures {
            opened,
            closed: 0,
            lock_ms,
            earlier_lock_ms,
        };
        shell.ask(0, Write(write)).unwrap();
        let stored = shell.after_failover().unwrap().marks.tenures;
        assert_eq!(stored.longest_lock_ms(), longest_ms);
    }
}

#[test]
fn records_have_kafkas_bytes() {
    let batches = [batch(10, 12, ACKNOWLEDGED, 1), batch(14, 14, AVAILABLE, 3)];
    let snapshot = ShareSnapshotValue {
        snapshot_epoch: 2,
        state: state(9, 3, &batches),
        create_timestamp: TimestampMs(1_000),
        write_timestamp: TimestampMs(2_000),
    };
    let update = ShareUpdateValue {
        snapshot_epoch: 2,
        leader_epoch: LeaderEpoch(5),
        start_offset: Offset(-1),
        delivery_complete_count: -1,
        batches: batches[..1].to_vec(),
        marks: StateMarks::default(),
    };
    for (key, expected) in [
        (
            RecordKey::Snapshot(key(2)),
            "00000001670707070707070707070707070707070700000002",
        ),
        (
            RecordKey::Update(key(2)),
            "00010001670707070707070707070707070707070700000002",
        ),
    ] {
        assert_eq!(hex(&key.encode()), expected);
        assert_eq!(RecordKey::decode(&key.encode()), Ok(key));
    }
    assert_eq!(
        hex(&snapshot.encode()),
        "0000000000020000000100000005000000000000000900000000000003e800000000000007d003000000000000000a000000\
         000000000c02000100000000000000000e000000000000000e0000030001000400000003"
    );
    assert_eq!(
        hex(&update.encode()),
        "00000000000200000005ffffffffffffffff02000000000000000a000000000000000c0200010000"
    );
    assert_eq!(ShareUpdateValue::decode(&update.encode()), Ok(update));
    let bytes = snapshot.encode();
    assert_eq!(ShareSnapshotValue::decode(&bytes), Ok(snapshot));
    assert!((0..bytes.len()).all(|length| ShareSnapshotValue::decode(&bytes[..length]).is_err()));
}

#[test]
fn the_coordinator_key_is_kafkas_and_a_group_id_may_have_colons() {
    let key = SharePartitionKey::new("a:b", key(2).partition);
    assert_eq!(key.to_string(), "a:b:BwcHBwcHBwcHBwcHBwcHBw:2");
    assert_eq!(SharePartitionKey::parse(&key.to_string()), Some(key));
    for malformed in ["g", "g:x:1", ":BwcHBwcHBwcHBwcHBwcHBw:2", "g:BwcHBwcHBwcHBwcHBwcHBw:"] {
        assert_eq!(SharePartitionKey::parse(malformed), None);
    }
}

#[test]
fn a_late_write_moves_neither_start_offset_nor_counts_back() {
    let mut shell = Shell::in_use();
    let next = state(4, 2, &[batch(5, 6, ACKNOWLEDGED, 2), batch(7, 9, AVAILABLE, 3)]);
    shell.ask(0, Write(next.clone())).unwrap();
    for late in [
        state(2, 7, &[batch(5, 8, AVAILABLE, 1)]),
        state(4, 1, &[]),
        state(-1, 0, &[]),
    ] {
        shell.ask(0, Write(late)).unwrap();
        assert_eq!(shell.after_failover(), Some(next.clone()));
    }
}

#[test]
fn a_read_fences_earlier_leaders() {
    let mut shell = Shell::in_use();
    shell.ask(0, Read(LeaderEpoch(6))).unwrap();
    shell.shard = shell.loaded(0, shell.log.len());
    assert_eq!(shell.ask(0, Write(state(9, 0, &[]))), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(shell.ask(0, Read(LeaderEpoch(5))), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(shell.after_failover().unwrap().start_offset, Offset(0));
}

#[test]
fn a_reset_fences_all_leaders_and_happens_once() {
    let mut shell = Shell::in_use();
    shell.ask(0, Write(state(9, 1, &[batch(11, 11, ARCHIVED, 1)]))).unwrap();
    shell.ask(0, Reset(fresh(2, 3))).unwrap();
    assert_eq!(shell.ask(0, Write(state(20, 0, &[]))), Err(ErrorCode::FencedStateEpoch));
    let read = shell.ask(0, Read(LeaderEpoch(5))).unwrap().unwrap();
    assert_eq!(
        (read.state_epoch, read.start_offset, read.batches.len()),
        (2, Offset(3), 0)
    );
    let progress = ShareState {
        start_offset: Offset(8),
        ..read
    };
    shell.ask(0, Write(progress.clone())).unwrap();
    assert_eq!(shell.ask(0, Reset(fresh(1, 0))), Err(ErrorCode::FencedStateEpoch));
    for late in [Reset(fresh(2, 3)), Create(fresh(7, -1)), Delete(1)] {
        let records = shell.log.len();
        assert_eq!(shell.ask(0, late), Ok(Some(progress.clone())));
        assert_eq!(shell.log.len(), records + 1, "SST-3");
        assert_eq!(shell.after_failover(), Some(progress.clone()));
    }
}

#[test]
fn the_window_of_a_deleted_group_cannot_be_written_to_its_successor() {
    let mut shell = Shell::in_use();
    assert_eq!(shell.ask(0, Delete(1)), Ok(None));
    assert_eq!(shell.ask(0, Read(LeaderEpoch(5))), Ok(None));
    assert_eq!(shell.ask(0, Write(state(9, 0, &[]))), Err(ErrorCode::FencedStateEpoch));
    shell.ask(0, Create(fresh(1, -1))).unwrap();
    assert_eq!(shell.ask(0, Write(state(9, 0, &[]))), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(shell.ask(0, Summarize).unwrap().unwrap().start_offset, NO_START_OFFSET);
}

#[test]
fn unknown_partitions_and_malformed_batches_are_refused() {
    let mut shell = Shell::in_use();
    assert_eq!(
        shell.ask(3, Create(fresh(1, 0))),
        Err(ErrorCode::UnknownTopicOrPartition)
    );
    for malformed in [batch(3, 2, AVAILABLE, 1), batch(-1, 2, AVAILABLE, 1), batch(1, 2, 1, 1)] {
        assert_eq!(
            shell.ask(0, Write(state(0, 0, &[malformed]))),
            Err(ErrorCode::InvalidRequest)
        );
    }
}

#[test]
fn requests_share_a_batch_unless_they_have_the_same_key() {
    let mut shell = Shell::new();
    shell.queue(0, Create(fresh(1, 4)));
    shell.queue(0, Read(LeaderEpoch(5)));
    shell.queue(1, Create(fresh(1, 0)));
    assert_eq!((shell.tick().len(), shell.log.len()), (2, 2));
    assert_eq!(shell.tick(), [Ok(Some(state(4, 0, &[])))]);
    shell.queue(0, Summarize);
    assert_eq!(shell.shard.on_unload()[0].response, Err(ErrorCode::NotCoordinator));
}

#[test]
fn a_snapshot_follows_the_configured_number_of_updates() {
    let mut shell = Shell::in_use();
    for start in 1..=4 {
        shell.ask(0, Write(state(start, 0, &[]))).unwrap();
    }
    let kinds: Vec<u8> = shell.log.iter().map(|record| record.key[1]).collect();
    assert_eq!(kinds, [0, 1, 1, 1, 0, 1]);
}

#[test]
fn the_states_of_deleted_topics_are_removed() {
    let mut shell = Shell::in_use();
    assert_eq!(shell.shard.missing_topics(CLUSTER), []);
    let missing = shell.shard.missing_topics(&Cluster(None));
    let tombstones = shell.shard.on_topics_deleted(&missing);
    shell.append(tombstones);
    assert_eq!(shell.after_failover(), None);
}

#[test]
fn the_log_is_pruned_only_after_the_snapshots_are_committed_and_then_rests() {
    let mut shell = Shell::in_use();
    shell.now = shell.shard.next_deadline().unwrap();
    let refused = shell.shard.tick(shell.now, CLUSTER);
    let error = ErrorCode::NotEnoughReplicas;
    assert!(
        shell
            .shard
            .on_append_failed(shell.now, refused, error, CLUSTER)
            .is_empty()
    );
    shell.commit(2);
    assert!(shell.shard.next_deadline().unwrap() > shell.now);
    shell.now = shell.shard.next_deadline().unwrap();
    shell.tick();
    shell.commit(2);
    assert_eq!((shell.log_start, shell.log.len()), (0, 3));
    shell.commit(3);
    assert_eq!((shell.log_start, shell.shard.next_deadline()), (2, None));
    assert_eq!(shell.after_failover(), Some(state(0, 0, &[])));
}

#[test]
fn a_busy_log_is_pruned_before_the_interval_is_over() {
    let mut shell = Shell::in_use();
    for start in 0..20_010 {
        shell.ask(0, Write(state(start, 0, &[]))).unwrap();
    }
    shell.commit(shell.log.len());
    assert!(shell.log.len() - shell.log_start < 20);
    assert_eq!(shell.after_failover(), Some(state(20_009, 0, &[])));
}

fn any_write() -> impl Strategy<Value = ShareState> {
    let any_state = prop::sample::select(vec![AVAILABLE, ARCHIVING, ACKNOWLEDGED, ARCHIVED]);
    let any_batch = (0..30_i64, 0..6_i64, any_state, 0..5_i16)
        .prop_map(|(first, more, state, count)| batch(first, first + more, state, count));
    (0..12_i64, 0..9, prop::collection::vec(any_batch, 0..4))
        .prop_map(|(start, complete, batches)| state(start, complete, &batches))
}

fn any_operation() -> impl Strategy<Value = StateOperation> {
    prop_oneof![
        2 => Just(Create(fresh(1, 0))),
        2 => Just(Read(LeaderEpoch(5))),
        1 => Just(Delete(1)),
        6 => any_write().prop_map(Write),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, rng_seed: RngSeed::Fixed(46), ..ProptestConfig::default() })]

    /// SST-2.
    #[test]
    fn each_offset_keeps_its_most_advanced_state_in_any_order(writes in prop::collection::vec(any_write(), 1..8)) {
        let (mut forwards, mut backwards) = (Shell::in_use(), Shell::in_use());
        for (first, last) in writes.iter().zip(writes.iter().rev()) {
            forwards.ask(0, Write(first.clone())).unwrap();
            backwards.ask(0, Write(last.clone())).unwrap();
        }
        let stored = forwards.after_failover().unwrap();
        prop_assert_eq!(Some(stored.clone()), backwards.after_failover());
        for offset in (0..40).map(Offset) {
            let covers = |batch: &&StateBatch| (batch.first_offset..=batch.last_offset).contains(&offset);
            let written = || writes.iter().flat_map(|write| &write.batches).filter(covers);
            let is_written = |state: &i8| written().any(|batch| batch.delivery_state == *state);
            let state = [ARCHIVED, ACKNOWLEDGED, ARCHIVING, AVAILABLE].into_iter().find(is_written);
            let expected = state.zip(written().map(|batch| batch.delivery_count).max());
            let found = stored.batches.iter().filter(covers).map(|batch| (batch.delivery_state, batch.delivery_count));
            prop_assert!(found.eq(expected.filter(|_| offset >= stored.start_offset)));
        }
    }

    /// SST-4. A new coordinator may have only the committed records.
    #[test]
    fn the_pruned_log_gives_the_same_states_as_the_whole_log(
        steps in prop::collection::vec((0..3, any_operation(), 0..700_i64, 0..4_usize), 1..40),
    ) {
        let (mut shell, mut committed) = (Shell::new(), 0);
        for (index, operation, elapsed_ms, uncommitted) in steps {
            shell.now = shell.now.plus_ms(elapsed_ms);
            let _ = shell.ask(index, operation);
            committed = shell.log.len().saturating_sub(uncommitted).max(committed);
            shell.commit(committed);
            let (whole, pruned) = (shell.loaded(0, committed), shell.loaded(shell.log_start, committed));
            for key in (0..3).map(key) {
                prop_assert_eq!(whole.state(&key), pruned.state(&key));
            }
        }
    }
}

#[test]
fn a_successor_inherits_once_and_only_for_the_epochs_that_have_returned() {
    let mut former = state(2, 3, &[batch(2, 2, AVAILABLE, 4), batch(3, 5, ACKNOWLEDGED, 1)]);
    for (known, bound) in [(None, 2), (Some(1), 1), (Some(5), 2)] {
        former.marks.log_epoch = known.map(LeaderEpoch);
        let mut shell = Shell::new();
        shell
            .ask(0, Inherit(former.clone().for_successor(LeaderEpoch(3))))
            .unwrap();
        shell.ask(0, Inherit(state(9, 0, &[]))).unwrap();
        let read = shell.ask(0, Read(LeaderEpoch(3))).unwrap().unwrap();
        assert_eq!((read.start_offset, &read.batches), (Offset(2), &former.batches));
        assert_eq!(read.marks.log_epoch, Some(LeaderEpoch(bound)));
    }
    assert_eq!(former.for_successor(LeaderEpoch(0)), ShareState::fresh(1, Offset::ZERO));
}

#[test]
fn the_retry_time_of_the_last_delivery_is_stored_in_any_order() {
    let delayed = |first, last, count, at| StateBatch {
        retry_at: Some(TimestampMs(at)),
        ..batch(first, last, AVAILABLE, count)
    };
    let written = [
        delayed(20, 23, 1, 900),
        delayed(21, 21, 2, 700),
        batch(22, 22, ACKNOWLEDGED, 1),
        delayed(24, 24, 1, 901),
    ];
    let expected = [
        delayed(20, 20, 1, 900),
        written[1],
        written[2],
        delayed(23, 23, 1, 900),
        written[3],
    ];
    for order in [[0, 1, 2, 3], [3, 2, 1, 0], [1, 0, 3, 2]] {
        let mut shell = Shell::in_use();
        for at in order {
            shell.ask(0, Write(state(20, 0, &[written[at]]))).unwrap();
        }
        assert_eq!(shell.after_failover().unwrap().batches, expected);
    }
}
