//! Damaged base offsets beside the offset gaps that compaction leaves (CHECK-4).

use std::path::Path;

use records::BATCH_HEADER_BYTES;
use types::Offset;

use super::fixture::{DIRECTORY, NOW, batch, open, read_all, request, unclean};
use super::healing::{While, failing_offsets, flip, harmed, heal, scrub, whole};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogConfig, LogError, OpenMode};

/// The base offsets of batches of three records, in three segments. They have gaps on no, one or both sides.
pub(super) const BASES: [i64; 17] = [1, 7, 13, 16, 23, 29, 35, 38, 41, 47, 54, 60, 66, 73, 76, 83, 86];

pub(super) fn with_gaps(log: &mut Log) {
    for base in BASES {
        log.append(&[batch(base, 1, 3, 20, base * 10)], NOW).unwrap();
    }
}

#[test]
fn a_batch_that_has_moved_within_its_gaps_is_never_read_and_is_repaired() {
    let good = whole(with_gaps);
    for time in [While::Running, While::Stopped, While::Killed] {
        for (index, base) in BASES.into_iter().enumerate() {
            for bit in 0..4 {
                let case = format!("{time:?}, batch {index}, bit {bit}");
                let (_, mut log) = harmed(with_gaps, time, |disk| flip(disk, &good, index, (7, bit)));
                // Recovery puts the batches that it reads back in their place.
                let is_failing = failing_offsets(&log, &good, &case).contains(&base);
                assert!(is_failing || time != While::Running, "{case}");
                assert_eq!(scrub(&mut log).is_empty(), !is_failing, "{case}");
                heal(&mut log, Some(&good));
                // A repair puts an empty batch into the gap after its copy (REPAIR-2).
                let mut healed = read_all(&log, Offset(0), 5000);
                healed.retain(|batch| batch.len() > BATCH_HEADER_BYTES);
                assert_eq!(healed, read_all(&good, Offset(0), 5000), "{case}");
            }
        }
    }
}

#[test]
fn a_damaged_index_accuses_no_batch() {
    let good = whole(with_gaps);
    let path = Path::new(DIRECTORY).join("00000000000000000000.index");
    for byte in [None, Some(3), Some(7), Some(11), Some(15)] {
        let (_, mut log) = harmed(with_gaps, While::Running, |disk| match byte {
            Some(at) => {
                let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
                file.write_all_at(&[0x55], at).unwrap();
            }
            None => disk.remove_file(&path).unwrap(),
        });
        assert_eq!(failing_offsets(&log, &good, "a damaged index"), [0_i64; 0]);
        assert_eq!(log.take_suspect_segments(), [Offset(0)]);
        assert_eq!(scrub(&mut log), []);
    }
}

#[test]
fn the_check_reaches_the_end_of_a_long_index() {
    let config = LogConfig {
        tail_cache_bytes: 0,
        ..LogConfig::default()
    };
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config, unclean(Offset(0)));
    let batches: Vec<_> = (0..5000).map(|at| batch(4 * at + 2, 1, 1, 1, 0)).collect();
    log.append(&batches, NOW).unwrap();
    log.flush_now().unwrap();
    log.release_idle();
    assert_eq!(read_all(&log, Offset(0), 1 << 20), batches);

    let path = Path::new(DIRECTORY).join("00000000000000000000.log");
    let (file, size) = (disk.open(&path, OpenMode::READ_WRITE).unwrap(), batches[0].len());
    let moved: i64 = 4 * 4500 + 3;
    file.write_all_at(&moved.to_be_bytes(), 4500 * size as u64).unwrap();
    let read = log.read(request(0, 1 << 20)).unwrap();
    assert_eq!(read.size_bytes, 4500 * size);
    let next = log.read(request(read.next_offset.0, 1 << 20));
    assert!(matches!(next, Err(LogError::Corrupt { .. })), "{next:?}");
}
