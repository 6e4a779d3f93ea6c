//! Changes the ISR of partitions at their leader's request (KIP-497, KIP-841, KIP-903, KIP-704).
//!
//! The request must have the current partition epoch. New members must be active (neither fenced nor in controlled
//! shutdown), and registered with the broker epoch that the leader sends for them. So a replica can't join if it has
//! restarted since it caught up with the leader, because the restart may have lost records.
//!
//! ISR-4: refusing a proposed ISR member also raises the partition epoch. After the refusal, the leader advances the
//! high watermark without that member. A delayed copy of the request must then not be accepted, even if the member has
//! become eligible. Apache Kafka doesn't raise the epoch, and its leader relies on the response alone.
//!
//! A replica with a full log directory can't join while another ISR member has free disk space (META-11). The full
//! replica couldn't store the records that the leader appends.

use std::collections::BTreeSet;

use thiserror::Error;
use types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::{LeaderRecovery, MetadataImage, PartitionRegistration, numbers};
use crate::proto::{
    AlterPartitionItem, AlterPartitionRequest, AlterPartitionResponse, AlterPartitionResult, IsrMember, MetadataRecord,
};

/// Why a partition's new ISR is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AlterPartitionError {
    /// The topic doesn't exist.
    #[error("no topic with this id")]
    UnknownTopicId,
    /// The topic has no such partition.
    #[error("no such partition")]
    UnknownPartition,
    /// The request has a newer leader epoch or partition epoch than this controller's metadata. So this node is no
    /// longer the active controller.
    #[error("the request has a newer leader epoch or partition epoch than the metadata of this controller")]
    NotController,
    /// Another leader has been elected.
    #[error("leader epoch {requested} is fenced: the current leader epoch is {present}")]
    FencedLeaderEpoch {
        /// The partition's current leader epoch.
        present: LeaderEpoch,
        /// The epoch in the request.
        requested: LeaderEpoch,
    },
    /// The request's partition epoch is stale, because the partition has changed since the leader read its state.
    #[error("partition epoch {requested} is stale: the current partition epoch is {present}")]
    InvalidUpdateVersion {
        /// The current partition epoch.
        present: PartitionEpoch,
        /// The epoch in the request.
        requested: PartitionEpoch,
    },
    /// The request isn't from the leader, or the ISR is invalid.
    #[error("{0}")]
    Invalid(&'static str),
    /// A proposed member is fenced, shutting down or unregistered, has restarted, or has a full log directory.
    #[error("broker {0} isn't eligible for the ISR")]
    IneligibleReplica(BrokerId),
    /// The ISR change was accepted, but it also moved the leadership to another replica.
    #[error("another leader was elected")]
    NewLeaderElected,
}

/// Handles AlterPartition. Each partition gets its own result, which includes the partition's state after the change.
///
/// # Errors
/// The broker isn't registered with the request's broker epoch.
pub fn alter_partition(
    image: &MetadataImage,
    request: &AlterPartitionRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<AlterPartitionResponse>, BrokerEpochError> {
    let leader = BrokerId(request.broker_id);
    check_broker_epoch(image, leader, BrokerEpoch(request.broker_epoch))?;
    let mut records = Vec::new();
    let mut partitions = Vec::with_capacity(request.partitions.len());
    let mut seen = BTreeSet::new();
    for item in &request.partitions {
        let first = item
            .partition
            .as_ref()
            .is_none_or(|id| seen.insert((id.topic_id.clone(), id.index)));
        let decided = if first {
            decide(image, leader, item, context)
        } else {
            Decided {
                record: None,
                error: Some(AlterPartitionError::Invalid("the partition is named twice")),
            }
        };
        partitions.push(result(image, item, leader, &decided));
        records.extend(decided.record);
    }
    Ok(Decision {
        records,
        response: AlterPartitionResponse { partitions },
    })
}

struct Decided {
    record: Option<MetadataRecord>,
    error: Option<AlterPartitionError>,
}

fn decide(image: &MetadataImage, leader: BrokerId, item: &AlterPartitionItem, context: &ControlContext<'_>) -> Decided {
    let error = match change(image, leader, item, context) {
        Ok(record) => return Decided { record, error: None },
        Err(error) => error,
    };
    // Raise the partition epoch when a proposed ISR member is refused, so that a delayed copy of the request is
    // refused, too (ISR-4). The leader will advance the high watermark without that member, so the copy must not add it
    // later.
    let record = partition_id(item)
        .filter(|_| matches!(error, AlterPartitionError::IneligibleReplica(_)))
        .and_then(|id| {
            PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?
                .refused()
                .build()
        });
    Decided {
        record,
        error: Some(error),
    }
}

fn change(
    image: &MetadataImage,
    leader: BrokerId,
    item: &AlterPartitionItem,
    context: &ControlContext<'_>,
) -> Result<Option<MetadataRecord>, AlterPartitionError> {
    let id = partition_id(item).ok_or(AlterPartitionError::UnknownTopicId)?;
    image
        .topic_by_id(id.topic_id)
        .ok_or(AlterPartitionError::UnknownTopicId)?;
    let partition = image.partition(id).ok_or(AlterPartitionError::UnknownPartition)?;
    check_epochs(partition, leader, item)?;
    let isr: Vec<BrokerId> = item.new_isr.iter().map(|member| BrokerId(member.broker_id)).collect();
    check_isr(partition, &isr, leader, item.recovering)?;
    let ineligible = |member: &&IsrMember| {
        let broker = BrokerId(member.broker_id);
        !is_eligible(image, leader, member)
            || image.is_replica_offline(id, broker)
            || image.is_too_full_to_join(id, broker)
    };
    if let Some(member) = item.new_isr.iter().find(ineligible) {
        return Err(AlterPartitionError::IneligibleReplica(BrokerId(member.broker_id)));
    }
    let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)
        .ok_or(AlterPartitionError::UnknownPartition)?
        .isr(isr);
    Ok(if item.recovering {
        builder.build()
    } else {
        builder.recovered().build()
    })
}

