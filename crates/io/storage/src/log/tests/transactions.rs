//! The view of a `read_committed` consumer, compared with a plain list of batches, after crashes, truncations and compaction.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;

use bytes::Bytes;
use records::{Batch, BatchBuilder, EndTransactionMarker, NewRecord, Tail, batches};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::cleaning_fixture::{config, input, run};
use super::fixture::{NOW, clean, open, read_all, request, unclean};
use crate::testing::{MemoryFileSystem, Operation};
use crate::{CleaningInput, FileSystem, Log, LogError, OpenInput, ReadRequest};

use Entry::{Abort, Commit, Put};

/// A batch with one record. The `i64` is the batch's producer id. In a list of entries, an entry's index is its offset.
#[derive(Debug, Clone, Copy)]
pub(super) enum Entry {
    /// A record with this key.
    Put(i64, u8),
    Commit(i64),
    Abort(i64),
}

pub(super) fn write(log: &mut Log, entries: &[Entry]) {
    write_in_epoch(log, entries, 1);
}

pub(super) fn write_in_epoch(log: &mut Log, entries: &[Entry], epoch: i32) {
    for &entry in entries {
        let at = log.log_end_offset();
        let builder = match entry {
            Put(id, key) => BatchBuilder::new()
                .producer(ProducerId(id), ProducerEpoch(0), 0)
                .transactional(true)
                .with(NewRecord::new(NOW, Bytes::from(vec![key]), "v")),
            Commit(id) | Abort(id) => {
                let marker = EndTransactionMarker {
                    committed: matches!(entry, Commit(_)),
                    coordinator_epoch: 0,
                };
                BatchBuilder::end_transaction(ProducerId(id), ProducerEpoch(0), marker, NOW.plus_ms(at.0))
            }
        };
        log.append(
            &[builder
                .base_offset(at)
                .leader_epoch(LeaderEpoch(epoch))
                .finish()
                .unwrap()],
            NOW,
        )
        .unwrap();
    }
}

fn written(entries: &[Entry]) -> (MemoryFileSystem, Log) {
    let disk = MemoryFileSystem::new();
    let mut log = open(&disk, &config(), unclean(Offset(0)));
    log.flush_now().unwrap();
    write(&mut log, entries);
    (disk, log)
}

/// Overlapping transactions of three producers.
pub(super) fn mixed(mut seed: u64, count: usize) -> Vec<Entry> {
    let next = |_| {
        seed = seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let [id, kind, key, ..] = seed.to_be_bytes();
        let id = i64::from(id % 3);
        match kind % 5 {
            0 => Commit(id),
            1 => Abort(id),
            _ => Put(id, key % 6),
        }
    };
    (0..count).map(next).collect()
}

/// The last stable offset of a list, and the keys and offsets of the committed records below it.
fn expected(entries: &[Entry]) -> (Offset, Vec<(u8, Offset)>) {
    let mut committed = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let Put(id, key) = entry else { continue };
        match entries[at..]
            .iter()
            .find(|later| matches!(later, Commit(of) | Abort(of) if of == id))
        {
            None => return (Offset(at as i64), committed),
            Some(Commit(_)) => committed.push((*key, Offset(at as i64))),
            Some(_) => {}
        }
    }
    (Offset(entries.len() as i64), committed)
}

/// Reads like Kafka's consumer.
pub(super) fn consume(log: &Log, mut from: Offset) -> Vec<(u8, Offset)> {
    let up_to = log.last_stable_offset(log.log_end_offset());
    let mut found = Vec::new();
    while from < up_to {
        let read = log
            .read(ReadRequest {
                up_to,
                ..request(from.0, 400)
            })
            .unwrap();
        if read.is_empty() {
            break;
        }
        let mut listed = log.aborted_transactions(from, read.next_offset);
        let mut skipped = BTreeSet::new();
        from = read.next_offset;
        for batch in batches(&read.into_bytes(), Tail::Whole).map(Result::unwrap) {
            let begun = listed.extract_if(.., |entry| entry.first_offset <= batch.header.last_offset());
            skipped.extend(begun.map(|entry| entry.producer_id));
            match batch.end_transaction_marker().unwrap() {
                Some(marker) if !marker.committed => {
                    skipped.remove(&batch.header.producer_id);
                }
                None if !skipped.contains(&batch.header.producer_id) => {
                    let records = batch.records().unwrap().map(Result::unwrap);
                    found.extend(records.map(|record| (record.key.unwrap()[0], record.offset)));
                }
                _ => {}
            }
        }
    }
    found
}

