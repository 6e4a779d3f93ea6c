//! A log gives the same answers whatever happens to its derived files (DERIVED-1 to DERIVED-4).

use std::path::{Path, PathBuf};

use partition::producer_state::encode_snapshot;
use records::{BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset, TimestampMs};

use super::cleaning_fixture::config;
use super::fixture::{DIRECTORY, NOW, batch, open, request, unclean};
use super::healing::scrub;
use super::transactions::{Entry, compact, consume, mixed, write, write_in_epoch};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{EpochEntry, FileSystem, Log, LogConfig, LogError, OpenInput, OpenMode, read_file};

/// Everything that a client or a follower can ask a log.
#[derive(Debug, PartialEq)]
struct Answers {
    offsets: [Offset; 3],
    committed: Vec<Vec<(u8, Offset)>>,
    first_batches: Vec<Offset>,
    by_time: Vec<Option<(TimestampMs, Offset)>>,
    epochs: Vec<EpochEntry>,
}

fn answers(log: &Log) -> Answers {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    let offsets = || (start.0..end.0).step_by(7);
    let lookup = log.time_lookup();
    let by_time = (0..end.0 + 40).step_by(2).map(|at| lookup.find(NOW.plus_ms(at)));
    Answers {
        offsets: [start, log.last_stable_offset(end), end],
        committed: offsets().map(|from| consume(log, Offset(from))).collect(),
        first_batches: offsets()
            .map(|from| log.read(request(from, 1)).unwrap().base_offset)
            .collect(),
        by_time: by_time.chain([lookup.find_largest()]).map(Result::unwrap).collect(),
        epochs: log.epochs().to_vec(),
    }
}

fn random(seed: &mut u64) -> u64 {
    *seed = seed
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407);
    *seed >> 33
}

/// A log with transactions, several epochs and timestamps out of order. Some seeds compact, truncate or shorten it.
fn built(mut seed: u64) -> (MemoryFileSystem, Log) {
    let (disk, kind) = (MemoryFileSystem::new(), seed);
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    for epoch in 1..5 {
        for entry in mixed(random(&mut seed), 14) {
            write_in_epoch(&mut log, &[entry], epoch);
            let at = log.log_end_offset();
            if random(&mut seed).is_multiple_of(3) {
                let time = NOW.plus_ms(at.0 + (random(&mut seed) % 30) as i64);
                let plain = BatchBuilder::new().base_offset(at).leader_epoch(LeaderEpoch(epoch));
                let plain = plain.with(NewRecord::new(time, vec![at.0 as u8 % 16], "v"));
                log.append(&[plain.finish().unwrap()], NOW).unwrap();
            }
        }
        log.flush_now().unwrap();
        log.on_high_watermark(log.log_end_offset().plus(-5));
        match (epoch, kind % 4) {
            (2 | 3, 1) => drop(compact(&mut log, epoch.into(), true).unwrap()),
            (3, 2) => {
                let offset = log.log_end_offset().plus(-4);
                drop(log.writer().truncate_to(offset, NOW).unwrap());
            }
            (3, 3) => log
                .writer()
                .advance_log_start(Offset(20), NOW)
                .unwrap()
                .deletion
                .unwrap()
                .run()
                .unwrap(),
            _ => {}
        }
    }
    (disk, log)
}

/// Stops the log cleanly or by a kill, and returns what the directory's checkpoints say.
fn stop(disk: &MemoryFileSystem, mut log: Log, is_clean: bool) -> OpenInput {
    if is_clean {
        log.close_clean().unwrap();
    }
    disk.kill();
    OpenInput {
        clean_shutdown: is_clean,
        log_start_offset: log.log_start_offset(),
        high_watermark: log.log_end_offset(),
        ..unclean(log.recovery_point())
    }
}

fn files(disk: &MemoryFileSystem, wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let names = disk.read_dir(Path::new(DIRECTORY)).unwrap().into_iter();
    let names = names.filter(|name| wanted(name));
    names.map(|name| Path::new(DIRECTORY).join(name)).collect()
}

fn is_derived(name: &str) -> bool {
    !name.ends_with(".log") && name != "partition.metadata"
}

fn is_own(name: &str) -> bool {
    name.ends_with("checksums") || name.ends_with(".copy")
}

fn remove(disk: &MemoryFileSystem, wanted: impl Fn(&str) -> bool) {
    for path in files(disk, wanted) {
        disk.remove_file(&path).unwrap();
    }
}

fn content(disk: &MemoryFileSystem, path: &Path) -> Vec<u8> {
    read_file(disk, path).unwrap().unwrap_or_default()
}

fn replace(disk: &MemoryFileSystem, path: &Path, content: &[u8]) {
    let file = disk.open(path, OpenMode::CREATE).unwrap();
    file.set_len(0).unwrap();
    file.write_all_at(content, 0).unwrap();
}

