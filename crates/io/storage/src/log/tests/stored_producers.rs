//! Producers on disk, compared with a log that keeps all of them in memory.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use partition::Admission;
use partition::producer_state::{ProducerStates, SequenceError};
use proptest::prelude::*;
use records::{Batch, BatchBuilder, BatchHeader, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::cleaning_fixture::{compact, config};
use super::fixture::{DIRECTORY, NOW, clean, open, read_all, small_segments, topic_id, unclean};
use super::healing::{While, flip, harmed, heal, whole};
use crate::testing::MemoryFileSystem;
use crate::{FileSystem, Log, LogConfig, OpenInput, OpenMode};

const NEVER: TimestampMs = TimestampMs(0);

fn batch(id: i64, sequence: i32, offset: Offset) -> Bytes {
    let builder = BatchBuilder::new().base_offset(offset).leader_epoch(LeaderEpoch(1));
    let builder = builder.producer(ProducerId(id), ProducerEpoch(0), sequence);
    builder.with(NewRecord::new(NOW, "k", "v")).finish().unwrap()
}

fn header(id: i64, sequence: i32) -> BatchHeader {
    Batch::parse(&batch(id, sequence, Offset::ZERO)).unwrap().header
}

/// Appends as a follower does, without a recall.
fn write(log: &mut Log, id: i64, sequence: i32) {
    log.append(&[batch(id, sequence, log.log_end_offset())], NOW).unwrap();
}

fn store(log: &mut Log, count: usize) {
    log.allow_stored_producers();
    if let Some(task) = log.store_task(count, NOW, 0) {
        let stored = task.run().unwrap();
        log.on_producers_stored(stored);
        log.writer().write_producer_snapshot().unwrap();
    }
}

fn merge(log: &mut Log, expired_until: TimestampMs) {
    while let Some(plan) = log.plan_producers_merge() {
        let merged = plan.open().unwrap().run(expired_until);
        log.writer().install_merged_producers(merged).unwrap();
    }
}

fn check(log: &mut Log, id: i64, sequence: i32) -> Result<Admission, SequenceError> {
    if let Some(task) = log.recall_task(ProducerId(id)) {
        let entry = task.run(NEVER).unwrap();
        log.producers_mut().on_recalled(ProducerId(id), entry, NOW);
    }
    log.producers().check(&header(id, sequence))
}

fn is_retry(log: &mut Log, id: i64, sequence: i32) -> bool {
    matches!(check(log, id, sequence), Ok(Admission::Duplicate { .. }))
}

fn files(disk: &MemoryFileSystem) -> Vec<String> {
    let names = disk.read_dir(Path::new(DIRECTORY)).unwrap().into_iter();
    names.filter(|name| name.contains("producers")).collect()
}

/// A log whose producers 0 to 29 have written one batch each, and are all on disk.
fn stored(config: &LogConfig) -> (MemoryFileSystem, Log) {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, config, unclean(Offset::ZERO));
    (0..30).for_each(|id| write(&mut log, id, 0));
    log.on_high_watermark(log.log_end_offset());
    store(&mut log, 30);
    assert!(log.producers().is_empty());
    (disk, log)
}

#[derive(Debug, Clone)]
enum Step {
    Write(i64),
    Store(usize),
    Merge,
    Recall(i64),
    /// Syncs and commits all records.
    Commit,
    Truncate(i64),
    PowerCut(u64),
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        16 => (0..4_i64).prop_map(Step::Write),
        5 => (1..5_usize).prop_map(Step::Store),
        2 => Just(Step::Merge),
        1 => (0..4_i64).prop_map(Step::Recall),
        2 => Just(Step::Commit),
        1 => (1..12_i64).prop_map(Step::Truncate),
        1 => any::<u64>().prop_map(Step::PowerCut),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(step, 1..90)
}

