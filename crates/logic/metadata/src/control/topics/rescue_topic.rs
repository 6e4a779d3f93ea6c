//! Creates a topic from logs that brokers have set aside, and sets a topic aside to free its name.
//!
//! RESCUE-1: a rescued partition starts without a leader. The brokers with a log form its last known ELR, so the longest
//! log leads once all of them have opened theirs. Its leader epoch is above all epochs in the logs.
//!
//! RESCUE-4: a rescue with `--replace` takes two changes, because the replaced topic's logs compete with the others. In between,
//! the metadata keeps that topic's settings, groups keep their offsets, and no client creates the topic by using it.

use std::collections::BTreeSet;

use types::{ErrorCode, LeaderEpoch, PartitionIndex, TopicId, TopicIdPartition, TopicName};

use super::assignment::{check_replicas, partition_records};
use super::create_topics::{CreateTopicError, EarlierTopics, check_name, topic_configs};
use crate::audit::{AUDIT_TOPIC, RESCUED_TOPIC};
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::{ConfigResource, MetadataImage, PartitionRegistration, broker_ids, config_record, topic_ids};
use crate::levels::Level;
use crate::policies::{PolicyCheck, Shape};
use crate::proto::{
    Config, ConfigEntry, MetadataRecord, ProducerIds, ReplacedTopic, RescueTopicRequest, RescueTopicResponse,
    RescuedPartition, RescuedTopic, SetTopicAside, SetTopicAsideRequest, SetTopicAsideResponse, Topic,
};
use crate::record::{CLUSTER_METADATA_TOPIC, uuid_bytes, uuid_from};

