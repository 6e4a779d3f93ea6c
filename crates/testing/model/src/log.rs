//! A simplified replica log. Each batch has one record, and the log tracks its leader epochs and how many records are
//! synced.

use partition::EpochLookup;
use types::{EpochEnd, LeaderEpoch, Offset};

/// A record in the model's log. Each appended record has a unique `value`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Record {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) value: u8,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub(crate) struct Log {
    /// The records from offset 0. Only the checks may look at the deleted ones.
    pub(crate) records: Vec<Record>,
    /// The log start offset. It is on the disk as soon as it rises.
    pub(crate) start: usize,
    /// The number of records that are synced to disk. A power cut removes only later records.
    pub(crate) synced: usize,
    /// A leader epoch that was assigned at the log's end and has no records yet.
    assigned: Option<LeaderEpoch>,
}

impl Log {
    pub(crate) fn end(&self) -> Offset {
        offset(self.records.len())
    }

    pub(crate) fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        self.assigned = Some(epoch);
    }

    pub(crate) fn forget_epochs_without_records(&mut self) {
        self.assigned = None;
    }

    pub(crate) fn append(&mut self, record: Record) {
        self.assigned = self.assigned.filter(|epoch| *epoch > record.epoch);
        self.records.push(record);
    }

    pub(crate) fn truncate_to(&mut self, end: Offset) {
        self.records.truncate(index(end));
        self.start = self.start.min(self.records.len());
        self.synced = self.synced.min(self.records.len());
        self.assigned = None;
    }

    /// Deletes the records below `start`, as far as the log reaches.
    pub(crate) fn delete_below(&mut self, start: Offset) {
        self.start = self.start.max(index(start).min(self.records.len()));
        self.synced = self.synced.max(self.start);
    }

    /// Deletes the records below the leader's log start. A shorter log continues there.
    pub(crate) fn take_start_of(&mut self, leader: &Self) {
        if leader.start > self.start {
            let rest = self.records.iter().skip(leader.start);
            self.records = leader.records.iter().take(leader.start).chain(rest).copied().collect();
            self.delete_below(offset(leader.start));
        }
    }

    /// The records that aren't deleted.
    pub(crate) fn kept(&self) -> &[Record] {
        &self.records[self.start..]
    }

    pub(crate) fn starts_with(&self, records: &[Record]) -> bool {
        self.records.starts_with(records)
    }
}

impl EpochLookup for Log {
    fn log_start_offset(&self) -> Offset {
        offset(self.start)
    }

    fn log_end_offset(&self) -> Offset {
        self.end()
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let end = self.kept().partition_point(|record| record.epoch <= epoch);
        if end == self.kept().len()
            && let Some(assigned) = self.assigned.filter(|assigned| *assigned <= epoch)
        {
            return Some(EpochEnd {
                epoch: assigned,
                end_offset: self.end(),
            });
        }
        match end.checked_sub(1).and_then(|last| self.kept().get(last)) {
            Some(record) => Some(EpochEnd {
                epoch: record.epoch,
                end_offset: offset(self.start + end),
            }),
            None if self.kept().is_empty() && self.assigned.is_none() => None,
            None => Some(EpochEnd {
                epoch,
                end_offset: offset(self.start),
            }),
        }
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.assigned.or_else(|| self.kept().last().map(|record| record.epoch))
    }
}

pub(crate) fn offset(index: usize) -> Offset {
    Offset(i64::try_from(index).unwrap_or(i64::MAX))
}

pub(crate) fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap_or(0)
}
