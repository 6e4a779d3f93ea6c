//! The values that transaction coordinators and partition leaders exchange.

use crate::{Offset, ProducerEpoch, ProducerId};

/// A producer id with its epoch. Together they identify one instance of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerIdAndEpoch {
    /// The producer id.
    pub id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
}

impl ProducerIdAndEpoch {
    /// Kafka's values for no producer.
    pub const NONE: Self = Self::new(-1, -1);

    /// Creates the pair from the plain numbers in a message.
    #[must_use]
    pub const fn new(id: i64, epoch: i16) -> Self {
        Self {
            id: ProducerId(id),
            epoch: ProducerEpoch(epoch),
        }
    }
}

/// The version of the transaction protocol. It follows from the API version of each request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TransactionVersion {
    /// KIP-98: the client adds partitions to the transaction itself, and keeps its epoch between transactions.
    V1,
    /// KIP-890: partition leaders add their partitions to the transaction. Each commit or abort raises the producer
    /// epoch.
    V2,
}

impl TransactionVersion {
    /// Returns [`Self::V2`] if the condition holds, and `V1` otherwise.
    #[must_use]
    pub fn v2_if(condition: bool) -> Self {
        if condition { Self::V2 } else { Self::V1 }
    }
}

/// The commit or abort marker that the coordinator sends to end a transaction in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TransactionMarker {
    /// The producer's id and epoch. With [`TransactionVersion::V2`], the epoch has already been bumped by this commit
    /// or abort.
    pub producer: ProducerIdAndEpoch,
    /// True for a commit, false for an abort.
    pub committed: bool,
    /// The leader epoch of the coordinator's `__transaction_state` partition.
    pub coordinator_epoch: i32,
    /// The version of the transaction protocol that ended the transaction.
    pub version: TransactionVersion,
    /// Orders the coordinator's copies of a marker. `None` if the sender doesn't number them.
    pub attempt: Option<MarkerAttempt>,
}

/// One attempt of a coordinator to send a marker. For one producer and coordinator epoch, later attempts compare greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MarkerAttempt {
    /// The offset of the transaction's PrepareCommit or PrepareAbort record.
    pub prepared_at: Offset,
    /// How often the coordinator has tried to send this marker before.
    pub retries: u32,
}
