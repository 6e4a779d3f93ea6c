//! Truncation of a log with a damaged batch header (TRUNC-3).

use std::path::Path;

use bytes::Bytes;
use types::Offset;

use super::fixture::{DIRECTORY, NOW, fill, open, read_all, request, small_segments, unclean};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogConfig, LogError, OpenMode};

/// The position of the magic byte in a batch. If this byte is damaged, the header can't be parsed.
const MAGIC: u64 = 16;
/// The position of one byte of a batch's base offset. If this byte is damaged, the header still parses, and the batch
/// seems to follow an offset gap.
const BASE_OFFSET: u64 = 5;

/// A log of 20 batches with three records each. One byte of the batch at offset 3 is damaged.
fn damaged_log(config: &LogConfig, byte: u64) -> (Log, Vec<Bytes>) {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, config, unclean(Offset(0)));
    let batches = fill(&mut log, 20, 1);
    log.flush_now().unwrap();
    log.release_idle();
    let path = Path::new(DIRECTORY).join("00000000000000000000.log");
    let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
    file.write_all_at(&[0x7f], batches[0].len() as u64 + byte).unwrap();
    (log, batches)
}

#[test]
fn a_truncation_above_a_damaged_batch_fails_and_changes_nothing() {
    let one_segment = LogConfig {
        segment_bytes: 1 << 20,
        ..small_segments()
    };
    for config in [small_segments(), one_segment] {
        for byte in [MAGIC, BASE_OFFSET] {
            let (mut log, batches) = damaged_log(&config, byte);
            let truncated = log.writer().truncate_to(Offset(6), NOW);
            assert!(matches!(truncated, Err(LogError::Corrupt { .. })), "{truncated:?}");
            log.suspect(Offset(0));
            let truncated = log.writer().truncate_to(Offset(12), NOW);
            assert!(matches!(truncated, Err(LogError::Corrupt { .. })), "{truncated:?}");
            assert!(!log.is_poisoned());
            assert_eq!(log.log_end_offset(), Offset(60));
            assert_eq!(read_all(&log, Offset(30), 5000), batches[10..].to_vec());
        }
    }
}

#[test]
fn a_truncation_removes_a_damaged_batch_at_its_offset() {
    for byte in [MAGIC, BASE_OFFSET] {
        let (mut log, mut batches) = damaged_log(&small_segments(), byte);
        let outcome = log.writer().truncate_to(Offset(3), NOW).unwrap();
        assert_eq!(outcome.log_end_offset, Offset(3));
        batches.truncate(1);
        batches.extend(fill(&mut log, 2, 2));
        assert_eq!(read_all(&log, Offset(0), 5000), batches);
    }
}

#[test]
fn a_truncation_keeps_all_batches_if_unnoticed_damage_is_before_its_index_entry() {
    for byte in [MAGIC, BASE_OFFSET] {
        let (mut log, batches) = damaged_log(&small_segments(), byte);
        let outcome = log.writer().truncate_to(Offset(12), NOW).unwrap();
        assert_eq!(outcome.log_end_offset, Offset(12));
        assert_eq!(read_all(&log, Offset(6), 5000), batches[2..4]);
        assert!(matches!(log.read(request(3, 5000)), Err(LogError::Corrupt { .. })));
    }
}
