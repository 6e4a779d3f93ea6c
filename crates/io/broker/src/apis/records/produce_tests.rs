use records::{BatchBuilder, CompressionLevels, NewRecord, RECORDS_NAMED_MAX};
use replicas::PartitionSettings;
use types::{BrokerId, LeaderEpoch, TimestampMs};

use super::*;
use crate::apis::fixture::received;
use crate::apis::records::produce_checks::Place;
use crate::apis::records::produce_outcome::RECORD_ERRORS_SINCE;

fn settings() -> PartitionSettings {
    PartitionSettings {
        log: storage::LogConfig::default().into(),
        min_insync_replicas: config::MinIsr::Set(1),
        log_append_time: false,
        max_message_bytes: 10_000,
        max_decompressed_record_bytes: usize::MAX,
        compression: None,
        compression_levels: CompressionLevels::default(),
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        compacted: false,
        schemas: None,
        tier: config::TierSettings::default(),
        leader_throttled_replicas: Arc::default(),
        follower_throttled_replicas: Arc::default(),
    }
}

const NOW: TimestampMs = TimestampMs(1_000_000);

fn record(key: Option<&'static str>) -> NewRecord {
    NewRecord {
        timestamp: NOW,
        key: key.map(Bytes::from),
        value: Some(Bytes::from("v")),
        headers: Vec::new(),
    }
}

