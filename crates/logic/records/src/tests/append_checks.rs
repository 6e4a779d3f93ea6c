//! The checks of a producer's batch: its header, timestamps and records.

use bytes::Bytes;
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{CODECS, built, checked, parse, read, rules, simple, stored};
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

fn timestamp_fault(batch: &Batch, rules: &AppendRules) -> Option<(usize, RecordFault)> {
    match checked(batch, rules) {
        Ok(_) => None,
        Err(BatchError::RefusedRecords {
            named,
            has_invalid_timestamp: true,
        }) => Some(named[0]),
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn timestamps_out_of_range_are_refused_unless_the_topic_has_log_append_time() {
    let narrow = AppendRules {
        timestamp_before_max_ms: 1000,
        timestamp_after_max_ms: 100,
        ..rules()
    };
    let stamped = AppendRules {
        timestamp_type: TimestampType::LogAppendTime,
        ..narrow
    };
    for (timestamp, is_accepted) in [(999, false), (1000, true), (2100, true), (2101, false), (-1, true)] {
        let batch = built(simple(2).with(NewRecord::new(TimestampMs(timestamp), "k", "v")));
        let fault = RecordFault::TimestampOutOfRange {
            timestamp,
            earliest: 1000,
            latest: 2100,
        };
        // The header doesn't show the record.
        let batch = with_header_maximum(&batch, 1001);
        assert_eq!(timestamp_fault(&batch, &narrow), (!is_accepted).then_some((2, fault)));
        assert_eq!(timestamp_fault(&batch, &stamped), None);
    }
    let sets_log_append_time = built(simple(1).log_append_time(TimestampMs(2000)));
    for rules in [narrow, stamped] {
        let fault = timestamp_fault(&sets_log_append_time, &rules);
        assert_eq!(fault, Some((0, RecordFault::LogAppendTime)));
    }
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
fn a_wrong_max_timestamp_is_corrected() {
    for codec in CODECS {
        let good = built(simple(3).compression(codec));
        assert!(!good.header.understates_timestamps());
        for wrong in [-1, 0, 999, 1001, 1003, i64::MAX] {
            let sent = with_header_maximum(&good, wrong);
            assert_eq!(sent.header.understates_timestamps(), wrong < 1000);
            assert_eq!(sent.header.largest_timestamp(), TimestampMs(wrong.max(1000)));
            sent.check_for_append(&rules()).unwrap();
            assert_eq!(stored(sent, &rules()).unwrap(), good, "{codec:?}");
        }
    }
}

#[test]
fn records_without_timestamps_stay_without() {
    let record = || NewRecord::new(NO_TIMESTAMP, "k", "v");
    let none = built(BatchBuilder::new().with(record()).with(record()));
    assert_eq!(stored(none.clone(), &rules()).as_ref(), Ok(&none));
    assert_eq!(none.header.largest_timestamp(), NO_TIMESTAMP);
}

#[test]
fn a_producers_delete_horizon_is_cleared_and_its_timestamps_stay() {
    let record = NewRecord::new(TimestampMs(1500), "k", "v");
    let sent = built(BatchBuilder::new().delete_horizon(TimestampMs(1)).with(record));
    let found = parse(&stored(sent.clone(), &rules()).unwrap().bytes);
    assert_eq!((found.header.delete_horizon(), read(&found)), (None, read(&sent)));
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
