//! The state that the checks keep about a test run: a few bytes for each record, whatever the number of readers.
//!
//! For each record, the ledger stores its outcome (8 bytes) and the record that was first read at its offset (8 bytes).
//! Bit sets mark the offsets that each group has read, and the offsets found when the log is read back after the test.
//! Properties that depend on the order of events are checked as each event arrives. [`Ledger::check`] checks the
//! remaining properties at the end.

use crate::answer::{Answer, PackedAnswer};
use crate::checks;
use crate::event::{CommitOutcome, Entry, Event, ReaderKind, Records};
use crate::queue::Queue;
use crate::state::{GroupPartition, Partition, Position, Reader, SEQUENCE_BITS, Seen};
use crate::totals::Totals;
use crate::transactions::Transactions;
use crate::violations::{Property, Violations};

/// The limit for the number of records in one event, so that a damaged history file can't allocate all memory.
const RUN_MAX: u32 = 1_000_000;
/// The upper limit for `partitions * (producers + readers + groups)`, so that a damaged history file can't allocate all
/// memory.
const LANES_MAX: usize = 10_000_000;

/// An impossible history, for example from a damaged file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedHistory {
    /// `Begin` isn't the first event, or it occurs twice.
    #[error("the history must have exactly one Begin event, as its first event")]
    Begin,
    /// An event has a partition, client or group that the `Begin` event didn't declare.
    #[error("the history refers to an unknown {what} {number}")]
    Unknown {
        /// The kind of the undeclared item: a partition, a client or a group.
        what: &'static str,
        /// The number of that partition, client or group.
        number: u64,
    },
    /// A record was sent out of sequence, or a response refers to a record that wasn't sent or was already answered.
    #[error("record {what}: producer {producer}, partition {partition}, sequence {sequence}")]
    Record {
        /// What is wrong with the record, for example "answered twice".
        what: &'static str,
        /// The producer.
        producer: u16,
        /// The partition.
        partition: u32,
        /// The number of records that the producer sent to this partition before this one.
        sequence: u64,
    },
    /// An event's record count, sequence or offset is too large. Or the `Begin` event declares too many partitions and
    /// clients.
    #[error("the history has a count, sequence or offset that is too large to check: {0}")]
    TooMuch(u64),
}

/// Collects the events of a test run, and checks them for violations.
#[derive(Debug, Default)]
pub struct Ledger {
    begun: bool,
    pub(crate) partitions: Vec<Partition>,
    pub(crate) readers: Vec<Reader>,
    /// The commits and reads of the consumer groups, indexed by group and then by partition.
    pub(crate) groups: Vec<Vec<GroupPartition>>,
    transactions: Transactions,
    queue: Queue,
    totals: Totals,
    pub(crate) violations: Violations,
}

impl Ledger {
    /// A ledger without events.
    pub fn new() -> Self {
        Self::default()
    }

    /// The counts of sent, acknowledged and read records, and of other operations, so far.
    pub fn totals(&self) -> &Totals {
        &self.totals
    }

