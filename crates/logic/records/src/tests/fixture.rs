//! Builds, parses and reads batches for the tests.

use bytes::Bytes;
use types::TimestampMs;

use crate::*;

pub(super) const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

pub(super) fn parse(bytes: &Bytes) -> Batch {
    let batch = Batch::parse(bytes).unwrap();
    assert_eq!(batch.bytes.len(), bytes.len());
    batch.check_crc().unwrap();
    batch
}

pub(super) fn read(batch: &Batch) -> Vec<Record> {
    batch.records().unwrap().collect::<Result<_, _>>().unwrap()
}

pub(super) fn simple(count: usize) -> BatchBuilder {
    let mut builder = BatchBuilder::new();
    for at in 0..count {
        builder.append(NewRecord::new(TimestampMs(1000 + at as i64), format!("k{at}"), "v"));
    }
    builder
}

pub(super) fn built(builder: BatchBuilder) -> Batch {
    parse(&builder.finish().unwrap())
}

/// Builds a batch around a payload that another encoder has compressed.
pub(super) fn around(payload: &[u8], compression: Compression, count: i32) -> Batch {
    let mut header = built(simple(1)).header;
    header.batch_length = (49 + payload.len()) as i32;
    header.attributes = header.attributes.with_compression(compression);
    header.record_count = count;
    header.last_offset_delta = (count - 1).max(0);
    let mut bytes = header.encode().to_vec();
    bytes.extend(payload);
    Batch::parse(&bytes.into()).unwrap()
}

pub(super) fn rules() -> AppendRules {
    AppendRules {
        max_message_bytes: 1 << 20,
        max_decompressed_record_bytes: usize::MAX,
        reserved_bytes: usize::MAX,
        compacted: false,
        compression: None,
        compression_levels: CompressionLevels::default(),
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        now: TimestampMs(2000),
    }
}

/// Records of about 100 bytes with a header each, whose timestamps go from 1000 to at most 1999.
pub(super) fn text(count: usize) -> BatchBuilder {
    let mut builder = BatchBuilder::new();
    for at in 0..count {
        let (user, page) = (at * 7919 % 1013, at * at % 97);
        let value = format!(r#"{{"user":{user},"event":"view","path":"/products/{page}","agent":"browser {at}"}}"#);
        let header = RecordHeader {
            key: "trace".into(),
            value: Some(at.to_string().into()),
        };
        builder.append(NewRecord {
            headers: vec![header],
            ..NewRecord::new(TimestampMs(1000 + at as i64 % 1000), format!("k{at}"), value)
        });
    }
    builder
}

/// Also asserts that a visitor doesn't change the verdict.
pub(super) fn checked(batch: &Batch, rules: &AppendRules) -> Result<CheckedRecords, BatchError> {
    let checked = batch.check_records(rules, &mut { MAX_DECOMPRESSED_BYTES });
    let visited = batch.visit_records(
        rules,
        &mut { MAX_DECOMPRESSED_BYTES },
        Some(&mut |_: &RecordView<'_>| {}),
    );
    assert_eq!(checked.as_ref().ok(), visited.as_ref().ok());
    checked
}

pub(super) fn stored(batch: Batch, rules: &AppendRules) -> Result<Batch, BatchError> {
    let found = checked(&batch, rules)?;
    batch.into_stored(&found, rules)
}
