//! A damaged base offset beside another damaged batch (CHECK-6).

use std::path::Path;

use types::Offset;

use super::fixture::{DIRECTORY, NOW, batch, open, read_all, small_segments, unclean};
use super::gaps::{BASES, with_gaps};
use super::healing::{TIMES, While, assert_equal, failing_offsets, flip, harmed, heal, plain, scrub, whole};
use crate::file_names::{ACTIVE_CHECKSUMS, GAPS};
use crate::{FileSystem, Log, OpenMode};

/// Bytes of the base offset, length, magic byte, a record, and the last offset delta. The last two cases hide the
/// number of the batch's offsets.
const HARMS: [&[u64]; 6] = [&[3], &[11], &[16], &[100], &[26], &[11, 16, 26]];

/// Harms one batch of each pair, and flips a low bit in the base offset of the other.
fn assert_repaired(pairs: &[(usize, usize)], harms: &[&[u64]]) {
    let good = whole(plain);
    for time in TIMES {
        for &(damaged, moved) in pairs {
            for (bytes, bit) in harms.iter().flat_map(|bytes| (0..4).map(move |bit| (*bytes, bit))) {
                let case = format!("{time:?}, bytes {bytes:?} of batch {damaged}, bit {bit} of batch {moved}");
                let (_, mut log) = harmed(plain, time, |disk| {
                    for byte in bytes {
                        flip(disk, &good, damaged, (*byte, 1));
                    }
                    flip(disk, &good, moved, (7, bit));
                });
                if log.log_end_offset() < good.log_end_offset() {
                    // Nothing shows where the log ends, so the replica copies both batches again.
                    assert!(moved == 17 && bytes == [11] && log.was_incomplete(), "{case}");
                    assert_eq!(log.log_end_offset().0, 48, "{case}");
                    continue;
                }
                assert!(
                    failing_offsets(&log, &good, &case).contains(&(3 * moved as i64)),
                    "{case}"
                );
                heal(&mut log, Some(&good));
                assert_equal(&log, &good, &case);
            }
        }
    }
}

#[test]
fn a_batch_that_has_moved_behind_damage_is_never_read_and_is_repaired() {
    assert_repaired(&[(0, 1), (1, 2), (4, 5), (6, 7), (8, 9), (13, 14), (14, 15)], &HARMS);
}

#[test]
fn the_last_batch_of_the_log_is_checked_by_the_damaged_offsets() {
    assert_repaired(&[(16, 17)], &HARMS[..4]);
}

#[test]
fn a_batch_that_has_moved_before_damage_is_never_read_and_is_repaired() {
    assert_repaired(
        &[(1, 0), (2, 1), (3, 2), (5, 4), (9, 8), (13, 12), (15, 14), (16, 15)],
        &HARMS,
    );
}

#[test]
fn intact_neighbours_do_not_count_as_damaged() {
    for write in [plain, with_gaps] {
        let good = whole(write);
        let size = batch(0, 0, 3, 20, 0).len() as u64;
        for time in TIMES {
            for (index, bytes) in (0..BASES.len() - 1).flat_map(|index| HARMS[1..].iter().map(move |it| (index, it))) {
                let (_, mut log) = harmed(write, time, |disk| {
                    for byte in *bytes {
                        flip(disk, &good, index, (*byte, 1));
                    }
                });
                let damaged: u64 = scrub(&mut log).iter().map(|it| it.bytes.end - it.bytes.start).sum();
                assert_eq!(damaged, size, "{time:?}, bytes {bytes:?} of batch {index}");
            }
        }
    }
}

#[test]
fn a_log_that_has_forgotten_its_gaps_keeps_the_batch_behind_a_damaged_record() {
    let good = whole(with_gaps);
    let (_, mut log) = harmed(with_gaps, While::Stopped, |disk| {
        disk.remove_file(&Path::new(DIRECTORY).join(GAPS)).unwrap();
        flip(disk, &good, 2, (100, 1));
    });
    assert_eq!(scrub(&mut log)[0].offsets, Offset(10)..Offset(16));
}

#[test]
fn a_log_that_has_forgotten_its_gaps_keeps_a_synced_batch_before_a_torn_one() {
    let batches = [0, 7].map(|base| batch(base, 1, 3, 20, 0));
    let write = |log: &mut Log| {
        log.append(&batches, NOW).unwrap();
    };
    let (disk, _) = harmed(write, While::Running, |disk| {
        let path = Path::new(DIRECTORY).join("00000000000000000000.log");
        disk.remove_file(&path.with_file_name(GAPS)).unwrap();
        disk.remove_file(&path.with_file_name(ACTIVE_CHECKSUMS)).unwrap();
        let index = disk.open(&path.with_extension("index"), OpenMode::READ_WRITE);
        index.unwrap().set_len(0).unwrap();
        let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
        file.write_all_at(&[0; 20], file.len().unwrap()).unwrap();
    });
    let log = open(&disk, &small_segments(), unclean(Offset(10)));
    assert_eq!(read_all(&log, Offset(0), 5000), batches);
}

#[test]
fn the_index_notices_a_batch_that_has_closed_its_gap_before_an_unreadable_one() {
    let write = |log: &mut Log| {
        for base in [0, 7, 10, 13] {
            log.append(&[batch(base, 1, 3, 20, 0)], NOW).unwrap();
        }
    };
    let good = whole(write);
    let (_, mut log) = harmed(write, While::Running, |disk| {
        flip(disk, &good, 1, (7, 2));
        flip(disk, &good, 2, (16, 1));
    });
    assert!(failing_offsets(&log, &good, "from 7 to 3").contains(&3));
    assert_eq!(scrub(&mut log)[0].offsets, Offset(3)..Offset(13));
}
