//! The numbers of operations in a test run.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::queue::{AckOutcome, AckType};
use crate::violations::Property;

/// The limit for distinct error messages with their own counter. Further messages are counted as "others".
const ERRORS_MAX: usize = 100;

/// The numbers of operations in a history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    /// The number of records that were sent.
    pub sent: u64,
    /// The number of records that were acknowledged.
    pub acked: u64,
    /// The number of records that were refused.
    pub refused: u64,
    /// The number of records that the producer gave up on. They may be in the log.
    pub unknown: u64,
    /// The number of records that consumers without a group have read.
    pub read: u64,
    /// The number of records that members of groups have read.
    pub read_in_groups: u64,
    /// The number of records that were in the log when it was read back after the test run.
    pub in_the_log: u64,
    /// Offset commits that were acknowledged.
    pub commits: u64,
    /// Offset commits that weren't acknowledged.
    pub commits_not_acked: u64,
    /// How often a partition was assigned to a group member.
    pub assignments: u64,
    /// The number of records that were refused or that the producer gave up on, by error message.
    pub errors: BTreeMap<String, u64>,
    /// The totals of transactions, or `None` if the history has none. The other fields don't count the records of
    /// transactions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transactions: Option<TransactionTotals>,
    /// The totals of the share group, or `None` if the history has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<QueueTotals>,
}

/// Counts of the share group's records, and their waits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct QueueTotals {
    /// The number of deliveries.
    pub acquired: u64,
    /// How many of them had a delivery count above 1.
    pub redelivered: u64,
    /// Confirmed accepts.
    pub accepted: u64,
    /// Confirmed releases.
    pub released: u64,
    /// Confirmed rejects.
    pub rejected: u64,
    /// Acknowledgements that were refused, or whose outcome is unknown.
    pub unconfirmed: u64,
    /// The number of records in the dead-letter topic after the test run.
    pub dead_letters: u64,
    /// How often a member was killed.
    pub member_kills: u64,
    /// The longest time from the acknowledgement of a record's write to its first delivery.
    pub longest_wait_ms: u64,
    /// For each fault, the longest such wait that ended before the next fault began.
    pub wait_by_fault_ms: Vec<u64>,
    /// `None` unless the group keeps the order of each key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderTotals>,
}

/// What the checks of an ordered queue have judged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct OrderTotals {
    /// Records with an earlier record of their key (ORD-1).
    pub successors: u64,
    /// Locks that a member has let run out, and whose key went to another member afterwards (ORD-2).
    pub locks: u64,
    /// How many of these keys came from another leader then.
    pub locks_across_leaders: u64,
}

/// Counts of transactions, and of the clients and nodes that were killed during a transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct TransactionTotals {
    /// Transactions with an acknowledged commit.
    pub committed: u64,
    /// Transactions with an acknowledged abort.
    pub aborted: u64,
    /// Transactions that the client gave up on after an error.
    pub failed: u64,
    /// The number of records that a read_committed consumer found in the log after the test run.
    pub records: u64,
    /// How many of `records` were written by copy jobs (clients that consume, transform and produce).
    pub copies: u64,
    /// The number of client instances that were killed during an open transaction.
    pub client_kills: u64,
    /// Client instances that tried to commit after a newer instance had fenced them.
    pub zombies: u64,
    /// How often a node was killed while a transaction was open.
    pub node_kills: u64,
    /// How many of `node_kills` are known to have hit the coordinator of an open transaction.
    pub coordinator_kills: u64,
    /// How many of `node_kills` are known to have hit a leader with records of an open transaction.
    pub leader_kills: u64,
}

impl QueueTotals {
    pub(crate) fn counter(&mut self, ack_type: AckType, outcome: AckOutcome) -> &mut u64 {
        match (outcome, ack_type) {
            (AckOutcome::Confirmed, AckType::Accept) => &mut self.accepted,
            (AckOutcome::Confirmed, AckType::Release) => &mut self.released,
            (AckOutcome::Confirmed, AckType::Reject) => &mut self.rejected,
            (AckOutcome::Refused | AckOutcome::Unknown, _) => &mut self.unconfirmed,
        }
    }
}

impl Totals {
    /// Whether the history has anything that could violate this property.
    pub fn can_violate(&self, property: Property) -> bool {
        let order = self.queue.as_ref().and_then(|queue| queue.order).unwrap_or_default();
        (self.transactions.is_some() || !property.needs_transactions())
            && (self.queue.is_some() || !property.needs_share_group())
            && (order.successors > 0 || property != Property::Ord1)
            && (order.locks > 0 || property != Property::Ord2)
    }

    pub(crate) fn count_error(&mut self, error: &str, count: u32) {
        let known = self.errors.contains_key(error);
        let name = if known || self.errors.len() < ERRORS_MAX {
            error
        } else {
            "others"
        };
        *self.errors.entry(name.to_owned()).or_default() += u64::from(count);
    }
}
