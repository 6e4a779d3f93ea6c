//! Creates topics. This covers client requests, automatic creation at first use, and internal topics.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use types::{BrokerId, TopicName};

use crate::audit::{AUDIT_TOPIC, needs_topic};
use crate::balance::Spread;
use crate::control::balance::pin_created;
use crate::control::configs::tiered_topics;
use crate::control::topics::assignment::{AssignmentError, check_accepted, check_replicas, partition_records};
use crate::control::topics::coordinator_topics::keep_state;
use crate::control::topics::default_replicas;
use crate::control::topics::placement::{PlacementError, place};
use crate::control::topics::topic_rules::{Budget, BudgetError};
use crate::control::{ControlContext, Decision, QuotaUsedUp};
use crate::image::{ConfigMap, ConfigResource, MIN_INSYNC_REPLICAS, MetadataImage, broker_ids, config_record};
use crate::policies::{PolicyCheck, PolicyViolation, Shape};
use crate::proto::{ConfigEntry, CreateTopicItem, CreateTopicResult, CreateTopicsRequest, CreateTopicsResponse, Topic};
use crate::record::{CLUSTER_METADATA_TOPIC, uuid_bytes};
use crate::schemas;

/// Why a topic isn't created.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CreateTopicError {
    /// The name breaks Kafka's rules, or collides with the name of another topic.
    #[error("{0}")]
    InvalidName(String),
    /// A topic of that name exists.
    #[error("topic '{0}' already exists")]
    Exists(String),
    /// The topic is named twice.
    #[error("Duplicate topic name.")]
    Duplicate,
    /// The topic has the name of the metadata log, `__cluster_metadata`, which is reserved.
    #[error("Creation of internal topic {CLUSTER_METADATA_TOPIC} is prohibited.")]
    ClusterMetadata,
    /// The request has a manual assignment, but also sets the number of partitions or the replication factor.
    #[error("{0}")]
    InvalidRequest(&'static str),
    /// The request has neither a valid number of partitions nor a manual assignment.
    #[error("number of partitions was set to an invalid non-positive value")]
    InvalidPartitions,
    /// The request has neither a valid replication factor nor a manual assignment.
    #[error("replication factor was set to an invalid non-positive value")]
    InvalidReplicationFactor,
    /// An invalid manual assignment.
    #[error(transparent)]
    Assignment(#[from] AssignmentError),
    /// The indexes of a manual assignment aren't 0, 1, 2 and so on.
    #[error("partitions should be a consecutive 0-based integer sequence")]
    NotConsecutive,
    /// The replicas can't be placed, for example because too few brokers are registered.
    #[error(transparent)]
    Placement(#[from] PlacementError),
    /// Too few brokers are registered, and the request has `wait_for_replication` set.
    #[error(
        "replication factor {wanted} needs {wanted} broker(s), but the cluster has {registered} registered broker(s)"
    )]
    WaitForBrokers {
        /// The replication factor.
        wanted: usize,
        /// The number of registered brokers.
        registered: usize,
    },
    /// No broker is active yet, and the request has `wait_for_replication` set.
    #[error("no broker is active yet")]
    WaitForActiveBroker,
    /// The new partitions exceed the limit for one request, or a broker's limit on replicas.
    #[error(transparent)]
    Budget(#[from] BudgetError),
    /// A policy forbids the change.
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
    /// The client has exceeded its `controller_mutation_rate` quota.
    #[error(transparent)]
    QuotaUsedUp(#[from] QuotaUsedUp),
    /// An unknown configuration key, or an invalid value.
    #[error("{0}")]
    InvalidConfig(String),
}

/// Handles CreateTopics. Each topic succeeds or fails independently. With `validate_only`, no records are produced and
/// the response has no topic ids.
///
/// Topics that are named twice, and `__cluster_metadata`, are refused and come first in the response. A topic that is
/// named twice gets only one result.
pub fn create_topics(
    image: &MetadataImage,
    request: &CreateTopicsRequest,
    context: &mut ControlContext<'_>,
) -> Decision<CreateTopicsResponse> {
    let mut named: BTreeMap<&str, usize> = BTreeMap::new();
    for item in &request.topics {
        *named.entry(&item.name).or_default() += 1;
    }
    let refusal = |item: &CreateTopicItem| match named.get(item.name.as_str()) {
        Some(1) if item.name == CLUSTER_METADATA_TOPIC => Some(CreateTopicError::ClusterMetadata),
        Some(1) => None,
        _ => Some(CreateTopicError::Duplicate),
    };
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut refused = BTreeSet::new();
    for item in &request.topics {
        if let Some(error) = refusal(item)
            && refused.insert(item.name.as_str())
        {
            topics.push(failed(item, &error));
        }
    }
    let acceptable = request
        .topics
        .iter()
        .filter(|item| !refused.contains(item.name.as_str()));
    // As in Kafka, the partition limit is checked for the whole request before any topic is created. Otherwise a
    // request above the limit would create only its first topics. A client that retries with smaller requests would
    // then find that these topics already exist.
    let requested = acceptable.clone().fold(0, |sum: usize, item| {
        sum.saturating_add(requested_partitions(item, context))
    });
    let too_many = Budget::default().check_partitions(requested).err();
    let mut records = Vec::new();
    let mut earlier = EarlierTopics::default();
    let mut policies = PolicyCheck::new(image, context.defaults);
    for item in acceptable {
        let created = match too_many {
            Some(error) => Err(error.into()),
            None => create(image, item, &mut earlier, &mut policies, context),
        };
        topics.push(match created {
            Ok(created) => {
                let mut result = created.response;
                if request.validate_only {
                    result.topic_id = bytes::Bytes::new();
                } else {
                    records.extend(created.records);
                }
                result
            }
            Err(error) => failed(item, &error),
        });
    }
    Decision {
        records,
        response: CreateTopicsResponse { topics },
    }
}

fn failed(item: &CreateTopicItem, error: &CreateTopicError) -> CreateTopicResult {
    CreateTopicResult {
        name: item.name.clone(),
        error_code: error.code().code().into(),
        error_message: error.to_string(),
        partitions: -1,
        replication_factor: -1,
        ..CreateTopicResult::default()
    }
}

/// The number of partitions that `item` would create, or 0 if the requested number is invalid.
fn requested_partitions(item: &CreateTopicItem, context: &ControlContext<'_>) -> usize {
    match item.partitions {
        _ if !item.assignments.is_empty() => item.assignments.len(),
        -1 => usize::try_from(context.defaults.num_partitions).unwrap_or(0),
        count => usize::try_from(count).unwrap_or(0),
    }
}

/// The partition counts and names of the topics that this request has created so far.
#[derive(Debug, Default)]
pub(in crate::control) struct EarlierTopics {
    budget: Budget,
    /// The topics' names with each `.` replaced by `_`, to find topics whose metric names would collide.
    collision_names: BTreeSet<String>,
    names: Vec<String>,
}

fn create(
    image: &MetadataImage,
    item: &CreateTopicItem,
    earlier: &mut EarlierTopics,
    policies: &mut PolicyCheck<'_>,
    context: &mut ControlContext<'_>,
) -> Result<Decision<CreateTopicResult>, CreateTopicError> {
    let name = TopicName::new(&item.name);
    check_name(image, &name, earlier)?;
    if item.name == AUDIT_TOPIC && !(item.wait_for_replication && needs_topic(image)) {
        let reason = format!("{AUDIT_TOPIC} is the topic of the audit trail, which the cluster creates itself");
        return Err(CreateTopicError::InvalidName(reason));
    }
    let mut configs = topic_configs(image, &name, &item.configs, context)?;
    keep_state(&item.name, &ConfigMap::new(), &mut configs).map_err(CreateTopicError::InvalidConfig)?;
    let assignments = if item.assignments.is_empty() {
        automatic(image, item, earlier, context)?
    } else {
        manual(image, item, earlier)?
    };
    let replication_factor = assignments.first().map_or(0, Vec::len);
    if default_replicas::drops_min_isr(image, item, replication_factor) {
        configs.remove(MIN_INSYNC_REPLICAS);
    }
    let partitions = i32::try_from(assignments.len()).unwrap_or(i32::MAX);
    let shape = Shape {
        partitions: assignments.len(),
        replicas: replication_factor,
        configs: &configs,
    };
    policies.admit(&item.name, shape)?;
    earlier.budget.take(image, &assignments, context)?;
    context.charge(image, assignments.len())?;

    let topic_id = context.new_topic_id(image);
    let mut records = vec![
        Topic {
            topic_id: uuid_bytes(topic_id.0),
            name: item.name.clone(),
        }
        .into(),
    ];
    // The configuration records come before the partitions, so that no broker opens a log with the wrong settings.
    let resource = ConfigResource::Topic(name);
    records.extend(
        configs
            .iter()
            .map(|(key, value)| config_record(&resource, key, Some(value))),
    );
    let grows = default_replicas::is_default(image, item, context.defaults);
    records.extend(partition_records(image, topic_id, 0, assignments, grows)?);
    earlier.names.push(item.name.clone());
    if !item.assignments.is_empty() {
        records.extend(pin_created(image, topic_id, 0..partitions));
    }
    earlier.collision_names.insert(item.name.replace('.', "_"));
    let response = CreateTopicResult {
        name: item.name.clone(),
        topic_id: uuid_bytes(topic_id.0),
        partitions,
        replication_factor: i32::try_from(replication_factor).unwrap_or(i32::MAX),
        ..CreateTopicResult::default()
    };
    Ok(Decision { records, response })
}

pub(in crate::control) fn check_name(
    image: &MetadataImage,
    name: &TopicName,
    earlier: &EarlierTopics,
) -> Result<(), CreateTopicError> {
    name.validate()
        .map_err(|error| CreateTopicError::InvalidName(error.to_string()))?;
    if image.topic(name.as_str()).is_some() {
        return Err(CreateTopicError::Exists(name.as_str().to_owned()));
    }
    super::letter_case::check(image, name.as_str(), &earlier.names)?;
    let colliding = image.colliding_topic(name).map(|topic| topic.name.as_str().to_owned());
    let in_request = earlier.collision_names.get(&name.as_str().replace('.', "_")).cloned();
    match colliding.or(in_request) {
        Some(other) => Err(CreateTopicError::InvalidName(format!(
            "topic '{name}' collides with existing topic '{other}'"
        ))),
        None => Ok(()),
    }
}

pub(super) fn topic_configs(
    image: &MetadataImage,
    name: &TopicName,
    entries: &[ConfigEntry],
    context: &ControlContext<'_>,
) -> Result<ConfigMap, CreateTopicError> {
    let mut configs = ConfigMap::new();
    for entry in entries {
        let Some(value) = &entry.value else {
            let key = &entry.key;
            return Err(CreateTopicError::InvalidConfig(format!(
                "null value not supported for topic configs: {key}"
            )));
        };
        configs.insert(entry.key.clone(), value.clone());
    }
    let resource = ConfigResource::Topic(name.clone());
    context
        .config_rules
        .validate(&resource, &configs)
        .map_err(|error| CreateTopicError::InvalidConfig(error.to_string()))?;
    schemas::check_configs(image, name, &configs).map_err(CreateTopicError::InvalidConfig)?;
    tiered_topics::check_new(image, name, &configs).map_err(CreateTopicError::InvalidConfig)?;
    Ok(configs)
}

fn automatic(
    image: &MetadataImage,
    item: &CreateTopicItem,
    earlier: &EarlierTopics,
    context: &mut ControlContext<'_>,
) -> Result<Vec<Vec<BrokerId>>, CreateTopicError> {
    let partitions = requested_partitions(item, context);
    if partitions == 0 {
        return Err(CreateTopicError::InvalidPartitions);
    }
    let factor = default_replicas::replication_factor(image, item, context.defaults);
    let factor = factor.ok_or(CreateTopicError::InvalidReplicationFactor)?;
    earlier.budget.check_partitions(partitions)?;
    if item.wait_for_replication {
        let registered = image.brokers().count();
        if registered < factor {
            return Err(CreateTopicError::WaitForBrokers {
                wanted: factor,
                registered,
            });
        }
        if !image.brokers().any(|broker| broker.is_active()) {
            return Err(CreateTopicError::WaitForActiveBroker);
        }
    }
    Ok(place(
        image,
        Spread::default(),
        partitions,
        factor,
        &earlier.budget,
        context,
    )?)
}

fn manual(
    image: &MetadataImage,
    item: &CreateTopicItem,
    earlier: &EarlierTopics,
) -> Result<Vec<Vec<BrokerId>>, CreateTopicError> {
    if item.replication_factor != -1 {
        return Err(CreateTopicError::InvalidRequest(
            "a manual partition assignment was specified, but replication factor was not set to -1",
        ));
    }
    if item.partitions != -1 {
        return Err(CreateTopicError::InvalidRequest(
            "a manual partition assignment was specified, but numPartitions was not set to -1",
        ));
    }
    earlier.budget.check_partitions(item.assignments.len())?;
    let mut by_index = BTreeMap::new();
    let mut expected = None;
    for assignment in &item.assignments {
        let replicas = broker_ids(&assignment.replicas);
        check_replicas(image, &replicas, expected)?;
        check_accepted(image, &replicas)?;
        expected = Some(replicas.len());
        if by_index.insert(assignment.index, replicas).is_some() {
            return Err(CreateTopicError::NotConsecutive);
        }
    }
    if !(0..).zip(by_index.keys()).all(|(expected, index)| expected == *index) {
        return Err(CreateTopicError::NotConsecutive);
    }
    Ok(by_index.into_values().collect())
}
