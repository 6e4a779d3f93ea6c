//! Chooses among the reported logs of a partition whose ISR and ELR have no active replica.
//!
//! A former member's log was all that was committed when it left, followed by records that may never have been committed. A crash
//! can only shorten it. So of two such logs, the one that left later is at least as good, unless it has lost its end. Then it is a
//! prefix of the better one, which their leader epochs show (KIP-101). Hence the rule:
//!
//! 1. Order the logs by the last leader epoch in which they were current, and take the first.
//! 2. Replace it by each later one that continues it.
//!
//! ```text
//! broker 1, left in epoch 3   | e1 e1 e1 |            first in the order
//! broker 2, left in epoch 2   | e1 e1 e2 e2 |         loses, although it is longer and its last batch is newer
//! broker 3, left in epoch 2   | e1 e1 e1 e1 |         wins, because it continues broker 1
//! ```
//!
//! An old copy of a volume breaks the first premise, and can look like a power cut. So a log also gives way to one whose high
//! watermark proves that it lacks a committed record. A disk from before an unclean election proves nothing, because its records
//! were given up. It shows by a current log that has a later epoch at one of its committed offsets.
//!
//! A *witness* is a replica that was eligible last, and had synced all that it acknowledged. The winner has at least the
//! witness's records, so it has all committed ones.

use std::cmp::Reverse;

use types::{BrokerId, TopicIdPartition};

use super::eligibility::Liveness;
use super::release_5_order;
use crate::image::{MetadataImage, Mirroring, PartitionRegistration};
use crate::levels::Level;
use crate::proto::{FormerLog, LogDetails, LogEndReport};

/// How many of a log's last leader epochs a report needs.
pub const REPORTED_EPOCHS: usize = 16;

/// The outcome of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Choice {
    pub(crate) leader: BrokerId,
    /// Whether a witness proves that the leader has all committed records.
    pub(crate) is_proven: bool,
    /// The replicas whose logs took part.
    pub(crate) compared: Vec<BrokerId>,
    /// A log start offset that the leader's log hasn't reached, or 0.
    pub(crate) deleted_below: i64,
}

/// A report, with what the metadata knows of its replica.
struct Candidate<'a> {
    report: &'a LogEndReport,
    broker: BrokerId,
    /// `None` if the replica hasn't been eligible since the last unclean election. Its log may then have given-up records.
    log: Option<FormerLog>,
    currency: Currency,
}

/// How current a log was before any crash. The fields are in the order of their weight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Currency {
    /// An epoch that the partition has never had comes from a damaged batch, whose CRC doesn't cover it.
    is_plausible: bool,
    was_eligible_last: bool,
    /// The last leader epoch in which the replica was eligible, or of which it has a batch.
    epoch: i32,
    /// A batch of that epoch proves that the log has all that the epoch's leader began with.
    has_batch_of_epoch: bool,
    /// Orders the replicas that left in the same epoch.
    departure: Option<Reverse<usize>>,
    last_epoch: i32,
    log_end_offset: i64,
}

/// Compares the reports of active replicas. `None` if none of them has a log.
pub(super) fn compare(image: &MetadataImage, id: TopicIdPartition, reports: &[&LogEndReport]) -> Option<Choice> {
    let partition = image.partition(id)?;
    let mut logs: Vec<Candidate<'_>> = reports
        .iter()
        .filter(|report| !is_missing(report))
        .map(|report| Candidate::of(partition, report))
        .collect();
    let compared = logs.iter().map(|log| log.broker).collect();
    if image.level() < Level::ELECTIONS || bugs::is_planted(bugs::Bug::ElectByLastBatch) {
        return Some(Choice {
            leader: release_5_order::longest(image, id, reports)?,
            is_proven: false,
            compared,
            deleted_below: 0,
        });
    }
    logs.sort_by_key(|log| Reverse(log.currency));
    let (current, outdated): (Vec<_>, Vec<_>) = logs.iter_mut().partition(|log| log.currency.was_eligible_last);
    for log in outdated {
        log.log = log.log.filter(|_| !current.iter().any(|it| it.has_overwritten(log)));
    }
    let is_witness = |log: &Candidate<'_>| {
        let is_refuted = logs.iter().any(|other| other.proves_loss_in(log));
        log.log == Some(FormerLog::Synced) && log.currency.is_plausible && !is_refuted
    };
    let has_witness = logs.iter().any(is_witness);
    let best = logs
        .iter()
        .reduce(|best, log| if log.replaces(best, has_witness) { log } else { best })?;
    let unfitness = |log: &&Candidate<'_>| {
        let fitness = Liveness::of(image).fitness(id, log.broker);
        (!fitness.is_reachable, !fitness.has_room, log.broker != best.broker)
    };
    let leader = logs.iter().filter(|log| log.is_equal_to(best)).min_by_key(unfitness)?;
    // Two leaders of a mirror may have stored different batches with the same epochs (FOL-7), and its log start can go back.
    let is_mirror = partition.mirroring != Mirroring::Never;
    let deleted = logs.iter().filter(|log| log.log.is_some()).map(Candidate::log_start);
    let is_missed = |start: &i64| *start > leader.log_start() && partition.mirroring != Mirroring::Mirrored;
    Some(Choice {
        leader: leader.broker,
        is_proven: if is_mirror { is_witness(leader) } else { has_witness },
        compared,
        deleted_below: deleted.max().filter(is_missed).unwrap_or(0),
    })
}

