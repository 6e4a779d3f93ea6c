//! Creates the successor of a kept topic, whose logs the brokers have claimed. Its partitions start like rescued ones
//! (RESCUE-1). The election is unclean, so the leaders end the open transactions.
//!
//! The inspected logs are its witnesses. So the first election treats a disk that is lost meanwhile like any missing disk.
//!
//! It writes no `RescuedTopic`, because the offsets of a replaced topic would then apply to the successor.

use types::{BrokerEpoch, BrokerId, ErrorCode, TopicId, TopicName};

use super::assignment::{AssignmentError, check_replicas};
use super::coordinator_topics::is_coordinator_topic;
use super::create_topics::{EarlierTopics, check_name, topic_configs};
use super::rescue_topic::{refusal, set_topic_aside};
use crate::balance::{Placer, Spread};
use crate::control::configs::tiered_topics::check_change;
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::{ConfigResource, MetadataImage, broker_ids, config_record, numbers};
use crate::levels::Level;
use crate::policies::PolicyCheck;
use crate::proto::{
    BrokerIds, ConfigEntry, FormerLog, FormerMember, KeptTopic, MetadataRecord, Partition, RescuedPartition,
    SetTopicAsideRequest, TierMark, Topic, UndeleteTopicRequest, UndeleteTopicResponse,
};
use crate::record::{CLUSTER_METADATA_TOPIC, uuid_bytes, uuid_from};
use crate::schemas::is_registrys;

/// The groups' saved offsets end with the entry. After an undelete, at least this time is left to commit them.
const OFFSETS_GRACE_MS: i64 = 3_600_000;