/// Removes the file, cuts it anywhere, cuts off a whole entry, or flips a bit.
fn damage(disk: &MemoryFileSystem, path: &Path, kind: u64, seed: &mut u64) {
    let mut bytes = content(disk, path);
    let at = random(seed) as usize % bytes.len().max(1);
    match kind {
        0 => return disk.remove_file(path).unwrap(),
        1 => bytes.truncate(at),
        2 => bytes.truncate(
            bytes
                .len()
                .saturating_sub(if bytes.len().is_multiple_of(34) { 34 } else { 24 }),
        ),
        _ => bytes
            .iter_mut()
            .skip(at)
            .take(1)
            .for_each(|byte| *byte ^= 1 << (random(seed) % 8)),
    }
    replace(disk, path, &bytes);
}

fn check_indexes(log: &mut Log, base_offset: Offset) -> Result<bool, LogError> {
    let rebuilt = log.index_check(base_offset).unwrap().run()?;
    let installed = rebuilt.map(|mut rebuilt| log.writer().install_indexes(&mut rebuilt));
    Ok(installed.transpose()?.is_some())
}

fn check_all_indexes(log: &mut Log) -> usize {
    let bases: Vec<Offset> = log.segments().map(|segment| segment.base_offset).collect();
    bases
        .into_iter()
        .filter(|base| check_indexes(log, *base).unwrap())
        .count()
}

#[test]
fn damage_to_any_derived_file_of_a_stopped_log_changes_no_answer() {
    for mut seed in 0..8 {
        let (disk, log) = built(seed);
        let (expected, input) = (answers(&log), stop(&disk, log, seed < 4));
        let producers = encode_snapshot(open(&disk.copy(), &config(), input).producers());
        for path in files(&disk, is_derived) {
            for kind in 0..5 {
                let disk = disk.copy();
                damage(&disk, &path, kind, &mut seed);
                let mut log = open(&disk, &config(), input);
                assert_eq!(answers(&log), expected, "{path:?}, damage {kind}");
                if !path.to_string_lossy().ends_with("snapshot") {
                    assert_eq!(encode_snapshot(log.producers()), producers);
                }
                check_all_indexes(&mut log);
                assert_eq!(check_all_indexes(&mut log), 0, "{path:?}, damage {kind}");
            }
        }
    }
}

#[test]
fn damage_to_any_derived_file_of_a_running_log_changes_no_answer() {
    for case in 0..160 {
        let mut seed = case;
        let ((disk, mut log), (_, mut twin)) = (built(case), built(case));
        let derived = files(&disk, is_derived);
        let path = &derived[random(&mut seed) as usize % derived.len()];
        damage(&disk, path, case / 4 % 4, &mut seed);
        assert_eq!(answers(&log), answers(&twin), "{path:?}, case {case}");
        if case % 3 == 0 {
            check_all_indexes(&mut log);
        }
        let end = log.log_end_offset().plus(-((random(&mut seed) % 16) as i64));
        for log in [&mut log, &mut twin] {
            let _ = log.writer().truncate_to(end, NOW).unwrap();
            write_in_epoch(log, &mixed(case, 10), 6);
            log.flush_now().unwrap();
        }
        assert_eq!(answers(&log), answers(&twin), "{path:?}, case {case}");
        let input = stop(&disk, log, case % 5 < 3);
        assert_eq!(
            answers(&open(&disk, &config(), input)),
            answers(&twin),
            "{path:?}, case {case}"
        );
    }
}

/// The second set is Kafka's usual cure. The third and fourth are those of a log that an earlier release has written.
#[test]
fn whole_sets_of_derived_files_are_rebuilt() {
    let sets: [fn(&str) -> bool; 5] = [
        |name| name.ends_with(".txnindex"),
        |name| name.ends_with("index"),
        is_own,
        |name| is_own(name) || name.ends_with(".txnindex"),
        |name| is_derived(name) && name != "leader-epoch-checkpoint",
    ];
    for seed in 0..8 {
        let (disk, log) = built(seed);
        let (expected, input) = (answers(&log), stop(&disk, log, seed < 4));
        for (number, set) in sets.into_iter().enumerate() {
            let disk = disk.copy();
            remove(&disk, set);
            let mut log = open(&disk, &config(), input);
            assert_eq!(answers(&log), expected, "seed {seed}, set {number}");
            assert_eq!(check_all_indexes(&mut log), 0, "seed {seed}, set {number}");
        }
    }
}

/// An earlier release replaces records and leaves Klamm's own files as they are. The new segments have the old sizes.
#[test]
fn outdated_evidence_is_not_trusted() {
    let transactions = |end: fn(i64) -> Entry| [Entry::Put(1, 1), end(1)].repeat(20);
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    write(&mut log, &transactions(Entry::Commit));
    let input = stop(&disk, log, true);
    let old = disk.copy();
    let mut log = open(&disk, &config(), input);
    let _ = log.writer().truncate_to(Offset(2), NOW).unwrap();
    write_in_epoch(&mut log, &transactions(Entry::Abort)[2..], 2);
    let (expected, input) = (answers(&log), stop(&disk, log, true));
    remove(&disk, |name| is_own(name) || name.ends_with(".txnindex"));
    for path in files(&old, is_own) {
        replace(&disk, &path, &content(&old, &path));
    }
    assert_eq!(answers(&open(&disk, &config(), input)), expected);
}

