//! Moves partitions to other replicas, or cancels such a reassignment (KIP-455).
//!
//! New replicas are added first. The partition change that adds the last new replica to the ISR also removes the old
//! replicas. A cancellation removes the new replicas at once, so it works even if they are on dead brokers.

use std::collections::BTreeSet;

use thiserror::Error;
use types::{BrokerId, PartitionIndex, TopicIdPartition};

use crate::control::balance::pin_reassigned;
use crate::control::partitions::elect_last_known::{eligible_last, is_waiting_for_reports};
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder, difference};
use crate::control::topics::assignment::{AssignmentError, check_accepted, check_replicas};
use crate::control::topics::topic_rules::{Budget, BudgetError};
use crate::control::{ControlContext, Decision};
use crate::image::{MetadataImage, PartitionRegistration, broker_ids};
use crate::policies::{PolicyCheck, PolicyViolation};
use crate::proto::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, MetadataRecord, ReassignmentItem,
    ReassignmentResult,
};

/// Why a partition isn't reassigned.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReassignmentError {
    /// No such topic or partition.
    #[error("no such partition")]
    UnknownPartition,
    /// There is no reassignment to cancel.
    #[error("no partition reassignment is in progress")]
    NotInProgress,
    /// The new replicas are invalid.
    #[error(transparent)]
    Assignment(#[from] AssignmentError),
    /// A broker would have too many replicas.
    #[error(transparent)]
    Budget(#[from] BudgetError),
    /// A policy forbids the change.
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
    /// None of the replicas that would remain is in sync.
    #[error("the change would leave the partition without a replica that is in sync or eligible to become leader")]
    NoneInSync,
    /// The partition waits for a comparison of its logs, which needs this replica.
    #[error(
        "the partition has no leader, and broker {0} may have records that the other replicas lack. \
         Start the partition's brokers first, or accept a loss with an unclean election"
    )]
    EligibleLast(BrokerId),
    /// The number of replicas would change, which the request forbids (KIP-860).
    #[error("the replication factor would change from {from} to {to}, but the request doesn't allow that")]
    OtherReplicationFactor {
        /// The current number of replicas.
        from: usize,
        /// The new number of replicas.
        to: usize,
    },
    /// The partition is named twice.
    #[error("the partition is named twice in the request")]
    Duplicate,
}

/// Handles AlterPartitionReassignments. Each partition succeeds or fails independently.
pub fn alter_partition_reassignments(
    image: &MetadataImage,
    request: &AlterPartitionReassignmentsRequest,
    context: &ControlContext<'_>,
) -> Decision<AlterPartitionReassignmentsResponse> {
    let mut records = Vec::new();
    let mut partitions = Vec::with_capacity(request.partitions.len());
    let mut seen = BTreeSet::new();
    let mut budget = Budget::default();
    let policies = PolicyCheck::new(image, context.defaults);
    for item in &request.partitions {
        let decided = if seen.insert((item.name.as_str(), item.partition)) {
            reassign(
                image,
                item,
                request.keep_replication_factor,
                &mut budget,
                &policies,
                context,
            )
        } else {
            Err(ReassignmentError::Duplicate)
        };
        let error = decided.as_ref().err();
        partitions.push(ReassignmentResult {
            name: item.name.clone(),
            partition: item.partition,
            error_code: error.map_or(0, |error| error.code().code().into()),
            error_message: error.map(ToString::to_string).unwrap_or_default(),
        });
        records.extend(decided.into_iter().flatten());
    }
    Decision {
        records,
        response: AlterPartitionReassignmentsResponse { partitions },
    }
}

fn reassign(
    image: &MetadataImage,
    item: &ReassignmentItem,
    keep_replication_factor: bool,
    budget: &mut Budget,
    policies: &PolicyCheck<'_>,
    context: &ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, ReassignmentError> {
    let topic = image.topic(&item.name).ok_or(ReassignmentError::UnknownPartition)?;
    let id = TopicIdPartition {
        topic_id: topic.id,
        partition: PartitionIndex(item.partition),
    };
    let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)
        .ok_or(ReassignmentError::UnknownPartition)?;
    let partition = builder.partition();
    let (replicas, adding, removing) = match &item.replicas {
        None if !partition.is_reassigning() => return Err(ReassignmentError::NotInProgress),
        None => {
            // The balancer's note has the order from before its move.
            let noted = image.running_move(id).map(|moved| moved.from.clone());
            let original = noted.unwrap_or_else(|| difference(&partition.replicas, &partition.adding));
            (original, Vec::new(), Vec::new())
        }
        Some(target) => {
            let target = broker_ids(&target.ids);
            check_replicas(image, &target, None)?;
            // During a reassignment, the replication factor is the number of target replicas.
            let from = difference(&partition.replicas, &partition.removing).len();
            if keep_replication_factor && target.len() != from {
                return Err(ReassignmentError::OtherReplicationFactor { from, to: target.len() });
            }
            // Replicas that an earlier reassignment is only adding needn't be kept.
            policies.admit_move(&topic.name, from.min(partition.replication_factor()), target.len())?;
            // An earlier reassignment may still be adding replicas. As in Kafka, such a replica stays until the new
            // reassignment completes if it is in the ISR. Writes may be waiting for its acknowledgement. A replica in
            // the ELR stays too, because it can be elected (KIP-966).
            let not_in_sync = difference(&partition.adding, &partition.isr);
            let not_there_yet = difference(&not_in_sync, &partition.elr);
            let present = difference(&partition.replicas, &not_there_yet);
            let adding = difference(&target, &present);
            let removing = difference(&present, &target);
            (
                target.into_iter().chain(removing.iter().copied()).collect(),
                adding,
                removing,
            )
        }
    };
    if removes_every_electable(partition, &replicas) {
        return Err(ReassignmentError::NoneInSync);
    }
    if is_waiting_for_reports(partition)
        && let Some(broker) = eligible_last(image, id)
            .into_iter()
            .find(|broker| !replicas.contains(broker))
    {
        return Err(ReassignmentError::EligibleLast(broker));
    }
    let added = difference(&replicas, &partition.replicas);
    check_accepted(image, &added)?;
    budget.take_replicas(image, &[added], context)?;
    let pin = pin_reassigned(image, id, item.replicas.as_ref().map(|target| target.ids.len()));
    let change = builder.replicas(replicas, adding, removing).assigned().build();
    Ok(pin.into_iter().chain(change).collect())
}

/// Whether `replicas` has no replica that could be elected. Candidates come from the first non-empty set of ISR, ELR
/// and last known ELR.
fn removes_every_electable(partition: &PartitionRegistration, replicas: &[BrokerId]) -> bool {
    let may_lead = [&partition.isr, &partition.elr, &partition.last_known_elr];
    let may_lead = may_lead.into_iter().find(|members| !members.is_empty());
    may_lead.is_some_and(|members| !members.iter().any(|member| replicas.contains(member)))
}
