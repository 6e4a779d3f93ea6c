//! Decides whether a kept topic can come back whole, and from which logs.
//!
//! UNDO-2: an undelete returns every acknowledged record at its offset, with the configs, or refuses and says what is
//! missing. The proof for a partition is a whole log of its last ISR or ELR, or of a witness. Damaged logs of those replicas
//! are a proof together, if they can repair each other.
//!
//! All kept logs become replicas again, so nothing is copied. They were replicas of each other, and a follower
//! truncates only what it would have truncated without the deletion.

use std::collections::BTreeMap;

use serde::Serialize;
use thiserror::Error;

use crate::proto::{
    DamagedOffsets, FormerLog, KeptLog, KeptLogState, KeptTopic, OpenTransaction, Outlook, Partition, RescuedPartition,
    TierMark, TieredLog, TransactionFate,
};

/// Why a partition may not come back as it was. Each needs the operator's word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum Doubt {
    /// A replica's broker hasn't answered. It was in sync, or no in-sync log is whole.
    #[error("broker {0} is down, and may have the most complete log")]
    BrokerDown(i32),
    /// No broker that has answered has a log.
    #[error("no log is left")]
    NoLog,
    /// The same in a cluster with restore points.
    #[error(
        "no log is left on the brokers, but the bucket's restore points may have the records: see \"One topic from the bucket\" in the manual"
    )]
    OnlyInBackup,
    /// An object with tiered records is missing or cut short.
    #[error("the bucket has lost records from offset {0} on, so consumers would stop there")]
    LostPiece(i64),
    /// The bucket hasn't answered.
    #[error("the records in the bucket couldn't be checked")]
    BucketUnchecked,
    /// Only replicas outside the last ISR and ELR have a log.
    #[error("no log of an in-sync replica is left, so the last records may be missing")]
    NotInSync,
    /// See [`KeptLogState::NoNote`].
    #[error("the log has lost its note, so erased records may return, and the last ones may be missing")]
    NoNote,
    /// See [`KeptLogState::EndUnknown`].
    #[error("the log's broker shut down uncleanly, so the last records may be missing")]
    EndUnknown,
    /// The log ends earlier than at the deletion.
    #[error("the log has lost its last records")]
    Shortened,
    /// The log has damaged records.
    #[error("the log has damaged records")]
    Damaged,
    /// The topic was deleted during a restore.
    #[error("the restore from the bucket hadn't loaded the records")]
    NotRestored,
}

/// The offsets with which a partition returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Span {
    /// The log start offset.
    pub start_offset: i64,
    /// The log end offset.
    pub end_offset: i64,
    /// The log start offset after the next retention check. `None` if the broker can't read a segment's age.
    pub retained_from: Option<i64>,
}

impl Span {
    /// A partition without records.
    pub const EMPTY: Self = Self {
        start_offset: 0,
        end_offset: 0,
        retained_from: Some(0),
    };

    /// The number of offsets from `from` on that retention would remove at once.
    #[must_use]
    pub fn expiring(&self, from: i64) -> i64 {
        self.retained_from
            .map_or(0, |first| (first - from.max(self.start_offset)).max(0))
    }
}

/// A transaction that has no marker in the log with which a partition returns.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Unfinished {
    /// The partition.
    pub partition: i32,
    /// The transaction, and how it will end.
    pub transaction: OpenTransaction,
}

impl Unfinished {
    pub(crate) fn all_in(partition: i32, open: &[OpenTransaction]) -> impl Iterator<Item = Self> {
        open.iter().map(move |&transaction| Self { partition, transaction })
    }

    /// Whether it may end otherwise than its producer is told.
    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.transaction.fate() == TransactionFate::Unknown
    }
}

/// The steps of one undelete, and what speaks against it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct UndeletePlan {
    /// By partition. Empty if the topic comes back whole.
    pub doubts: Vec<(i32, Doubt)>,
    /// The partitions to claim on each broker.
    pub claims: BTreeMap<i32, Vec<i32>>,
    /// For the controller's request.
    pub partitions: Vec<RescuedPartition>,
    /// The offsets of each partition.
    pub spans: Vec<Span>,
    /// The transactions that were open at the deletion.
    pub transactions: Vec<Unfinished>,
    /// The size of the records whose checksums weren't verified, in the logs that will lead.
    pub unread_bytes: u64,
}

/// Plans an undelete. `answers` has the logs of each broker that has answered.
#[must_use]
pub fn plan_undelete(topic: &KeptTopic, answers: &BTreeMap<i32, Vec<KeptLog>>) -> UndeletePlan {
    let mut logs = BTreeMap::new();
    for (broker, answer) in answers {
        logs.extend(answer.iter().map(|log| ((log.partition, *broker), log)));
    }
    let mut plan = UndeletePlan::default();
    for partition in &topic.partitions {
        let (index, mut copies) = (partition.index, Vec::new());
        let is_whole = |broker: &i32| {
            logs.get(&(index, *broker))
                .is_some_and(|log| log.state() == KeptLogState::Whole)
        };
        let is_proven = partition.isr.iter().any(is_whole);
        for &broker in &partition.replicas {
            if let Some(log) = logs.get(&(index, broker)) {
                copies.push((broker, *log));
                plan.claims.entry(broker).or_default().push(index);
            } else if !answers.contains_key(&broker) && (!is_proven || partition.isr.contains(&broker)) {
                plan.doubts.push((index, Doubt::BrokerDown(broker)));
            }
        }
        plan.add(partition, copies);
    }
    let restoring = topic.marks.iter().filter(|mark| mark.is_restoring);
    plan.doubts
        .extend(restoring.map(|mark| (mark.index, Doubt::NotRestored)));
    plan.doubts.sort_unstable();
    plan
}

