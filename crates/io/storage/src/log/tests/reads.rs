//! Reads by offset and by time, from the tail cache, the page cache and the disk.

use std::path::Path;

use types::{Offset, TimestampMs};

use super::fixture::{DIRECTORY, NOW, batch, clean, fill, open, read_all, request, small_segments, unclean};
use crate::testing::{CachedReads, MemoryFileSystem};
use crate::{CachedRead, FileSystem, LogConfig, LogError, PreparedRead};

#[test]
fn appended_batches_are_read_from_any_offset() {
    for tail_cache_bytes in [0, 300, 1 << 20] {
        let config = LogConfig {
            tail_cache_bytes,
            ..small_segments()
        };
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &config, unclean(Offset(0)));
        let batches = fill(&mut log, 40, 1);
        assert!(log.segments().count() > 3);
        for max_bytes in [1, 300, 1 << 20] {
            assert_eq!(read_all(&log, Offset(0), max_bytes), batches);
        }
        for offset in 0..log.log_end_offset().0 {
            let outcome = log.read(request(offset, 1)).unwrap();
            assert_eq!(outcome.base_offset, Offset(offset / 3 * 3));
            assert_eq!(outcome.into_bytes(), batches[(offset / 3) as usize]);
        }
    }
}

#[test]
fn a_read_keeps_its_limits_of_offset_and_bytes() {
    let disk = MemoryFileSystem::new();
    for tail_cache_bytes in [0, 1 << 20] {
        disk.kill();
        let mut log = open(
            &disk,
            &LogConfig {
                tail_cache_bytes,
                ..LogConfig::default()
            },
            unclean(Offset(0)),
        );
        let start = log.log_end_offset().0;
        fill(&mut log, 4, 1);
        let bounded = crate::ReadRequest {
            up_to: Offset(start + 8),
            ..request(start, 1 << 20)
        };
        assert_eq!(log.read(bounded).unwrap().next_offset, Offset(start + 6));
        let nothing = crate::ReadRequest {
            min_one_batch: false,
            ..request(start, 10)
        };
        assert!(log.read(nothing).unwrap().is_empty());
        assert!(
            log.read(request(start + 12, 10)).unwrap().is_empty(),
            "the log end is no error"
        );
        assert!(matches!(
            log.read(request(start + 13, 10)),
            Err(LogError::OffsetOutOfRange { .. })
        ));
    }
}

#[test]
fn an_append_to_the_tail_is_read_without_the_disk() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &LogConfig::default(), unclean(Offset(0)));
    fill(&mut log, 4, 1);
    assert!(matches!(
        log.prepare_read(request(3, 1 << 20)).unwrap(),
        PreparedRead::Ready(_)
    ));
    let all = log.tail.size_bytes();
    log.release_tail_below(Offset(6));
    assert_eq!(log.tail.size_bytes(), all / 2);
    log.release_idle();
    assert_eq!(log.tail.size_bytes(), 0);
    assert!(matches!(
        log.prepare_read(request(3, 1 << 20)).unwrap(),
        PreparedRead::File(_)
    ));
    assert_eq!(log.read(request(3, 1 << 20)).unwrap().next_offset, Offset(12));
}

#[test]
fn a_short_read_of_the_page_cache_is_no_end_of_the_file() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    let batches = fill(&mut log, 40, 1);
    for cached in [CachedReads::Nothing, CachedReads::Half] {
        disk.set_cached_reads(cached);
        for offset in [0, 60, 117] {
            let CachedRead::Cold(read) = log.read_cached(request(offset, 1)).unwrap() else {
                panic!("{cached:?}: the read at {offset} was taken for complete");
            };
            let read = read.run().unwrap().into_bytes();
            assert_eq!(read, batches[offset as usize / 3], "{cached:?}");
        }
    }
    disk.set_cached_reads(CachedReads::Whole);
    // A read that continues an earlier one needs no index.
    assert!(matches!(log.read_cached(request(120, 1)), Ok(CachedRead::Found(read)) if read.is_empty()));
    log.read(request(45, 1)).unwrap();
    assert!(matches!(log.read_cached(request(48, 1)), Ok(CachedRead::Found(read)) if !read.is_empty()));
}

#[test]
fn offsets_are_found_by_time() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 40, 1);
    let check = |log: &crate::Log| {
        for base in (0..120).step_by(3) {
            let (at, offset) = log.time_lookup().find(TimestampMs(base * 10 + 1)).unwrap().unwrap();
            assert_eq!((at, offset), (TimestampMs(base * 10 + 1), Offset(base + 1)));
            let (_, offset) = log.time_lookup().find(TimestampMs(base * 10 - 5)).unwrap().unwrap();
            assert_eq!(offset, Offset(base));
        }
        assert_eq!(log.time_lookup().find(TimestampMs(1173)).unwrap(), None);
        assert_eq!(
            log.time_lookup().find_largest().unwrap(),
            Some((TimestampMs(1172), Offset(119)))
        );
    };
    check(&log);
    log.close_clean().unwrap();
    check(&open(&disk, &small_segments(), clean()));
    let mut log = open(&disk, &small_segments(), unclean(Offset(50)));
    check(&log);
    log.append(&[batch(120, 1, 3, 20, 600)], NOW).unwrap();
    assert_eq!(
        log.time_lookup().find_largest().unwrap(),
        Some((TimestampMs(1172), Offset(119)))
    );
    let _ = log.writer().advance_log_start(Offset(50), NOW).unwrap();
    assert_eq!(
        log.time_lookup().find(TimestampMs(0)).unwrap(),
        Some((TimestampMs(482), Offset(50)))
    );
}

/// A prepared read must not open its file after the topic was deleted (FLUSH-4). The consumer would get the records of
/// a new topic with the same name.
#[test]
fn a_read_opens_no_file_after_the_directory_was_given_up() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 20, 1);
    log.flush_now().unwrap();
    log.release_idle();
    let prepared = log.prepare_read(request(0, 100)).unwrap();
    log.end_flushes().run();
    disk.rename(Path::new(DIRECTORY), Path::new("/data/retired")).unwrap();
    fill(&mut open(&disk, &small_segments(), unclean(Offset(0))), 20, 2);
    let read = prepared.run();
    assert!(matches!(read, Err(LogError::Corrupt { .. })), "{read:?}");
}
