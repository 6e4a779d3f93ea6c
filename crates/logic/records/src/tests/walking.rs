//! The walk over a producer's records (VALID): invalid records of every kind, in every codec.

use bytes::Bytes;
use proptest::prelude::*;
use types::TimestampMs;

use super::fixture::{CODECS, around, built, checked, read, rules, simple, text};
use crate::*;

/// A record at offset delta 0 with a null key, a null value and no headers. Numbers are zigzag varints: 1 is -1.
const EMPTY: [u8; 7] = [12, 0, 0, 0, 1, 1, 0];

fn in_codec(codec: Compression, plain: &[u8], count: i32) -> Batch {
    around(&compress(codec, plain.to_vec()).unwrap(), codec, count)
}

#[test]
fn a_visitor_sees_whole_records_across_the_pieces_of_every_codec() {
    let plain = built(text(2000));
    let records = read(&plain);
    for codec in CODECS {
        let mut seen = 0_usize;
        let mut visitor = |view: &RecordView<'_>| {
            let record = &records[view.index];
            assert_eq!((view.key, view.value), (record.key.as_deref(), record.value.as_deref()));
            assert_eq!(view.last_header("trace"), Some(seen.to_string().as_bytes()));
            assert_eq!(view.last_header("other"), None);
            seen += 1;
        };
        let batch = in_codec(codec, &plain.payload(), 2000);
        batch
            .visit_records(&rules(), &mut { MAX_DECOMPRESSED_BYTES }, Some(&mut visitor))
            .unwrap();
        assert_eq!(seen, 2000);
    }
}

#[test]
fn a_search_sees_the_last_record_of_a_payload() {
    let payload = built(text(3)).payload();
    let has =
        |payload: &[u8], trace: &[u8]| crate::any_record(payload, |view| view.last_header("trace") == Some(trace));
    assert_eq!((has(&payload, b"2"), has(&payload, b"3")), (Some(true), Some(false)));
    assert_eq!(has(&payload[..payload.len() - 1], b"3"), None);
}

#[test]
fn records_that_a_consumer_cannot_read_are_refused_in_every_codec() {
    let twice = [EMPTY, EMPTY].concat();
    let with_one_more_byte = [&EMPTY[..], &[0]].concat();
    let far_future = [&[30, 0, 0xfe][..], &[0xff; 8], &[1, 0, 1, 1, 0]].concat();
    let wide_timestamp = [&[30, 0][..], &[0x80; 9], &[2, 0, 1, 1, 0]].concat();
    let cases: [(&str, &[u8], i32, usize); 24] = [
        ("no bytes", &[], 1, 0),
        ("no records", b"this is no record at all", 1, 0),
        ("fewer than counted", &EMPTY, 2, 1),
        ("more than counted", &twice, 1, 1),
        ("a byte after the last record", &with_one_more_byte, 1, 1),
        ("a repeated offset delta", &twice, 2, 1),
        ("offset deltas from 1000", &[14, 0, 0, 0xd0, 0x0f, 1, 1, 0], 1, 0),
        ("a negative offset delta", &[12, 0, 0, 1, 1, 1, 0], 1, 0),
        ("a negative length", &[11, 0, 0, 0, 1, 1, 0], 1, 0),
        ("a length of 0", &[0, 0, 0, 0, 1, 1, 0], 1, 0),
        ("a length below the fields", &[10, 0, 0, 0, 1, 1, 0], 1, 0),
        ("a length above the fields", &[14, 0, 0, 0, 1, 1, 0, 0], 1, 0),
        ("a length beyond the batch", &[14, 0, 0, 0, 1, 1, 0], 1, 0),
        (
            "a length with a 33rd bit",
            &[0x8c, 0x80, 0x80, 0x80, 0x10, 0, 0, 0, 1, 1, 0],
            1,
            0,
        ),
        ("a varint without an end", &[0x80; 12], 1, 0),
        ("a timestamp delta with a 65th bit", &wide_timestamp, 1, 0),
        ("a timestamp that overflows", &far_future, 1, 0),
        ("a key beyond the record", &[12, 0, 0, 0, 40, 1, 0], 1, 0),
        ("a key length of -2", &[12, 0, 0, 0, 3, 1, 0], 1, 0),
        ("a value length of -2", &[12, 0, 0, 0, 1, 3, 0], 1, 0),
        ("a negative header count", &[12, 0, 0, 0, 1, 1, 1], 1, 0),
        (
            "more headers than bytes",
            &[20, 0, 0, 0, 1, 1, 0xfe, 0xff, 0xff, 0xff, 0x0f],
            1,
            0,
        ),
        ("a null header key", &[16, 0, 0, 0, 1, 1, 2, 1, 1], 1, 0),
        ("a header value length of -2", &[16, 0, 0, 0, 1, 1, 2, 0, 3], 1, 0),
    ];
    for codec in CODECS {
        for (what, plain, count, at_fault) in cases {
            let found = checked(&in_codec(codec, plain, count), &rules());
            let is_right = matches!(found, Err(BatchError::InvalidRecord { index, .. }) if index == at_fault);
            assert!(is_right, "{what}, {codec}: {found:?}");
        }
    }
}

