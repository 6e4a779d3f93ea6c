//! Turns the changes of a decision into records that have the same effect after compaction.

use super::definition::to_json;
use super::record::{Change, Key, RETIRED_PREFIX, Record, RetiredId, Unreadable};
use super::state::State;
use crate::limits::BATCH_BYTES_MAX;

/// More than a batch needs for its header, and than a record needs beside its key and value.
const BATCH_OVERHEAD: usize = 64;
const RECORD_OVERHEAD: usize = 24;

pub(crate) struct Batch {
    pub(crate) records: Vec<Record>,
    /// An upper bound of the batch's size.
    pub(crate) bytes: usize,
}

impl State {
    pub(crate) fn batch(&self, changes: Vec<Change>) -> Result<Batch, Unreadable> {
        let changed: Vec<Record> = changes.into_iter().flat_map(|change| self.records(change)).collect();
        let mut after = self.clone();
        for record in changed.iter().filter(|record| record.value.is_none()) {
            after.replay(&record.key, None)?;
        }
        // The NOOPs come first, so that no prefix of the log has a tombstone without its NOOP (SCH-1).
        let retired_now = after.unrecorded.iter().filter(|id| !self.unrecorded.contains(*id));
        let mut records: Vec<Record> = retired_now.map(|id| after.retirement(*id)).collect();
        let mut bytes = BATCH_OVERHEAD + records.iter().chain(&changed).map(size).sum::<usize>();
        // Another registry's hard deletes have no NOOPs. They get the room that is left, the highest id first.
        for record in self.unrecorded.iter().rev().map(|id| after.retirement(*id)) {
            if bytes + size(&record) > BATCH_BYTES_MAX {
                break;
            }
            bytes += size(&record);
            records.push(record);
        }
        records.extend(changed);
        Ok(Batch { records, bytes })
    }

    /// One record for each spelling of the key in the log. Compaction would keep the old value of any other spelling.
    fn records(&self, (key, value): Change) -> impl Iterator<Item = Record> {
        let spellings = match self.kept.get(&key) {
            Some(kept) => kept.iter().map(|kept| kept.key.clone()).collect(),
            None => vec![key.bytes()],
        };
        spellings.into_iter().map(move |key| Record {
            key,
            value: value.clone().map(String::into_bytes),
        })
    }

    fn retirement(&self, id: i32) -> Record {
        let subject = Some(format!("{RETIRED_PREFIX}{id}"));
        let fingerprint = self.retired.get(&id).cloned().unwrap_or_default();
        Record {
            key: Key::Noop { subject }.bytes(),
            value: Some(to_json(&RetiredId { id, fingerprint }).into_bytes()),
        }
    }
}

fn size(record: &Record) -> usize {
    RECORD_OVERHEAD + record.key.len() + record.value.as_ref().map_or(0, Vec::len)
}
