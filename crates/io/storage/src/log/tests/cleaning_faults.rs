//! Compaction keeps the newest value of each key after crashes and disk errors.

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;
use proptest::prelude::*;
use records::Batch;
use types::Offset;

use super::cleaning_fixture::{append, compact, config, count, filled, input, keyed, run, table};
use super::fixture::{DIRECTORY, NOW, open, read_all, unclean};
use crate::log::CleaningInput;
use crate::testing::{MemoryFileSystem, Operation};
use crate::{FileSystem, Log, LogConfig, LogError};

#[test]
fn segments_that_a_power_cut_brings_back_do_not_count_as_compacted() {
    let mut brought_back = 0;
    for seed in 0..40 {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &config(), unclean(Offset(0)));
        append(&mut log, 1, &[(1, Some(1))]).unwrap();
        append(&mut log, 1, &[(1, None)]).unwrap();
        log.writer().roll(NOW).unwrap();
        append(&mut log, 1, &[(2, Some(2))]).unwrap();
        log.flush_now().unwrap();
        compact(&mut log);
        let checkpoint = log.cleaned_up_to();
        assert_eq!(checkpoint, None, "its names aren't durable");
        let recovery_point = log.recovery_point();
        drop(log);
        disk.power_cut(seed);

        let mut log = open(&disk, &config(), unclean(recovery_point));
        brought_back += i32::from(count(&read_all(&log, Offset(0), 500)) == 3);
        // Compact twice more. Before the second compaction, the tombstone's `delete.retention.ms` has elapsed.
        let mut now = NOW;
        for _ in 0..2 {
            append(&mut log, 1, &[(3, Some(3))]).unwrap();
            log.writer().roll(now).unwrap();
            log.flush_now().unwrap();
            let later = CleaningInput { now, ..input(&log) };
            if let Some(cleaning) = log.plan_cleaning(later) {
                run(&mut log, cleaning, 300).unwrap();
            }
            log.flush_now().unwrap();
            assert_eq!(log.cleaned_up_to(), Some(log.first_dirty_offset()));
            now = now.plus_ms(10_000);
        }
        let end = log.log_end_offset();
        assert_eq!(table(&read_all(&log, Offset(0), 500), end).get(&1), None, "seed {seed}");
    }
    assert!((1..40).contains(&brought_back), "{brought_back}");
}

#[test]
fn a_replacement_that_cannot_begin_is_retried() {
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    disk.fail(Operation::Rename, "log.cleaned", std::io::ErrorKind::StorageFull);
    let cleaning = log.plan_cleaning(input(&log)).unwrap();
    let failed = run(&mut log, cleaning, 1000).unwrap_err();
    assert!(failed.is_full() && !log.is_poisoned(), "{failed}");
    disk.heal();
    assert_eq!(read_all(&log, Offset(0), 500), all);
    assert!(compact(&mut log) > 0);
}

#[test]
fn damage_ends_a_pass_and_nothing_is_lost() {
    let (mut log, all) = {
        let disk = MemoryFileSystem::new();
        let (log, all) = filled(&disk);
        let path = Path::new(DIRECTORY).join("00000000000000000000.log");
        let file = disk.open(&path, crate::OpenMode::READ_WRITE).unwrap();
        file.write_all_at(&[1], 90).unwrap();
        (log, all)
    };
    let cleaning = log.plan_cleaning(input(&log)).unwrap();
    assert!(matches!(run(&mut log, cleaning, 1000), Err(LogError::Corrupt { .. })));
    assert_eq!(log.log_end_offset().0, all.len() as i64 * 2);
}

#[test]
fn a_full_disk_ends_the_pass_and_changes_nothing() {
    let disk = MemoryFileSystem::new();
    let (mut log, all) = filled(&disk);
    disk.set_capacity(Some(disk.size_bytes() + 10));
    let cleaning = log.plan_cleaning(input(&log)).unwrap();
    let failed = run(&mut log, cleaning, 1000).unwrap_err();
    assert!(failed.is_full(), "{failed}");
    disk.set_capacity(None);
    assert_eq!(read_all(&log, Offset(0), 500), all);
    assert!(compact(&mut log) > 0);
}

#[derive(Debug, Clone)]
enum Step {
    Append(Vec<(u8, Option<u8>)>),
    Flush,
    Clean(u8),
    Roll,
    Truncate(u8),
}

fn step() -> impl Strategy<Value = Step> {
    let record = (0..8_u8, prop::option::weighted(0.8, any::<u8>()));
    prop_oneof![
        8 => prop::collection::vec(record, 1..6).prop_map(Step::Append),
        3 => Just(Step::Flush),
        3 => any::<u8>().prop_map(Step::Clean),
        1 => Just(Step::Roll),
        1 => any::<u8>().prop_map(Step::Truncate),
    ]
}

/// The expected content: all appended batches that weren't truncated.
#[derive(Debug, Default)]
struct Known {
    all: Vec<Bytes>,
    synced: Offset,
    checkpoint: Offset,
    cleaned: Offset,
    /// The offset below which the test never truncates.
    committed: Offset,
}

fn ends_by(batch: &Bytes, end: Offset) -> bool {
    Batch::parse(batch).unwrap().header.next_offset() <= end
}