#[test]
fn odd_records_that_consumers_read_are_accepted() {
    let cases: [(&str, &[u8]); 4] = [
        ("nothing but nulls", &EMPTY),
        ("unused attribute bits", &[12, 0xff, 0, 0, 1, 1, 0]),
        ("a padded varint", &[0x8c, 0x80, 0, 0, 0, 0, 1, 1, 0]),
        ("an empty header key with a null value", &[16, 0, 0, 0, 1, 1, 2, 0, 1]),
    ];
    for codec in CODECS {
        for (what, plain) in cases {
            let found = checked(&in_codec(codec, plain, 1), &rules());
            assert!(found.is_ok(), "{what}, {codec}: {found:?}");
        }
    }
}

#[test]
fn the_walk_allocates_nothing_for_each_record() {
    for codec in CODECS {
        let batch = built(text(3000).compression(codec));
        let mut found = None;
        let used =
            allocation_counter::measure(|| found = batch.check_records(&rules(), &mut { MAX_DECOMPRESSED_BYTES }).ok());
        let found = found.unwrap();
        assert_eq!(
            (found.largest_timestamp, found.recompression),
            (TimestampMs(1999), None)
        );
        assert_eq!(found.plain_bytes, built(text(3000)).payload().len());
        let most = if codec == Compression::None { 0 } else { 8 };
        assert!(used.count_total <= most, "{codec}: {used:?}");
    }
}

#[test]
fn a_bomb_is_refused_at_the_limit_without_its_memory() {
    let bomb = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", vec![0; 4 << 20]));
    for codec in CODECS.into_iter().skip(1) {
        let batch = built(bomb.clone().compression(codec));
        let mut allowance = 2 << 20;
        let mut found = None;
        let used = allocation_counter::measure(|| found = batch.check_records(&rules(), &mut allowance).err());
        assert_eq!(found, Some(BatchError::DecompressedTooLarge { max_bytes: 2 << 20 }));
        assert!(used.bytes_max < 256 << 10, "{codec}: {used:?}");
        assert!(allowance < 128 << 10, "{codec}: a refused batch is charged, too");
        let plain_bytes = checked(&batch, &rules()).unwrap().plain_bytes;
        assert!(batch.check_records(&rules(), &mut { plain_bytes }).is_ok());
        assert!(batch.check_records(&rules(), &mut (plain_bytes - 1)).is_err());
    }
}

#[test]
fn the_limit_grows_with_large_batches_except_on_compacted_topics() {
    let limits = [100, 1 << 20, 4 << 20, 100 << 20].map(|bytes| rules().decompression_limit(bytes) >> 20);
    assert_eq!(limits, [128, 128, 512, 1024]);
    let compacted = AppendRules {
        compacted: true,
        ..rules()
    };
    assert_eq!(compacted.decompression_limit(4 << 20), 128 << 20);
}

#[test]
fn max_decompressed_message_bytes_limits_each_record_of_a_compressed_batch() {
    for codec in CODECS {
        let batch = in_codec(codec, &EMPTY, 1);
        let within = |max_decompressed_record_bytes| {
            let rules = AppendRules {
                max_decompressed_record_bytes,
                ..rules()
            };
            checked(&batch, &rules).is_ok()
        };
        assert_eq!((within(6), within(5)), (true, codec == Compression::None));
    }
}

#[test]
fn every_record_that_breaks_a_rule_of_the_topic_is_named() {
    let compacted = AppendRules {
        compacted: true,
        ..rules()
    };
    let keyless = NewRecord::default();
    let late = NewRecord::new(TimestampMs(2000 + 3_600_001), "k", "v");
    let out_of_range = RecordFault::TimestampOutOfRange {
        timestamp: 3_602_001,
        earliest: 2000 - i64::MAX,
        latest: 3_602_000,
    };
    for codec in CODECS {
        let batch = built(simple(1).with(keyless.clone()).with(late.clone()).compression(codec));
        let expected = BatchError::RefusedRecords {
            named: vec![(1, RecordFault::MissingKey), (2, out_of_range)],
            has_invalid_timestamp: true,
        };
        assert_eq!(checked(&batch, &compacted), Err(expected));
    }
    let many = (0..=RECORDS_NAMED_MAX).fold(BatchBuilder::new(), |builder, _| builder.with(keyless.clone()));
    for (builder, is_late) in [(many.clone(), false), (many.with(late), true)] {
        let found = checked(&built(builder), &compacted);
        assert!(
            matches!(found, Err(BatchError::RefusedRecords { named, has_invalid_timestamp })
            if named.len() == RECORDS_NAMED_MAX && has_invalid_timestamp == is_late)
        );
    }
}

proptest! {
    /// The walk and the decoder of compaction and the tools are written apart, and must agree.
    #[test]
    fn what_the_walk_accepts_can_be_decoded(
        codec in proptest::sample::select(&CODECS[..]),
        damage in proptest::collection::vec((0_usize..10_000, any::<u8>()), 1..3),
        is_compressed_first: bool,
    ) {
        let damaged = |mut bytes: Vec<u8>| {
            for (at, byte) in &damage {
                let at = at % bytes.len();
                bytes[at] = *byte;
            }
            bytes
        };
        let plain = built(text(5)).payload().to_vec();
        let payload = Bytes::from(if is_compressed_first {
            damaged(compress(codec, plain).unwrap())
        } else {
            compress(codec, damaged(plain)).unwrap()
        });
        let batch = around(&payload, codec, 5);
        if let Ok(found) = checked(&batch, &rules()) {
            let records = read(&batch.into_stored(&found, &rules()).unwrap());
            prop_assert_eq!(records.iter().map(|record| record.offset.0).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);
            let largest = records.iter().map(|record| record.timestamp).max().unwrap();
            prop_assert_eq!(largest.max(NO_TIMESTAMP), found.largest_timestamp);
        }
    }
}
