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
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        now: TimestampMs(2000),
    }
}
