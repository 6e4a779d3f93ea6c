//! Compares each restored cluster with what its clients were promised.

use std::collections::BTreeMap;

use serde::Serialize;

use super::event::{GroupOffsets, RestoreEntry, RestoreEvent, RestoredLog};
use crate::violations::{Property, Violations};

/// The time of a promise that holds with every point.
const ALWAYS: i64 = i64::MIN;

/// The figures of one restore.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    /// The time from the point to the kill.
    pub point_age_ms: i64,
    /// The time from the start of the blank nodes until all replicas were in sync.
    pub in_sync_after_ms: i64,
    /// The records that were read back.
    pub records: u64,
    /// The whole transactions among them.
    pub transactions: u64,
    /// The records outside transactions that were acknowledged after the point, and are gone.
    pub lost_after_point: u64,
}

/// The state of a run with restores. It needs about 150 bytes for each record.
#[derive(Debug, Default)]
pub struct RestoreLedger {
    records: BTreeMap<u64, Record>,
    transactions: BTreeMap<u64, Transaction>,
    /// The members' commits, each with its time and group.
    commits: Vec<(i64, u16, GroupOffsets)>,
    /// When the blank nodes started, until their content is checked.
    wiped_ms: Option<i64>,
    point_ms: i64,
    current: Restore,
    restores: Vec<Restore>,
    violations: Violations,
}

#[derive(Debug)]
struct Record {
    producer: u16,
    partition: u32,
    transaction: Option<u64>,
    /// The time and the offset of its acknowledgement.
    acked: Option<(i64, i64)>,
    is_found: bool,
}

#[derive(Debug, Default)]
struct Transaction {
    records: Vec<u64>,
    /// Its group and offsets, once the producer has asked to commit.
    commit: Option<(u16, GroupOffsets)>,
    committed_ms: Option<i64>,
}

impl RestoreLedger {
    /// Adds an event. [`RestoreEvent::Restored`] runs the checks.
    pub fn record(&mut self, entry: &RestoreEntry) {
        match &entry.event {
            &RestoreEvent::Sent {
                serial,
                producer,
                partition,
                transaction,
            } => {
                let record = Record {
                    producer,
                    partition,
                    transaction,
                    acked: None,
                    is_found: false,
                };
                self.records.insert(serial, record);
                if let Some(id) = transaction {
                    self.transactions.entry(id).or_default().records.push(serial);
                }
            }
            RestoreEvent::Acked(serial, offset) => match self.records.get_mut(serial) {
                Some(record) => record.acked = Some((entry.ms, *offset)),
                None => self.violations.add(Property::Ack4, || {
                    format!("record {serial} was acknowledged, but not sent")
                }),
            },
            RestoreEvent::Committing(id, group, offsets) => {
                self.transactions.entry(*id).or_default().commit = Some((*group, offsets.clone()));
            }
            RestoreEvent::Committed(id) => {
                // The point is no excuse for a commit that the restored cluster itself has accepted.
                let ms = if self.wiped_ms.is_some() { ALWAYS } else { entry.ms };
                self.transactions.entry(*id).or_default().committed_ms = Some(ms);
            }
            RestoreEvent::OffsetsCommitted(group, offsets) => self.commits.push((entry.ms, *group, offsets.clone())),
            &RestoreEvent::Wiped { killed_ms, point_ms } => {
                (self.wiped_ms, self.point_ms) = (Some(entry.ms), point_ms);
                self.current.point_age_ms = killed_ms.saturating_sub(point_ms);
            }
            RestoreEvent::InSync => {
                self.current.in_sync_after_ms = self.wiped_ms.map_or(0, |wiped| entry.ms.saturating_sub(wiped));
            }
            RestoreEvent::Restored { logs, groups } => self.check(logs, groups),
            RestoreEvent::Stalled(reason) => self.violations.add(Property::Live1, || reason.clone()),
        }
    }

    /// The restores that were checked.
    pub fn restores(&self) -> &[Restore] {
        &self.restores
    }

    /// The violations of all restores.
    pub fn violations(&self) -> &Violations {
        &self.violations
    }

    fn check(&mut self, logs: &[RestoredLog], groups: &[GroupOffsets]) {
        for (partition, log) in (0..).zip(logs) {
            self.check_log(partition, log);
        }
        self.check_missing(logs);
        self.check_transactions(groups);
        self.check_groups(logs, groups);
        self.records.retain(|_, record| std::mem::take(&mut record.is_found));
        self.current.records = self.records.len() as u64;
        self.current.transactions = self.transactions.len() as u64;
        self.restores.push(std::mem::take(&mut self.current));
        self.wiped_ms = None;
    }

