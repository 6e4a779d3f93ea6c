//! Truncated, damaged and random bytes never cause a panic (RECORD-1), and invalid batches are refused.

use bytes::Bytes;
use proptest::prelude::*;
use types::TimestampMs;

use super::fixture::{CODECS, around, built, rules, simple};
use crate::*;

#[test]
fn a_truncated_last_batch_ends_the_iteration_or_is_an_error() {
    let one = built(simple(2)).bytes;
    let mut bytes = one.to_vec();
    bytes.extend(&one[..one.len() - 1]);
    let bytes = Bytes::from(bytes);
    assert_eq!(batches(&bytes, Tail::MayBeTruncated).filter_map(Result::ok).count(), 1);
    let whole: Vec<_> = batches(&bytes, Tail::Whole).collect();
    assert!(matches!(whole.as_slice(), [Ok(_), Err(BatchError::Truncated { .. })]));
    assert_eq!(batches(&Bytes::new(), Tail::Whole).count(), 0);
    let mut iterator = batches(&bytes, Tail::MayBeTruncated);
    while iterator.next().is_some() {}
    assert_eq!(iterator.remaining().len(), one.len() - 1);
}

#[test]
fn invalid_headers_are_refused() {
    let good = built(simple(1)).bytes;
    let with = |at: usize, field: &[u8]| {
        let mut bytes = good.to_vec();
        bytes[at..at + field.len()].copy_from_slice(field);
        BatchHeader::parse(&bytes)
    };
    assert_eq!(with(16, &[1]), Err(BatchError::UnsupportedMagic(1)));
    assert_eq!(with(8, &48_i32.to_be_bytes()), Err(BatchError::InvalidBatchLength(48)));
    assert_eq!(
        with(57, &(-1_i32).to_be_bytes()),
        Err(BatchError::InvalidRecordCount(-1))
    );
    assert!(matches!(
        with(23, &(-1_i32).to_be_bytes()),
        Err(BatchError::InvalidOffsetRange { .. })
    ));
    assert!(matches!(
        with(0, &i64::MAX.to_be_bytes()),
        Err(BatchError::InvalidOffsetRange { .. })
    ));
    assert!(matches!(
        BatchHeader::parse(&good[..16]),
        Err(BatchError::Truncated {
            needed: 61,
            available: 16
        })
    ));
    // A short batch in an older format is reported as `UnsupportedMagic` instead of `Truncated`.
    let mut old = vec![0; 34];
    old[16] = 1;
    assert_eq!(BatchHeader::parse(&old), Err(BatchError::UnsupportedMagic(1)));
}

#[test]
fn records_with_invalid_lengths_are_refused() {
    for payload in [
        &[20, 0, 0, 0, 1, 1, 0][..],                            // longer than the batch
        &[1, 0][..],                                            // negative length
        &[12, 0, 0, 0, 40, b'k', 0][..],                        // key beyond the record
        &[12, 0, 0, 0, 1, 1, 0xfe][..],                         // header count never ends
        &[20, 0, 0, 0, 1, 1, 0xfe, 0xff, 0xff, 0xff, 0x0f][..], // two billion headers
        &[12, 0, 0, 2, 1, 1, 0][..],                            // offset outside the batch
        &[14, 0, 0, 0, 1, 1, 0, 0][..],                         // bytes after the headers
    ] {
        let batch = around(payload, Compression::None, 1);
        let read: Vec<_> = batch.records().unwrap().collect();
        assert!(
            matches!(read.as_slice(), [Err(BatchError::InvalidRecord { index: 0, .. })]),
            "{payload:?}: {read:?}"
        );
    }
}

proptest! {
    #[test]
    fn a_flipped_bit_is_detected(at in 0_usize..10_000, bit in 0_u32..8) {
        let mut bytes = built(simple(5)).bytes.to_vec();
        let covered = bytes.len() - 17;
        let at = 17 + at % covered;
        bytes[at] ^= 1_u8 << bit;
        let detected = Batch::parse(&bytes.into()).and_then(|batch| batch.check_crc());
        prop_assert!(detected.is_err());
    }

    #[test]
    fn no_bytes_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        for batch in batches(&bytes.clone().into(), Tail::MayBeTruncated) {
            let _ = batch.map(|batch| batch.records().map(Iterator::count));
        }
        let payload = Bytes::from(bytes);
        for codec in CODECS {
            let batch = around(&payload, codec, 3);
            let _ = batch.check_for_append(&rules());
            let _ = batch.check_records(&rules(), &mut (1 << 20));
            let _ = batch.end_transaction_marker();
            let _ = batch.records_within(1 << 20).map(Iterator::count);
        }
        let _ = ControlRecordType::parse(&payload);
    }

    #[test]
    fn damaged_payloads_never_panic(
        codec in proptest::sample::select(&CODECS[..]),
        damage in proptest::collection::vec((0_usize..10_000, any::<u8>()), 1..6),
    ) {
        let mut payload = compress(codec, built(simple(50)).payload().to_vec()).unwrap();
        for (at, byte) in damage {
            let at = at % payload.len();
            payload[at] = byte;
        }
        let batch = around(&payload, codec, 50);
        let _ = batch.records_within(1 << 20).map(|records| records.take(100).count());
    }

    #[test]
    fn damaged_headers_never_panic(header in proptest::collection::vec(any::<u8>(), 61), magic in any::<bool>()) {
        let mut bytes = header;
        if magic {
            bytes[16] = 2;
            bytes[8..12].copy_from_slice(&49_i32.to_be_bytes());
        }
        if let Ok(header) = BatchHeader::parse(&bytes) {
            let _ = (header.last_offset(), header.next_offset(), header.last_sequence(), header.size_bytes());
            prop_assert_eq!(&header.encode()[..], &bytes[..]);
        }
        let _ = stamp_log_append_time(&mut bytes, TimestampMs(1));
    }
}
