//! The values that transaction coordinators and partition leaders exchange.

use crate::{ProducerEpoch, ProducerId};

/// One instance of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerIdAndEpoch {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch.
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

/// The protocol of a transaction. The version of each request decides it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TransactionVersion {
    /// KIP-98: the client adds partitions, and keeps its epoch.
    V1,
    /// KIP-890: leaders add their partitions, and each end of a transaction raises the epoch.
    V2,
}

impl TransactionVersion {
    /// [`Self::V2`] if the condition holds.
    #[must_use]
    pub fn v2_if(condition: bool) -> Self {
        if condition { Self::V2 } else { Self::V1 }
    }
}

/// Ends a transaction in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TransactionMarker {
    /// The producer. With [`TransactionVersion::V2`] its epoch is the raised one.
    pub producer: ProducerIdAndEpoch,
    /// False for an abort.
    pub committed: bool,
    /// The leader epoch of the coordinator's partition.
    pub coordinator_epoch: i32,
    /// The protocol by which the transaction ended.
    pub version: TransactionVersion,
}
