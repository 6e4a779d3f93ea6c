//! Tests that take one transactional id through its states. `crates/testing/model` tries random orders of the same
//! events.

use std::sync::Arc;

use types::ErrorCode::{ConcurrentTransactions, InvalidProducerIdMapping, InvalidTxnState, ProducerFenced};
use types::TransactionVersion::{V1, V2};
use types::{
    LeaderEpoch, Offset, PartitionIndex, ProducerId, ProducerIdAndEpoch, TimestampMs, TopicName, TopicPartition,
    TransactionVersion,
};

use super::TransactionResponse::{Done, Found, Refused};
use super::TransactionState::*;
use super::*;
use crate::{CoordinatorRecord, CoordinatorShard, ReplyToken, ShardEffects, WallShift};

const CONFIG: TransactionConfig = TransactionConfig {
    id_expiration_ms: 100_000,
};
const ROTATED: ProducerIdAndEpoch = ProducerIdAndEpoch::new(8, 0);

struct Newest;

impl TransactionCluster for Newest {
    fn transaction_version(&self) -> u16 {
        2
    }
}

/// A transaction shard with its log, for tests of a single transactional id with producer id 7.
struct Driver {
    shard: TransactionShard,
    log: Vec<CoordinatorRecord>,
    now: TimestampMs,
}

fn at(epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch::new(7, epoch)
}

fn partition() -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("t"),
        partition: PartitionIndex(3),
    }
}

fn stored(state: TransactionState, epoch: i16) -> TransactionMetadata {
    TransactionMetadata {
        producer: at(epoch),
        previous_producer_id: None,
        next_producer_id: None,
        timeout_ms: 5_000,
        state,
        partitions: (state == Ongoing || state.is_prepared())
            .then(partition)
            .into_iter()
            .collect(),
        topic_ids: [].into(),
        updated: TimestampMs(0),
        started: TimestampMs(0),
        version: V2,
    }
}

impl Driver {
    fn with(state: TransactionState, epoch: i16) -> Self {
        Self::load(vec![record::record("id", Some(stored(state, epoch).encode(2)))])
    }

    fn load(records: Vec<CoordinatorRecord>) -> Self {
        let mut driver = Self {
            shard: TransactionShard::new(CONFIG, LeaderEpoch(1)),
            log: Vec::new(),
            now: TimestampMs(0),
        };
        driver.execute(ShardEffects::<TransactionShard> {
            records,
            ..Default::default()
        });
        driver
    }

    fn execute(&mut self, effects: ShardEffects<TransactionShard>) -> Vec<TransactionResponse> {
        for record in effects.records {
            self.shard
                .replay(&record.key, record.value.as_deref(), Offset(self.log.len() as i64))
                .unwrap();
            self.log.push(record);
        }
        effects.replies.into_iter().map(|reply| reply.response).collect()
    }

    fn ask(&mut self, operation: ProducerOperation) -> Vec<TransactionResponse> {
        let request = ProducerRequest {
            transactional_id: "id".into(),
            operation,
            unused_producer_id: Some(ROTATED.id),
            confirm_leadership: false,
        };
        let effects = self
            .shard
            .decide(self.now, ReplyToken(0), TransactionRequest::Producer(request), &Newest);
        self.execute(effects)
    }

    fn init(&mut self, expected: Option<ProducerIdAndEpoch>) -> Vec<TransactionResponse> {
        self.ask(ProducerOperation::Init(InitProducerId {
            timeout_ms: 5_000,
            expected,
        }))
    }

    fn add(&mut self, producer: ProducerIdAndEpoch) -> Vec<TransactionResponse> {
        self.ask(ProducerOperation::Add(AddPartitions {
            connection: None,
            producer,
            partitions: vec![partition()],
            topic_ids: Vec::new(),
            version: V2,
        }))
    }

    fn end(&mut self, version: TransactionVersion, epoch: i16, commit: bool) -> Vec<TransactionResponse> {
        self.ask(ProducerOperation::End(EndTransaction {
            next_connection: 0,
            connection: None,
            producer: at(epoch),
            commit,
            version,
        }))
    }