fn batch(keys: &[Option<&'static str>]) -> Bytes {
    let mut builder = BatchBuilder::new();
    for key in keys {
        builder.append(record(*key));
    }
    builder.finish().unwrap()
}

/// Checks a batch in the first place whose work is enough for it.
fn check_within(mut check: BatchCheck, budget: &mut Budget) -> (Place, Result<Batch, BatchError>) {
    for place in [Place::Worker, Place::Light, Place::Heavy] {
        budget.begin_turn(place);
        match check.advance(budget, &records::Decoders::UNLIMITED) {
            Progress::Done(checked) => return (place, checked.map(|checked| checked.batch)),
            Progress::Unfinished(unfinished) => check = *unfinished,
        }
    }
    panic!("a heavy thread finishes every check");
}

fn check_batch(settings: &PartitionSettings, records: Option<&Bytes>, now: TimestampMs) -> Result<Batch, Failure> {
    let check = BatchCheck::new(Batch::from_produce(records.ok_or(BatchError::NoBatch)?)?, settings, now);
    Ok(check_within(check, &mut Budget::new(REQUEST_DECOMPRESSED_BYTES_MAX)).1?)
}

fn zeros(value_bytes: usize, codec: Compression) -> Batch {
    let builder = BatchBuilder::new().with(NewRecord::new(NOW, "k", vec![0; value_bytes]));
    Batch::parse(&builder.compression(codec).finish().unwrap()).unwrap()
}

#[test]
fn only_short_checks_run_on_the_async_worker() {
    let (plain, zstd) = (Compression::None, Compression::Zstd);
    for (value_bytes, sent, stored, expected) in [
        (1 << 20, plain, None, Place::Worker),
        (3 << 20, plain, None, Place::Light),
        (1000, zstd, None, Place::Worker),
        (100_000, zstd, None, Place::Light),
        (17 << 20, zstd, None, Place::Heavy),
        (1000, plain, Some(zstd), Place::Worker),
        (1 << 20, plain, Some(zstd), Place::Light),
        (5 << 20, plain, Some(zstd), Place::Heavy),
    ] {
        let settings = PartitionSettings {
            max_message_bytes: 10 << 20,
            compression: stored,
            ..settings()
        };
        let check = BatchCheck::new(zeros(value_bytes, sent), &settings, NOW);
        let (place, checked) = check_within(check, &mut Budget::new(REQUEST_DECOMPRESSED_BYTES_MAX));
        let codec = checked.unwrap().header.compression().unwrap();
        assert_eq!((place, codec), (expected, stored.unwrap_or(sent)), "{value_bytes}");
    }
}

#[test]
fn the_batches_of_a_request_share_a_limit() {
    let mut budget = Budget::new(250_000);
    let mut refusal = |batch| {
        check_within(BatchCheck::new(batch, &settings(), NOW), &mut budget)
            .1
            .err()
    };
    let compressed = zeros(100_000, Compression::Zstd);
    assert_eq!((refusal(compressed.clone()), refusal(compressed.clone())), (None, None));
    let too_large = Failure::from(refusal(compressed).unwrap());
    assert_eq!(too_large.error, ErrorCode::MessageTooLarge);
    assert!(too_large.message.contains("the batches of the request"));
    assert_eq!(refusal(zeros(1000, Compression::None)), None);
}

#[test]
fn only_the_walk_finds_bytes_that_are_no_records() {
    let mut bytes = batch(&[Some("a")]).to_vec();
    bytes[records::BATCH_HEADER_BYTES..].fill(0xff);
    records::stamp_max_timestamp(&mut bytes, NOW).unwrap();
    let bytes = Bytes::from(bytes);
    assert_eq!(refusal(&settings(), Some(&bytes)), ErrorCode::InvalidRecord);
    bugs::plant(Some(bugs::Bug::RecordsNotChecked));
    let checked = check_batch(&settings(), Some(&bytes), NOW);
    bugs::plant(None);
    assert!(checked.is_ok());
}

fn refusal(settings: &PartitionSettings, records: Option<&Bytes>) -> ErrorCode {
    check_batch(settings, records, NOW).unwrap_err().error
}

#[test]
fn one_good_batch_is_let_in_and_anything_else_is_not() {
    let good = batch(&[Some("a"), None]);
    assert_eq!(check_batch(&settings(), Some(&good), NOW).unwrap().bytes, good);
    assert_eq!(refusal(&settings(), None), ErrorCode::InvalidRecord);
    assert_eq!(refusal(&settings(), Some(&Bytes::new())), ErrorCode::InvalidRecord);
    let twice = Bytes::from([good.as_ref(), good.as_ref()].concat());
    assert_eq!(refusal(&settings(), Some(&twice)), ErrorCode::InvalidRecord);
    let mut broken = good.to_vec();
    *broken.last_mut().unwrap() ^= 1;
    assert_eq!(
        refusal(&settings(), Some(&Bytes::from(broken))),
        ErrorCode::CorruptMessage
    );
    // A truncated batch.
    assert_eq!(refusal(&settings(), Some(&good.slice(..20))), ErrorCode::InvalidRecord);
}

#[test]
fn the_topics_limits_hold() {
    let good = batch(&[Some("a")]);
    let small = PartitionSettings {
        max_message_bytes: 10,
        ..settings()
    };
    assert_eq!(refusal(&small, Some(&good)), ErrorCode::MessageTooLarge);
    let strict = PartitionSettings {
        timestamp_before_max_ms: 10,
        ..settings()
    };
    let later = NOW.plus_ms(11);
    assert_eq!(
        check_batch(&strict, Some(&good), later).unwrap_err().error,
        ErrorCode::InvalidTimestamp
    );
}

#[test]
fn a_compacted_topic_names_every_record_without_a_key() {
    let compacted = PartitionSettings {
        compacted: true,
        ..settings()
    };
    let failure = check_batch(&compacted, Some(&batch(&[None, Some("a"), None])), NOW).unwrap_err();
    let named: Vec<usize> = failure.records.iter().map(|(record, _)| *record).collect();
    assert_eq!((failure.error, named), (ErrorCode::InvalidRecord, vec![0, 2]));
    let many = batch(&[None; RECORDS_NAMED_MAX + 1]);
    let failure = check_batch(&compacted, Some(&many), NOW).unwrap_err();
    assert_eq!(failure.records.len(), RECORDS_NAMED_MAX);
}

#[test]
fn a_batch_that_no_segment_holds_is_refused() {
    let records = batch(&[Some("a")]);
    let with_segment_bytes = |segment_bytes| PartitionSettings {
        log: storage::LogConfig {
            segment_bytes,
            ..storage::LogConfig::default()
        }
        .into(),
        ..settings()
    };
    let size = u32::try_from(records.len()).unwrap();
    assert!(check_batch(&with_segment_bytes(size), Some(&records), NOW).is_ok());
    let refused = refusal(&with_segment_bytes(size - 1), Some(&records));
    assert_eq!(refused, ErrorCode::RecordListTooLarge);
}

/// Returns a copy of the batch with `largest` as the header's MaxTimestamp, and a matching checksum.
fn with_header_maximum(records: &Bytes, largest: TimestampMs) -> Bytes {
    Batch::parse(records)
        .unwrap()
        .with_max_timestamp(largest)
        .unwrap()
        .bytes
}

#[test]
fn the_largest_timestamp_of_the_records_stands_in_the_header() {
    let good = batch(&[Some("a"), Some("b")]);
    let unset = with_header_maximum(&good, TimestampMs(-1));
    let below_base = with_header_maximum(&good, TimestampMs(5));
    let above = with_header_maximum(&good, TimestampMs(NOW.0 + 7));
    let compacted = PartitionSettings {
        compacted: true,
        ..settings()
    };
    let kept = |settings: &PartitionSettings, sent| check_batch(settings, Some(sent), NOW).unwrap().bytes;
    for sent in [&good, &unset, &below_base, &above] {
        assert_eq!(kept(&settings(), sent), good);
        assert_eq!(kept(&compacted, sent), good);
    }
    let stamped = PartitionSettings {
        log_append_time: true,
        ..settings()
    };
    assert_eq!(kept(&stamped, &unset), unset, "the append stamps it");
}

#[test]
fn records_at_fault_are_named_where_the_header_hides_them() {
    let strict = PartitionSettings {
        timestamp_after_max_ms: 1,
        ..settings()
    };
    let late = NewRecord {
        timestamp: TimestampMs(NOW.0 + 100),
        ..record(None)
    };
    let sent = BatchBuilder::new().with(record(None)).with(late).finish().unwrap();
    let failure = check_batch(&strict, Some(&with_header_maximum(&sent, TimestampMs(-1))), NOW).unwrap_err();
    assert_eq!(failure.error, ErrorCode::InvalidTimestamp);
    assert_eq!(failure.records.iter().map(|(at, _)| *at).collect::<Vec<_>>(), [1]);
}

#[test]
fn every_version_carries_the_error_of_a_partition() {
    for version in 3..=13 {
        let failed = |records| ProducedPartition {
            index: PartitionIndex(1),
            id: None,
            outcome: Err(Failure {
                records,
                ..Failure::new(ErrorCode::NotLeaderOrFollower, "no")
            }),
            taken: None,
        };
        let leader = (version >= CURRENT_LEADER_SINCE).then_some((BrokerId(2), LeaderEpoch(3)));
        let topic = TopicProduceResponse::default().with_partition_responses(vec![
            failed(vec![(4, "it".to_owned()), (5, "too".to_owned())]).answer(version, leader),
            failed(Vec::new()).answer(version, None),
        ]);
        let response = ProduceResponse::default().with_responses(vec![topic]);
        let received = received::<ProduceRequest>(version, &response);
        let [partition, other] = &received.responses[0].partition_responses[..] else {
            panic!("version {version}: {received:?}");
        };
        for found in [partition, other] {
            assert_eq!(found.index, 1);
            assert_eq!(found.error_code, ErrorCode::NotLeaderOrFollower.code());
            assert_eq!(found.base_offset, -1);
            let message = (version >= RECORD_ERRORS_SINCE).then_some("no");
            assert_eq!(found.error_message.as_deref(), message, "version {version}");
        }
        let at_fault = partition.record_errors.iter().map(|record| {
            let message = record.batch_index_error_message.as_deref().unwrap_or_default();
            (record.batch_index, message)
        });
        let expected = if version >= RECORD_ERRORS_SINCE {
            vec![(4, "it"), (5, "too")]
        } else {
            vec![]
        };
        assert_eq!(at_fault.collect::<Vec<_>>(), expected, "version {version}");
        assert!(other.record_errors.is_empty());
        let named = leader.map_or((-1, -1), |(id, epoch)| (id.0, epoch.0));
        let current = &partition.current_leader;
        assert_eq!((current.leader_id.0, current.leader_epoch), named, "version {version}");
    }
}

#[test]
fn an_unknown_producer_id_comes_with_a_log_start_offset() {
    let producer_id = types::ProducerId(7);
    let refusal = partition::producer_state::SequenceError::Inherited { producer_id };
    let failure = Failure::from(replicas::AppendError::Refused(refusal.into()));
    assert_eq!(
        (failure.error, failure.log_start_offset),
        (ErrorCode::UnknownProducerId, 0)
    );
}
