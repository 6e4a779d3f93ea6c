//! Envelopes, manifests, and what a mark means for a replica.

use bytes::Bytes;
use metadata::proto::TierMark;
use types::{LeaderEpoch, Offset, TimestampMs};

use crate::proto::{EpochStart, Manifest, Piece};
use crate::replica::{divergence, droppable_end, may_lead, must_restart, starting_at};
use crate::{ObjectError, decode, encode, encode_compressed};

/// Four pieces of ten offsets and 100 bytes, with the epochs 1, 1, 3 and 3.
fn manifest() -> Manifest {
    let mut all = Manifest::default();
    for (start_offset, epoch) in [(0, 1), (10, 1), (20, 3), (30, 3)] {
        let piece = Piece {
            start_offset,
            end_offset: start_offset + 10,
            size_bytes: 100,
            max_timestamp: 1_000 + start_offset,
            ..Piece::default()
        };
        all.append(Manifest {
            pieces: vec![piece],
            epochs: vec![EpochStart { epoch, start_offset }],
            producers: Bytes::from_static(b"states"),
            ..Manifest::default()
        });
    }
    all
}

fn tiered() -> TierMark {
    manifest().mark("m", &TierMark::default(), Offset(0), true)
}

#[test]
fn only_a_large_message_is_compressed() {
    assert_eq!(encode_compressed(&manifest(), 1_000), encode(&manifest()));
    let large = Manifest {
        producers: vec![7; 5_000].into(),
        ..manifest()
    };
    let bytes = encode_compressed(&large, 1_000);
    assert!(bytes.len() < 1_000);
    assert_eq!(decode(bytes), Ok(large));
}

#[test]
fn every_flipped_bit_and_every_cut_of_an_object_is_noticed() {
    let bytes = encode(&manifest());
    assert_eq!(decode(bytes.clone()), Ok(manifest()));
    for bit in 0..bytes.len() * 8 {
        let mut changed = bytes.to_vec();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(decode::<Manifest>(changed.into()), Err(ObjectError::Crc));
        assert_eq!(decode::<Manifest>(bytes.slice(..bit / 8)), Err(ObjectError::Crc));
    }
    assert_eq!(decode::<Manifest>(vec![0; 4].into()), Err(ObjectError::Crc));
}

#[test]
fn a_cut_manifest_keeps_the_epochs_of_its_pieces() {
    let mut cut = manifest();
    cut.remove_below(Offset(15));
    cut.remove_above(Offset(29));
    let mark = cut.mark("m", &TierMark::default(), Offset(15), false);
    assert_eq!((mark.start_offset, mark.end_offset, mark.last_epoch), (15, 20, 1));
    assert!(!mark.has_remote() && cut.producers.is_empty());
    assert_eq!(cut.epochs.len(), 1);
}

#[test]
fn retention_deletes_whole_pieces_oldest_first_and_leaves_the_limit() {
    let start = |mark: &TierMark, before: Option<i64>, bytes| {
        manifest()
            .retained_start(mark, before.map(TimestampMs), TimestampMs(i64::MAX), bytes)
            .0
    };
    assert_eq!(start(&tiered(), None, None), 0);
    assert_eq!(start(&tiered(), Some(1_010), None), 10);
    assert_eq!(start(&tiered(), None, Some(201)), 10);
    assert_eq!(start(&tiered(), None, Some(200)), 20);
    assert_eq!(start(&starting_at(&tiered(), Offset(25)), None, Some(200)), 25);
    let partly = TierMark {
        tiered_end: 20,
        ..tiered()
    };
    assert_eq!(start(&partly, Some(9_000), Some(0)), 20);
}

#[test]
fn retention_spares_pieces_after_their_upload_and_after_a_restore() {
    let mut manifest = manifest();
    manifest.pieces[1].uploaded_ms = 5_000;
    let start = |image: &metadata::MetadataImage, written_before| {
        let uploaded_before = crate::restore::uploaded_before(image, TimestampMs(written_before));
        manifest
            .retained_start(&tiered(), Some(TimestampMs(1_015)), uploaded_before, None)
            .0
    };
    let mut image = metadata::MetadataImage::new();
    assert_eq!([5_000, 5_001].map(|time| start(&image, time)), [10, 20]);
    let restored = metadata::proto::BucketState {
        generation: "7000-0c852b4f".to_owned(),
        ancestors: Vec::new(),
        restore: Some(metadata::proto::Restore::default()),
    };
    image.replay(&restored.into()).unwrap();
    assert_eq!([7_000, 7_001].map(|time| start(&image, time)), [0, 20]);
}

#[test]
fn only_whole_segments_below_the_tiered_end_are_dropped() {
    let end = |mark: &TierMark, expired| droppable_end(mark, Offset(expired), [15, 35, 55].map(Offset).into_iter());
    assert_eq!(end(&tiered(), 55), Some(Offset(35)));
    assert_eq!(end(&tiered(), 15), Some(Offset(15)));
    assert_eq!(
        end(
            &TierMark {
                tiered_end: 0,
                ..tiered()
            },
            55
        ),
        None
    );
}

#[test]
fn a_short_or_diverged_log_does_not_lead() {
    let leads =
        |start, end, epoch: Option<i32>| may_lead(&tiered(), &(Offset(start)..Offset(end)), epoch.map(LeaderEpoch));
    assert!(leads(0, 40, Some(3)) && leads(40, 40, None));
    assert!(!leads(0, 0, None) && !leads(0, 39, Some(3)) && !leads(0, 50, Some(2)));
}

#[test]
fn a_follower_that_shares_no_record_with_the_leader_restarts() {
    let restarts = |local, end, epoch| must_restart(&tiered(), Offset(local), Offset(end), LeaderEpoch(epoch));
    assert!(restarts(0, 0, -1) && restarts(30, 30, 1) && restarts(40, 40, 1));
    assert!(!restarts(0, 40, -1) && !restarts(30, 31, 3) && !restarts(40, 40, 3));
}

#[test]
fn only_committed_records_of_another_epoch_diverge() {
    let epochs = |starts: [(i64, i32); 2]| starts.map(|(offset, epoch)| (Offset(offset), LeaderEpoch(epoch)));
    let (own, uploaded) = (epochs([(0, 1), (25, 2)]), epochs([(10, 1), (20, 3)]));
    assert_eq!(divergence(&own, &uploaded, &(Offset(0)..Offset(20))), None);
    assert_eq!(divergence(&own, &uploaded, &(Offset(0)..Offset(30))), Some(Offset(20)));
}

#[test]
fn the_next_piece_covers_what_compaction_has_taken_from_a_replaced_one() {
    let piece = |start_offset, end_offset| crate::proto::Piece {
        start_offset,
        end_offset,
        ..Default::default()
    };
    let mut manifest = crate::proto::Manifest {
        pieces: vec![piece(0, 4), piece(4, 8), piece(8, 12)],
        producers: "states".into(),
        ..Default::default()
    };
    manifest.replace_piece(0, None);
    manifest.replace_piece(0, Some(piece(0, 6)));
    assert_eq!(
        (&manifest.pieces[..], manifest.producers.len()),
        (&[piece(0, 6), piece(6, 12)][..], 6)
    );
    manifest.replace_piece(1, Some(piece(6, 11)));
    assert!(manifest.producers.is_empty(), "they are those of the old end");
}