#[track_caller]
fn assert_holds(log: &Log, entries: &[Entry]) {
    assert_eq!(
        (log.last_stable_offset(log.log_end_offset()), consume(log, Offset(0))),
        expected(entries)
    );
}

#[track_caller]
fn assert_holds_compacted(log: &Log, entries: &[Entry]) {
    let (found, (stable, committed)) = (consume(log, Offset(0)), expected(entries));
    assert_eq!(log.last_stable_offset(log.log_end_offset()), stable);
    assert!(found.iter().all(|record| committed.contains(record)), "{found:?}");
    assert_eq!(BTreeMap::from_iter(found), BTreeMap::from_iter(committed));
}

/// Compacts the whole log. `number` sets the current time, which advances by `delete.retention.ms` with each number.
pub(super) fn compact(log: &mut Log, number: i64, all_in_sync: bool) -> Result<usize, LogError> {
    log.set_first_dirty_offset(Offset(0));
    let input = CleaningInput {
        now: NOW.plus_ms(number * 1000),
        all_in_sync,
        ..input(log)
    };
    log.plan_cleaning(input)
        .map_or(Ok(0), |cleaning| run(log, cleaning, 300))
}

#[test]
fn overlapping_transactions_read_right_from_every_offset_and_at_every_high_watermark() {
    for seed in 0..5 {
        let entries = mixed(seed, 60);
        let (disk, mut log) = written(&entries);
        log.close_clean().unwrap();
        for at in 0..=entries.len() {
            let offset = Offset(at as i64);
            let mut committed = expected(&entries).1;
            committed.retain(|(_, at)| *at >= offset);
            assert_eq!(consume(&log, offset), committed);
            let stable = expected(&entries[..at]).0;
            log.on_high_watermark(offset);
            assert_eq!(log.last_stable_offset(offset), stable);
            let restarted = open(
                &disk.copy(),
                &config(),
                OpenInput {
                    high_watermark: offset,
                    ..clean()
                },
            );
            assert_eq!(restarted.last_stable_offset(offset), stable, "LSO-2");
        }
    }
}

#[test]
fn power_cuts_and_truncations_neither_lose_nor_invent_an_abort() {
    for seed in 0..150 {
        let (disk, mut log) = written(&[]);
        let mut entries = Vec::new();
        for round in seed * 7..seed * 7 + 5 {
            let more = mixed(round, 22);
            write(&mut log, &more[..8]);
            entries.extend(&more[..8]);
            if round % 3 != 0 {
                log.flush_now().unwrap();
            }
            if round % 2 == 0 {
                entries.truncate(entries.len() - 6);
                let _ = log.writer().truncate_to(Offset(entries.len() as i64), NOW).unwrap();
            }
            write(&mut log, &more[8..]);
            entries.extend(&more[8..]);
            if round % 5 == 0 {
                log.flush_now().unwrap();
            }
            assert_holds(&log, &entries);
            let input = OpenInput {
                high_watermark: log.log_end_offset(),
                ..unclean(log.recovery_point())
            };
            disk.power_cut(round);
            log = open(&disk, &config(), input);
            entries.truncate(log.log_end_offset().0 as usize);
            assert_holds(&log, &entries);
        }
    }
}

#[test]
fn an_abort_costs_one_write_and_survives_an_index_without_room() {
    let entries = [Put(1, 1), Abort(1), Put(1, 2)];
    for seed in 0..10 {
        let (disk, mut log) = written(&entries[..1]);
        disk.fail(Operation::Write, "txnindex", ErrorKind::StorageFull);
        let before = disk.calls_made();
        write(&mut log, &entries[1..2]);
        assert_eq!(disk.calls_made(), before + 1);
        write(&mut log, &entries[2..]);
        assert!(log.flush_now().unwrap_err().is_full());
        let _ = log.writer().truncate_to(Offset(2), NOW).unwrap();
        disk.heal();
        log.flush_now().unwrap();
        disk.power_cut(seed);
        assert_holds(&open(&disk, &config(), unclean(Offset(2))), &entries[..2]);
    }
}

