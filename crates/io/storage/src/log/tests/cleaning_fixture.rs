//! Fills a log with keyed records, compacts it, and finds the newest value of each key.

use std::collections::BTreeMap;

use bytes::Bytes;
use records::{Batch, BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset, TimestampMs};

use super::fixture::{NOW, open, small_segments, unclean};
use crate::log::{Cleaning, CleaningInput, CleaningStep};
use crate::testing::MemoryFileSystem;
use crate::{CompactionConfig, Log, LogConfig, LogError};

pub(super) fn rules() -> CompactionConfig {
    CompactionConfig {
        min_dirty_millionths: 0,
        min_lag_ms: 0,
        max_lag_ms: i64::MAX,
        delete_retention_ms: 1000,
        roll_bytes: None,
    }
}

pub(super) fn config() -> LogConfig {
    LogConfig {
        compaction: Some(rules()),
        delete: false,
        ..small_segments()
    }
}

pub(super) fn input(log: &Log) -> CleaningInput {
    CleaningInput {
        now: NOW,
        high_watermark: log.log_end_offset(),
        checkpointed: log.recovery_point(),
        key_bytes_max: 1 << 20,
        all_in_sync: true,
    }
}

/// One batch. A record without a value is a tombstone.
pub(super) fn keyed(base: i64, epoch: i32, records: &[(u8, Option<u8>)]) -> Bytes {
    let mut builder = BatchBuilder::new()
        .base_offset(Offset(base))
        .leader_epoch(LeaderEpoch(epoch));
    for (key, value) in records {
        builder.append(NewRecord {
            timestamp: TimestampMs(NOW.0 - 500),
            key: Some(Bytes::from(vec![*key])),
            value: value.map(|value| Bytes::from(vec![value; 30])),
            headers: Vec::new(),
        });
    }
    builder.finish().unwrap()
}

pub(super) fn append(log: &mut Log, epoch: i32, records: &[(u8, Option<u8>)]) -> Result<Bytes, LogError> {
    let bytes = keyed(log.log_end_offset().0, epoch, records);
    log.append(std::slice::from_ref(&bytes), NOW)?;
    Ok(bytes)
}

/// Runs a compaction pass to completion. Returns the number of compacted segments that it installed.
pub(super) fn run(log: &mut Log, mut cleaning: Cleaning, bytes: u64) -> Result<usize, LogError> {
    let mut installed = 0;
    loop {
        match cleaning.step(bytes)? {
            CleaningStep::More(_) => {}
            CleaningStep::Overtaken => panic!("overtaken"),
            CleaningStep::Group(group) => {
                let (done, deletion) = log.writer().install_cleaned(&group)?;
                assert!(done);
                installed += 1;
                if let Some(deletion) = deletion {
                    deletion.run()?;
                }
            }
            CleaningStep::Done(end) => {
                log.on_cleaned(&cleaning, end);
                return Ok(installed);
            }
        }
    }
}

pub(super) fn compact(log: &mut Log) -> usize {
    let cleaning = log.plan_cleaning(input(log)).expect("a pass is due");
    run(log, cleaning, 300).unwrap()
}

type Table = BTreeMap<u8, u8>;

fn apply(table: &mut Table, batch: &Bytes, up_to: Offset) {
    for record in Batch::parse(batch).unwrap().records().unwrap() {
        let record = record.unwrap();
        let key = record.key.unwrap()[0];
        match record.value {
            _ if record.offset >= up_to => None,
            Some(value) => table.insert(key, value[0]),
            None => table.remove(&key),
        };
    }
}

pub(super) fn table<'a>(batches: impl IntoIterator<Item = &'a Bytes>, up_to: Offset) -> Table {
    let mut table = Table::new();
    for batch in batches {
        apply(&mut table, batch, up_to);
    }
    table
}

pub(super) fn count(batches: &[Bytes]) -> i32 {
    batches
        .iter()
        .map(|batch| Batch::parse(batch).unwrap().header.record_count)
        .sum()
}

/// A log of a hundred synced batches with three keys.
pub(super) fn filled(disk: &MemoryFileSystem) -> (Log, Vec<Bytes>) {
    let mut log = open(disk, &config(), unclean(Offset(0)));
    let mut all = Vec::new();
    for at in 0..100_u8 {
        all.push(append(&mut log, 1, &[(at % 3, Some(at)), (at % 3, Some(at))]).unwrap());
    }
    log.flush_now().unwrap();
    (log, all)
}