impl Known {
    /// Simulates writing `cleaner-offset-checkpoint`. That file is in the parent log directory, so it can survive a
    /// power cut that undoes changes to this log's files.
    fn note_cleaned(&mut self, log: &Log) {
        self.cleaned = log.cleaned_up_to().unwrap_or(Offset(0));
    }

    fn run(&mut self, log: &mut Log, step: &Step) -> Result<(), LogError> {
        match step {
            Step::Append(records) => {
                // Record the batch before the append, because a killed process may have written it.
                self.all.push(keyed(log.log_end_offset().0, 1, records));
                append(log, 1, records)?;
            }
            Step::Flush => {
                log.flush_now()?;
                self.synced = log.recovery_point();
                self.checkpoint = self.synced;
                self.note_cleaned(log);
            }
            Step::Clean(share) => {
                let span = log.log_end_offset().0 - log.log_start_offset().0;
                let high_watermark = log.log_start_offset().plus(span * i64::from(*share) / 255);
                let input = CleaningInput {
                    high_watermark,
                    checkpointed: self.checkpoint,
                    ..input(log)
                };
                if let Some(cleaning) = log.plan_cleaning(input) {
                    self.committed = self.committed.max(high_watermark);
                    run(log, cleaning, 400)?;
                    self.note_cleaned(log);
                }
            }
            Step::Roll => log.writer().roll(NOW)?,
            Step::Truncate(share) => {
                // Compacted records were committed, so they are never truncated.
                let least = self.committed.0.min(log.log_end_offset().0);
                let at = Offset(least + (log.log_end_offset().0 - least) * i64::from(*share) / 255);
                // The batch that contains `at` is removed as a whole.
                let whole = self
                    .all
                    .iter()
                    .map(|batch| Batch::parse(batch).unwrap().header.next_offset());
                let whole = whole.take_while(|end| *end <= at).last();
                self.synced = self.synced.min(whole.unwrap_or(Offset(0)));
                let cut = log.writer().truncate_to(at, NOW)?;
                self.synced = self.synced.min(cut.log_end_offset);
                if cut.recovery_point_lowered {
                    self.checkpoint = log.recovery_point();
                    self.note_cleaned(log);
                }
                self.all.retain(|batch| ends_by(batch, cut.log_end_offset));
            }
        }
        Ok(())
    }
}

/// CLEAN-2 and SWAP-1: each segment ends where the next one begins.
fn assert_segments_join(disk: &MemoryFileSystem, log: &Log) {
    let mut end = None;
    for segment in log.segments() {
        assert_eq!(end.unwrap_or(segment.base_offset), segment.base_offset, "{segment:?}");
        let path = Path::new(DIRECTORY).join(format!("{:020}.log", segment.base_offset.0));
        let content = crate::read_file(disk, &path).unwrap().unwrap();
        for batch in records::batches(&Bytes::from(content), records::Tail::Whole) {
            end = Some(batch.unwrap().header.next_offset());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn after_any_crash_each_key_has_its_newest_value(
        rounds in prop::collection::vec(
            (prop::collection::vec(step(), 1..30), prop::option::of(0..200_u64), prop::option::of(any::<u64>())), 1..4),
        segment_bytes in 150..800_u32,
    ) {
        let disk = MemoryFileSystem::new();
        let config = LogConfig { segment_bytes, index_interval_bytes: 100, ..config() };
        let mut known = Known::default();
        for (steps, stop_after, power_cut) in rounds {
            let mut log = open(&disk, &config, unclean(known.checkpoint));
            known.checkpoint = log.recovery_point();
            log.set_first_dirty_offset(known.cleaned);
            let end = log.log_end_offset();
            known.all.retain(|batch| ends_by(batch, end));
            if let Some(calls) = stop_after {
                disk.stop_after(calls + 1);
            }
            let mut truncated = false;
            for step in &steps {
                truncated = matches!(step, Step::Truncate(_));
                if known.run(&mut log, step).is_err() {
                    break;
                }
                truncated = false;
            }
            drop(log);
            match power_cut {
                None => disk.kill(),
                Some(seed) => disk.power_cut(seed),
            }
            let log = open(&disk, &config, unclean(known.checkpoint));
            let end = log.log_end_offset();
            prop_assert!(end >= known.synced, "ends at {end}, {} was synced", known.synced);
            let found = read_all(&log, Offset(0), 700);
            // A truncation that the crash interrupted may or may not have taken effect, so the log end is checked only
            // if there was no truncation.
            if !truncated {
                prop_assert!(known.all.iter().any(|batch| ends_by(batch, end)) || end == Offset(0));
            }
            prop_assert_eq!(table(&found, end), table(&known.all, end));
            let mut offsets = BTreeSet::new();
            for record in found.iter().flat_map(|batch| Batch::parse(batch).unwrap().records().unwrap()) {
                prop_assert!(offsets.insert(record.unwrap().offset));
            }
            assert_segments_join(&disk, &log);
            let names = disk.read_dir(Path::new(DIRECTORY)).unwrap();
            prop_assert!(!names.iter().any(|name| name.ends_with("cleaned") || name.ends_with("swap")), "{names:?}");
            drop(log);
            disk.kill();
        }
    }
}
