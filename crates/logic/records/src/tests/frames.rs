//! The frames of a producer's payload (VALID): which are stored as they are, compressed again, or refused.

use std::io::Write;

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

use super::fixture::{CODECS, around, built, checked, read, rules, simple, stored, text};
use crate::Compression::{Gzip, Lz4, Snappy, Zstd};
use crate::*;

#[derive(Debug, PartialEq)]
enum Verdict {
    Kept,
    Recompressed,
    Refused,
}

fn verdict(codec: Compression, payload: &[u8], count: i32) -> Verdict {
    let batch = around(payload, codec, count);
    match checked(&batch, &rules()) {
        Ok(found) if found.recompression.is_none() => Verdict::Kept,
        Ok(_) => {
            let again = stored(batch.clone(), &rules()).unwrap();
            assert_eq!((again.header.compression(), read(&again)), (Ok(codec), read(&batch)));
            assert_eq!(checked(&again, &rules()).unwrap().recompression, None);
            Verdict::Recompressed
        }
        Err(BatchError::Decompression { .. } | BatchError::InvalidRecord { .. }) => Verdict::Refused,
        Err(other) => panic!("{other}"),
    }
}

fn lz4_with(info: FrameInfo, plain: &[u8]) -> Vec<u8> {
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(plain).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn a_payload_that_is_cut_extended_or_in_another_codec_is_refused() {
    let plain = built(simple(20)).payload();
    for codec in CODECS.into_iter().skip(1) {
        let whole = compress(codec, plain.to_vec()).unwrap();
        assert_eq!(verdict(codec, &whole, 20), Verdict::Kept);
        for length in 0..whole.len() {
            assert_eq!(
                verdict(codec, &whole[..length], 20),
                Verdict::Refused,
                "{codec}, {length}"
            );
        }
        for more in [&[0][..], &[0; 4], b"more bytes after the end", &whole] {
            let extended = [&whole, more].concat();
            assert_eq!(verdict(codec, &extended, 20), Verdict::Refused, "{codec}, {more:?}");
        }
        for other in CODECS.into_iter().filter(|other| *other != codec) {
            let payload = compress(other, plain.to_vec()).unwrap();
            assert_eq!(verdict(codec, &payload, 20), Verdict::Refused, "{other} as {codec}");
        }
    }
}

#[test]
fn joined_streams_become_one_if_the_java_consumer_reads_them() {
    let plain = built(simple(100)).payload();
    for codec in CODECS.into_iter().skip(1) {
        let (left, right) = plain.split_at(100);
        let joined = [left, right]
            .map(|part| compress(codec, part.to_vec()).unwrap())
            .concat();
        let expected = if codec == Lz4 {
            Verdict::Refused
        } else {
            Verdict::Recompressed
        };
        assert_eq!(verdict(codec, &joined, 100), expected, "{codec}");
    }
}

#[test]
fn lz4_needs_independent_blocks_and_right_checksums() {
    let plain = built(text(2000)).payload();
    let linked = FrameInfo::new().block_mode(BlockMode::Linked);
    assert_eq!(verdict(Lz4, &lz4_with(linked, &plain), 2000), Verdict::Refused);
    for size in [BlockSize::Max64KB, BlockSize::Max4MB] {
        let info = FrameInfo::new()
            .block_size(size)
            .block_checksums(true)
            .content_checksum(true)
            .content_size(Some(plain.len() as u64));
        let frame = lz4_with(info, &plain);
        assert_eq!(verdict(Lz4, &frame, 2000), Verdict::Kept);
        // The checksums of the header, of the last block and of the content.
        for at in [14, frame.len() - 9, frame.len() - 1] {
            let mut damaged = frame.clone();
            damaged[at] ^= 1;
            assert_eq!(verdict(Lz4, &damaged, 2000), Verdict::Refused, "{at}");
        }
    }
}

#[test]
fn an_lz4_block_that_liblz4_may_refuse_is_compressed_again() {
    let header = &compress(Lz4, Vec::new()).unwrap()[..7];
    // A record with a value of 9 zeros. The match at `distance` is followed by only one literal.
    let frame = |distance| {
        let block = [0x74, 30, 0, 0, 0, 1, 18, 0, distance, 0, 0x10, 0];
        [header, &[12, 0, 0, 0], &block, &[0; 4]].concat()
    };
    assert_eq!(verdict(Lz4, &frame(1), 1), Verdict::Recompressed);
    assert_eq!(verdict(Lz4, &frame(0), 1), Verdict::Refused);
    assert_eq!(verdict(Lz4, &frame(8), 1), Verdict::Refused);
}

#[test]
fn a_zstd_window_above_that_of_the_java_consumer_is_refused() {
    let record = [12, 0, 0, 0, 1, 1, 0];
    let frame = |window_log: u8| {
        // The header has a window and a content size. One raw block follows.
        let header = [0x28, 0xb5, 0x2f, 0xfd, 0x80, (window_log - 10) << 3, 7, 0, 0, 0];
        [&header[..], &[7 << 3 | 1, 0, 0], &record].concat()
    };
    assert_eq!(verdict(Zstd, &frame(27), 1), Verdict::Kept);
    assert_eq!(verdict(Zstd, &frame(28), 1), Verdict::Refused);
    let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
    assert_eq!(
        verdict(Zstd, &[&skippable[..], &frame(20)].concat(), 1),
        Verdict::Recompressed
    );
}

#[test]
fn snappy_is_raw_or_has_a_version_that_java_knows() {
    let plain = built(simple(100)).payload();
    let raw = snap::raw::Encoder::new().compress_vec(&plain).unwrap();
    assert_eq!(verdict(Snappy, &raw, 100), Verdict::Kept);
    let mut framed = compress(Snappy, plain.to_vec()).unwrap();
    framed[11] = 0;
    assert_eq!(verdict(Snappy, &framed, 100), Verdict::Refused);
}

#[test]
fn a_wrong_gzip_trailer_is_refused() {
    let whole = compress(Gzip, built(simple(3)).payload().to_vec()).unwrap();
    for from_end in [1, 5] {
        let mut damaged = whole.clone();
        damaged[whole.len() - from_end] ^= 1;
        assert_eq!(verdict(Gzip, &damaged, 3), Verdict::Refused);
    }
}
