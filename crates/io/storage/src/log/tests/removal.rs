//! Truncation removes records at the end of the log. Retention and DeleteRecords remove them at its start.

use std::path::Path;

use types::{LeaderEpoch, Offset, TimestampMs};

use super::fixture::{DIRECTORY, NOW, clean, fill, open, read_all, request, small_segments, unclean};
use crate::log::Retired;
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogConfig, LogError};

#[test]
fn a_truncated_log_takes_appends() {
    for cut in 0..=60 {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
        let mut batches = fill(&mut log, 10, 1);
        batches.extend(fill(&mut log, 10, 2));
        log.flush_now().unwrap();
        let outcome = log.writer().truncate_to(Offset(cut), NOW).unwrap();
        let end = cut / 3 * 3;
        assert_eq!(
            (outcome.log_end_offset, log.log_end_offset()),
            (Offset(end), Offset(end))
        );
        assert_eq!(outcome.recovery_point_lowered, end < 60);
        batches.truncate((end / 3) as usize);
        assert_eq!(read_all(&log, Offset(0), 400), batches);
        let epoch = if end > 30 { Some(2) } else { (end > 0).then_some(1) };
        assert_eq!(log.latest_epoch(), epoch.map(LeaderEpoch));
        batches.extend(fill(&mut log, 5, 7));
        assert_eq!(read_all(&log, Offset(0), 400), batches);
        if let Some(deletion) = outcome.deletion {
            deletion.run().unwrap();
        }
        let recovery_point = log.recovery_point();
        let epochs = log.epochs().to_vec();
        drop(log);
        disk.kill();
        let log = open(&disk, &small_segments(), unclean(recovery_point));
        assert_eq!(read_all(&log, Offset(0), 400), batches);
        assert_eq!(log.epochs(), epochs);
    }
}

#[test]
fn a_log_that_starts_over_is_empty() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 20, 1);
    let outcome = log.writer().truncate_fully_and_start_at(Offset(500), NOW).unwrap();
    outcome.deletion.unwrap().run().unwrap();
    assert_eq!(
        (log.log_start_offset(), log.log_end_offset(), log.latest_epoch()),
        (Offset(500), Offset(500), None)
    );
    assert!(matches!(
        log.read(request(59, 1)),
        Err(LogError::OffsetOutOfRange { .. })
    ));
    let batches = fill(&mut log, 3, 4);
    drop(log);
    disk.kill();
    let log = open(&disk, &small_segments(), unclean(Offset(500)));
    assert_eq!(log.log_start_offset(), Offset(500));
    assert_eq!(read_all(&log, Offset(500), 1), batches);
}

#[test]
fn a_follower_removes_an_epoch_without_records() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), clean());
    fill(&mut log, 1, 4);
    let end = log.log_end_offset();
    let last = log.latest_epoch();
    log.assign_epoch_start(LeaderEpoch(8), end);
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(8)));
    let _ = log.writer().truncate_to(end, NOW).unwrap();
    assert_eq!(log.latest_epoch(), last);
    assert_eq!(log.log_end_offset(), end);
}

#[test]
fn retention_deletes_whole_segments_below_the_high_watermark() {
    let disk = MemoryFileSystem::new();
    let config = LogConfig {
        retention_ms: None,
        retention_bytes: Some(2000),
        ..small_segments()
    };
    let mut log = open(&disk, &config, unclean(Offset(0)));
    fill(&mut log, 40, 1);
    let nothing = log.delete_retired_segments(NOW, Offset(0)).unwrap();
    assert_eq!((nothing.segments, log.log_start_offset()), (0, Offset(0)));
    let log_bytes = log.size_bytes();
    let retired = log.delete_retired_segments(NOW, Offset(120)).unwrap();
    assert!(log.size_bytes() >= 2000 && log.size_bytes() < 3000);
    let start = log.log_start_offset();
    assert_eq!(start, log.segments().next().unwrap().base_offset);
    let before = disk.size_bytes();
    retired.deletion.unwrap().run().unwrap();
    assert!(before - disk.size_bytes() >= log_bytes - log.size_bytes());

    log.set_config(LogConfig {
        retention_ms: Some(100),
        ..small_segments()
    });
    let all = log.delete_retired_segments(TimestampMs(10_000), Offset(120)).unwrap();
    assert_eq!(
        (log.log_start_offset(), log.segments().count()),
        (Offset(120), 1),
        "the active one is rolled and goes, too"
    );
    drop(all.deletion);
    drop(log);
    disk.kill();
    let log = open(&disk, &config, unclean(Offset(0)));
    assert_eq!(
        (log.log_start_offset(), log.log_end_offset()),
        (Offset(120), Offset(120))
    );
    assert!(
        disk.read_dir(Path::new(DIRECTORY))
            .unwrap()
            .iter()
            .all(|name| !name.ends_with(".deleted"))
    );
}

#[test]
fn deleted_records_are_out_of_range_at_once_and_after_a_restart() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &small_segments(), unclean(Offset(0)));
    fill(&mut log, 40, 1);
    let retired = log.writer().advance_log_start(Offset(61), NOW).unwrap();
    assert!(retired.segments > 0);
    assert!(matches!(
        log.read(request(60, 1)),
        Err(LogError::OffsetOutOfRange { .. })
    ));
    assert_eq!(log.read(request(61, 1)).unwrap().base_offset, Offset(60));
    assert!(log.writer().advance_log_start(Offset(121), NOW).is_err());
    let input = crate::OpenInput {
        log_start_offset: Offset(61),
        ..unclean(Offset(0))
    };
    drop(log);
    disk.kill();
    assert_eq!(open(&disk, &small_segments(), input).log_start_offset(), Offset(61));
}

impl Log {
    /// Both steps of retention, with nothing between them.
    pub(super) fn delete_retired_segments(
        &mut self,
        now: TimestampMs,
        high_watermark: Offset,
    ) -> Result<Retired, LogError> {
        let point = self.retention_point(now, high_watermark);
        self.writer().delete_retired_at(point, now)
    }
}
