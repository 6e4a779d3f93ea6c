//! The two steps of a restore, and which records of the snapshot each one takes.

use sasl::scram::ScramMechanism;
use types::{ErrorCode, MetadataOffset};

use super::topics::restored_topics;
use crate::control::adopt_cluster::{former_defaults, founding_marks};
use crate::control::events::restored_trail;
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::levels::Level;
use crate::proto::metadata_record::Record;
use crate::proto::{
    BucketState, ClusterIdentity, ClusterLevel, ConfigResourceType, DeletedTopic, MetadataRecord, MirrorState,
    ProducerIds, Restore, RestoreRequest, RestoreResponse,
};

/// More elections of one partition, and more producer ids, than a cluster uses after a point (RESTORE-2).
const LEADER_EPOCH_GAP: i32 = 1_000;
const PRODUCER_ID_GAP: i64 = 1 << 32;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    BeforeBrokers,
    Topics,
}

/// Takes one step of a restore. A step that is complete, or that isn't due, changes nothing.
pub(in crate::control) fn restore(
    image: &MetadataImage,
    request: &RestoreRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<RestoreResponse>, ApiError> {
    let lost = MetadataImage::from_snapshot(MetadataOffset(0), request.snapshot.iter().cloned()).map_err(invalid)?;
    if let Some(begun) = image.restore().filter(|begun| begun.point != request.point) {
        return Err(invalid(format!("the restore has begun with {}", begun.point)));
    }
    let records = if image.cluster_id().is_none() {
        before_brokers(image, &lost, request, context)?
    } else if request.places_topics && image.is_restore_unfinished() {
        with_brokers(image, &lost, request)?
    } else {
        Vec::new()
    };
    Ok(Decision {
        records,
        response: RestoreResponse {},
    })
}

fn before_brokers(
    image: &MetadataImage,
    lost: &MetadataImage,
    request: &RestoreRequest,
    context: &mut ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let cluster_id = lost
        .cluster_id()
        .ok_or_else(|| invalid("the snapshot has no cluster id"))?;
    let state = image
        .bucket()
        .cloned()
        .unwrap_or_else(|| new_state(lost, request, context));
    let first_producer_id = state.restore.as_ref().map_or(0, |restore| restore.first_producer_id);
    let producer_ids = ProducerIds {
        broker_id: -1,
        broker_epoch: -1,
        next_producer_id: first_producer_id.max(image.next_producer_id().0),
    };
    let level = ClusterLevel {
        level: lost.level().max(Level::OLDEST).0,
    };
    let mut records = vec![level.into(), state.into(), producer_ids.into()];
    records.extend(copied(lost, Step::BeforeBrokers));
    records.extend(former_defaults(lost, context.defaults));
    records.extend(founding_marks());
    records.extend(restored_trail(lost, &request.point, context.now));
    let missing_users = request.first_users.iter().filter(|user| {
        let mechanism = ScramMechanism::from_code(user.mechanism);
        mechanism.is_some_and(|mechanism| lost.scram_credential(&user.name, mechanism).is_none())
    });
    records.extend(missing_users.cloned().map(Into::into));
    // The cluster id comes last, because it lets brokers register (RESTORE-1).
    let cluster_id = cluster_id.0.clone();
    records.push(ClusterIdentity { cluster_id }.into());
    Ok(records)
}

fn new_state(lost: &MetadataImage, request: &RestoreRequest, context: &mut ControlContext<'_>) -> BucketState {
    let parent = lost.bucket().cloned().unwrap_or_default();
    let number = request.generation_count.max(restore_number(lost).saturating_add(1));
    // The random part separates this restore from one whose cluster was lost before its first upload.
    let gap = PRODUCER_ID_GAP
        .saturating_mul(number.saturating_sub(restore_number(lost)).into())
        .saturating_add((context.random)().cast_signed().rem_euclid(PRODUCER_ID_GAP / 2));
    BucketState {
        generation: context.new_generation(),
        ancestors: parent.ancestors.into_iter().chain([parent.generation]).collect(),
        restore: Some(Restore {
            point: request.point.clone(),
            is_unfinished: true,
            first_producer_id: lost.next_producer_id().0.saturating_add(gap),
            number,
            is_incomplete: request.is_incomplete,
        }),
    }
}

fn with_brokers(
    image: &MetadataImage,
    lost: &MetadataImage,
    request: &RestoreRequest,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if image.brokers().next().is_none() {
        return Err(invalid("no broker is registered"));
    }
    let epoch_gap = LEADER_EPOCH_GAP.saturating_mul(restore_number(image).saturating_sub(restore_number(lost)));
    let mut records = restored_topics(image, lost, request, epoch_gap).map_err(invalid)?;
    records.extend(copied(lost, Step::Topics));
    records.extend(lost.restored_erasures(epoch_gap));
    let mut finished = image.bucket().cloned().unwrap_or_default();
    finished.restore.get_or_insert_default().is_unfinished = false;
    records.push(finished.into());
    Ok(records)
}

fn restore_number(image: &MetadataImage) -> i32 {
    image.restore().map_or(0, |restore| restore.number)
}

/// The records that `step` takes from the snapshot. Each can be replayed twice.
fn copied(lost: &MetadataImage, step: Step) -> impl Iterator<Item = MetadataRecord> + '_ {
    let taken = move |record: &MetadataRecord| record.record.as_ref().and_then(step_of) == Some(step);
    lost.to_records().filter(taken).map(|mut record| {
        match &mut record.record {
            // The version is a metadata offset, which the new log could reach again.
            Some(Record::Mirror(mirror)) => mirror.version = 1,
            // The topic may have been stopped after the point, and a test copy must not load the source.
            Some(Record::MirrorTopic(topic)) if topic.is_running() => topic.set_state(MirrorState::Paused),
            // Its logs were on the lost disks.
            Some(Record::KeptTopic(kept)) => {
                let topic_id = kept.topic_id.clone();
                return MetadataRecord::from(DeletedTopic { topic_id });
            }
            _ => {}
        }
        record
    })
}