/// Removes a topic from the metadata without deleting its logs. A missing topic isn't an error.
///
/// # Errors
/// The topic has tiered records. Without its marks, the sweeper would delete them.
pub(super) fn set_topic_aside(
    image: &MetadataImage,
    request: &SetTopicAsideRequest,
) -> Result<Decision<SetTopicAsideResponse>, ApiError> {
    let Some(topic) = image.topic(&request.name) else {
        return Ok(Decision::unchanged(SetTopicAsideResponse::default()));
    };
    if topic
        .partitions
        .iter()
        .filter_map(|partition| partition.tier.as_ref())
        .any(|mark| mark.has_remote())
    {
        let message =
            "only the bucket has some of the topic's records, and they can't be set aside: give another name with --as";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    let configs = image.topic_config(&topic.name).iter().map(|(key, value)| ConfigEntry {
        key: key.clone(),
        value: Some(value.clone()),
    });
    let topic_id = uuid_bytes(topic.id.0);
    Ok(Decision {
        records: vec![SetTopicAside { topic_id }.into()],
        response: SetTopicAsideResponse {
            configs: configs.collect(),
        },
    })
}

/// Sets a topic aside for a rescue, and keeps its settings (RESCUE-4).
///
/// # Errors
/// As [`set_topic_aside`], or the upgrade isn't finished.
pub fn begin_replacement(
    image: &MetadataImage,
    request: &SetTopicAsideRequest,
) -> Result<Decision<SetTopicAsideResponse>, ApiError> {
    check_not_trail(&request.name)?;
    let mut decision = set_topic_aside(image, request)?;
    if let Some(topic) = image.topic(&request.name) {
        check_replaceable(image)?;
        let config = |entry: &ConfigEntry| Config {
            key: entry.key.clone(),
            value: entry.value.clone(),
            ..Config::default()
        };
        // The topic may have been created after an interruption, with fewer settings.
        let earlier = image
            .replaced_topic(&request.name)
            .into_iter()
            .flat_map(|it| &it.configs);
        let own = &decision.response.configs;
        let earlier = earlier.filter(|kept| own.iter().all(|entry| entry.key != kept.key));
        let replaced = ReplacedTopic {
            name: request.name.clone(),
            topic_id: uuid_bytes(topic.id.0),
            configs: earlier.cloned().chain(own.iter().map(config)).collect(),
        };
        decision.records.push(replaced.into());
    }
    Ok(decision)
}

/// Any log can be rescued, so it could stand in for the audit trail (AUDITING-5).
fn check_not_trail(name: &str) -> Result<(), ApiError> {
    if name != AUDIT_TOPIC {
        return Ok(());
    }
    let message = format!("no log may replace the audit trail: rescue it with --as {RESCUED_TOPIC}");
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Below its level, the metadata can't keep the replaced topic's settings and offsets through an interruption.
fn check_replaceable(image: &MetadataImage) -> Result<(), ApiError> {
    if image.level() >= Level::REPLACED_TOPICS {
        return Ok(());
    }
    let message = "--replace needs format level 6: run `klamm cluster upgrade finish`, or give another name with --as";
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Creates the rescued topic. A request without a topic id changes nothing, and gets an unused id. A repeated request
/// succeeds.
///
/// # Errors
/// The name, the configuration, the id or a list of replicas is invalid.
pub fn rescue_topic(
    image: &MetadataImage,
    request: &RescueTopicRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<RescueTopicResponse>, ApiError> {
    check_not_trail(&request.name)?;
    let (name, topic_id) = (TopicName::new(&request.name), request.topic_id.clone());
    let namesake = image.topic(&request.name);
    if namesake.is_some_and(|topic| uuid_bytes(topic.id.0) == topic_id) {
        return Ok(Decision::unchanged(RescueTopicResponse { topic_id }));
    }
    let mut records: Vec<MetadataRecord> = Vec::new();
    match namesake.filter(|_| request.replace) {
        Some(topic) => {
            check_replaceable(image)?;
            let topic_id = uuid_bytes(topic.id.0);
            records.push(SetTopicAside { topic_id }.into());
        }
        None if request.name == CLUSTER_METADATA_TOPIC => return Err(refusal(CreateTopicError::ClusterMetadata)),
        None => check_name(image, &name, &EarlierTopics::default()).map_err(refusal)?,
    }
    let replaced = image.replaced_topic(&request.name).into_iter();
    let inherited = replaced.flat_map(|topic| &topic.configs).map(|config| ConfigEntry {
        key: config.key.clone(),
        value: config.value.clone(),
    });
    // Of two entries with one key, the later one counts.
    let entries = Vec::from_iter(inherited.chain(request.configs.iter().cloned()));
    let configs = topic_configs(image, &name, &entries, context).map_err(refusal)?;
    // A replacement repairs an existing topic, whatever rules that breaks (POLICY-1).
    if namesake.is_none() && image.replaced_topic(&request.name).is_none() {
        let replicas = request.partitions.iter().map(|it| it.holders.len() + it.others.len());
        let shape = Shape {
            partitions: request.partitions.len(),
            replicas: replicas.min().unwrap_or(usize::MAX),
            configs: &configs,
        };
        PolicyCheck::new(image, context.defaults).admit(&request.name, shape)?;
    }
    if topic_id.is_empty() {
        let topic_id = uuid_bytes(context.new_topic_id(image).0);
        return Ok(Decision::unchanged(RescueTopicResponse { topic_id }));
    }
    let id = uuid_from(&topic_id).ok().map(TopicId);
    let id = id.filter(|id| image.topic_by_id(*id).is_none() && !image.was_deleted(*id));
    let id =
        id.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "the topic id is invalid, or was used before"))?;
    if request.partitions.is_empty() {
        return Err(refusal(CreateTopicError::InvalidPartitions));
    }
    let topic = Topic {
        topic_id: topic_id.clone(),
        name: request.name.clone(),
    };
    records.push(topic.into());
    let resource = ConfigResource::Topic(name);
    let config = |(key, value): (&String, &String)| config_record(&resource, key, Some(value));
    records.extend(configs.iter().map(config));
    for (index, partition) in (0..).zip(&request.partitions) {
        records.extend(partition_record(image, id, index, partition).map_err(refusal)?);
    }
    add_origin(image, id, request, &mut records)?;
    // A new producer with an id from the logs would inherit that producer's sequences and transactions.
    if let Some(highest) = request
        .highest_producer_id
        .filter(|id| *id >= image.next_producer_id().0)
    {
        let skipped = ProducerIds {
            broker_id: -1,
            broker_epoch: -1,
            next_producer_id: highest.saturating_add(1),
        };
        records.push(skipped.into());
    }
    Ok(Decision {
        records,
        response: RescueTopicResponse { topic_id },
    })
}

/// Adds the records that say whose logs the rescued topic has.
fn add_origin(
    image: &MetadataImage,
    id: TopicId,
    request: &RescueTopicRequest,
    records: &mut Vec<MetadataRecord>,
) -> Result<(), ApiError> {
    let invalid = |error| ApiError::new(ErrorCode::InvalidRequest, error);
    let mut former = topic_ids(&request.predecessors).map_err(invalid)?;
    // An id that the cluster doesn't know may be damaged, so its log may be that of any predecessor.
    let replaced = image.replaced_topic(&request.name);
    let origin_of = |index: usize| {
        let bytes = &request.partitions.get(index)?.origin;
        let origin = TopicId(uuid_from(bytes).ok()?);
        let is_known = image.topic_by_id(origin).is_some()
            || image.was_deleted(origin)
            || replaced.is_some_and(|it| it.topic_id == *bytes)
            || image.erasures().topics().any(|it| it == origin);
        is_known.then_some(origin)
    };
    // A topic that a request of its name doesn't cover is a later one, if the cluster still has it (ERASE-6).
    let is_accounted = |origin: TopicId, request: u64| {
        image.erasures().scope(origin, request).is_some()
            || image.topic_by_id(origin).is_some()
            || image.kept_topic(origin).is_some()
            || replaced.is_some_and(|it| it.topic_id == uuid_bytes(origin.0))
    };
    let held = request
        .partitions
        .iter()
        .enumerate()
        .filter(|(_, it)| !it.holders.is_empty());
    let origins = BTreeSet::from_iter(held.map(|(index, _)| origin_of(index)));
    let source = Some(&request.source)
        .filter(|it| !it.is_empty())
        .unwrap_or(&request.name);
    let mut missed = Vec::from_iter(image.erasures().requests_for(source).map(|it| it.id));
    missed.retain(|id| {
        origins
            .iter()
            .any(|it| it.is_none_or(|origin| !is_accounted(origin, *id)))
    });
    let erasures = image.inherited_erasures(id, &former, records, &missed, origin_of);
    records.extend(erasures);
    // A topic that goes on beside the rescued one has no successor.
    former.retain(|id| {
        image
            .topic_by_id(*id)
            .is_none_or(|topic| topic.name.as_str() == request.name)
    });
    let strangers = topic_ids(&request.strangers).map_err(invalid)?;
    let rescued = RescuedTopic {
        topic_id: uuid_bytes(id.0),
        strangers: strangers.iter().map(|id| uuid_bytes(id.0)).collect(),
    };
    records.push(rescued.into());
    records.extend(image.succession(id, &former));
    image.pass_on_mirror(id, &request.name, &former, records);
    Ok(())
}

fn partition_record(
    image: &MetadataImage,
    topic_id: TopicId,
    index: i32,
    rescued: &RescuedPartition,
) -> Result<Vec<MetadataRecord>, CreateTopicError> {
    let holders = broker_ids(&rescued.holders);
    let replicas = [holders.clone(), broker_ids(&rescued.others)].concat();
    check_replicas(image, &replicas, None)?;
    if holders.is_empty() {
        return Ok(partition_records(image, topic_id, index, vec![replicas], false)?);
    }
    let leader_epoch = LeaderEpoch(rescued.last_epoch.max(0).saturating_add(1));
    let registration = PartitionRegistration {
        last_known_elr: holders,
        leader_epoch,
        undelete_epoch: leader_epoch,
        ..PartitionRegistration::new(replicas, Vec::new())
    };
    let partition = PartitionIndex(index);
    let record = registration.to_record(TopicIdPartition { topic_id, partition });
    Ok(vec![record.into()])
}

pub(super) fn refusal(error: CreateTopicError) -> ApiError {
    ApiError::new(error.code(), error)
}
