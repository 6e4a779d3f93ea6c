//! Adds partitions to topics (KIP-195). Each topic succeeds or fails by itself.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use types::{BrokerId, PartitionIndex};

use crate::audit::AUDIT_TOPIC;
use crate::control::balance::pin_created;
use crate::control::partitions::partition_change::difference;
use crate::control::topics::assignment::{AssignmentError, check_accepted, check_replicas, partition_records};
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::control::topics::placement::{PlacementError, place};
use crate::control::topics::topic_rules::{Budget, BudgetError};
use crate::control::{ControlContext, Decision, QuotaUsedUp};
use crate::image::{MetadataImage, broker_ids};
use crate::policies::{PolicyCheck, PolicyViolation, Shape};
use crate::proto::{
    CreatePartitionsItem, CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsResult, MetadataRecord,
};
use crate::schemas::{PROTECTED, is_registrys};

/// Why a topic gets no new partitions.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CreatePartitionsError {
    /// The topic doesn't exist.
    #[error("this server does not host this topic-partition")]
    UnknownTopic,
    /// The topic is named twice.
    #[error("Duplicate topic name.")]
    Duplicate,
    /// The topic is `__consumer_offsets` or `__transaction_state`.
    #[error(
        "the partition count of {0} can't change: it decides which partition holds each group or transactional id, so \
         their offsets and transactions would no longer be found"
    )]
    CoordinatorTopic(String),
    /// The topic has the audit trail.
    #[error("{AUDIT_TOPIC} keeps one partition, so that the audit trail has one order")]
    Audit,
    /// The topic is the schema registry's.
    #[error("{}", PROTECTED)]
    Registry,
    /// The topic gets its partitions from another cluster.
    #[error("the topic is mirrored: add the partitions on the source, or run `klamm mirror stop` first")]
    Mirrored,
    /// The request has an assignment list, but the list is empty.
    #[error("Attempted to add partitions, but only 0 assignment(s) were specified.")]
    NoAssignments,
    /// The requested partition count isn't higher than the topic's current one.
    #[error("the topic currently has {present} partition(s); {wanted} would not be an increase")]
    NoIncrease {
        /// The current number of partitions.
        present: i32,
        /// The requested number of partitions.
        wanted: i32,
    },
    /// The number of assignments differs from the number of new partitions.
    #[error("attempted to add {added} additional partition(s), but {assignments} assignment(s) were specified")]
    WrongAssignments {
        /// The number of new partitions.
        added: usize,
        /// The number of assignments.
        assignments: usize,
    },
    /// A manual replica assignment is invalid.
    #[error(transparent)]
    Assignment(#[from] AssignmentError),
    /// The new replicas can't be placed, because too few brokers are registered or none is active.
    #[error(transparent)]
    Placement(#[from] PlacementError),
    /// The client has exceeded its `controller_mutation_rate` quota.
    #[error(transparent)]
    QuotaUsedUp(#[from] QuotaUsedUp),
    /// The new partitions exceed the limit for one request, or a broker's limit on replicas.
    #[error(transparent)]
    Budget(#[from] BudgetError),
    /// A policy forbids the change.
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
}

/// Handles CreatePartitions. With `validate_only`, the response is the same, but no records are produced.
///
/// The response first lists the topics that appear twice in the request or have an empty assignment list. A topic that
/// appears twice gets only one result.
pub fn create_partitions(
    image: &MetadataImage,
    request: &CreatePartitionsRequest,
    context: &mut ControlContext<'_>,
) -> Decision<CreatePartitionsResponse> {
    let mut named: BTreeMap<&str, usize> = BTreeMap::new();
    for item in &request.topics {
        *named.entry(&item.name).or_default() += 1;
    }
    let refusal = |item: &CreatePartitionsItem| match named.get(item.name.as_str()) {
        Some(1) if item.is_assigned && item.assignments.is_empty() => Some(CreatePartitionsError::NoAssignments),
        Some(1) => None,
        _ => Some(CreatePartitionsError::Duplicate),
    };
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut refused = BTreeSet::new();
    for item in &request.topics {
        if let Some(error) = refusal(item)
            && refused.insert(item.name.as_str())
        {
            topics.push(result(item, Some(&error)));
        }
    }
    let mut records = Vec::new();
    let mut budget = Budget::default();
    let mut policies = PolicyCheck::new(image, context.defaults);
    for item in &request.topics {
        if refused.contains(item.name.as_str()) {
            continue;
        }
        let decided = grow(image, item, &mut budget, &mut policies, context);
        topics.push(result(item, decided.as_ref().err()));
        records.extend(decided.into_iter().flatten());
    }
    if request.validate_only {
        records.clear();
    }
    Decision {
        records,
        response: CreatePartitionsResponse { topics },
    }
}

fn result(item: &CreatePartitionsItem, error: Option<&CreatePartitionsError>) -> CreatePartitionsResult {
    CreatePartitionsResult {
        name: item.name.clone(),
        error_code: error.map_or(0, |error| error.code().code().into()),
        error_message: error.map(ToString::to_string).unwrap_or_default(),
    }
}

fn grow(
    image: &MetadataImage,
    item: &CreatePartitionsItem,
    budget: &mut Budget,
    policies: &mut PolicyCheck<'_>,
    context: &mut ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, CreatePartitionsError> {
    let topic = image.topic(&item.name).ok_or(CreatePartitionsError::UnknownTopic)?;
    let present = topic.partition_count();
    let no_increase = CreatePartitionsError::NoIncrease {
        present,
        wanted: item.count,
    };
    let added = item
        .count
        .checked_sub(present)
        .and_then(|added| usize::try_from(added).ok());
    let added = added.filter(|added| *added > 0).ok_or(no_increase)?;
    if item.name == AUDIT_TOPIC {
        return Err(CreatePartitionsError::Audit);
    }
    if is_coordinator_topic(&item.name) {
        return Err(CreatePartitionsError::CoordinatorTopic(item.name.clone()));
    }
    if is_registrys(image, &item.name) {
        return Err(CreatePartitionsError::Registry);
    }
    if image.is_mirrored(topic.id) {
        return Err(CreatePartitionsError::Mirrored);
    }
    budget.check_partitions(added)?;
    let first = topic.partition(PartitionIndex(0));
    let factor = first.map_or(1, |partition| {
        difference(&partition.replicas, &partition.removing).len()
    });

    let assignments = if item.assignments.is_empty() {
        place(image, topic.spread(), added, factor, budget, context)?
    } else {
        manual(image, item, added, factor)?
    };
    let grows = item.assignments.is_empty() && first.is_some_and(|partition| partition.grows == Some(true));
    let mut records = partition_records(image, topic.id, present, assignments.clone(), grows)?;
    if !item.assignments.is_empty() {
        records.extend(pin_created(image, topic.id, present..item.count));
    }
    let shape = Shape {
        partitions: topic.partitions.len() + added,
        ..Shape::of(image, topic)
    };
    policies.admit(&item.name, shape)?;
    budget.take(image, &assignments, context)?;
    context.charge(image, added)?;
    Ok(records)
}

fn manual(
    image: &MetadataImage,
    item: &CreatePartitionsItem,
    added: usize,
    factor: usize,
) -> Result<Vec<Vec<BrokerId>>, CreatePartitionsError> {
    if item.assignments.len() != added {
        let assignments = item.assignments.len();
        return Err(CreatePartitionsError::WrongAssignments { added, assignments });
    }
    let assignments: Vec<Vec<BrokerId>> = item.assignments.iter().map(|list| broker_ids(&list.ids)).collect();
    for replicas in &assignments {
        check_replicas(image, replicas, Some(factor))?;
        check_accepted(image, replicas)?;
    }
    Ok(assignments)
}
