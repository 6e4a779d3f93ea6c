//! The guarantees that the cluster has violated in a test run, such as ACK-1 (no acknowledged record is lost). All
//! violations are counted, and the first few per guarantee are described.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of violations per property whose description is stored. Further violations are only counted.
const NAMED: usize = 20;

/// A guarantee that a test run checks. It is serialized as its id, such as `ACK-1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Display)]
#[display("{}", self.id())]
pub enum Property {
    /// An acknowledged record is in the log exactly once.
    #[serde(rename = "ACK-1")]
    Ack1,
    /// A record is at its acknowledged offset.
    #[serde(rename = "ACK-2")]
    Ack2,
    /// A producer's records are in order.
    #[serde(rename = "ACK-3")]
    Ack3,
    /// No reader receives a refused, damaged or unsent record.
    #[serde(rename = "ACK-4")]
    Ack4,
    /// Once a record has been read, it stays in the log at the same offset.
    #[serde(rename = "VIS-2")]
    Vis2,
    /// No reader receives a record beyond the end of the log.
    #[serde(rename = "VIS-3")]
    Vis3,
    /// A reader's offsets are consecutive.
    #[serde(rename = "VIS-4")]
    Vis4,
    /// Committed offsets never decrease.
    #[serde(rename = "GRP-1")]
    Grp1,
    /// A group has read every record below its committed offsets.
    #[serde(rename = "GRP-2")]
    Grp2,
    /// The cluster recovers from each fault.
    #[serde(rename = "LIVE-1")]
    Live1,
    /// A transaction is atomic across its partitions and its consumer offsets.
    #[serde(rename = "TXN-1")]
    Txn1,
    /// Only read_uncommitted gets records of open and aborted transactions.
    #[serde(rename = "TXN-2")]
    Txn2,
    /// A producer commits nothing after a newer instance has fenced it.
    #[serde(rename = "TXN-3")]
    Txn3,
    /// A job that consumes and produces in transactions writes each input record to its output exactly once.
    #[serde(rename = "TXN-4")]
    Txn4,
    /// The last stable offset never advances past an open transaction, and eventually reaches the log end.
    #[serde(rename = "TXN-5")]
    Txn5,
    /// All readers with read_committed get the same records, from any leader.
    #[serde(rename = "TXN-6")]
    Txn6,
    /// Transactions never read each other's records in a cycle.
    #[serde(rename = "TXN-7")]
    Txn7,
    /// A share group loses no record.
    #[serde(rename = "SHR-1")]
    Shr1,
    /// One member of a share group at a time holds a record.
    #[serde(rename = "SHR-2")]
    Shr2,
    /// A share group delivers no record beyond its limit.
    #[serde(rename = "SHR-3")]
    Shr3,
    /// An ordered queue delivers each key's records in order.
    #[serde(rename = "ORD-1")]
    Ord1,
    /// One member of an ordered queue at a time holds a key.
    #[serde(rename = "ORD-2")]
    Ord2,
}

impl Property {
    /// All properties, in the order in which a report lists them.
    pub const ALL: [Self; 22] = [
        Self::Ack1,
        Self::Ack2,
        Self::Ack3,
        Self::Ack4,
        Self::Vis2,
        Self::Vis3,
        Self::Vis4,
        Self::Grp1,
        Self::Grp2,
        Self::Live1,
        Self::Txn1,
        Self::Txn2,
        Self::Txn3,
        Self::Txn4,
        Self::Txn5,
        Self::Txn6,
        Self::Txn7,
        Self::Shr1,
        Self::Shr2,
        Self::Shr3,
        Self::Ord1,
        Self::Ord2,
    ];

