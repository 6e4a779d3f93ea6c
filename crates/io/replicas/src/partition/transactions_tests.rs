//! Guards and markers on a leader.

use std::sync::Arc;

use partition::{Acks, VerificationGuard};
use records::{Batch, BatchBuilder, NewRecord};
use storage::{Log, LogConfig, OpenInput, RealFileSystem};
use types::TransactionVersion::{self, V1, V2};
use types::{ErrorCode, Offset, PartitionIndex, ProducerIdAndEpoch, TimestampMs, TransactionMarker};

use super::Partition;
use crate::KafkaError;
use crate::testing::LoneReplicas;

struct Leader {
    lone: LoneReplicas,
    partition: Arc<Partition>,
    version: TransactionVersion,
}

fn producer(epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch::new(7, epoch)
}

impl Leader {
    async fn new(version: TransactionVersion) -> Self {
        let lone = LoneReplicas::with_topics(&["a"]).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        Self {
            lone,
            partition,
            version,
        }
    }

    fn guard(&self, epoch: i16, sequence: i32) -> Option<VerificationGuard> {
        self.partition
            .begin_verification(producer(epoch), sequence, self.version)
            .unwrap()
    }

    fn append(&self, epoch: i16, sequence: i32, guard: Option<VerificationGuard>) -> Result<i64, ErrorCode> {
        let ProducerIdAndEpoch { id, epoch } = producer(epoch);
        let builder = BatchBuilder::new()
            .producer(id, epoch, sequence)
            .transactional(true)
            .with(NewRecord::new(TimestampMs(5), "k", "v"));
        let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
        let appended = self.partition.append_in_transaction(batch, Acks::All, None, guard);
        appended
            .map(|appended| appended.base_offset.0)
            .map_err(|error| error.code())
    }

    fn send(&self, epoch: i16, sequence: i32) -> Result<i64, ErrorCode> {
        self.append(epoch, sequence, self.guard(epoch, sequence))
    }

    fn undelete(&self) {
        let image = self.lone.shared.image.load_full();
        let mut registration = (**image.partition(self.partition.id()).unwrap()).clone();
        registration.leader_epoch = registration.leader_epoch.next();
        registration.partition_epoch = registration.partition_epoch.next();
        registration.undelete_epoch = registration.leader_epoch;
        self.partition.apply_registration(&registration);
    }

    fn abort(&self, epoch: i16) -> Result<(), ErrorCode> {
        let marker = TransactionMarker {
            producer: producer(epoch),
            committed: false,
            coordinator_epoch: 0,
            version: self.version,
            attempt: None,
        };
        self.partition
            .append_marker(&marker, None)
            .map(drop)
            .map_err(|error| error.code())
    }
}

#[tokio::test]
async fn after_the_marker_a_late_batch_is_refused_and_a_retry_is_a_duplicate() {
    let leader = Leader::new(V1).await;
    let late = leader.guard(0, 0);
    leader.abort(0).unwrap();
    let next = leader.guard(0, 0);
    assert_eq!(leader.append(0, 0, late), Err(ErrorCode::InvalidTxnState));
    assert_eq!(leader.append(0, 0, next), Ok(1));
    assert_eq!(leader.guard(0, 1), None);
    leader.abort(0).unwrap();
    assert_eq!(leader.append(0, 1, None), Err(ErrorCode::InvalidTxnState));
    assert_eq!(leader.guard(0, 0), None);
    assert_eq!(leader.send(0, 0), Ok(1));
}

#[tokio::test]
async fn a_marker_of_the_second_protocol_leaves_the_next_transaction_alone() {
    let leader = Leader::new(V2).await;
    leader.send(0, 0).unwrap();
    let next = leader.guard(1, 0);
    assert_eq!(leader.append(1, 0, next), Err(ErrorCode::InvalidTxnState));
    leader.abort(1).unwrap();
    leader.abort(1).unwrap();
    assert!(leader.partition.begin_verification(producer(0), 1, V2).is_err());
    assert_eq!(leader.append(1, 0, next), Ok(3));
    assert_eq!(leader.abort(1), Err(ErrorCode::InvalidProducerEpoch));
}

#[tokio::test]
async fn a_forgotten_producer_starts_with_its_first_waiting_batch() {
    for (version, accepted) in [(V1, [true, false]), (V2, [false, false])] {
        let leader = Leader::new(version).await;
        let guard = leader.guard(0, 4);
        assert_eq!(leader.guard(0, 5), guard);
        let state = leader.partition.lock();
        let accepts = |sequence| {
            let builder = BatchBuilder::new()
                .producer(producer(0).id, producer(0).epoch, sequence)
                .with(NewRecord::new(TimestampMs(5), "k", "v"));
            let header = Batch::parse(&builder.finish().unwrap()).unwrap().header;
            state.guards.check(state.log.producers(), &header, guard).is_ok()
        };
        assert_eq!([4, 5].map(accepts), accepted);
    }
}

