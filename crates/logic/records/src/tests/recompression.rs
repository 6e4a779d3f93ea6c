//! A topic's `compression.type` and levels.

use proptest::prelude::*;
use types::{ProducerEpoch, ProducerId, TimestampMs};

use super::fixture::{CODECS, built, checked, read, rules, stored, text};
use crate::*;

fn storing(codec: Compression) -> AppendRules {
    AppendRules {
        compression: Some(codec),
        ..rules()
    }
}

#[test]
fn every_codec_becomes_the_topics_and_keeps_records_and_producer() {
    let builder = text(1000)
        .producer(ProducerId(7), ProducerEpoch(2), 40)
        .transactional(true);
    for sent in CODECS.map(|codec| built(builder.clone().compression(codec))) {
        assert_eq!(
            stored(sent.clone(), &rules()).unwrap().bytes.as_ptr(),
            sent.bytes.as_ptr()
        );
        for codec in CODECS {
            let found = stored(sent.clone(), &storing(codec)).unwrap();
            found.check_for_append(&rules()).unwrap();
            let expected = BatchHeader {
                attributes: sent.header.attributes.with_compression(codec),
                batch_length: found.header.batch_length,
                crc: found.header.crc,
                ..sent.header
            };
            assert_eq!((found.header, read(&found)), (expected, read(&sent)));
            assert_eq!(checked(&found, &rules()).unwrap().recompression, None);
            let is_kept = found.bytes.as_ptr() == sent.bytes.as_ptr();
            assert_eq!(is_kept, sent.header.compression() == Ok(codec));
        }
    }
}

#[test]
fn max_message_bytes_holds_for_the_stored_batch() {
    let sent = built(text(1000).compression(Compression::Gzip));
    for compression in [
        Compression::None,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ] {
        let size_bytes = stored(sent.clone(), &storing(compression)).unwrap().bytes.len();
        let within = |max_message_bytes| {
            let rules = AppendRules {
                max_message_bytes,
                ..storing(compression)
            };
            stored(sent.clone(), &rules).err()
        };
        let too_large = BatchError::RecompressedTooLarge {
            compression,
            max_message_bytes: size_bytes - 1,
        };
        assert_eq!((within(size_bytes), within(size_bytes - 1)), (None, Some(too_large)));
    }
}

#[test]
fn higher_levels_make_smaller_batches() {
    let sent = built(text(1000));
    let size = |codec, level| {
        let rules = AppendRules {
            compression_levels: CompressionLevels {
                gzip: level,
                lz4: level,
                zstd: level,
            },
            ..storing(codec)
        };
        let found = stored(sent.clone(), &rules).unwrap();
        assert_eq!(read(&found), read(&sent));
        found.bytes.len()
    };
    assert!(size(Compression::Gzip, 9) < size(Compression::Gzip, 1));
    assert!(size(Compression::Zstd, 9) < size(Compression::Zstd, -100));
    assert!(size(Compression::Lz4, 17) < size(Compression::Lz4, 1).min(size(Compression::Lz4, 9)));
}

proptest! {
    #[test]
    fn thorough_lz4_keeps_the_format(
        runs in proptest::collection::vec((0_u8..4, prop_oneof![1_usize..4, 1_usize..600]), 0..60),
        lz4 in 1..=17,
    ) {
        let value: Vec<u8> = runs.into_iter().flat_map(|(byte, count)| vec![byte; count]).collect();
        let sent = built(BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", value)));
        let compression_levels = CompressionLevels { lz4, ..CompressionLevels::default() };
        let found = stored(sent.clone(), &AppendRules { compression_levels, ..storing(Compression::Lz4) }).unwrap();
        prop_assert_eq!(read(&found), read(&sent));
        prop_assert_eq!(checked(&found, &rules()).unwrap().recompression, None);
    }
}
