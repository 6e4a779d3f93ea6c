//! Batches and markers have the same bytes as Kafka's.

use bytes::Bytes;
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{built, parse, read, simple};
use crate::*;

/// Written by hand from the description of the format: one record `k` -> `v` with the header `h` -> null, at offset 5.
const GOLDEN: [u8; 73] = [
    0, 0, 0, 0, 0, 0, 0, 5, // base offset
    0, 0, 0, 61, // batch length: 49 + 12
    0, 0, 0, 3, // leader epoch
    2, // magic
    0, 0, 0, 0, // crc, filled in below
    0, 0x10, // attributes: transactional
    0, 0, 0, 0, // last offset delta
    0, 0, 0, 0, 0, 0, 3, 0xe8, // base timestamp 1000
    0, 0, 0, 0, 0, 0, 3, 0xe8, // max timestamp
    0, 0, 0, 0, 0, 0, 0, 9, // producer id
    0, 1, // producer epoch
    0, 0, 0, 4, // base sequence
    0, 0, 0, 1,  // record count
    22, // length 11
    0,  // attributes
    0,  // timestamp delta
    0,  // offset delta
    2, b'k', // key
    2, b'v', // value
    2,    // one header
    2, b'h', // its key
    1,    // its null value
];

fn golden() -> Bytes {
    let mut bytes = GOLDEN.to_vec();
    let crc = types::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}

#[test]
fn a_batch_written_by_hand_is_read_and_written_alike() {
    let batch = parse(&golden());
    let header = batch.header;
    assert_eq!(header.leader_epoch, LeaderEpoch(3));
    assert_eq!(
        (header.last_offset(), header.next_offset(), header.last_sequence()),
        (Offset(5), Offset(6), 4)
    );
    assert!(header.is_transactional() && header.has_producer_id() && !header.is_control());
    assert_eq!(&header.encode()[..], &golden()[..BATCH_HEADER_BYTES]);
    let record = Record {
        offset: Offset(5),
        timestamp: TimestampMs(1000),
        key: Some(Bytes::from_static(b"k")),
        value: Some(Bytes::from_static(b"v")),
        headers: EncodedHeaders(Bytes::from_static(&[2, 2, b'h', 1])),
    };
    assert_eq!(read(&batch), std::slice::from_ref(&record));
    let again = BatchBuilder::new()
        .base_offset(Offset(5))
        .leader_epoch(LeaderEpoch(3))
        .producer(ProducerId(9), ProducerEpoch(1), 4)
        .transactional(true)
        .with(NewRecord {
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            headers: record.headers.iter().collect(),
        });
    assert_eq!(again.finish().unwrap(), golden());
}

/// The check value of CRC-32C (Castagnoli), as in the tests of kafka-clients.
#[test]
fn the_checksum_is_castagnolis() {
    assert_eq!(types::crc32c(b"123456789"), 0xe306_9283);
}

/// `testdata` has batches that kafka-clients 4.3.1 wrote with `MemoryRecords.builder`. Each has three transactional
/// records of producer 4242, epoch 3, sequence 17, leader epoch 9, with one header each. `marker.bin` is an abort
/// marker at offset 33.
#[test]
fn batches_of_kafkas_own_client_are_read() {
    let captured: [(&[u8], Compression); 5] = [
        (include_bytes!("../../testdata/none-3.bin"), Compression::None),
        (include_bytes!("../../testdata/gzip-3.bin"), Compression::Gzip),
        (include_bytes!("../../testdata/snappy-3.bin"), Compression::Snappy),
        (include_bytes!("../../testdata/lz4-3.bin"), Compression::Lz4),
        (include_bytes!("../../testdata/zstd-3.bin"), Compression::Zstd),
    ];
    for (bytes, codec) in captured {
        let batch = parse(&Bytes::from_static(bytes));
        assert_eq!(batch.header.compression(), Ok(codec));
        assert_eq!(batch.header.leader_epoch, LeaderEpoch(9));
        assert_eq!(
            (batch.header.producer_id, batch.header.last_sequence()),
            (ProducerId(4242), 19)
        );
        let records = read(&batch);
        assert_eq!(records.len(), 3);
        assert_eq!(records[0].key.as_deref(), Some(&b"key-0"[..]));
        assert_eq!(records[1].key, None);
        assert_eq!(
            records[1].headers.iter().next().unwrap().value.as_deref(),
            Some(&[1, 2, 1][..])
        );
        assert_eq!(
            (records[2].offset, records[2].timestamp),
            (Offset(2), TimestampMs(1_700_000_000_020))
        );
        assert_eq!(records[2].value, None);
        let mut again = BatchBuilder::retaining(&batch.header).unwrap();
        records.iter().for_each(|record| again.retain(record));
        let again = again.finish().unwrap();
        assert_eq!(read(&parse(&again)), records);
        if codec == Compression::None {
            assert_eq!(again, bytes, "Kafka's bytes and ours are the same");
        }
    }
}

#[test]
fn kafkas_own_marker_is_read_and_written_alike() {
    let bytes = Bytes::from_static(include_bytes!("../../testdata/marker.bin"));
    let marker = EndTransactionMarker {
        committed: false,
        coordinator_epoch: 12,
    };
    assert_eq!(parse(&bytes).end_transaction_marker(), Ok(Some(marker)));
    let ours = BatchBuilder::end_transaction(
        ProducerId(4242),
        ProducerEpoch(4),
        marker,
        TimestampMs(1_700_000_000_000),
    )
    .base_offset(Offset(33))
    .leader_epoch(LeaderEpoch(4));
    assert_eq!(ours.finish().unwrap(), bytes);
}

#[test]
fn a_transaction_marker_has_kafkas_key_and_value() {
    let marker = EndTransactionMarker {
        committed: true,
        coordinator_epoch: 6,
    };
    let batch = built(BatchBuilder::end_transaction(
        ProducerId(4),
        ProducerEpoch(2),
        marker,
        TimestampMs(77),
    ));
    assert!(batch.header.is_control() && batch.header.is_transactional());
    assert_eq!((batch.header.base_sequence, batch.header.last_sequence()), (-1, -1));
    assert_eq!(batch.end_transaction_marker(), Ok(Some(marker)));
    let record = &read(&batch)[0];
    assert_eq!(record.key.as_deref(), Some(&[0, 0, 0, 1][..]));
    assert_eq!(record.value.as_deref(), Some(&[0, 0, 0, 0, 0, 6][..]));
    assert_eq!(
        ControlRecordType::parse(&[0, 0, 0, 9]),
        Some(ControlRecordType::Unknown(9))
    );
    assert_eq!(ControlRecordType::parse(&[0, 0, 0]), None);
    assert_eq!(ControlRecordType::parse(&[0xff, 0xff, 0, 0]), None);
    let leader_change = built(BatchBuilder::new().control(true).with(NewRecord::new(
        NO_TIMESTAMP,
        vec![0, 0, 0, 2],
        vec![0, 0],
    )));
    assert_eq!(leader_change.end_transaction_marker(), Ok(None));
    assert_eq!(built(simple(1)).end_transaction_marker(), Ok(None));
}