    /// The property's id, such as `ACK-1`.
    pub fn id(self) -> &'static str {
        match self {
            Self::Ack1 => "ACK-1",
            Self::Ack2 => "ACK-2",
            Self::Ack3 => "ACK-3",
            Self::Ack4 => "ACK-4",
            Self::Vis2 => "VIS-2",
            Self::Vis3 => "VIS-3",
            Self::Vis4 => "VIS-4",
            Self::Grp1 => "GRP-1",
            Self::Grp2 => "GRP-2",
            Self::Live1 => "LIVE-1",
            Self::Txn1 => "TXN-1",
            Self::Txn2 => "TXN-2",
            Self::Txn3 => "TXN-3",
            Self::Txn4 => "TXN-4",
            Self::Txn5 => "TXN-5",
            Self::Txn6 => "TXN-6",
            Self::Txn7 => "TXN-7",
            Self::Shr1 => "SHR-1",
            Self::Shr2 => "SHR-2",
            Self::Shr3 => "SHR-3",
            Self::Ord1 => "ORD-1",
            Self::Ord2 => "ORD-2",
        }
    }

    /// Whether only a history with transactions can violate this property.
    pub fn needs_transactions(self) -> bool {
        (Self::Txn1..=Self::Txn7).contains(&self)
    }

    /// Whether only a history with a share group can violate this property.
    pub fn needs_share_group(self) -> bool {
        (Self::Shr1..=Self::Ord2).contains(&self)
    }

    /// The sentence that describes this guarantee in reports.
    pub fn promise(self) -> &'static str {
        match self {
            Self::Ack1 => "no acknowledged record is lost, and no record is in the log twice",
            Self::Ack2 => "every record is at the offset that was acknowledged",
            Self::Ack3 => "the records of one producer in one partition are in the order in which it sent them",
            Self::Ack4 => "no reader receives a record that was refused, damaged or never sent",
            Self::Vis2 => "a record that was read once stays the same",
            Self::Vis3 => "no reader receives a record beyond the end of the log",
            Self::Vis4 => "readers' offsets are consecutive: none is skipped, repeated or refused",
            Self::Grp1 => "committed offsets never go back",
            Self::Grp2 => "a group has read every record below its commits",
            Self::Live1 => {
                "after every fault all replicas get in sync again, records get a response, and readers reach the end"
            }
            Self::Txn1 => "a transaction is all or nothing, over its partitions and its offsets",
            Self::Txn2 => "only read_uncommitted gets records of open and aborted transactions",
            Self::Txn3 => "a producer commits nothing after a newer instance has fenced it",
            Self::Txn4 => "a copy job has each input in its output exactly once",
            Self::Txn5 => "the last stable offset passes no open transaction, and reaches the end",
            Self::Txn6 => "all readers with read_committed get the same records, from any leader",
            Self::Txn7 => "no transactions read from each other in a cycle",
            Self::Shr1 => "a share group passes a record only if it was accepted or has a dead letter",
            Self::Shr2 => "one member at a time holds a record, and a finished record isn't delivered again",
            Self::Shr3 => "delivery counts stay within the limit, and rise after each release",
            Self::Ord1 => "a record is delivered only after the earlier records of its key are finished",
            Self::Ord2 => "no second member gets a key while a lock on it runs",
        }
    }
}

/// The violations of a history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Violations {
    found: BTreeMap<Property, PropertyViolations>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct PropertyViolations {
    count: u64,
    named: Vec<String>,
}

impl Violations {
    /// Adds a violation. The description is only built if it is stored.
    pub(crate) fn add(&mut self, property: Property, text: impl FnOnce() -> String) {
        let found = self.found.entry(property).or_default();
        found.count += 1;
        if found.named.len() < NAMED {
            found.named.push(text());
        }
    }

    /// Whether there are no violations.
    pub fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// The number of violations of a property.
    pub fn count(&self, property: Property) -> u64 {
        self.found.get(&property).map_or(0, |found| found.count)
    }

    /// The descriptions of a property's first violations, at most twenty.
    pub fn named(&self, property: Property) -> &[String] {
        self.found.get(&property).map_or(&[], |found| found.named.as_slice())
    }
}

impl fmt::Display for Violations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (property, found) in &self.found {
            writeln!(f, "{property} broken {} times: {}", found.count, property.promise())?;
            for text in &found.named {
                writeln!(f, "  {text}")?;
            }
            if found.count > found.named.len() as u64 {
                writeln!(f, "  …")?;
            }
        }
        Ok(())
    }
}
