//! The events of a run with restores. Each record and each transaction has a serial number, which rises with time.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The offsets of one group, by partition. Each follows a record that a `read_committed` consumer gets.
pub type GroupOffsets = BTreeMap<u32, i64>;

/// An event with its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreEntry {
    /// Milliseconds since 1970, on the clock that the nodes use.
    pub ms: i64,
    /// What has happened.
    pub event: RestoreEvent,
}

/// A request is recorded before it is sent, and an answer after it has arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum RestoreEvent {
    /// A producer sends a record.
    Sent {
        /// The record.
        serial: u64,
        /// Its producer.
        producer: u16,
        /// Its partition.
        partition: u32,
        /// Its transaction, if it has one.
        transaction: Option<u64>,
    },
    /// This record was acknowledged with this offset.
    Acked(u64, i64),
    /// A producer asks to commit this transaction, which has these offsets of this group. No other client commits
    /// offsets for that group.
    Committing(u64, u16, GroupOffsets),
    /// The commit of this transaction was acknowledged.
    Committed(u64),
    /// A member's commit of these offsets for this group was acknowledged.
    OffsetsCommitted(u16, GroupOffsets),
    /// All disks are deleted, and blank nodes start.
    Wiped {
        /// When the nodes were killed.
        killed_ms: i64,
        /// The time of the newest point in the bucket.
        point_ms: i64,
    },
    /// All replicas are in sync again.
    InSync,
    /// The content of the restored cluster, before any new record.
    Restored {
        /// By partition.
        logs: Vec<RestoredLog>,
        /// By group.
        groups: Vec<GroupOffsets>,
    },
    /// The run can't go on, for this reason.
    Stalled(String),
}

/// The offset and the serial of each record that `read_committed` gets. A damaged record has no serial.
pub type RestoredLog = Vec<(i64, Option<u64>)>;
