//! The checks of a producer's batch: its header, timestamps and records.

use bytes::Bytes;
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{CODECS, around, built, parse, read, rules, simple};
use crate::*;

#[test]
fn a_producers_batch_is_checked_as_kafka_does() {
    let good = built(simple(2));
    assert_eq!(good.check_for_append(&rules()), Ok(()));
    let small = AppendRules {
        max_message_bytes: good.bytes.len() - 1,
        ..rules()
    };
    assert!(matches!(
        good.check_for_append(&small),
        Err(BatchError::MessageTooLarge { .. })
    ));
    let check = |builder: BatchBuilder| built(builder).check_for_append(&rules());
    assert_eq!(check(BatchBuilder::new()), Err(BatchError::EmptyBatch));
    assert_eq!(check(simple(1).control(true)), Err(BatchError::ControlBatchFromClient));
    assert_eq!(
        check(simple(1).base_offset(Offset(4))),
        Err(BatchError::NonZeroBaseOffset(4))
    );
    let no_sequence = simple(1).producer(ProducerId(1), ProducerEpoch(0), -1);
    assert_eq!(check(no_sequence), Err(BatchError::InvalidSequence(-1)));
    assert_eq!(
        check(simple(1).log_append_time(TimestampMs(1))),
        Err(BatchError::LogAppendTimeFromClient)
    );
    let mut gap = BatchBuilder::retaining(&built(simple(3)).header).unwrap();
    gap.retain(&read(&good)[0]);
    assert!(matches!(
        check(gap),
        Err(BatchError::InconsistentRecordCount {
            last_offset_delta: 2,
            record_count: 1
        })
    ));
}

#[test]
fn timestamps_out_of_range_are_refused_unless_the_topic_has_log_append_time() {
    let late = built(BatchBuilder::new().with(NewRecord::new(TimestampMs(2000 + 3_600_001), "k", "v")));
    assert!(matches!(
        late.check_for_append(&rules()),
        Err(BatchError::TimestampOutOfRange { .. })
    ));
    let stamped = AppendRules {
        timestamp_type: TimestampType::LogAppendTime,
        ..rules()
    };
    assert_eq!(late.check_for_append(&stamped), Ok(()));
    let old = built(BatchBuilder::new().with(NewRecord::new(TimestampMs(10), "k", "v")));
    let young_only = AppendRules {
        timestamp_before_max_ms: 100,
        ..rules()
    };
    assert!(matches!(
        old.check_for_append(&young_only),
        Err(BatchError::TimestampOutOfRange { earliest: 1900, .. })
    ));
    let none = built(BatchBuilder::new().with(NewRecord::new(NO_TIMESTAMP, "k", "v")));
    assert_eq!(none.check_for_append(&young_only), Ok(()));
}

/// Copies `batch` with `max_timestamp` in its header, to imitate a client that sets MaxTimestamp wrongly or not at all.
fn with_header_maximum(batch: &Batch, max_timestamp: i64) -> Batch {
    let mut bytes = batch.bytes.to_vec();
    bytes[35..43].copy_from_slice(&max_timestamp.to_be_bytes());
    let crc = types::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    parse(&bytes.into())
}

#[test]
fn a_max_timestamp_that_is_too_low_is_corrected() {
    for codec in CODECS {
        let good = built(simple(3).compression(codec));
        assert!(!good.header.understates_timestamps());
        for wrong in [-1, 0, 999] {
            let sent = with_header_maximum(&good, wrong);
            assert!(sent.header.understates_timestamps(), "{wrong}");
            assert_eq!(sent.header.largest_timestamp(), TimestampMs(1000), "the first record's");
            sent.check_for_append(&rules()).unwrap();
            let largest = sent.check_timestamps(&rules(), 1 << 20).unwrap();
            assert_eq!(largest, TimestampMs(1002));
            assert_eq!(sent.with_max_timestamp(largest).unwrap(), good, "{codec:?}");
        }
    }
}

#[test]
fn records_without_timestamps_stay_without() {
    let record = || NewRecord::new(NO_TIMESTAMP, "k", "v");
    let none = built(BatchBuilder::new().with(record()).with(record()));
    assert_eq!(none.check_timestamps(&rules(), 1 << 20), Ok(NO_TIMESTAMP));
    assert_eq!(none.header.largest_timestamp(), NO_TIMESTAMP);
}

#[test]
fn a_wrong_max_timestamp_does_not_hide_a_record_out_of_range() {
    let late = built(simple(1).with(NewRecord::new(TimestampMs(2000 + 3_600_001), "k", "v")));
    let sent = with_header_maximum(&late, -1);
    sent.check_for_append(&rules()).unwrap();
    assert!(matches!(
        sent.check_timestamps(&rules(), 1 << 20),
        Err(BatchError::TimestampOutOfRange { .. })
    ));
}

#[test]
fn a_delete_horizon_is_not_taken_for_a_records_timestamp() {
    let compacted = built(BatchBuilder::new().delete_horizon(TimestampMs(9_000)).with(NewRecord {
        value: None,
        ..NewRecord::new(TimestampMs(5), "k", "")
    }));
    assert_eq!(compacted.header.largest_timestamp(), TimestampMs(5));
    assert!(!compacted.header.understates_timestamps());
}

#[test]
fn a_produce_request_holds_one_batch_per_partition() {
    let one = built(simple(1)).bytes;
    let two = Bytes::from([one.as_ref(), one.as_ref()].concat());
    assert!(Batch::from_produce(&one).is_ok());
    assert_eq!(Batch::from_produce(&two), Err(BatchError::MoreThanOneBatch));
    assert_eq!(Batch::from_produce(&one.slice(..0)), Err(BatchError::NoBatch));
    assert!(matches!(
        Batch::from_produce(&one.slice(..one.len() - 1)),
        Err(BatchError::Truncated { .. })
    ));
    assert_eq!(
        Batch::from_produce(&Bytes::from([one.as_ref(), &[0]].concat())),
        Err(BatchError::MoreThanOneBatch)
    );
}

#[test]
fn record_checks_find_missing_keys_and_wrong_counts() {
    let record_rules = RecordRules {
        compacted: true,
        max_decompressed_bytes: 1 << 20,
    };
    let keyless = NewRecord {
        value: Some(Bytes::from_static(b"v")),
        ..NewRecord::default()
    };
    let batch = built(simple(2).with(keyless));
    assert_eq!(
        batch.check_records(&rules(), &record_rules),
        Err(BatchError::MissingKey { index: 2 })
    );
    assert_eq!(
        batch.check_records(
            &rules(),
            &RecordRules {
                compacted: false,
                ..record_rules
            }
        ),
        Ok(TimestampMs(1001))
    );
    let payload = built(simple(2)).payload();
    for count in [1, 3] {
        let lying = around(&payload, Compression::None, count);
        let found = lying.check_records(&rules(), &record_rules);
        assert!(matches!(found, Err(BatchError::InvalidRecord { .. })), "{found:?}");
    }
}
