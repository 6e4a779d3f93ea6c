//! Creates the topics of a mirror's source, and keeps their partitions and configs equal to the source's.
//!
//! A topic that exists, and that the mirror hasn't created, is taken only at the operator's request.

use std::collections::BTreeSet;

use thiserror::Error;
use types::{TopicId, TopicName};

use super::epochs::{above, mirrored_change};
use crate::control::configs::tiered_topics;
use crate::control::topics::assignment::{AssignmentError, partition_records};
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::control::topics::create_topics::{EarlierTopics, check_name};
use crate::control::topics::placement::{PlacementError, place};
use crate::control::topics::topic_rules::{Budget, BudgetError};
use crate::control::{AlterConfigsError, ControlContext, CreateTopicError, Decision};
use crate::image::{ConfigResource, MetadataImage, TopicImage, config_record};
use crate::policies::{PolicyCheck, PolicyViolation};
use crate::proto::metadata_record::Record;
use crate::proto::{
    ChangeMirrorResponse, CopiedTopic, CopyTopics, MetadataRecord, Mirror, MirrorTopic, RefusedTopic, Topic,
};
use crate::record::{CLUSTER_METADATA_TOPIC, ReplayError, uuid_bytes, uuid_from};

/// Why a topic isn't copied.
#[derive(Debug, Error)]
enum CopyError {
    #[error("a topic of this name exists here, and isn't a copy of the source's")]
    OtherTopic,
    #[error("it belongs to mirror {0}")]
    OtherMirror(String),
    #[error("it takes writes in this cluster")]
    NotMirrored,
    #[error("it is an internal topic, or has no partitions")]
    Unfit,
    #[error("it has more partitions here than on the source")]
    MorePartitions,
    #[error(
        "keys were erased in it after it had left the source, and their later records would be erased too: \
         run `klamm erase --forget` when that erasure is finished, or delete the topic here"
    )]
    Erasure,
    #[error(transparent)]
    Name(#[from] CreateTopicError),
    #[error(transparent)]
    Config(#[from] AlterConfigsError),
    #[error(transparent)]
    Budget(#[from] BudgetError),
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
    #[error(transparent)]
    Placement(#[from] PlacementError),
    #[error(transparent)]
    Assignment(#[from] AssignmentError),
    #[error(transparent)]
    Replay(#[from] ReplayError),
}

type Records = Result<Vec<MetadataRecord>, CopyError>;

/// Each topic succeeds or fails by itself.
pub(super) fn copy_topics(
    image: &MetadataImage,
    mirror: &Mirror,
    request: &CopyTopics,
    context: &mut ControlContext<'_>,
) -> Decision<ChangeMirrorResponse> {
    let mut policies = PolicyCheck::new(image, context.defaults);
    let (mut image, mut decision) = (image.clone(), Decision::unchanged(ChangeMirrorResponse::default()));
    for copied in &request.topics {
        let decided = match image.topic(&copied.name) {
            _ if is_unfit(copied) => Err(CopyError::Unfit),
            None => create(&image, mirror, copied, context),
            Some(topic) => update(&image, mirror, (topic, copied), request.adopts, context),
        };
        let mut after = image.clone();
        let decided = decided.and_then(|records| {
            after.replay_all(&records)?;
            policies.admit_in(&after, &copied.name)?;
            Ok(records)
        });
        match decided {
            Ok(records) => {
                image = after;
                decision.records.extend(records);
            }
            Err(error) => decision.response.refused.push(RefusedTopic {
                name: copied.name.clone(),
                reason: error.to_string(),
            }),
        }
    }
    decision
}

fn is_unfit(copied: &CopiedTopic) -> bool {
    is_coordinator_topic(&copied.name) || copied.name == CLUSTER_METADATA_TOPIC || copied.source_epochs.is_empty()
}

fn create(image: &MetadataImage, mirror: &Mirror, copied: &CopiedTopic, context: &mut ControlContext<'_>) -> Records {
    check_name(image, &TopicName::new(&copied.name), &EarlierTopics::default())?;
    // A broker that was down during a deletion would take its old log for a replica of a new topic with the same id.
    let is_free = |id: &TopicId| id.0.as_u128() > 1 && image.topic_by_id(*id).is_none() && !image.was_deleted(*id);
    let of_source = uuid_from(&copied.source_topic_id).ok().map(TopicId).filter(is_free);
    let id = of_source.unwrap_or_else(|| context.new_topic_id(image));
    let topic = Topic {
        topic_id: uuid_bytes(id.0),
        name: copied.name.clone(),
    };
    let mut records = vec![topic.into(), started(id, mirror, copied, context).into()];
    records.extend(configs(image, copied, context)?);
    let factor = usize::try_from(copied.replication_factor).unwrap_or(0).max(1);
    records.extend(partitions(image, id, factor, copied, context)?);
    Ok(records)
}

fn update(
    image: &MetadataImage,
    mirror: &Mirror,
    (topic, copied): (&TopicImage, &CopiedTopic),
    adopts: bool,
    context: &mut ControlContext<'_>,
) -> Records {
    let mut ids = [&copied.source_topic_id, &copied.origin_id]
        .into_iter()
        .chain(&copied.predecessors);
    if !ids.any(|id| image.has_same_origin(topic.id, id)) {
        return Err(CopyError::OtherTopic);
    }
    let mut records = Vec::new();
    match image.mirror_topic(topic.id).filter(|state| !state.is_stopped()) {
        Some(state) if state.mirror != mirror.name => return Err(CopyError::OtherMirror(state.mirror.clone())),
        Some(state) if !state.is_running() => return Ok(records),
        Some(state) if copied.predecessors.contains(&state.source_topic_id) => {
            records = follow_successor(topic, state, copied)
        }
        Some(_) => {}
        None if !adopts => return Err(CopyError::NotMirrored),
        None if topic.partitions.len() > copied.source_epochs.len() => return Err(CopyError::MorePartitions),
        None if erases_later_records(image, topic, copied) => return Err(CopyError::Erasure),
        None => {
            records.push(
                MirrorTopic {
                    is_adopted: true,
                    diverged: BTreeSet::from_iter(copied.diverged.iter().copied())
                        .into_iter()
                        .collect(),
                    ..started(topic.id, mirror, copied, context)
                }
                .into(),
            );
            let with_epochs = topic.partitions_with_ids().zip(&copied.source_epochs);
            records.extend(with_epochs.map(|((id, partition), epoch)| mirrored_change(id, partition, *epoch).into()));
        }
    }
    records.extend(configs(image, copied, context)?);
    let factor = topic
        .partitions
        .front()
        .map_or(1, |first| first.replicas.len() - first.removing.len());
    records.extend(partitions(image, topic.id, factor, copied, context)?);
    Ok(records)
}

/// Whether a request of `klamm erase` ends in an epoch that the source hasn't reached. The source's next records would lie
/// below that end (ERASE-1).
fn erases_later_records(image: &MetadataImage, topic: &TopicImage, copied: &CopiedTopic) -> bool {
    let mut with_epochs = topic.partitions_with_ids().zip(&copied.source_epochs);
    with_epochs.any(|((id, _), epoch)| image.erasures().reach(id).is_some_and(|it| it.end.epoch.0 > *epoch))
}

/// The new leader epochs make the leaders compare their logs with the successor's. They don't jump with the source's,
/// because the leaders must see such a jump first.
fn follow_successor(topic: &TopicImage, state: &MirrorTopic, copied: &CopiedTopic) -> Vec<MetadataRecord> {
    let diverged: BTreeSet<i32> = state.diverged.iter().chain(&copied.diverged).copied().collect();
    let state = MirrorTopic {
        source_topic_id: copied.source_topic_id.clone(),
        diverged: diverged.into_iter().collect(),
        ..state.clone()
    };
    let epochs = topic
        .partitions_with_ids()
        .map(|(id, partition)| mirrored_change(id, partition, 0).into());
    std::iter::once(state.into()).chain(epochs).collect()
}

fn started(id: TopicId, mirror: &Mirror, copied: &CopiedTopic, context: &ControlContext<'_>) -> MirrorTopic {
    MirrorTopic {
        topic_id: uuid_bytes(id.0),
        mirror: mirror.name.clone(),
        source_topic_id: copied.source_topic_id.clone(),
        started_ms: context.now.0,
        ..MirrorTopic::default()
    }
}

fn configs(image: &MetadataImage, copied: &CopiedTopic, context: &ControlContext<'_>) -> Records {
    let resource = ConfigResource::Topic(TopicName::new(&copied.name));
    let (mut configs, mut records) = (image.config(&resource).clone(), Vec::new());
    for key in copied
        .removed_configs
        .iter()
        .filter(|key| configs.remove(*key).is_some())
    {
        records.push(config_record(&resource, key, None));
    }
    for entry in &copied.configs {
        if configs.insert(entry.key.clone(), entry.value.clone()).as_ref() != Some(&entry.value) {
            records.push(config_record(&resource, &entry.key, Some(&entry.value)));
        }
    }
    context.config_rules.validate(&resource, &configs)?;
    tiered_topics::check_change(image, &resource, &configs).map_err(AlterConfigsError::InvalidConfig)?;
    Ok(records)
}

/// The partitions that the topic lacks.
fn partitions(
    image: &MetadataImage,
    id: TopicId,
    factor: usize,
    copied: &CopiedTopic,
    context: &mut ControlContext<'_>,
) -> Records {
    let first = image.topic_by_id(id).map_or(0, |topic| topic.partition_count());
    let epochs = copied.source_epochs.iter().skip(first.unsigned_abs() as usize);
    if epochs.len() == 0 {
        return Ok(Vec::new());
    }
    let mut budget = Budget::default();
    budget.check_partitions(epochs.len())?;
    let spread = image.topic_by_id(id).map(|topic| topic.spread()).unwrap_or_default();
    let assignments = place(image, spread, epochs.len(), factor, &budget, context)?;
    budget.take(image, &assignments, context)?;
    let present = image.topic_by_id(id).and_then(|topic| topic.partitions.front());
    let grows = present.map_or(copied.is_default_factor, |partition| partition.grows == Some(true));
    let mut records = partition_records(image, id, first, assignments, grows)?;
    for (record, source_epoch) in records.iter_mut().zip(epochs) {
        if let Some(Record::Partition(partition)) = &mut record.record {
            (partition.mirrored, partition.leader_epoch) = (true, above(*source_epoch));
        }
    }
    Ok(records)
}