impl UndeletePlan {
    /// Adds what the bucket has of the topic.
    pub fn add_bucket(&mut self, outlook: &Outlook) {
        for (_, doubt) in &mut self.doubts {
            if outlook.has_backup && *doubt == Doubt::NoLog {
                *doubt = Doubt::OnlyInBackup;
            }
        }
        for tiered in &outlook.tiered {
            let Some(span) = usize::try_from(tiered.partition)
                .ok()
                .and_then(|at| self.spans.get_mut(at))
            else {
                continue;
            };
            // The leader uploads a lost piece again if it has the records.
            let lacks = |offset: &i64| *offset < span.start_offset || span.end_offset < tiered.end_offset;
            let lost = tiered.lost_offset.filter(lacks).map(Doubt::LostPiece);
            let doubt = lost.or(tiered.is_unchecked.then_some(Doubt::BucketUnchecked));
            self.doubts.extend(doubt.map(|doubt| (tiered.partition, doubt)));
            // Retention reaches the local records only after the last piece.
            let local = span.retained_from.filter(|_| tiered.retained_from >= tiered.end_offset);
            *span = Span {
                start_offset: tiered.start_offset,
                end_offset: span.end_offset.max(tiered.end_offset),
                retained_from: local.max(Some(tiered.retained_from)),
            };
        }
    }

    fn add(&mut self, partition: &Partition, mut copies: Vec<(i32, &KeptLog)>) {
        let former = partition.former_members.iter();
        let witnesses = Vec::from_iter(former.filter(|it| it.log() == FormerLog::Synced).map(|it| it.broker_id));
        // The ISR comes first, because the others may have missed a DeleteRecords.
        let ranks = [&partition.isr, &partition.elr, &witnesses];
        let was_current = |broker: &i32| ranks.iter().any(|members| members.contains(broker));
        let current = Vec::from_iter(copies.iter().copied().filter(|(broker, _)| was_current(broker)));
        let doubt = |&(broker, log): &(i32, &KeptLog)| match log.state() {
            KeptLogState::Whole if was_current(&broker) => None,
            KeptLogState::Damaged if was_current(&broker) && is_repairable(log, &current) => None,
            KeptLogState::Whole => Some(Doubt::NotInSync),
            KeptLogState::NoNote => Some(Doubt::NoNote),
            KeptLogState::EndUnknown => Some(Doubt::EndUnknown),
            KeptLogState::Shortened => Some(Doubt::Shortened),
            KeptLogState::Damaged => Some(Doubt::Damaged),
        };
        let last_epoch = copies.iter().map(|(_, log)| log.last_epoch).max().unwrap_or(0);
        for state in [KeptLogState::Whole, KeptLogState::Damaged] {
            for members in ranks {
                let is_proof = |copy: &(i32, &KeptLog)| {
                    members.contains(&copy.0) && copy.1.state() == state && doubt(copy).is_none()
                };
                if copies.iter().any(is_proof) {
                    copies.retain(is_proof);
                }
            }
        }
        // The controller elects the same log.
        let leader = copies
            .iter()
            .rev()
            .max_by_key(|(_, log)| (log.last_epoch, log.log_end_offset));
        self.doubts.extend(
            leader
                .map_or(Some(Doubt::NoLog), doubt)
                .map(|doubt| (partition.index, doubt)),
        );
        let open = leader.map_or(&[][..], |(_, log)| &log.open_transactions);
        self.transactions.extend(Unfinished::all_in(partition.index, open));
        self.spans.push(leader.map_or(Span::EMPTY, |(_, log)| Span {
            start_offset: log.log_start_offset,
            end_offset: log.log_end_offset,
            retained_from: log.retained_from,
        }));
        self.unread_bytes += leader.map_or(0, |(_, log)| log.unread_bytes);
        let holders = Vec::from_iter(copies.iter().map(|(broker, _)| *broker));
        let whole = current.iter().filter(|(_, log)| log.state() == KeptLogState::Whole);
        self.partitions.push(RescuedPartition {
            others: whole
                .map(|(broker, _)| *broker)
                .filter(|it| !holders.contains(it))
                .collect(),
            holders,
            last_epoch,
            ..RescuedPartition::default()
        });
    }
}

/// Whether one of the `current` logs has a good copy of each damaged part of `log`.
fn is_repairable(log: &KeptLog, current: &[(i32, &KeptLog)]) -> bool {
    let has = |other: &KeptLog, part: &DamagedOffsets| {
        let is_apart = |it: &DamagedOffsets| it.end_offset <= part.start_offset || part.end_offset <= it.start_offset;
        (other.state() == KeptLogState::Whole || !other.damaged.is_empty())
            && other.log_start_offset <= part.start_offset.max(log.log_start_offset)
            && part.end_offset <= other.log_end_offset
            && other.damaged.iter().all(is_apart)
    };
    let has_copy = |part: &DamagedOffsets| current.iter().any(|(_, other)| has(other, part));
    !log.damaged.is_empty() && log.damaged.iter().all(has_copy)
}

impl TierMark {
    /// What the mark alone says of the tiered records.
    #[must_use]
    pub fn unchecked_log(&self) -> TieredLog {
        TieredLog {
            partition: self.index,
            start_offset: self.start_offset,
            end_offset: self.tiered_end,
            retained_from: self.start_offset,
            lost_offset: None,
            is_unchecked: true,
        }
    }
}