#[test]
fn trusting_a_missing_transaction_index_changes_the_answers() {
    let (disk, log) = built(0);
    let (expected, input) = (answers(&log), stop(&disk, log, true));
    remove(&disk, |name| name.ends_with("index"));
    bugs::plant(Some(bugs::Bug::TrustMissingIndexes));
    assert_ne!(answers(&open(&disk, &config(), input)).committed, expected.committed);
}

#[test]
fn a_wrong_epoch_file_without_a_copy_is_corrected_by_the_batches() {
    let (disk, log) = built(0);
    let (expected, input) = (log.epochs().to_vec(), stop(&disk, log, true));
    remove(&disk, is_own);
    let path = Path::new(DIRECTORY).join("leader-epoch-checkpoint");
    let right = content(&disk, &path);
    for at in 0..right.len() {
        let (disk, mut bytes) = (disk.copy(), right.clone());
        bytes[at] ^= 1;
        replace(&disk, &path, &bytes);
        assert_eq!(open(&disk, &config(), input).epochs(), expected, "byte {at}");
    }
}

#[test]
fn a_read_that_meets_a_wrong_index_has_it_rebuilt() {
    let (disk, mut log) = built(0);
    for suffix in ["index", "timeindex"] {
        let path = Path::new(DIRECTORY).join(format!("{:020}.{suffix}", 0));
        let right = content(&disk, &path);
        disk.remove_file(&path).unwrap();
        log.release_idle();
        answers(&log);
        assert_eq!(log.take_suspect_segments(), [Offset(0)]);
        assert!(check_indexes(&mut log, Offset(0)).unwrap());
        assert_eq!(content(&disk, &path), right);
    }
}

#[test]
fn a_check_that_a_truncation_has_overtaken_installs_nothing() {
    let (disk, mut log) = built(0);
    remove(&disk, |name| name.ends_with("index"));
    let mut rebuilt = log.index_check(Offset(0)).unwrap().run().unwrap().unwrap();
    let _ = log.writer().truncate_to(Offset(5), NOW).unwrap();
    let expected = answers(&log);
    log.writer().install_indexes(&mut rebuilt).unwrap();
    drop(rebuilt);
    assert_eq!(answers(&log), expected);
    assert!(files(&disk, |name| name.ends_with(".tmp")).is_empty());
}

#[test]
fn a_rebuild_that_meets_a_damaged_batch_cuts_nothing_and_shows_no_aborted_record() {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    write(&mut log, &[Entry::Put(1, 1), Entry::Abort(1)].repeat(20));
    let (expected, input) = (answers(&log), stop(&disk, log, true));
    remove(&disk, |name| name.ends_with("index"));
    let path = Path::new(DIRECTORY).join(format!("{:020}.log", 0));
    let right = content(&disk, &path);
    let mut bytes = right.clone();
    *bytes.last_mut().unwrap() ^= 1;
    replace(&disk, &path, &bytes);

    let mut log = open(&disk, &config(), input);
    assert_eq!(log.log_end_offset(), Offset(40));
    assert!(log.last_stable_offset(Offset(40)) < log.segments().nth(1).unwrap().base_offset);
    assert_eq!(consume(&log, Offset(0)), []);
    assert!(log.index_check(Offset(0)).is_none(), "the batches are checked first");
    assert_eq!(scrub(&mut log)[0].segment, Offset(0));
    assert!(!disk.exists(&path.with_extension("txnindex")).unwrap());

    replace(&disk, &path, &right);
    assert_eq!(scrub(&mut log), []);
    assert_eq!(answers(&log), expected);
}

#[test]
fn a_restart_reads_no_batches_that_the_evidence_covers() {
    let config = LogConfig {
        segment_bytes: 5 << 20,
        ..LogConfig::default()
    };
    for is_clean in [false, true] {
        let disk = MemoryFileSystem::new();
        let mut log = open(&disk, &config, unclean(Offset(0)));
        for at in 0..90 {
            log.append(&[batch(at, 1, 1, 100_000, at)], NOW).unwrap();
        }
        log.flush_now().unwrap();
        let mut input = stop(&disk, log, is_clean);
        // A scan would meet these damaged records, and leave their segments unproven.
        for path in files(&disk, |name| name.ends_with(".log")) {
            let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
            file.write_all_at(b"damage", 150_000).unwrap();
        }
        for _ in 0..2 {
            disk.fail(Operation::Write, "checksums", std::io::ErrorKind::Other);
            let log = open(&disk, &config, input);
            assert!(log.segments.are_proven());
            input = stop(&disk, log, false);
        }
    }
}
