//! Decides whether a kept topic can come back whole, and from which logs.
//!
//! UNDO-2: an undelete returns every acknowledged record at its offset, with the configs, or refuses and says what is
//! missing. The proof for a partition is a whole log of its last ISR or ELR.
//!
//! All kept logs become replicas again, so nothing is copied. They were replicas of each other, and a follower
//! truncates only what it would have truncated without the deletion.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::proto::{KeptLog, KeptLogState, KeptTopic, Partition, RescuedPartition};

/// Why a partition may not come back as it was. Each needs the operator's word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum Doubt {
    /// A replica's broker hasn't answered.
    #[error("broker {0} is down, and may have the most complete log")]
    BrokerDown(i32),
    /// No broker that has answered has a log.
    #[error("no log is left")]
    NoLog,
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
    /// A marker for a deleted partition counts as written, so the coordinator may have forgotten the outcome.
    #[error(
        "the transaction of producer {producer_id} from offset {first_offset} is open, and may end otherwise than its producer was told"
    )]
    OpenTransaction {
        /// The transaction's producer.
        producer_id: i64,
        /// The offset of its first record.
        first_offset: i64,
    },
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
    /// The log end offset of each partition.
    pub ends: Vec<i64>,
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
        for &broker in &partition.replicas {
            if let Some(log) = logs.get(&(index, broker)) {
                copies.push((broker, *log));
                plan.claims.entry(broker).or_default().push(index);
            } else if !answers.contains_key(&broker) {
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
    fn add(&mut self, partition: &Partition, mut copies: Vec<(i32, &KeptLog)>) {
        let doubt = |&(broker, log): &(i32, &KeptLog)| match log.state() {
            KeptLogState::Whole if partition.isr.contains(&broker) || partition.elr.contains(&broker) => None,
            KeptLogState::Whole => Some(Doubt::NotInSync),
            KeptLogState::NoNote => Some(Doubt::NoNote),
            KeptLogState::EndUnknown => Some(Doubt::EndUnknown),
            KeptLogState::Shortened => Some(Doubt::Shortened),
            KeptLogState::Damaged => Some(Doubt::Damaged),
        };
        let last_epoch = copies.iter().map(|(_, log)| log.last_epoch).max().unwrap_or(0);
        // The ISR comes first, because a member of the ELR may have missed a DeleteRecords.
        for members in [&partition.isr, &partition.elr] {
            let is_proof = |copy: &(i32, &KeptLog)| members.contains(&copy.0) && doubt(copy).is_none();
            if copies.iter().any(is_proof) {
                copies.retain(is_proof);
            }
        }
        // The controller elects the same log.
        let leader = copies
            .iter()
            .rev()
            .max_by_key(|(_, log)| (log.last_epoch, log.log_end_offset));
        let open = leader.iter().flat_map(|(_, log)| &log.open_transactions);
        let open = open.map(|open| Doubt::OpenTransaction {
            producer_id: open.producer_id,
            first_offset: open.first_offset,
        });
        let doubts = open.chain(leader.map_or(Some(Doubt::NoLog), doubt));
        self.doubts.extend(doubts.map(|doubt| (partition.index, doubt)));
        self.ends.push(leader.map_or(0, |(_, log)| log.log_end_offset));
        self.partitions.push(RescuedPartition {
            holders: copies.iter().map(|(broker, _)| *broker).collect(),
            others: Vec::new(),
            last_epoch,
        });
    }
}