    fn check_log(&mut self, partition: u32, log: &RestoredLog) {
        let mut last_serials = BTreeMap::new();
        for &(offset, serial) in log {
            let place = || format!("partition {partition}, offset {offset}");
            let known = serial.and_then(|serial| Some((serial, self.records.get_mut(&serial)?)));
            let Some((serial, record)) = known.filter(|(_, record)| record.partition == partition) else {
                let text = || {
                    format!(
                        "{}: the record is damaged, wasn't sent there, or was gone before",
                        place()
                    )
                };
                self.violations.add(Property::Ack4, text);
                continue;
            };
            if std::mem::replace(&mut record.is_found, true) {
                self.violations.add(Property::Ack1, || {
                    format!("{}: record {serial} is there twice", place())
                });
                continue;
            }
            if let Some((_, acked)) = record
                .acked
                .replace((ALWAYS, offset))
                .filter(|(_, acked)| *acked != offset)
            {
                self.violations.add(Property::Ack2, || {
                    format!("{}: record {serial} had offset {acked}", place())
                });
            }
            if let Some(last) = last_serials
                .insert(record.producer, serial)
                .filter(|last| *last > serial)
            {
                self.violations.add(Property::Ack3, || {
                    format!("{}: record {serial} follows record {last}", place())
                });
            }
        }
    }

    fn check_missing(&mut self, logs: &[RestoredLog]) {
        for (serial, record) in &self.records {
            let Some((ms, offset)) = record
                .acked
                .filter(|_| !record.is_found && record.transaction.is_none())
            else {
                continue;
            };
            let partition = record.partition;
            let last = logs.get(partition as usize).and_then(|log| log.last());
            let (property, although) = if ms == ALWAYS {
                (Property::Vis2, "an earlier restore had it")
            } else if ms < self.point_ms {
                (Property::Ack1, "it was acknowledged before the point")
            } else if last.is_some_and(|(last, _)| *last >= offset) {
                (Property::Ack1, "the log goes on")
            } else {
                self.current.lost_after_point += 1;
                continue;
            };
            self.violations.add(property, || {
                format!("partition {partition}, offset {offset}: record {serial} is missing, although {although}")
            });
        }
    }

    /// Keeps the whole transactions.
    fn check_transactions(&mut self, groups: &[GroupOffsets]) {
        let mut expected: BTreeMap<u16, GroupOffsets> = BTreeMap::new();
        self.transactions.retain(|id, transaction| {
            let records = transaction.records.iter().filter_map(|serial| self.records.get(serial));
            let (found, all) = (
                records.filter(|record| record.is_found).count(),
                transaction.records.len(),
            );
            let text = |kind: &str| format!("{found} of the {all} records of {kind} transaction {id} are there");
            let Some((group, offsets)) = &transaction.commit else {
                if found > 0 {
                    self.violations.add(Property::Txn2, || text("uncommitted"));
                }
                return false;
            };
            let of_group = expected.entry(*group).or_default();
            if found == all {
                of_group.extend(offsets);
                transaction.committed_ms = Some(ALWAYS);
            } else if found > 0 {
                self.violations.add(Property::Txn1, || text("torn"));
            } else if transaction.committed_ms.is_some_and(|ms| ms < self.point_ms) {
                self.violations.add(Property::Txn1, || text("committed"));
            }
            found == all
        });
        for (group, offsets) in expected {
            let found = groups.get(usize::from(group)).cloned().unwrap_or_default();
            if found != offsets {
                self.violations.add(Property::Txn1, || {
                    format!("group {group} has the offsets {found:?}, but its restored transactions have {offsets:?}")
                });
            }
        }
    }

    fn check_groups(&mut self, logs: &[RestoredLog], groups: &[GroupOffsets]) {
        for (_, group, offsets) in self.commits.drain(..).filter(|(ms, ..)| *ms < self.point_ms) {
            for (partition, offset) in offsets {
                let found = groups.get(usize::from(group)).and_then(|found| found.get(&partition));
                let found = found.copied().unwrap_or(-1);
                if found < offset {
                    self.violations.add(Property::Grp1, || {
                        format!("group {group}, partition {partition}: offset {found}, but {offset} before the point")
                    });
                }
            }
        }
        for (group, offsets) in (0..).zip(groups) {
            for (partition, offset) in offsets {
                // The log end offset would prove less, because a restore appends abort markers.
                let log = logs.get(*partition as usize).map_or(&[][..], Vec::as_slice);
                if log
                    .binary_search_by_key(&offset.saturating_sub(1), |(at, _)| *at)
                    .is_err()
                {
                    self.violations.add(Property::Grp2, || {
                        format!("group {group}, partition {partition}: offset {offset} follows a record that is gone")
                    });
                }
            }
            self.commits.push((ALWAYS, group, offsets.clone()));
        }
    }
}