    /// Adds the next event.
    ///
    /// # Errors
    /// The event contradicts earlier events, or exceeds a size limit.
    pub fn record(&mut self, entry: &Entry) -> Result<(), MalformedHistory> {
        if self.begun == matches!(entry.event, Event::Begin { .. }) {
            return Err(MalformedHistory::Begin);
        }
        let us = entry.us;
        match &entry.event {
            Event::Begin {
                partitions,
                producers,
                groups,
                readers,
                ..
            } => self.begin(*partitions, *producers, *groups, readers),
            Event::Sent(records) => self.on_sent(*records),
            Event::Acked { records, offset } => {
                self.totals.acked += u64::from(records.count);
                if let Some(offset) = offset {
                    self.queue.on_written(records.partition, *offset, us);
                }
                self.on_answer(*records, |at| {
                    offset.map_or(Answer::Acked, |offset| Answer::AckedAt(offset.saturating_add(at)))
                })
            }
            Event::Refused { records, error } => {
                self.totals.refused += u64::from(records.count);
                self.totals.count_error(error, records.count);
                self.on_answer(*records, |_| Answer::Refused)
            }
            Event::Unknown { records, error } => {
                self.totals.unknown += u64::from(records.count);
                self.totals.count_error(error, records.count);
                self.on_answer(*records, |_| Answer::Unknown)
            }
            &Event::Rebalanced { reader } => checks::vis_4::on_rebalance(self, reader),
            &Event::Assigned { reader, partition } => {
                self.totals.assignments += 1;
                checks::grp_1::on_assigned(self, us, reader, partition)
            }
            &Event::Read {
                reader,
                offset,
                records,
            } => self.on_read(reader, offset, records),
            &Event::Foreign {
                reader,
                partition,
                offset,
                ref why,
            } => {
                self.violations.add(Property::Ack4, || {
                    format!("partition {partition}, offset {offset}, reader {reader}: {why}")
                });
                self.on_record(reader, partition, offset, Seen::Foreign)
            }
            Event::OutOfRange { reader, error } => {
                self.reader(*reader)?;
                checks::vis_4::on_out_of_range(self, *reader, error);
                Ok(())
            }
            &Event::Commit {
                group,
                partition,
                offset,
                began_us,
                outcome,
            } => match outcome {
                CommitOutcome::Acked => {
                    self.totals.commits += 1;
                    checks::grp_1::on_commit(self, us, (group, partition), offset, began_us)
                }
                CommitOutcome::NotAcked => {
                    self.totals.commits_not_acked += 1;
                    self.group_partition(group, partition).map(|_| ())
                }
            },
            &Event::Committed {
                group,
                partition,
                offset,
                asked_us,
            } => checks::grp_1::on_committed(self, (group, partition), offset, asked_us),
            &Event::End { partition, offset } => {
                self.partition(partition)?.end = Some(offset);
                Ok(())
            }
            Event::Transaction(event) => {
                let totals = self.totals.transactions.get_or_insert_default();
                self.transactions.record(event, totals, &mut self.violations)
            }
            Event::Queue(event) => {
                let offset_max = self.offset_max();
                let totals = self.totals.queue.get_or_insert_default();
                self.queue
                    .record((us, *event), offset_max, totals, &mut self.violations)
            }
            Event::Violated { property, what } => {
                self.violations.add(*property, || what.clone());
                Ok(())
            }
            Event::Stalled { what } => {
                self.violations.add(Property::Live1, || what.clone());
                Ok(())
            }
            Event::FaultBegan { .. } => {
                self.queue.on_fault();
                Ok(())
            }
            Event::FaultEnded { .. } | Event::Whole { .. } | Event::Moved { .. } | Event::Note { .. } => Ok(()),
        }
    }

    /// Checks the whole history, and returns all violations.
    #[must_use]
    pub fn check(mut self) -> Violations {
        let mut violations = std::mem::take(&mut self.violations);
        checks::log::check(&self, &mut violations);
        checks::vis_2::check(&self, &mut violations);
        checks::grp_2::check(&self, &mut violations);
        checks::live_1::check(&self, &mut violations);
        checks::shr_1::check(&self.queue, &mut violations);
        self.transactions.check(&mut violations);
        violations
    }

    fn begin(
        &mut self,
        partitions: u32,
        producers: u16,
        groups: u16,
        readers: &[ReaderKind],
    ) -> Result<(), MalformedHistory> {
        let partitions = partitions as usize;
        let columns = usize::from(producers) + usize::from(groups) + readers.len();
        let lanes = partitions.saturating_mul(columns.max(1));
        if lanes > LANES_MAX {
            return Err(MalformedHistory::TooMuch(lanes as u64));
        }
        self.begun = true;
        self.queue = Queue::new(partitions);
        self.partitions = (0..partitions)
            .map(|_| Partition::new(usize::from(producers)))
            .collect();
        self.groups = vec![vec![GroupPartition::default(); partitions]; usize::from(groups)];
        for kind in readers {
            if let ReaderKind::Member { group } = kind {
                self.group_exists(*group)?;
            }
            self.readers.push(Reader {
                kind: *kind,
                positions: vec![Position::default(); partitions],
            });
        }
        Ok(())
    }

    fn on_sent(&mut self, records: Records) -> Result<(), MalformedHistory> {
        if records.count > RUN_MAX {
            return Err(MalformedHistory::TooMuch(u64::from(records.count)));
        }
        self.totals.sent += u64::from(records.count);
        let lane = self.lane(records.producer, records.partition)?;
        if records.sequence != lane.len() as u64 {
            return Err(malformed(records, "sent out of sequence", 0));
        }
        lane.resize(lane.len() + records.count as usize, PackedAnswer::NONE);
        Ok(())
    }