fn step_of(record: &Record) -> Option<Step> {
    match record {
        Record::Config(config) => match config.resource_type() {
            ConfigResourceType::Topic => Some(Step::Topics),
            ConfigResourceType::Broker if !config.resource_name.is_empty() => None,
            _ => Some(Step::BeforeBrokers),
        },
        Record::FeatureLevel(_)
        | Record::UserDisconnection(_)
        | Record::ClientQuota(_)
        | Record::Policy(_)
        | Record::PolicyFullness(_)
        | Record::SchemaIds(_)
        | Record::UserGroups(_)
        | Record::AccessControlEntry(_)
        | Record::UserScramCredential(_)
        | Record::DelegationToken(_) => Some(Step::BeforeBrokers),
        Record::DeletedTopic(_)
        | Record::KeptTopic(_)
        | Record::RescuedTopic(_)
        | Record::TopicLineage(_)
        | Record::StoredOutcome(_)
        | Record::Mirror(_)
        | Record::MirrorTopic(_)
        | Record::MirrorAcl(_) => Some(Step::Topics),
        // The steps build these anew.
        Record::ClusterLevel(_)
        | Record::ClusterIdentity(_)
        | Record::BucketState(_)
        | Record::BalancerState(_)
        | Record::Erasure(_)
        | Record::ErasureScope(_)
        | Record::ErasureChange(_)
        | Record::ProducerIds(_)
        | Record::AuditRecord(_)
        | Record::AuditState(_)
        | Record::Topic(_)
        | Record::Partition(_)
        | Record::TierMark(_) => None,
        // These end with the lost cluster (RESTORE-3).
        Record::RegisterBroker(_)
        | Record::HistoryMark(_)
        | Record::AuditSource(_)
        | Record::ReplacedTopic(_)
        | Record::MoveNote(_)
        | Record::PinPartition(_)
        | Record::ClusterEvent(_) => None,
        // No snapshot has these.
        Record::UnregisterBroker(_)
        | Record::BrokerChange(_)
        | Record::PartitionChange(_)
        | Record::RemoveTopic(_)
        | Record::RemovePolicy(_)
        | Record::ForgetTopic(_)
        | Record::ForgetMoves(_)
        | Record::UnpinPartitions(_)
        | Record::SetTopicAside(_)
        | Record::RemoveAccessControlEntry(_)
        | Record::RemoveUserScramCredential(_)
        | Record::RemoveDelegationToken(_)
        | Record::RemoveMirror(_) => None,
    }
}

fn invalid(reason: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason)
}