fn check_epochs(
    partition: &PartitionRegistration,
    leader: BrokerId,
    item: &AlterPartitionItem,
) -> Result<(), AlterPartitionError> {
    let requested = LeaderEpoch(item.leader_epoch);
    let version = PartitionEpoch(item.partition_epoch);
    if requested > partition.leader_epoch || version > partition.partition_epoch {
        return Err(AlterPartitionError::NotController);
    }
    if requested < partition.leader_epoch {
        return Err(AlterPartitionError::FencedLeaderEpoch {
            present: partition.leader_epoch,
            requested,
        });
    }
    if partition.leader != Some(leader) {
        return Err(AlterPartitionError::Invalid("only the leader can change the ISR"));
    }
    if version < partition.partition_epoch {
        return Err(AlterPartitionError::InvalidUpdateVersion {
            present: partition.partition_epoch,
            requested: version,
        });
    }
    Ok(())
}

fn check_isr(
    partition: &PartitionRegistration,
    isr: &[BrokerId],
    leader: BrokerId,
    recovering: bool,
) -> Result<(), AlterPartitionError> {
    let distinct: BTreeSet<_> = isr.iter().collect();
    if distinct.len() != isr.len() || !isr.iter().all(|member| partition.replicas.contains(member)) {
        return Err(AlterPartitionError::Invalid(
            "the ISR must contain only replicas of the partition, each at most once",
        ));
    }
    if !isr.contains(&leader) {
        return Err(AlterPartitionError::Invalid("the leader must be a member of the ISR"));
    }
    if recovering && isr.len() > 1 {
        return Err(AlterPartitionError::Invalid(
            "the ISR of a recovering leader must contain only the leader",
        ));
    }
    if recovering && partition.recovery == LeaderRecovery::Recovered {
        return Err(AlterPartitionError::Invalid(
            "a recovered leader can't return to the recovering state",
        ));
    }
    Ok(())
}

/// Whether a proposed member may be in the ISR. A leader in controlled shutdown may stay in the ISR, so that it can
/// still add a successor.
fn is_eligible(image: &MetadataImage, leader: BrokerId, member: &IsrMember) -> bool {
    let id = BrokerId(member.broker_id);
    image.broker(id).is_some_and(|broker| {
        let is_leader = id == leader;
        let alive = if is_leader { !broker.fenced } else { broker.is_active() };
        let unchecked = is_leader && member.broker_epoch == BrokerEpoch::NONE.0;
        alive && (unchecked || broker.epoch == BrokerEpoch(member.broker_epoch))
    })
}

fn partition_id(item: &AlterPartitionItem) -> Option<TopicIdPartition> {
    item.partition
        .as_ref()
        .and_then(|id| TopicIdPartition::try_from(id).ok())
}

fn result(
    image: &MetadataImage,
    item: &AlterPartitionItem,
    leader: BrokerId,
    decided: &Decided,
) -> AlterPartitionResult {
    let partition = partition_id(item).and_then(|id| image.partition(id));
    let after = partition.map(|partition| crate::control::after(partition, decided.record.as_ref()));
    let deposed = decided.error.is_none() && after.as_ref().is_some_and(|after| after.leader != Some(leader));
    let new_leader = AlterPartitionError::NewLeaderElected;
    let error = decided.error.as_ref().or(deposed.then_some(&new_leader));
    AlterPartitionResult {
        partition: Some(item.partition.clone().unwrap_or_default()),
        error_code: error.map_or(0, |error| error.code().code().into()),
        error_message: error.map(ToString::to_string).unwrap_or_default(),
        leader: after
            .as_ref()
            .and_then(|after| after.leader)
            .map_or(-1, |leader| leader.0),
        leader_epoch: after.as_ref().map_or(-1, |after| after.leader_epoch.0),
        partition_epoch: after.as_ref().map_or(-1, |after| after.partition_epoch.0),
        isr: after.as_ref().map(|after| numbers(&after.isr)).unwrap_or_default(),
        recovering: after.is_some_and(|after| after.recovery == LeaderRecovery::Recovering),
    }
}
