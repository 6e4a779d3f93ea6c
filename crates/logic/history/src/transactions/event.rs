//! The operations of transactional clients.
//!
//! Each client has one transactional id, and is either a writer or a copy job. A writer sends new records. A copy job
//! copies the writers' records, and commits its offsets in the same transaction. Partition numbers refer to the
//! separate topic that transactions use.

use serde::{Deserialize, Serialize};

/// The identity of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, derive_more::Display)]
#[display("transaction {number} of client {client}")]
pub struct TransactionId {
    /// The number of the test client that runs the transaction.
    pub client: u16,
    /// The number of earlier transactions of this client, counted over all its instances.
    pub number: u32,
}

/// The identity of a record in a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, derive_more::Display)]
#[display("record {index} of {transaction} in partition {partition}")]
pub struct RecordId {
    /// The transaction.
    pub transaction: TransactionId,
    /// The number of records that the transaction sent before this one.
    pub index: u32,
    /// The partition.
    pub partition: u32,
}

/// How a client ends a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// The client commits the transaction.
    Commit,
    /// The client aborts the transaction.
    Abort,
}

/// A consumer's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Isolation {
    /// Only records of committed transactions.
    ReadCommitted,
    /// All records, including those of open and aborted transactions.
    ReadUncommitted,
}

/// An operation of a transactional client. A request is recorded before it is sent, and a response is recorded after it
/// has arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TransactionEvent {
    /// A new instance of this client got the response to InitProducerId.
    Initialized(u16),
    /// The client's newest instance began a transaction.
    Began(TransactionId),
    /// A record is being sent.
    Sent {
        /// The record.
        record: RecordId,
        /// The input record that this record copies, if the client is a copy job.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        copy_of: Option<RecordId>,
    },
    /// A record was acknowledged.
    Acked(RecordId),
    /// A copy job is adding its consumer offsets, one per partition, to a transaction that already has records.
    OffsetsSent(TransactionId, Vec<u64>),
    /// A copy job (consume, transform, produce) fetched its committed offsets between two transactions. The fields are
    /// its client number and one offset per partition, 0 if none is committed.
    OffsetsFetched(u16, Vec<u64>),
    /// The client is ending a transaction.
    Ending(TransactionId, Decision),
    /// The coordinator acknowledged the client's commit or abort.
    Ended(TransactionId),
    /// The client gave up on a transaction after this error. If the client had already requested the commit, the
    /// outcome is unknown.
    Failed(TransactionId, String),
    /// The test killed the client's current instance while this transaction was open.
    ClientKilled(TransactionId),
    /// The test is killing a node. Both lists are empty if the test couldn't determine which transactions the node
    /// coordinates and which partitions it leads.
    NodeKilled {
        /// The clients whose transaction coordinator is on the node.
        coordinates: Vec<u16>,
        /// The partitions that the node leads.
        leads: Vec<u32>,
    },
    /// A client received a record with read_committed.
    Read {
        /// The client's current transaction.
        by: TransactionId,
        /// The consumer's position before this record.
        position: u64,
        /// The offset of the record.
        offset: u64,
        /// The record.
        record: RecordId,
    },
    /// A reader received a record that is damaged or doesn't belong to this test run. The text says where the record
    /// is.
    Foreign(String),
    /// The copy job (consume, transform, produce) with this client number has reached the end of its input.
    CopiedAll(u16),
    /// The consumer that reads the log back after the test run received a record at this offset.
    ReadBack(Isolation, u64, RecordId),
    /// The consumer that reads the log back has stopped. The list has the partitions whose end it didn't reach.
    ReadBackEnded(Isolation, Vec<u32>),
}
