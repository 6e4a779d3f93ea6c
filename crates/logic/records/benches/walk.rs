//! Measures the leader's check of a produced batch (VALID), and its compression for a topic's `compression.type`. The
//! throughput counts uncompressed bytes and records. Run the benchmark with `cargo bench -p records`.
// A benchmark has no public items, and may panic on its own input.
#![allow(missing_docs, clippy::unwrap_used)]

use divan::counter::{BytesCount, ItemsCount};
use divan::{Bencher, black_box};
use records::Compression::{Gzip, Lz4, Snappy, Zstd};
use records::{AppendRules, Batch, BatchBuilder, Compression, CompressionLevels, NewRecord, TimestampType};
use types::TimestampMs;

/// The uncompressed size of a batch.
const BATCH_BYTES: usize = 256 << 10;
const CODECS: [Compression; 5] = [Compression::None, Gzip, Snappy, Lz4, Zstd];

fn main() {
    divan::main();
}

/// What the leader does without the walk.
#[divan::bench(args = CODECS, consts = [100, 1000])]
fn header_and_crc<const RECORD_BYTES: usize>(bencher: Bencher<'_, '_>, codec: Compression) {
    let (batch, rules) = (batch(RECORD_BYTES, codec), rules(None));
    counted(bencher, RECORD_BYTES).bench(|| black_box(&batch).check_for_append(&rules).unwrap());
}

#[divan::bench(args = CODECS, consts = [100, 1000])]
fn walk<const RECORD_BYTES: usize>(bencher: Bencher<'_, '_>, codec: Compression) {
    let (batch, rules) = (batch(RECORD_BYTES, codec), rules(None));
    counted(bencher, RECORD_BYTES).bench(|| black_box(&batch).check_records(&rules, &mut (1 << 20)).unwrap());
}

/// Compresses an uncompressed batch at the default level.
#[divan::bench(args = [Gzip, Snappy, Lz4, Zstd], consts = [100, 1000])]
fn recompress<const RECORD_BYTES: usize>(bencher: Bencher<'_, '_>, codec: Compression) {
    let (batch, rules) = (batch(RECORD_BYTES, Compression::None), rules(Some(codec)));
    let checked = batch.check_records(&rules, &mut 0).unwrap();
    counted(bencher, RECORD_BYTES).bench(|| batch.clone().into_stored(&checked, &rules).unwrap());
}

fn counted<'a, 'b>(bencher: Bencher<'a, 'b>, record_bytes: usize) -> Bencher<'a, 'b> {
    bencher
        .counter(BytesCount::new(BATCH_BYTES))
        .counter(ItemsCount::new(BATCH_BYTES / record_bytes))
}

/// A batch of JSON-like values with repeated names and varying numbers.
fn batch(record_bytes: usize, codec: Compression) -> Batch {
    let mut builder = BatchBuilder::new().compression(codec);
    let mut random = 1_u64;
    for index in 0..BATCH_BYTES / record_bytes {
        let mut value = String::new();
        while value.len() < record_bytes {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let (user, page, millis) = (random >> 44, random >> 36 & 255, random >> 26 & 1023);
            value += &format!(r#"{{"user":{user},"event":"view","path":"/products/{page}","duration_ms":{millis}}},"#);
        }
        value.truncate(record_bytes);
        builder.append(NewRecord::new(TimestampMs(1000), index.to_string(), value));
    }
    Batch::parse(&builder.finish().unwrap()).unwrap()
}

fn rules(compression: Option<Compression>) -> AppendRules {
    AppendRules {
        max_message_bytes: 1 << 20,
        max_decompressed_record_bytes: usize::MAX,
        reserved_bytes: usize::MAX,
        compacted: false,
        compression,
        compression_levels: CompressionLevels::default(),
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        now: TimestampMs(1000),
    }
}
