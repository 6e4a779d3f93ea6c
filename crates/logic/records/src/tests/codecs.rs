//! Compression: round trips, the framings of other clients, and the limit of decompression.

use bytes::Bytes;
use proptest::prelude::*;
use types::{Offset, TimestampMs};

use super::fixture::{CODECS, around, built, read, simple};
use crate::*;

#[test]
fn raw_and_repeated_snappy_streams_are_read() {
    let records = built(simple(200)).payload();
    let raw = snap::raw::Encoder::new().compress_vec(&records).unwrap();
    assert_eq!(read(&around(&raw, Compression::Snappy, 200)).len(), 200);
    let (left, right) = records.split_at(100);
    let mut twice = compress(Compression::Snappy, left.to_vec()).unwrap();
    twice.extend(compress(Compression::Snappy, right.to_vec()).unwrap());
    assert_eq!(read(&around(&twice, Compression::Snappy, 200)).len(), 200);
}

/// Decompresses a hand-written block in snappy-java's framing that contains "abc".
#[test]
fn xerials_framing_has_its_golden_bytes() {
    let framed = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01\0\0\0\x05\x03\x08abc";
    let payload = Bytes::from_static(framed);
    assert_eq!(decompress(Compression::Snappy, &payload, 3).unwrap(), "abc");
    assert_eq!(compress(Compression::Snappy, b"abc".to_vec()).unwrap(), framed);
}

#[test]
fn lz4_frames_of_any_client_are_read() {
    use std::io::Write;
    let records = built(simple(20_000)).payload();
    for (mode, checksums, size) in [
        (lz4_flex::frame::BlockMode::Linked, true, Some(records.len() as u64)),
        (lz4_flex::frame::BlockMode::Independent, true, None),
        (lz4_flex::frame::BlockMode::Linked, false, Some(records.len() as u64)),
    ] {
        let info = lz4_flex::frame::FrameInfo::new()
            .block_mode(mode)
            .block_size(lz4_flex::frame::BlockSize::Max256KB)
            .block_checksums(checksums)
            .content_checksum(checksums)
            .content_size(size);
        let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(&records).unwrap();
        let frame = encoder.finish().unwrap();
        assert_eq!(
            decompress(Compression::Lz4, &frame.into(), records.len()).unwrap(),
            records
        );
    }
}

#[test]
fn concatenated_gzip_and_zstd_members_are_read() {
    let records = built(simple(100)).payload();
    let (left, right) = records.split_at(100);
    for codec in [Compression::Gzip, Compression::Zstd] {
        let mut both = compress(codec, left.to_vec()).unwrap();
        both.extend(compress(codec, right.to_vec()).unwrap());
        assert_eq!(decompress(codec, &both.into(), 1 << 20).unwrap(), records, "{codec}");
    }
}

#[test]
fn decompression_stops_at_the_limit() {
    let zeroes = vec![0; 4 << 20];
    for codec in CODECS.into_iter().skip(1) {
        let bomb = Bytes::from(compress(codec, zeroes.clone()).unwrap());
        assert_eq!(decompress(codec, &bomb, zeroes.len()).unwrap(), zeroes, "{codec}");
        let bounded = decompress(codec, &bomb, 1 << 20);
        assert_eq!(
            bounded,
            Err(BatchError::DecompressedTooLarge { max_bytes: 1 << 20 }),
            "{codec}"
        );
    }
}

#[test]
fn compressed_payloads_that_are_truncated_are_refused() {
    let records = built(simple(100)).payload();
    for codec in CODECS.into_iter().skip(1) {
        let whole = compress(codec, records.to_vec()).unwrap();
        let cut = Bytes::from(whole).slice(..40);
        assert!(
            matches!(decompress(codec, &cut, 1 << 20), Err(BatchError::Decompression { .. })),
            "{codec}"
        );
    }
}

#[test]
fn unknown_codecs_are_refused() {
    for id in 5..8 {
        let mut batch = built(simple(1));
        batch.header.attributes = Attributes(id);
        assert_eq!(
            batch.records().err(),
            Some(BatchError::UnsupportedCompression(id as u8))
        );
    }
}

fn any_bytes() -> impl Strategy<Value = Option<Bytes>> {
    proptest::option::of(proptest::collection::vec(any::<u8>(), 0..40).prop_map(Bytes::from))
}

prop_compose! {
    fn any_record()(
        timestamp in any::<i32>(),
        key in any_bytes(),
        value in any_bytes(),
        headers in proptest::collection::vec((any_bytes(), any_bytes()), 0..3),
    ) -> NewRecord {
        let headers = headers.into_iter().map(|(key, value)| RecordHeader { key: key.unwrap_or_default(), value });
        NewRecord { timestamp: TimestampMs(i64::from(timestamp)), key, value, headers: headers.collect() }
    }
}

proptest! {
    #[test]
    fn records_survive_every_codec(
        records in proptest::collection::vec(any_record(), 1..20),
        codec in proptest::sample::select(&CODECS[..]),
        base_offset in 0..1_i64 << 60,
    ) {
        let mut builder = BatchBuilder::new().base_offset(Offset(base_offset)).compression(codec);
        for record in &records {
            builder.append(record.clone());
        }
        let batch = built(builder);
        prop_assert_eq!(batch.header.compression(), Ok(codec));
        prop_assert_eq!(batch.header.max_timestamp, records.iter().map(|record| record.timestamp).max().unwrap().max(NO_TIMESTAMP));
        let expected: Vec<(Offset, NewRecord)> =
            (base_offset..).map(Offset).zip(records).collect();
        let found = read(&batch).into_iter().map(|record| {
            let headers = record.headers.iter().collect();
            let Record { offset, timestamp, key, value, .. } = record;
            (offset, NewRecord { timestamp, key, value, headers })
        });
        prop_assert_eq!(found.collect::<Vec<_>>(), expected);
    }
}
