//! The events in the history of a test run: operations of clients, and faults.

use serde::{Deserialize, Serialize};

use crate::queue::QueueEvent;
use crate::transactions::TransactionEvent;
use crate::violations::Property;

/// An event with its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Microseconds since the start of the test run.
    pub us: u64,
    /// The client operation or fault that happened at that time.
    #[serde(flatten)]
    pub event: Event,
}

/// The kind of a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReaderKind {
    /// A consumer without a group. It reads all partitions from offset 0 while the test runs.
    Assigned,
    /// A member of a group.
    Member {
        /// The group.
        group: u16,
    },
    /// The final reader. It reads all partitions after the last record was sent, and the checks treat what it reads as
    /// the log's true content.
    Final,
}

/// The outcome of an offset commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommitOutcome {
    /// The coordinator acknowledged the offset commit.
    Acked,
    /// The commit wasn't acknowledged. The offset may or may not be committed.
    NotAcked,
}

/// Consecutive records of one producer in one partition.
///
/// A record is identified by its producer, its partition and its sequence. The sequence is the number of records that
/// this producer has sent to this partition before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    /// The producer.
    pub producer: u16,
    /// The partition.
    pub partition: u32,
    /// The sequence of the first record.
    pub sequence: u64,
    /// The number of records.
    pub count: u32,
}

/// An operation of a client, or a fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// The first event, with the numbers of partitions and clients.
    Begin {
        /// The id of the test run. Every produced record contains it.
        run: u64,
        /// The number of partitions of the topic.
        partitions: u32,
        /// The number of producers.
        producers: u16,
        /// The number of groups.
        groups: u16,
        /// The kind of each consumer. Other events refer to a consumer by its index in this list.
        readers: Vec<ReaderKind>,
    },
    /// A producer is sending these records.
    Sent(Records),
    /// Records were acknowledged.
    Acked {
        /// The producer, partition and sequence range of the records.
        records: Records,
        /// The offset of the first record. `None` if the broker acknowledged a duplicate without an offset.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<u64>,
    },
    /// Records were refused. They aren't in the log.
    Refused {
        /// The producer, partition and sequence range of the records.
        records: Records,
        /// The error message that the producer got.
        error: String,
    },
    /// The producer gave up on records. They may be in the log.
    Unknown {
        /// The producer, partition and sequence range of the records.
        records: Records,
        /// The error message that the producer got.
        error: String,
    },
    /// The client library of a group's member has paused all its partitions for a rebalance.
    Rebalanced {
        /// The consumer, as an index into `readers` of the `Begin` event.
        reader: u16,
    },
    /// A member of a group was assigned a partition.
    Assigned {
        /// The consumer, as an index into `readers` of the `Begin` event.
        reader: u16,
        /// The partition.
        partition: u32,
    },
    /// A reader received records.
    Read {
        /// The consumer, as an index into `readers` of the `Begin` event.
        reader: u16,
        /// The offset of the first record.
        offset: u64,
        /// The producer, partition and sequence range of the records.
        records: Records,
    },
    /// A reader received a record that no producer of this test run has sent, or that is damaged.
    Foreign {
        /// The consumer, as an index into `readers` of the `Begin` event.
        reader: u16,
        /// The partition.
        partition: u32,
        /// The offset.
        offset: u64,
        /// Why the record isn't valid.
        why: String,
    },
    /// A broker refused a reader's position as out of range. librdkafka doesn't say for which partition.
    OutOfRange {
        /// The consumer, as an index into `readers` of the `Begin` event.
        reader: u16,
        /// The broker's error.
        error: String,
    },
    /// A member committed an offset.
    Commit {
        /// The group.
        group: u16,
        /// The partition.
        partition: u32,
        /// The offset.
        offset: u64,
        /// When the request was sent, in microseconds since the start of the test run.
        began_us: u64,
        /// Whether the commit was acknowledged.
        outcome: CommitOutcome,
    },
    /// A group's committed offset was fetched.
    Committed {
        /// The group.
        group: u16,
        /// The partition.
        partition: u32,
        /// The committed offset, or `None` if the group has none for this partition.
        offset: Option<u64>,
        /// When the request was sent, in microseconds since the start of the test run.
        asked_us: u64,
    },
    /// The log end offset of a partition after the last record was sent.
    End {
        /// The partition.
        partition: u32,
        /// The offset after the last record.
        offset: u64,
    },
    /// An operation of a transactional client.
    Transaction(TransactionEvent),
    /// An operation of the share group.
    Queue(QueueEvent),
    /// A fault was injected.
    FaultBegan {
        /// The number of the fault, from 0.
        fault: u32,
        /// A description of the injected fault and its target.
        name: String,
        /// The kinds of fault that were injected, as named on the command line. There are several if faults overlap.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        kinds: Vec<String>,
        /// The nodes that the fault hits. Histories of releases before 0.3 lack them.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        nodes: Vec<i32>,
    },
    /// A fault was undone: the process runs again, or the connection works again.
    FaultEnded {
        /// The fault's number from its `FaultBegan` event.
        fault: u32,
    },
    /// After a fault, all replicas were in sync again.
    Whole {
        /// The fault's number from its `FaultBegan` event.
        fault: u32,
    },
    /// Clients have moved to a cluster that mirrors the first one. The checks treat both clusters as one.
    Moved {
        /// The kind of clients, such as `producers`.
        clients: String,
        /// When the first of them was asked to stop, in microseconds since the start of the test run.
        began_us: u64,
    },
    /// An expected event didn't happen in time.
    Stalled {
        /// A description of the event that didn't happen.
        what: String,
    },
    /// A client with expectations of its own has seen a guarantee broken.
    Violated {
        /// The guarantee.
        property: Property,
        /// What the client has seen.
        what: String,
    },
    /// A free-form message for people who read the history, such as a client's warning. The checks ignore it.
    Note {
        /// The text of the note.
        text: String,
    },
}
