//! Manual replica assignments, and the initial state of new partitions.

use std::collections::BTreeSet;

use thiserror::Error;
use types::{BrokerId, PartitionIndex, TopicId, TopicIdPartition};

use crate::image::{MetadataImage, PartitionRegistration};
use crate::levels::Level;
use crate::proto::MetadataRecord;

/// Why a manual assignment is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum AssignmentError {
    /// The replica list is empty.
    #[error("the manual partition assignment includes an empty replica list")]
    Empty,
    /// The replica list names a broker twice.
    #[error("the manual partition assignment includes the broker {0} more than once")]
    Twice(BrokerId),
    /// A broker that isn't registered.
    #[error("the manual partition assignment includes broker {0}, but no such broker is registered")]
    UnknownBroker(BrokerId),
    /// All log directories of a broker are cordoned (KIP-1066).
    #[error("the manual partition assignment includes broker {0}, but all its log directories are cordoned")]
    Cordoned(BrokerId),
    /// A broker is in maintenance or drained.
    #[error(
        "the manual partition assignment includes broker {0}, which is in maintenance or drained: run `klamm cluster resume {0}` first"
    )]
    OutOfService(BrokerId),
    /// The partition has a different number of replicas than the topic's other partitions.
    #[error(
        "the manual partition assignment includes a partition with {actual} replica(s), but this is not consistent with previous partitions, which have {expected} replica(s)"
    )]
    Inconsistent {
        /// The number of replicas of the other partitions.
        expected: usize,
        /// The number of replicas in this assignment.
        actual: usize,
    },
    /// No replica can lead.
    #[error("all brokers specified in the manual partition assignment are fenced or in controlled shutdown")]
    NoActiveBroker,
}

/// Checks that a replica list names only registered brokers, has no duplicates, and has the expected length.
pub(crate) fn check_replicas(
    image: &MetadataImage,
    replicas: &[BrokerId],
    expected: Option<usize>,
) -> Result<(), AssignmentError> {
    if replicas.is_empty() {
        return Err(AssignmentError::Empty);
    }
    let mut seen = BTreeSet::new();
    for replica in replicas {
        if image.broker(*replica).is_none() {
            return Err(AssignmentError::UnknownBroker(*replica));
        }
        if !seen.insert(*replica) {
            return Err(AssignmentError::Twice(*replica));
        }
    }
    match expected {
        Some(expected) if expected != replicas.len() => Err(AssignmentError::Inconsistent {
            expected,
            actual: replicas.len(),
        }),
        _ => Ok(()),
    }
}

/// Checks that the brokers accept new replicas.
pub(crate) fn check_accepted(image: &MetadataImage, added: &[BrokerId]) -> Result<(), AssignmentError> {
    match added.iter().copied().find(|id| !image.accepts_replicas(*id)) {
        Some(id) if image.is_cordoned(id) => Err(AssignmentError::Cordoned(id)),
        Some(id) => Err(AssignmentError::OutOfService(id)),
        None => Ok(()),
    }
}

/// Builds the records for new partitions, numbered from `first`. Only active brokers start in the ISR. The first
/// reachable ISR member becomes the leader (META-10), if possible one that is not in maintenance.
pub(crate) fn partition_records(
    image: &MetadataImage,
    topic_id: TopicId,
    first: i32,
    assignments: Vec<Vec<BrokerId>>,
    grows: bool,
) -> Result<Vec<MetadataRecord>, AssignmentError> {
    let indexes = (first..).map(PartitionIndex);
    let record = |(partition, replicas): (PartitionIndex, Vec<BrokerId>)| {
        let isr: Vec<_> = replicas
            .iter()
            .copied()
            .filter(|replica| image.is_active(*replica))
            .collect();
        if isr.is_empty() {
            return Err(AssignmentError::NoActiveBroker);
        }
        let reachable = isr.iter().copied().filter(|replica| image.is_reachable(*replica));
        let reachable = reachable.min_by_key(|replica| !image.accepts_leaders(*replica));
        let mut registration = PartitionRegistration::new(replicas, isr);
        registration.leader = reachable.or(registration.leader);
        registration.grows = (grows && image.level() >= Level::COPIES).then_some(true);
        Ok(registration.to_record(TopicIdPartition { topic_id, partition }).into())
    };
    indexes.zip(assignments).map(record).collect()
}