    fn advance(&mut self, ms: i64) -> Vec<TransactionResponse> {
        self.now = self.now.plus_ms(ms);
        let mut responses = Vec::new();
        while self.shard.next_deadline().is_some_and(|at| at <= self.now) {
            let effects = self.shard.tick(self.now, &Newest);
            responses.extend(self.execute(effects));
        }
        responses
    }

    fn write_markers(&mut self) -> Vec<TransactionResponse> {
        assert_eq!(self.shard.take_marker_jobs(), [], "markers wait for the commit");
        let _ = self.shard.on_committed(self.now, Offset(self.log.len() as i64));
        for job in self.shard.take_marker_jobs() {
            let written = TransactionRequest::MarkerWritten(Arc::new(job), partition());
            let _ = self.shard.decide(self.now, ReplyToken(1), written, &Newest);
        }
        self.advance(0)
    }

    fn state(&self) -> Option<TransactionState> {
        self.shard.entries.get("id").map(|entry| entry.metadata.state)
    }
}

#[test]
fn end_txn_answers_as_kafkas_table_says() {
    let (invalid, fenced) = (Err(InvalidTxnState), Err(ProducerFenced));
    // Each row lists the results of EndTxn in one state, as three pairs of a commit and an abort. The pairs use
    // transaction version 1, version 2, and version 2 with the previous producer epoch.
    for (state, row) in [
        (Empty, [invalid, invalid, invalid, Ok(6), fenced, fenced]),
        (Ongoing, [Ok(5), Ok(5), Ok(6), Ok(6), fenced, fenced]),
        (CompleteCommit, [Ok(5), invalid, invalid, Ok(6), Ok(5), invalid]),
        (CompleteAbort, [invalid, Ok(5), invalid, Ok(6), fenced, Ok(5)]),
    ] {
        for (column, expected) in row.into_iter().enumerate() {
            let (version, epoch) = [(V1, 5), (V2, 5), (V2, 4)][column / 2];
            let expected = expected.map_or_else(Refused, |epoch| Done(at(epoch)));
            assert_eq!(
                Driver::with(state, 5).end(version, epoch, column % 2 == 0),
                [expected],
                "{state:?} {column}"
            );
        }
    }
}

#[test]
fn the_next_transaction_waits_for_the_markers_but_not_for_ever() {
    let mut driver = Driver::with(PrepareCommit, 5);
    assert_eq!(driver.add(at(5)), []);
    assert_eq!(driver.advance(2_000), [Refused(ConcurrentTransactions)]);
    assert_eq!((driver.add(at(4)), driver.add(at(5))), (vec![], vec![]));
    assert_eq!(driver.write_markers(), [Refused(ProducerFenced), Done(at(5))]);
    assert_eq!(driver.state(), Some(Ongoing));
}

#[test]
fn a_fenced_producer_of_the_first_protocol_does_not_wait_for_markers() {
    for state in [PrepareCommit, PrepareAbort] {
        let mut driver = Driver::with(state, 5);
        assert_eq!((driver.end(V1, 5, true), driver.end(V2, 4, true)), (vec![], vec![]));
        assert_eq!(driver.end(V1, 4, true), [Refused(ProducerFenced)]);
    }
}

#[test]
fn an_open_transaction_counts_as_committed_only_if_its_epoch_proves_it() {
    use TransactionResult::{Committed, Ended, Undecided};
    for (state, version, open, expected) in [
        (Ongoing, V2, at(5), Found(Some(Undecided))),
        (Ongoing, V2, at(4), Found(Some(Ended))),
        (Ongoing, V2, ROTATED, Found(None)),
        (PrepareCommit, V2, at(4), Refused(ConcurrentTransactions)),
        (CompleteCommit, V2, at(4), Found(Some(Committed))),
        (CompleteCommit, V2, at(3), Found(Some(Ended))),
        (CompleteCommit, V1, at(4), Found(Some(Ended))),
        (CompleteCommit, V1, at(5), Found(Some(Ended))),
        (CompleteAbort, V2, at(4), Found(Some(Ended))),
    ] {
        let metadata = TransactionMetadata {
            version,
            ..stored(state, 5)
        };
        let mut driver = Driver::load(vec![record::record("id", Some(metadata.encode(2)))]);
        let request = TransactionRequest::FindResult(OpenInLog {
            producer: open,
            partition: partition(),
            former_topics: Vec::new(),
        });
        let effects = driver.shard.decide(driver.now, ReplyToken(0), request, &Newest);
        assert_eq!(effects.records.len(), 1, "a record proves the leadership");
        assert_eq!(driver.execute(effects), [expected], "{state:?} {version:?} {open:?}");
    }
}