/// Whether the replica had a log, and hasn't found it.
pub(super) fn is_missing(report: &LogEndReport) -> bool {
    report.details.as_ref().is_some_and(|details| details.is_missing)
}

impl<'a> Candidate<'a> {
    fn of(partition: &PartitionRegistration, report: &'a LogEndReport) -> Self {
        let broker = BrokerId(report.broker_id);
        let position = partition.former_members.iter().position(|it| it.broker == broker);
        let member = position.and_then(|at| partition.former_members.get(at));
        // Those that were eligible last all had the same committed records.
        let outdated = member.filter(|member| !member.was_eligible_last());
        let epoch = outdated.map_or(report.last_epoch, |it| it.leader_epoch.0.max(report.last_epoch));
        Self {
            report,
            broker,
            log: member.map(|member| member.log),
            currency: Currency {
                is_plausible: report.last_epoch <= partition.leader_epoch.0,
                was_eligible_last: member.is_some() && outdated.is_none(),
                epoch,
                has_batch_of_epoch: epoch == report.last_epoch,
                departure: outdated.and(position).map(Reverse),
                last_epoch: report.last_epoch,
                log_end_offset: report.log_end_offset,
            },
        }
    }

    fn details(&self) -> Option<&'a LogDetails> {
        self.report.details.as_ref()
    }

    fn end(&self) -> i64 {
        self.report.log_end_offset
    }

    fn high_watermark(&self) -> i64 {
        self.details().map_or(0, |details| details.high_watermark)
    }

    fn log_start(&self) -> i64 {
        self.details().map_or(0, |details| details.log_start_offset)
    }

    /// The leader epoch of the record before `end`. `None` if it is deleted, or older than the reported epochs.
    fn epoch_before(&self, end: i64) -> Option<i32> {
        let epochs = self.details().filter(|_| end <= self.end())?.epochs.iter();
        epochs.rev().find(|it| it.start_offset < end).map(|it| it.epoch)
    }

    /// Whether both logs have the same records below `end`. `None` if the reports don't show it.
    fn agrees_with(&self, other: &Self, end: i64) -> Option<bool> {
        if end == 0 {
            return Some(true);
        }
        Some(self.epoch_before(end)? == other.epoch_before(end)?)
    }

    fn is_equal_to(&self, other: &Self) -> bool {
        (self.report.last_epoch, self.end()) == (other.report.last_epoch, other.end())
    }

    /// Whether `other` lacks a record that is committed in this log.
    fn proves_loss_in(&self, other: &Self) -> bool {
        let committed = self.high_watermark();
        self.log.is_some() && (committed > other.end() || self.agrees_with(other, committed) == Some(false))
    }

    /// Whether a leader after all of `other`'s has written to an offset that is committed there.
    fn has_overwritten(&self, other: &Self) -> bool {
        let epoch = self.epoch_before(other.high_watermark().min(self.end()));
        self.currency.is_plausible && epoch.is_some_and(|epoch| epoch > other.report.last_epoch)
    }

    /// Whether this log is better than `best`, which comes before it in the order.
    fn replaces(&self, best: &Self, has_witness: bool) -> bool {
        // Without the epochs, the longer log either has lost records of `best`, or records that were never committed. A witness
        // rules out the former.
        let may_continue = self.currency.was_eligible_last || (self.log.is_some() && !has_witness);
        let continues = self.end() > best.end() && self.agrees_with(best, best.end()).unwrap_or(may_continue);
        self.currency.is_plausible && (continues || self.proves_loss_in(best))
    }
}
