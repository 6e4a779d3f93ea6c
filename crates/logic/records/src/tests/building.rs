//! Tests of building, stamping and compacting batches: buffers aren't copied needlessly, and offsets and sequences are
//! preserved.

use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{built, parse, read, simple};
use crate::*;

#[test]
fn uncompressed_records_share_the_batchs_buffer() {
    let batch = built(simple(1));
    let value = read(&batch)[0].value.clone().unwrap();
    let (start, at) = (batch.bytes.as_ptr() as usize, value.as_ptr() as usize);
    assert!((start..start + batch.bytes.len()).contains(&at));
}

#[test]
fn stamping_leaves_the_crc_valid() {
    let batch = built(simple(3));
    let shared = batch.clone();
    let stamped = batch.into_stamped(Offset(70), LeaderEpoch(9)).unwrap();
    stamped.check_crc().unwrap();
    assert_eq!(
        (stamped.header.base_offset, stamped.header.leader_epoch),
        (Offset(70), LeaderEpoch(9))
    );
    assert_eq!(read(&stamped)[2].offset, Offset(72));
    assert_eq!(shared.header.base_offset, Offset(0));
    assert_eq!(shared, parse(&shared.bytes), "another holder's bytes have not changed");
}

#[test]
fn an_unshared_batch_is_stamped_in_place() {
    let batch = built(simple(1));
    let at = batch.bytes.as_ptr();
    assert_eq!(
        batch.into_stamped(Offset(7), LeaderEpoch(1)).unwrap().bytes.as_ptr(),
        at
    );
}

#[test]
fn stamps_that_overflow_or_do_not_fit_are_refused() {
    let mut bytes = built(simple(2)).bytes.to_vec();
    assert!(stamp(&mut bytes, Offset(i64::MAX - 1), LeaderEpoch(0)).is_err());
    assert!(stamp(&mut bytes[..60], Offset(0), LeaderEpoch(0)).is_err());
    let cut = bytes.len() - 1;
    assert!(stamp_log_append_time(&mut bytes[..cut], TimestampMs(1)).is_err());
    parse(&bytes.into());
}

#[test]
fn log_append_time_becomes_every_records_timestamp() {
    let mut bytes = built(simple(3)).bytes.to_vec();
    stamp_log_append_time(&mut bytes, TimestampMs(5555)).unwrap();
    let batch = parse(&bytes.into());
    assert_eq!(batch.header.timestamp_type(), TimestampType::LogAppendTime);
    assert_eq!(batch.header.max_timestamp, TimestampMs(5555));
    assert!(read(&batch).iter().all(|record| record.timestamp == TimestampMs(5555)));
}

#[test]
fn a_compacted_batch_keeps_its_offsets_and_sequences_even_without_records() {
    let original = built(
        simple(5)
            .base_offset(Offset(100))
            .producer(ProducerId(3), ProducerEpoch(1), 40),
    );
    let records = read(&original);
    let mut builder = BatchBuilder::retaining(&original.header)
        .unwrap()
        .delete_horizon(TimestampMs(9000));
    builder.retain(&records[1]);
    builder.retain(&records[3]);
    let compacted = built(builder);
    assert_eq!(read(&compacted), [records[1].clone(), records[3].clone()]);
    assert_eq!(compacted.header.last_offset(), Offset(104));
    assert_eq!(compacted.header.last_sequence(), 44);
    assert_eq!(compacted.header.delete_horizon(), Some(TimestampMs(9000)));
    let emptied = built(BatchBuilder::retaining(&compacted.header).unwrap());
    assert_eq!(read(&emptied), []);
    assert_eq!(
        (emptied.header.next_offset(), emptied.header.last_sequence()),
        (Offset(105), 44)
    );
    let mut backwards = BatchBuilder::retaining(&original.header).unwrap();
    backwards.retain(&records[3]);
    backwards.retain(&records[1]);
    assert!(matches!(backwards.finish(), Err(BatchError::Unbuildable(_))));
}

#[test]
fn sequences_wrap_to_zero() {
    let sequence = |first| {
        built(simple(3).producer(ProducerId(1), ProducerEpoch(0), first))
            .header
            .last_sequence()
    };
    assert_eq!(
        (
            sequence(0),
            sequence(i32::MAX - 2),
            sequence(i32::MAX - 1),
            sequence(i32::MAX)
        ),
        (2, i32::MAX, 0, 1)
    );
}
