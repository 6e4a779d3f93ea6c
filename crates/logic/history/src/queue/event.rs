//! The operations of a share group's members.

use serde::{Deserialize, Serialize};

/// Consecutive records that one member has acquired with one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// The member. One that starts again keeps its number.
    pub member: u16,
    /// The partition.
    pub partition: u32,
    /// The offset of the first record.
    pub offset: u64,
    /// The number of records.
    pub count: u32,
    /// How often the leader says that the records were delivered, including this time.
    pub delivery_count: u16,
    /// A time before the request was sent, in microseconds since the start of the test run.
    pub asked_us: u64,
    /// Only an ordered queue has it. A delivery with a key has one record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Receipt>,
}

/// What the checks of the order need to know about a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The broker that has delivered the record.
    pub leader: i32,
    /// A hash of the record's key, unless that is null.
    pub key: Option<u64>,
    /// A time after the response, and before any of its records is acknowledged.
    pub got_us: u64,
}

/// What a member says about a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AckType {
    /// The record is done.
    Accept,
    /// The record shall be delivered again.
    Release,
    /// The record shall become a dead letter.
    Reject,
}

/// The outcome of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AckOutcome {
    /// The leader has confirmed it.
    Confirmed,
    /// It certainly had no effect.
    Refused,
    /// It may or may not have had an effect.
    Unknown,
}

/// An event of the share group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum QueueEvent {
    /// The group's first event. It reads the topic from offset 0, and has a dead-letter topic.
    Begin {
        /// The group's `share.delivery.count.limit`.
        delivery_limit: u16,
    },
    /// The group has `klamm.share.order=key`, with the default handover. This follows `Begin`.
    Ordered {
        /// The group's `share.record.lock.duration.ms`.
        lock_ms: u32,
    },
    /// A member got records.
    Acquired(Delivery),
    /// A member's acknowledgement has ended.
    Acknowledged(Delivery, AckType, AckOutcome),
    /// A member was killed: its connections closed while it held records.
    MemberKilled(u16),
    /// After the test run, the dead-letter topic had a letter for this record.
    DeadLetter {
        /// The record's partition.
        partition: u32,
        /// The record's offset.
        offset: u64,
    },
    /// The group's start offset after the test run. All its dead letters were read before this event.
    Passed {
        /// The partition.
        partition: u32,
        /// The start offset.
        offset: u64,
    },
}
