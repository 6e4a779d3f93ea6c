//! Ids, offsets, epochs, error codes, the checksum and the backoff that every crate uses.
//!
//! Each kind of number has a type of its own, so passing an offset in place of an epoch doesn't compile. The inner
//! values are public because the types enforce no invariants.

mod backoff;
mod check;
mod checksum;
mod clock;
mod error_code;
mod ids;
mod offsets;
pub mod shell;
mod topic;
mod transaction;

pub use backoff::Backoff;
pub use check::{Answer, Check, Unchecked};
pub use checksum::{crc32c, crc32c_append};
pub use clock::{Clock, WallTime};
pub use error_code::ErrorCode;
pub use ids::{
    BootId, BrokerEpoch, BrokerId, ClientInstanceId, ClusterId, DirectoryId, FollowId, LeaderEpoch, MetadataOffset,
    NewUuid, PartitionEpoch, ProducerEpoch, ProducerId, TopicId, random_uuid,
};
pub use offsets::{EpochEnd, FetchPosition, LogPosition, Offset, TimestampMs};
pub use topic::{PartitionIndex, TopicIdPartition, TopicName, TopicNameError, TopicPartition};
pub use transaction::{MarkerAttempt, ProducerIdAndEpoch, TransactionMarker, TransactionVersion};
pub use uuid::Uuid;