#[test]
fn compaction_keeps_the_committed_values_after_a_crash_at_any_step() {
    for calls in 1..300 {
        let entries = mixed(calls % 3, 45);
        let (disk, mut log) = written(&entries);
        log.flush_now().unwrap();
        disk.stop_after(calls);
        if (0..3).all(|number| compact(&mut log, number, true).is_ok()) {
            disk.kill();
        } else {
            disk.power_cut(calls);
        }
        let mut log = open(
            &disk,
            &config(),
            OpenInput {
                high_watermark: Offset(calls as i64 % 45),
                ..unclean(Offset(45))
            },
        );
        assert_holds_compacted(&log, &entries);
        compact(&mut log, 3, true).unwrap();
        assert_holds_compacted(&log, &entries);
        let (_, mut new_replica) = written(&[]);
        new_replica.append(&read_all(&log, Offset(0), 1000), NOW).unwrap();
        assert_holds_compacted(&new_replica, &entries);
    }
}

#[test]
fn compacted_aborted_records_are_not_read_from_the_tail() {
    let entries = [Put(1, 1), Abort(1), Put(1, 2), Commit(1)];
    let mut config = config();
    config.tail_cache_bytes = 10_000;
    let mut log = open(&MemoryFileSystem::new(), &config, unclean(Offset(0)));
    write(&mut log, &entries);
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    assert!(log.tail.size_bytes() > 0);
    for number in 0..2 {
        compact(&mut log, number, true).unwrap();
    }
    assert_eq!(log.aborted_transactions(Offset(0), Offset(4)), []);
    assert_holds(&log, &entries);
}

#[test]
fn a_marker_outlives_its_records_its_horizon_lagging_replicas_and_its_producer() {
    let entries = [
        Put(1, 1),
        Commit(1),
        Put(1, 1),
        Abort(1),
        Abort(2),
        Put(1, 2),
        Commit(1),
    ];
    let (_, mut log) = written(&entries);
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    let after = |log: &mut Log, number, all_in_sync| -> Vec<i64> {
        compact(log, number, all_in_sync).unwrap();
        assert_holds(log, &entries);
        read_all(log, Offset(0), 1000)
            .iter()
            .map(|batch| Batch::parse(batch).unwrap().header.base_offset.0)
            .collect()
    };
    for (number, all_in_sync) in [(0, true), (1, true), (1, true), (2, false)] {
        assert_eq!(after(&mut log, number, all_in_sync), [0, 1, 3, 4, 5, 6]);
    }
    assert_eq!(after(&mut log, 2, true), [0, 1, 4, 5, 6]);
    log.producers_mut().expire(NOW, 0);
    assert_eq!(after(&mut log, 2, true), [0, 1, 5, 6]);
}

#[test]
fn deletion_passes_an_open_transaction_and_a_deleted_marker_still_ends_its_own() {
    let (disk, mut log) = written(&[Put(1, 1)]);
    log.writer().roll(NOW).unwrap();
    log.flush_now().unwrap();
    write(&mut log, &[Commit(1), Put(2, 1)]);
    log.writer().roll(NOW).unwrap();
    write(&mut log, &[Put(2, 2)]);
    let _ = log.writer().advance_log_start(Offset(3), NOW).unwrap();
    log.producers_mut().expire(NOW, 0);
    assert_eq!(log.last_stable_offset(Offset(4)), Offset(3));
    write(&mut log, &[Abort(2)]);
    assert_eq!(consume(&log, Offset(3)), []);
    disk.kill();
    let log = open(&disk, &config(), unclean(Offset(1)));
    assert_eq!(log.last_stable_offset(Offset(5)), Offset(5));
    assert_eq!(consume(&log, Offset(3)), []);
}

#[test]
fn a_removed_marker_raises_the_removal_horizon_durably() {
    let mut entries = vec![Put(1, 1), Abort(1), Put(1, 2), Commit(1)];
    entries.extend([Put(2, 3); 40]);
    entries.push(Commit(2));
    let (disk, mut log) = written(&entries);
    log.flush_now().unwrap();
    for number in 0..3 {
        compact(&mut log, number, false).unwrap();
    }
    assert_eq!(log.removal_horizon(), Offset(0));
    compact(&mut log, 3, true).unwrap();
    assert_eq!(log.removal_horizon(), Offset(2));
    disk.power_cut(1);
    let reopened = || {
        let mut log = open(&disk, &config(), unclean(Offset(0)));
        log.set_first_dirty_offset(Offset(4));
        log
    };
    assert_eq!(reopened().removal_horizon(), Offset(2));
    disk.remove_file(&log.directory().join("klamm.horizon")).unwrap();
    assert_eq!(reopened().removal_horizon(), Offset(4), "the cleaner checkpoint");
}