#[test]
fn a_transaction_knows_each_topic_that_had_the_name_also_after_a_failover() {
    use TransactionResult::{Ended, Tracked};
    let ids = [1, 2, 3].map(|id| types::TopicId(types::Uuid::from_u128(id)));
    let request = |id| AddPartitions {
        connection: None,
        producer: at(5),
        partitions: vec![partition()],
        topic_ids: vec![id],
        version: V1,
    };
    let mut driver = Driver::with(Empty, 5);
    driver.ask(ProducerOperation::Add(request(ids[0])));
    driver.ask(ProducerOperation::Verify(request(ids[1])));
    let shard = Driver::load(driver.log).shard;
    let found = ids.map(|id| {
        shard.find_result(&OpenInLog {
            producer: at(5),
            partition: partition(),
            former_topics: vec![id],
        })
    });
    assert_eq!(found, [Tracked, Tracked, Ended].map(|result| Found(Some(result))));
}

#[test]
fn a_new_instance_aborts_the_open_transaction_and_a_fenced_one_cannot() {
    let mut driver = Driver::with(Ongoing, 5);
    assert_eq!(driver.init(Some(at(4))), [Refused(ProducerFenced)]);
    assert_eq!(driver.init(None), []);
    assert_eq!(driver.write_markers(), [Done(at(7))]);
    assert_eq!(driver.init(Some(at(5))), [Refused(ProducerFenced)]);
    for _repeated in 0..2 {
        assert_eq!(driver.init(Some(at(7))), [Done(at(8))]);
    }
}

#[test]
fn a_transaction_is_aborted_at_its_timeout_and_its_id_expires() {
    let mut driver = Driver::with(Ongoing, 5);
    driver.advance(4_999);
    assert_eq!(driver.state(), Some(Ongoing));
    driver.advance(1);
    assert_eq!(driver.state(), Some(PrepareAbort));
    driver.write_markers();
    assert_eq!(driver.end(V2, 5, true), [Refused(ProducerFenced)]);
    driver.advance(CONFIG.id_expiration_ms);
    assert_eq!(driver.add(at(6)), [Refused(InvalidProducerIdMapping)]);
    assert_eq!(driver.shard.next_deadline(), None);
}

#[test]
fn exhausted_epochs_lead_to_a_new_producer_id_through_a_failover_or_a_timeout() {
    let mut driver = Driver::with(Ongoing, 32_766);
    assert_eq!(driver.end(V2, 32_766, true), [Done(ROTATED)]);
    let mut driver = Driver::load(driver.log);
    assert_eq!((driver.end(V2, 32_766, true), driver.add(ROTATED)), (vec![], vec![]));
    assert_eq!(driver.write_markers(), [Done(ROTATED), Done(ROTATED)]);

    let mut driver = Driver::with(Ongoing, 32_766);
    driver.advance(5_000);
    driver.write_markers();
    assert_eq!(driver.add(at(i16::MAX)), [Refused(ProducerFenced)]);
    assert_eq!(driver.end(V2, 32_766, false), [Done(ROTATED)]);
    assert_eq!(Driver::with(Empty, 32_766).init(None), [Done(ROTATED)]);
}

#[test]
fn values_of_both_versions_are_read_back_and_cut_ones_are_refused() {
    for state in TransactionState::ALL {
        let plain = TransactionMetadata {
            version: V1,
            ..stored(state, 1)
        };
        let tagged = TransactionMetadata {
            previous_producer_id: Some(ProducerId(0)),
            next_producer_id: Some(ROTATED.id),
            ..stored(state, 1)
        };
        for metadata in [plain, tagged] {
            assert_eq!(TransactionMetadata::decode(&metadata.encode(2)).as_ref(), Ok(&metadata));
            let bytes = metadata.encode(0);
            assert_eq!(TransactionMetadata::decode(&bytes), Ok(metadata));
            assert!((0..bytes.len()).all(|end| TransactionMetadata::decode(&bytes[..end]).is_err()));
        }
    }
}