    fn on_answer(&mut self, records: Records, answer: impl Fn(u64) -> Answer) -> Result<(), MalformedHistory> {
        let lane = self.lane(records.producer, records.partition)?;
        for at in 0..u64::from(records.count) {
            let place = usize::try_from(records.sequence.saturating_add(at))
                .ok()
                .and_then(|at| lane.get_mut(at))
                .ok_or_else(|| malformed(records, "answered but never sent", at))?;
            if place.answer() != Answer::None {
                return Err(malformed(records, "answered twice", at));
            }
            *place = PackedAnswer::new(answer(at));
        }
        Ok(())
    }

    fn on_read(&mut self, reader: u16, offset: u64, records: Records) -> Result<(), MalformedHistory> {
        if records.count > RUN_MAX || records.sequence >> SEQUENCE_BITS != 0 {
            return Err(MalformedHistory::TooMuch(
                records.sequence.max(u64::from(records.count)),
            ));
        }
        self.lane(records.producer, records.partition)?;
        for at in 0..u64::from(records.count) {
            let record = Seen::Record {
                producer: records.producer,
                sequence: records.sequence + at,
            };
            self.on_record(reader, records.partition, offset.saturating_add(at), record)?;
        }
        Ok(())
    }

    fn on_record(&mut self, reader: u16, partition: u32, offset: u64, record: Seen) -> Result<(), MalformedHistory> {
        let kind = self.reader(reader)?.kind;
        if offset > self.offset_max() {
            return Err(MalformedHistory::TooMuch(offset));
        }
        self.partition(partition)?;
        checks::ack_4::on_record(self, reader, partition, offset, record);
        checks::grp_1::on_record(self, reader, partition, offset);
        checks::vis_4::on_record(self, reader, partition, offset);
        checks::vis_2::on_record(self, reader, partition, offset, record);
        match kind {
            ReaderKind::Assigned => self.totals.read += 1,
            ReaderKind::Member { group } => {
                self.totals.read_in_groups += 1;
                if let Ok(at) = usize::try_from(offset) {
                    self.group_partition(group, partition)?.read.set(at);
                }
            }
            ReaderKind::Final => {
                self.totals.in_the_log += 1;
                if let Ok(at) = usize::try_from(offset) {
                    self.partition(partition)?.confirmed.set(at);
                }
            }
        }
        Ok(())
    }

    /// No log of this run can reach this offset.
    fn offset_max(&self) -> u64 {
        self.totals.sent.saturating_add(u64::from(RUN_MAX)).saturating_mul(2)
    }

    pub(crate) fn partition(&mut self, partition: u32) -> Result<&mut Partition, MalformedHistory> {
        self.partitions
            .get_mut(partition as usize)
            .ok_or(unknown("partition", partition))
    }

    pub(crate) fn reader(&mut self, reader: u16) -> Result<&mut Reader, MalformedHistory> {
        self.readers
            .get_mut(usize::from(reader))
            .ok_or(unknown("reader", reader))
    }

    pub(crate) fn position(&mut self, reader: u16, partition: u32) -> Option<&mut Position> {
        self.readers
            .get_mut(usize::from(reader))?
            .positions
            .get_mut(partition as usize)
    }

    pub(crate) fn group_partition(
        &mut self,
        group: u16,
        partition: u32,
    ) -> Result<&mut GroupPartition, MalformedHistory> {
        self.group_exists(group)?;
        let of_group = self.groups.get_mut(usize::from(group));
        of_group
            .and_then(|partitions| partitions.get_mut(partition as usize))
            .ok_or(unknown("partition", partition))
    }

    fn group_exists(&self, group: u16) -> Result<(), MalformedHistory> {
        if usize::from(group) < self.groups.len() {
            return Ok(());
        }
        Err(unknown("group", group))
    }

    fn lane(&mut self, producer: u16, partition: u32) -> Result<&mut Vec<PackedAnswer>, MalformedHistory> {
        self.partition(partition)?
            .lanes
            .get_mut(usize::from(producer))
            .ok_or(unknown("producer", producer))
    }
}

pub(crate) fn unknown(what: &'static str, number: impl Into<u64>) -> MalformedHistory {
    MalformedHistory::Unknown {
        what,
        number: number.into(),
    }
}

/// Builds the error for the record at index `at` of an event's `records`.
fn malformed(records: Records, what: &'static str, at: u64) -> MalformedHistory {
    MalformedHistory::Record {
        what,
        producer: records.producer,
        partition: records.partition,
        sequence: records.sequence.saturating_add(at),
    }
}