/// A request without partitions changes nothing. A repeated request succeeds.
pub(in crate::control) fn undelete_topic(
    image: &MetadataImage,
    request: &UndeleteTopicRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<UndeleteTopicResponse>, ApiError> {
    let kept = uuid_from(&request.topic_id)
        .ok()
        .and_then(|id| image.kept_topic(TopicId(id)));
    let kept = kept.ok_or_else(|| ApiError::new(ErrorCode::UnknownTopicId, "the deleted topic is no longer kept"))?;
    let unchanged = Decision::unchanged(UndeleteTopicResponse::default());
    match image.topic_by_id(kept.successor()) {
        Some(topic) if topic.name.as_str() == request.name => return Ok(unchanged),
        Some(topic) => return Err(invalid(format!("the topic was already undeleted as {}", topic.name))),
        None if kept.is_undeleted => return Err(invalid("the topic was already undeleted, and removed again")),
        None => {}
    }
    let is_check = request.partitions.is_empty();
    if !is_check && request.partitions.len() != kept.partitions.len() {
        return Err(invalid(format!("the topic had {} partitions", kept.partitions.len())));
    }
    check_inspected(image, request)?;
    let (name, topic_id) = (TopicName::new(&request.name), &kept.successor_id);
    let mut records = free_name(image, &name, request)?;
    records.push(
        Topic {
            topic_id: topic_id.clone(),
            name: request.name.clone(),
        }
        .into(),
    );
    records.extend(image.succession(kept.successor(), &[kept.id()]));
    let unclaimed = RescuedPartition::default();
    let replicas = returning_replicas(image, kept, context);
    for (at, (before, replicas)) in kept.partitions.iter().zip(&replicas).enumerate() {
        let partition = successor_of(
            image,
            before,
            replicas.ids.clone(),
            request.partitions.get(at).unwrap_or(&unclaimed),
        );
        let partition = partition.map_err(|error| refusal(error.into()))?;
        records.push(
            Partition {
                topic_id: topic_id.clone(),
                ..partition
            }
            .into(),
        );
    }
    let erasures = image.inherited_erasures(kept.successor(), &[kept.id()], &records, &[], |_| None);
    records.extend(erasures);
    records.extend(kept.marks.iter().map(|mark| {
        MetadataRecord::from(TierMark {
            topic_id: topic_id.clone(),
            // The restore point doesn't know the new id.
            is_restoring: false,
            ..mark.clone()
        })
    }));
    image.pass_on_mirror(kept.successor(), &request.name, &[kept.id()], &mut records);
    let mut created = image.clone();
    created.replay_all(&records).map_err(invalid)?;
    let configs = config_records(created.clone(), kept, request, context)?;
    created.replay_all(&configs).map_err(invalid)?;
    PolicyCheck::new(image, context.defaults).admit_in(&created, &request.name)?;
    records.extend(configs);
    let undeleted = KeptTopic {
        is_undeleted: true,
        deadline_ms: kept.deadline_ms.max(context.now.0.saturating_add(OFFSETS_GRACE_MS)),
        marks: Vec::new(),
        returned_ends: request.end_offsets.clone(),
        ..kept.clone()
    };
    records.push(undeleted.into());
    Ok(Decision {
        records: if is_check { Vec::new() } else { records },
        response: UndeleteTopicResponse {
            lacks_brokers: kept
                .partitions
                .iter()
                .zip(&replicas)
                .any(|(before, now)| now.ids.len() < replication_factor(before)),
            replicas,
        },
    })
}

/// A broker that has restarted may have another disk, and the successor's partitions would never learn of that.
fn check_inspected(image: &MetadataImage, request: &UndeleteTopicRequest) -> Result<(), ApiError> {
    for inspected in &request.inspected {
        let id = BrokerId(inspected.broker_id);
        if image.broker(id).map(|broker| broker.epoch) != Some(BrokerEpoch(inspected.broker_epoch)) {
            return Err(invalid(format!(
                "broker {id} has restarted since its logs were inspected"
            )));
        }
    }
    Ok(())
}

/// The replicas of each partition. Other brokers take the places of those that were removed since the deletion.
fn returning_replicas(image: &MetadataImage, kept: &KeptTopic, context: &ControlContext<'_>) -> Vec<BrokerIds> {
    let slots = image
        .brokers()
        .map(|broker| (broker.id, image.broker_slot(broker.id, &context.defaults.balance)));
    let mut placer = Placer::new(slots, |id| image.count_on(id));
    let mut spread = Spread::of(kept.partitions.iter().map(|before| broker_ids(&before.replicas)));
    let all = kept.partitions.iter().map(|before| {
        let mut replicas = broker_ids(&before.replicas);
        replicas.retain(|id| image.broker(*id).is_some());
        for position in replicas.len()..replication_factor(before) {
            placer.add_replica(&mut spread, &mut replicas, position);
        }
        BrokerIds {
            ids: numbers(&replicas),
        }
    });
    all.collect()
}

fn replication_factor(partition: &Partition) -> usize {
    partition.replicas.len().saturating_sub(partition.removing.len())
}

fn free_name(
    image: &MetadataImage,
    name: &TopicName,
    request: &UndeleteTopicRequest,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let text = name.as_str();
    // Only an earlier `_schemas` may replace the registry's. The ids of the two don't overlap (SCH-1).
    let had_name = |kept: &KeptTopic| kept.topic_id == request.topic_id && kept.name == text;
    let is_protected = is_registrys(image, text) && !image.kept_topics().any(had_name);
    if text == CLUSTER_METADATA_TOPIC || is_coordinator_topic(text) || is_protected {
        return Err(invalid(format!("{name} is the name of an internal topic")));
    }
    if image
        .topic(text)
        .is_some_and(|topic| uuid_bytes(topic.id.0) == request.replaced_id)
    {
        return Ok(set_topic_aside(image, &SetTopicAsideRequest { name: text.to_owned() })?.records);
    }
    check_name(image, name, &EarlierTopics::default()).map_err(refusal)?;
    Ok(Vec::new())
}

/// The overrides are checked like a change of the kept configuration, so they can't drop tiered records by accident.
fn config_records(
    mut created: MetadataImage,
    kept: &KeptTopic,
    request: &UndeleteTopicRequest,
    context: &ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if bugs::is_planted(bugs::Bug::UndeleteForgetsConfigs) {
        return Ok(Vec::new());
    }
    let name = TopicName::new(&request.name);
    let before = kept.configs.iter().map(|config| ConfigEntry {
        key: config.key.clone(),
        value: config.value.clone(),
    });
    let entries: Vec<ConfigEntry> = before.chain(request.configs.iter().cloned()).collect();
    let configs = topic_configs(&created, &name, &entries, context).map_err(refusal)?;
    let resource = ConfigResource::Topic(name);
    for config in &kept.configs {
        created
            .replay(&config_record(&resource, &config.key, config.value.as_deref()))
            .map_err(invalid)?;
    }
    check_change(&created, &resource, &configs).map_err(|why| ApiError::new(ErrorCode::InvalidConfig, why))?;
    Ok(configs
        .iter()
        .map(|(key, value)| config_record(&resource, key, Some(value)))
        .collect())
}

fn successor_of(
    image: &MetadataImage,
    before: &Partition,
    replicas: Vec<i32>,
    logs: &RescuedPartition,
) -> Result<Partition, AssignmentError> {
    check_replicas(image, &broker_ids(&replicas), None)?;
    if let Some(stranger) = logs.holders.iter().find(|id| !replicas.contains(id)) {
        return Err(AssignmentError::UnknownBroker(BrokerId(*stranger)));
    }
    // Without a log, the partition starts empty or from the bucket, and waits for no broker that is down.
    let is_candidate =
        |id: &i32| logs.holders.contains(id) || (logs.holders.is_empty() && image.is_active(BrokerId(*id)));
    let candidates: Vec<i32> = replicas.iter().copied().filter(is_candidate).collect();
    let leader_epoch = before.leader_epoch.max(logs.last_epoch).saturating_add(1);
    // A reassignment goes on, unless one of its brokers is gone.
    let moving = |ids: &[i32]| {
        if replicas == before.replicas {
            ids.to_vec()
        } else {
            Vec::new()
        }
    };
    let is_witness =
        |id: &&i32| image.level() >= Level::ELECTIONS && (logs.holders.contains(id) || logs.others.contains(id));
    let witnesses = replicas.iter().filter(is_witness).map(|id| FormerMember {
        broker_id: *id,
        leader_epoch: before.leader_epoch,
        log: FormerLog::Synced.into(),
    });
    Ok(Partition {
        former_members: witnesses.collect(),
        index: before.index,
        leader: -1,
        leader_epoch,
        last_known_elr: if candidates.is_empty() {
            replicas.clone()
        } else {
            candidates
        },
        adding: moving(&before.adding),
        removing: moving(&before.removing),
        undelete_epoch: leader_epoch,
        deleted: before.deleted,
        grows: before.grows,
        stop_epoch: if before.mirrored {
            leader_epoch
        } else {
            before.stop_epoch
        },
        replicas,
        ..Partition::default()
    })
}

fn invalid(reason: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason)
}