proptest! {
    #[test]
    fn every_batch_gets_the_answer_that_memory_alone_would_give(steps in steps()) {
        let (disk, config) = (MemoryFileSystem::new(), small_segments());
        let mut log = open(&disk, &config, unclean(Offset::ZERO));
        let (mut written, mut committed) = (Vec::<BatchHeader>::new(), Offset::ZERO);
        for step in steps {
            match step {
                Step::Write(id) => {
                    let sequence = written.iter().filter(|it| it.producer_id.0 == id).count() as i32;
                    written.push(BatchHeader { base_offset: log.log_end_offset(), ..header(id, sequence) });
                    write(&mut log, id, sequence);
                }
                Step::Store(count) => store(&mut log, count),
                Step::Merge => merge(&mut log, NEVER),
                Step::Recall(id) => drop(check(&mut log, id, 0)),
                Step::Commit => {
                    log.flush_now().unwrap();
                    committed = log.log_end_offset();
                    log.on_high_watermark(committed);
                }
                Step::Truncate(count) => {
                    let offset = log.log_end_offset().plus(-count).max(committed);
 let outcome = log.writer().truncate_to(offset, NOW).unwrap();
                    outcome.deletion.into_iter().for_each(|deletion| deletion.run().unwrap());
                }
                Step::PowerCut(seed) => {
                    disk.power_cut(seed);
                    log = open(&disk, &config, OpenInput { high_watermark: committed, ..unclean(committed) });
                }
                Step::Restart => {
                    log.close_clean().unwrap();
                    log = open(&disk, &config, OpenInput { high_watermark: committed, ..clean() });
                }
            }
            written.truncate(log.log_end_offset().0 as usize);
        }
        let mut expected = ProducerStates::new();
        written.iter().for_each(|header| expected.on_append(header, NOW));
        for id in 0..4 {
            let next = expected.entry(ProducerId(id)).map_or(0, |entry| entry.last_sequence() + 1);
            for sequence in (next - 5).max(0)..=next {
                prop_assert_eq!(check(&mut log, id, sequence), expected.check(&header(id, sequence)));
            }
        }
    }
}

#[test]
fn stored_producers_outlast_their_segments_and_a_move() {
    let (disk, mut log) = stored(&small_segments());
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    drop(log.writer().advance_log_start(Offset(30), NOW).unwrap());
    drop(log.writer().delete_below_start(NOW).unwrap());
    let place = Path::new("/other/topic-0");
    let mut copy = log.writer().begin_copy(Arc::new(disk.clone()), place.into()).unwrap();
    log.writer().write_derived().unwrap();
    copy.finish(&log.content()).unwrap();
    let mut log = Log::open(Arc::new(disk), place, topic_id(), small_segments(), clean()).unwrap();
    assert_eq!((log.size_bytes(), log.producers().len()), (0, 0));
    assert_eq!(log.producer_ids().max(), Some(ProducerId(29)));
    assert!((0..30).all(|id| is_retry(&mut log, id, 0)));
}

#[test]
fn a_known_or_newer_producer_needs_no_file() {
    let (_, mut log) = stored(&small_segments());
    assert!(is_retry(&mut log, 7, 0));
    write(&mut log, 7, 1);
    assert!([7, 30].iter().all(|id| log.recall_task(ProducerId(*id)).is_none()));
}

#[test]
fn files_stay_few_and_expire() {
    let (disk, mut log) = stored(&small_segments());
    for id in 30..130 {
        write(&mut log, id, 0);
        log.on_high_watermark(log.log_end_offset());
        store(&mut log, 1);
        merge(&mut log, NEVER);
        assert!(files(&disk).len() <= 7);
    }
    assert_eq!(log.recall_task(ProducerId(3)).unwrap().run(NOW).unwrap(), None);
    log.writer().expire_stored_producers(NOW.plus_ms(-1)).unwrap();
    assert!((0..130).all(|id| is_retry(&mut log, id, 0)));
    log.writer().expire_stored_producers(NOW).unwrap();
    assert!(files(&disk).is_empty());
}

#[test]
fn a_merge_is_dropped_after_a_truncation() {
    let (disk, mut log) = stored(&small_segments());
    (30..60).for_each(|id| write(&mut log, id, 0));
    log.on_high_watermark(log.log_end_offset());
    store(&mut log, 30);
    let merged = log.plan_producers_merge().unwrap().open().unwrap().run(NEVER);
    drop(log.writer().truncate_to(Offset(59), NOW).unwrap());
    log.writer().install_merged_producers(merged).unwrap();
    assert_eq!(files(&disk).len(), 2);
    assert!(is_retry(&mut log, 58, 0) && !is_retry(&mut log, 59, 0));
}

#[test]
fn a_damaged_file_is_replaced_by_a_replay() {
    for is_in_header in [true, false] {
        let (disk, mut log) = stored(&small_segments());
        log.close_clean().unwrap();
        let path = Path::new(DIRECTORY).join(&files(&disk)[0]);
        let file = disk.open(&path, OpenMode::READ_WRITE).unwrap();
        file.write_all_at(b"?", if is_in_header { 3 } else { 50 }).unwrap();
        let mut log = open(&disk, &small_segments(), clean());
        if !is_in_header {
            let error = log.recall_task(ProducerId(0)).unwrap().run(NEVER).unwrap_err();
            assert!(error.needs_producer_replay());
            log.writer().replay_all_producers(NOW).unwrap();
        }
        assert!(files(&disk).is_empty());
        assert!((0..30).all(|id| is_retry(&mut log, id, 0)));
    }
}

