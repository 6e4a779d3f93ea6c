//! Why a record can't be replayed. Each case is a broken invariant, never an ordinary error.

use thiserror::Error;
use types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId, TopicIdPartition};

/// A record that can't be applied to the metadata image. Every committed record must apply, so this error stops the
/// node.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReplayError {
    /// A record whose `record` field isn't set. Either the record is damaged, or a newer release wrote a kind of record
    /// that this release can't decode.
    #[error("a metadata record of an unknown kind")]
    UnknownRecord,
    /// Bytes that aren't a record.
    #[error(transparent)]
    Undecodable(#[from] prost::DecodeError),
    /// An id that isn't a UUID.
    #[error("a UUID has {0} bytes instead of 16")]
    InvalidUuid(usize),
    /// A listener with an invalid port or protocol.
    #[error("listener {0} has an invalid port or security protocol")]
    InvalidListener(String),
    /// A negative broker id.
    #[error("broker id {0} is negative")]
    InvalidBrokerId(BrokerId),
    /// The record's cluster id differs from the one that the cluster already has.
    #[error("the cluster id is {present}, but the record says {record}")]
    ClusterId {
        /// The cluster id in the current metadata image.
        present: String,
        /// The cluster id in the record.
        record: String,
    },
    /// The record changes a broker that isn't registered.
    #[error("broker {0} isn't registered")]
    UnknownBroker(BrokerId),
    /// The record's broker epoch doesn't match the registered one.
    #[error("broker {id} is registered with epoch {present:?}, but the record says {record:?}")]
    BrokerEpoch {
        /// The broker.
        id: BrokerId,
        /// The broker epoch in the current metadata image.
        present: BrokerEpoch,
        /// The broker epoch in the record.
        record: BrokerEpoch,
    },
    /// A new topic with the id or name of an existing one.
    #[error("the id or the name of topic {0} is already in use")]
    TopicExists(TopicId),
    /// A record for a topic that doesn't exist.
    #[error("topic {0} doesn't exist")]
    UnknownTopic(TopicId),
    /// The record changes a partition that doesn't exist.
    #[error("partition {0} doesn't exist")]
    UnknownPartition(TopicIdPartition),
    /// A new partition whose index isn't the next one.
    #[error("partition {0} is out of order: its index must equal the topic's partition count")]
    PartitionOutOfOrder(TopicIdPartition),
    /// META-2: the record's partition epoch isn't the next one, so the record was based on a different state.
    #[error("the record's partition epoch {record} isn't the next one after the current partition epoch {present}")]
    PartitionEpoch {
        /// The partition epoch in the current metadata image.
        present: PartitionEpoch,
        /// The partition epoch in the record.
        record: PartitionEpoch,
    },
    /// META-2: the record's leader epoch is wrong. It must rise by one if the record sets the leader, and otherwise
    /// stay the same.
    #[error("the record's leader epoch {record} doesn't follow from the current leader epoch {present}")]
    LeaderEpoch {
        /// The leader epoch in the current metadata image.
        present: LeaderEpoch,
        /// The leader epoch in the record.
        record: LeaderEpoch,
    },
    /// A leader that isn't a replica.
    #[error("leader {0} isn't a replica")]
    LeaderIsNoReplica(BrokerId),
    /// A configuration for an unknown resource type.
    #[error("the record configures an unknown resource (type {0})")]
    UnknownResource(i32),
    /// The record would lower the next producer id.
    #[error("the record would lower the next producer id from {present} to {record}")]
    ProducerId {
        /// The next producer id in the current metadata image.
        present: i64,
        /// The next producer id in the record.
        record: i64,
    },
    /// A quota entity has no parts, or a part's type is repeated or unknown.
    #[error("the record's client quota entity is empty, or has a repeated or unknown entity type")]
    InvalidQuotaEntity,
    /// An ACL with an unknown code.
    #[error(transparent)]
    InvalidAcl(#[from] access::InvalidAcl),
    /// A SCRAM credential with an unknown mechanism.
    #[error("unknown SCRAM mechanism {0}")]
    UnknownScramMechanism(i32),
    /// A record for a mirror that doesn't exist.
    #[error("mirror {0} doesn't exist")]
    UnknownMirror(String),
    /// A feature level out of Kafka's range.
    #[error("feature level {0} is out of range")]
    InvalidFeatureLevel(i32),
    /// The record raises the cluster to a format level that only a later release supports.
    #[error(transparent)]
    Level(#[from] crate::levels::LevelMismatch),
}