/// A cluster that was restored after the producer id 7 was given out.
struct Restored;

impl TransactionCluster for Restored {
    fn transaction_version(&self) -> u16 {
        2
    }

    fn first_producer_id(&self) -> ProducerId {
        ROTATED.id
    }
}

/// The next coordinator, in the restored cluster.
fn restored(before: Driver) -> Driver {
    let mut driver = Driver::load(before.log);
    let _ = driver.shard.on_load_finished(driver.now, &Restored);
    driver
}

#[test]
fn a_restore_ends_each_transaction_and_removes_its_id_also_across_a_kill() {
    for state in TransactionState::ALL {
        let mut driver = restored(Driver::with(state, 5));
        driver.advance(0);
        let expected = if state == Ongoing { PrepareAbort } else { state };
        assert_eq!(driver.state(), expected.is_prepared().then_some(expected));
        let mut driver = restored(driver);
        driver.write_markers();
        assert_eq!(driver.state(), None, "{state:?}");
    }
}

#[test]
fn a_producer_from_before_the_restore_can_only_initialise_again() {
    let mut driver = restored(Driver::with(Ongoing, 5));
    assert_eq!(driver.end(V2, 5, true), [Refused(InvalidProducerIdMapping)]);
    assert_eq!(driver.add(at(5)), [Refused(InvalidProducerIdMapping)]);
    assert_eq!(driver.init(Some(at(9))), []);
    assert_eq!(driver.state(), Some(PrepareAbort));
    assert_eq!(driver.write_markers(), [Done(ROTATED)]);
    assert_eq!(driver.add(ROTATED), [Done(ROTATED)]);
    let mut driver = restored(driver);
    driver.advance(0);
    assert_eq!(driver.state(), Some(Ongoing));
}

const HOUR_AHEAD: WallShift = WallShift {
    stored_ms: 3_600_000,
    agreed_ms: 3_600_000,
};

fn assert_next_record_after(driver: &mut Driver, ms: i64) {
    let written = driver.log.len();
    driver.advance(ms - 1);
    assert_eq!(driver.log.len(), written);
    driver.advance(1);
    assert!(driver.log.len() > written);
}

#[test]
fn a_jump_of_the_wall_clock_does_not_move_a_timeout() {
    let mut driver = Driver::with(Empty, 0);
    driver.add(at(0));
    driver.shard.set_wall_shift(HOUR_AHEAD);
    assert_next_record_after(&mut driver, 5_000);
}

#[test]
fn a_transaction_that_begins_after_a_correction_of_the_clock_keeps_its_timeout_through_a_restart() {
    let mut driver = Driver::with(Empty, 0);
    driver.shard.set_wall_shift(HOUR_AHEAD);
    driver.add(at(0));
    let mut next = Driver::load(driver.log.clone());
    assert_next_record_after(&mut driver, 5_000);
    next.now = TimestampMs(3_601_000);
    let _ = next.shard.on_load_finished(next.now, &Newest);
    assert_next_record_after(&mut next, 4_000);
}

#[test]
fn transactions_and_ids_expire_by_the_agreed_time() {
    for (state, ms) in [(Ongoing, 5_000), (Empty, CONFIG.id_expiration_ms)] {
        let mut driver = Driver::with(state, 0);
        driver.now = TimestampMs(3_600_000);
        driver.shard.set_wall_shift(WallShift {
            stored_ms: 0,
            agreed_ms: -3_600_000,
        });
        let _ = driver.shard.on_load_finished(driver.now, &Newest);
        assert_next_record_after(&mut driver, ms);
    }
}

#[test]
fn only_a_new_transactional_id_needs_memory() {
    let init = TransactionRequest::Producer(ProducerRequest {
        transactional_id: "id".into(),
        operation: ProducerOperation::Init(InitProducerId {
            timeout_ms: 5_000,
            expected: None,
        }),
        unused_producer_id: None,
        confirm_leadership: false,
    });
    let mut driver = Driver::load(Vec::new());
    let growth = driver.shard.growth(&init).unwrap();
    driver.init(None);
    assert_eq!(driver.shard.memory(), growth.memory);
    assert!(driver.shard.growth(&init).is_none());
}