#[test]
fn a_full_disk_leaves_the_producers_in_memory() {
    let (disk, mut log) = stored(&small_segments());
    write(&mut log, 30, 0);
    disk.set_capacity(Some(0));
    assert!(log.store_task(1, NOW, 0).unwrap().run().unwrap_err().is_full());
    assert_eq!(files(&disk).len(), 1);
    assert!(is_retry(&mut log, 30, 0));
}

#[test]
fn compaction_keeps_the_last_batches_for_a_new_replica() {
    let (_, mut log) = stored(&config());
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    compact(&mut log);
    assert_eq!(read_all(&log, Offset::ZERO, 4000).len(), 30);
}

#[test]
fn a_replay_stores_what_exceeds_its_limit() {
    let config = LogConfig::default();
    let (disk, mut log) = stored(&config);
    (30..2_000).for_each(|id| write(&mut log, id, 0));
    disk.kill();
    let mut log = open(&disk, &config, unclean(Offset::ZERO));
    assert!(log.producers().len() <= 1_000 && !log.producers().has_shed());
    assert!((0..2_000).all(|id| is_retry(&mut log, id, 0)));
}

#[test]
fn a_stored_batch_that_a_repair_skips_is_no_duplicate() {
    let fill = |log: &mut Log| {
        (0..30).for_each(|id| write(log, id, 0));
        store(log, 30);
    };
    let good = whole(fill);
    let (_, mut log) = harmed(fill, While::Running, |disk| flip(disk, &good, 20, (65, 1)));
    heal(&mut log, None);
    assert!((0..30).all(|id| is_retry(&mut log, id, 0) == (id != 20)));
}

/// Passes the leader's pages to a log that lacks them, at most `pages` of them.
fn copy_producers(leader: &Log, follower: &mut Log, pages: usize) {
    for _ in 0..pages {
        let Some(first) = follower.lacks_producers_from() else {
            return;
        };
        let page = leader.page_task(first).run(NEVER).unwrap();
        follower.adopt_producers(&page.snapshot, NOW);
        follower.writer().on_producers_adopted(page.next).unwrap();
    }
}

#[test]
fn a_log_that_starts_anew_gets_all_producers_despite_restarts() {
    let config = small_segments();
    let (_, mut leader) = stored(&config);
    (10..20).for_each(|id| write(&mut leader, id, 1));
    (40..60).for_each(|id| write(&mut leader, id, 0));
    let (disk, start) = (MemoryFileSystem::new(), leader.log_end_offset());
    let mut log = open(&disk, &config, unclean(Offset::ZERO));
    drop(log.writer().truncate_fully_and_start_at(start, NOW).unwrap());
    copy_producers(&leader, &mut log, 2);
    store(&mut log, 5);
    log.writer().write_producer_snapshot().unwrap();
    drop(log);
    let mut log = open(&disk, &config, clean());
    assert_eq!(log.lacks_producers_from(), Some(ProducerId(0)));
    copy_producers(&leader, &mut log, 20);
    drop(log);
    disk.power_cut(1);
    let mut log = open(&disk, &config, unclean(Offset::ZERO));
    assert_eq!(log.lacks_producers_from(), None);
    assert!((0..30).chain(40..60).all(|id| is_retry(&mut log, id, 0)));
    assert!((10..20).all(|id| is_retry(&mut log, id, 1)));
}

/// The checkpointed recovery point is older than the deletion. Either no flush has followed, or several have.
#[test]
fn the_producers_of_deleted_segments_survive_a_power_cut() {
    for (seed, later_segments) in (0..8).flat_map(|seed| [(seed, 0), (seed, 5)]) {
        let (disk, config) = (MemoryFileSystem::new(), small_segments());
        let mut log = open(&disk, &config, unclean(Offset::ZERO));
        write(&mut log, 1, 0);
        log.writer().roll(NOW).unwrap();
        for sequence in 0..later_segments {
            write(&mut log, 2, sequence);
            log.writer().roll(NOW).unwrap();
            log.on_high_watermark(log.log_end_offset());
            log.flush_now().unwrap();
        }
        let deletion = log.writer().advance_log_start(Offset(1), NOW).unwrap().deletion;
        deletion.unwrap().run().unwrap();
        // Otherwise the segment could return without its unsynced record, and the retry would be no duplicate.
        Path::new(DIRECTORY)
            .ancestors()
            .for_each(|it| disk.sync_dir(it).unwrap());
        drop(log);
        for _ in 0..2 {
            disk.power_cut(seed);
            let mut log = open(&disk, &config, unclean(Offset::ZERO));
            assert!(is_retry(&mut log, 1, 0), "seed {seed}, {later_segments} later segments");
        }
    }
}