#[tokio::test]
async fn a_guard_of_an_earlier_leadership_causes_a_retry() {
    let leader = Leader::new(V1).await;
    let old = leader.guard(0, 0);
    let image = leader.lone.shared.image.load();
    let mut registration = (**image.partition(leader.partition.id()).unwrap()).clone();
    registration.leader_epoch.0 += 1;
    registration.partition_epoch.0 += 1;
    leader.partition.apply_registration(&registration);
    assert_eq!(leader.append(0, 0, old), Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(leader.send(0, 0), Ok(0));
}

#[tokio::test]
async fn no_marker_counts_as_lost_while_damage_may_hide_it() {
    let leader = Leader::new(V1).await;
    // The marker is much younger than the records, and would begin a new segment.
    leader.partition.lock().log.set_config(LogConfig {
        segment_ms: i64::MAX,
        ..LogConfig::default()
    });
    assert_eq!((leader.send(0, 0), leader.abort(0)), (Ok(0), Ok(())));
    let marker_end = usize::try_from(leader.partition.status().size_bytes).unwrap();
    assert_eq!((leader.send(0, 1), leader.send(0, 2)), (Ok(2), Ok(3)));
    assert_eq!(leader.partition.may_replace_markers(), Ok(()));
    leader.partition.flush().unwrap();
    let directory = leader.partition.lock().log.directory().to_owned();
    let path = directory.join("00000000000000000000.log");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[marker_end - 1] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let input = OpenInput {
        recovery_point: Offset(4),
        high_watermark: Offset(4),
        ..OpenInput::default()
    };
    let (disk, topic_id) = (Arc::new(RealFileSystem), leader.partition.id().topic_id);
    *leader.partition.lock().log =
        Log::open_existing(disk, &directory, topic_id, LogConfig::default(), input, None).unwrap();
    assert_eq!(
        leader.partition.may_replace_markers(),
        Err(ErrorCode::KafkaStorageError)
    );
}

#[tokio::test]
async fn a_lost_marker_is_not_replaced_after_another_batch_or_marker() {
    let leader = Leader::new(V1).await;
    let state = || leader.partition.producers().remove(0);
    leader.send(0, 0).unwrap();
    let outdated = state();
    leader.send(0, 1).unwrap();
    leader.partition.append_lost_marker(&outdated, false, None).unwrap_err();
    let current = state();
    leader.partition.append_lost_marker(&current, false, None).unwrap();
    assert_eq!(state().current_txn_first_offset, None);
    leader.partition.append_lost_marker(&current, false, None).unwrap_err();
}

#[tokio::test]
async fn a_closed_log_takes_no_marker_and_no_new_leadership() {
    let leader = Leader::new(V1).await;
    leader.send(0, 0).unwrap();
    leader.partition.close().unwrap();
    assert_eq!(leader.abort(0), Err(ErrorCode::NotLeaderOrFollower));
    let image = leader.lone.shared.image.load();
    let mut registration = (**image.partition(leader.partition.id()).unwrap()).clone();
    registration.leader_epoch.0 += 1;
    registration.partition_epoch.0 += 1;
    leader.partition.apply_registration(&registration);
    assert_eq!(leader.abort(0), Err(ErrorCode::NotLeaderOrFollower));
    assert!(!leader.partition.has_unsynced());
}

#[tokio::test]
async fn sequences_from_before_an_undelete_prove_neither_a_retry_nor_the_order() {
    let leader = Leader::new(V1).await;
    assert_eq!((leader.send(0, 0), leader.abort(0)), (Ok(0), Ok(())));
    leader.undelete();
    for sequence in [0, 1, 5] {
        assert_eq!(leader.send(0, sequence), Err(ErrorCode::UnknownProducerId));
    }
    assert_eq!(
        [0, 0, 1].map(|sequence| leader.send(1, sequence)),
        [Ok(2), Ok(2), Ok(3)]
    );
}

#[tokio::test]
async fn a_retry_through_an_undelete_is_a_duplicate_if_the_log_has_its_records() {
    for log_append_time in [false, true] {
        let leader = Leader::new(V1).await;
        let mut settings = (*leader.partition.settings()).clone();
        settings.log_append_time = log_append_time;
        leader.partition.apply_settings(settings);
        let send = |sequence, timestamp, value: &'static str| {
            let ProducerIdAndEpoch { id, epoch } = producer(0);
            let record = NewRecord::new(TimestampMs(timestamp), "k", value);
            let bytes = BatchBuilder::new().producer(id, epoch, sequence).with(record).finish();
            let batch = Batch::parse(&bytes.unwrap()).unwrap();
            let appended = leader.partition.append(batch, Acks::All, None);
            appended.map(|it| it.base_offset.0).map_err(|error| error.code())
        };
        assert_eq!([send(0, 5, "a"), send(1, 5, "b")], [Ok(0), Ok(1)]);
        leader.undelete();
        assert_eq!([send(0, 5, "a"), send(1, 5, "b")], [Ok(0), Ok(1)]);
        let others = [send(0, 5, "b"), send(1, 6, "b"), send(2, 5, "c")];
        assert_eq!(others, [Err(ErrorCode::UnknownProducerId); 3]);
    }
}

#[tokio::test]
async fn retention_spares_an_open_transaction() {
    let leader = Leader::new(V1).await;
    let expire = || {
        leader.partition.note_retention_point();
        leader.lone.shared.confirmation.confirm(tokio::time::Instant::now());
        leader.partition.apply_retention().unwrap();
        leader.partition.status().log_start_offset
    };
    let mut settings = (*leader.partition.settings()).clone();
    Arc::make_mut(&mut settings.log).segment_bytes = 1;
    Arc::make_mut(&mut settings.log).retention_grace_ms = None;
    leader.partition.apply_settings(settings);
    // The records are from 1970.
    leader.send(0, 0).unwrap();
    leader.send(0, 1).unwrap();
    assert_eq!(expire(), Offset(0));
    leader.abort(0).unwrap();
    assert!(expire() >= Offset(2));
}
