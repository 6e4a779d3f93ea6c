//! Registers a broker (KIP-631, KIP-966).
//!
//! When a restarted broker registers (a new incarnation), the controller also removes the broker's leaderships and
//! raises their leader epochs. This happens even if the old process was never fenced. Without new epochs, records that
//! the broker lost in the restart would seem to belong to the current leader epoch. After an unclean shutdown, the
//! broker also leaves the ISRs and ELRs, because its logs may lack acknowledged records. It stays a witness for the logs
//! that it had synced (`log_comparison`).

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use types::{BrokerEpoch, BrokerId, DirectoryId, TopicIdPartition};

use crate::control::balance::new_broker_record;
use crate::control::configs::tiered_topics;
use crate::control::partitions::min_isr_change::adopt_brokers_value;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::partitions::tier_mark::next_generation;
use crate::control::schema_ids::unknown_ids_record;
use crate::control::topics::kept_topics::unclean_records;
use crate::control::{ControlContext, Decision};
use crate::image::{BrokerRegistration, MetadataImage};
use crate::levels::{LevelMismatch, Release};
use crate::proto::{
    FormerLog, KeptTopic, MetadataRecord, ProducerIds, RegisterBroker, RegisterBrokerRequest, RegisterBrokerResponse,
};

/// Why a registration is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RegisterBrokerError {
    /// The broker's directories belong to another cluster.
    #[error("expected cluster id {expected}, but got cluster id {actual}")]
    InconsistentClusterId {
        /// This cluster's id.
        expected: String,
        /// The broker's cluster id.
        actual: String,
    },
    /// The cluster has no id yet.
    #[error("the broker can't register yet, because the controller hasn't created the cluster id")]
    NotFormed,
    /// Another running process has this broker id.
    #[error("another broker is registered with that broker id ({0}) and its session is alive")]
    Duplicate(BrokerId),
    /// The broker id is negative, the broker has no listeners, or an id or listener is malformed.
    #[error("{0}")]
    Invalid(String),
    /// The broker's release doesn't support the cluster's format level, which selects the formats that all nodes write.
    #[error(transparent)]
    Level(#[from] LevelMismatch),
    /// The broker has no bucket, and the named topic needs one.
    #[error("topic {0} keeps records in the bucket: start this broker with the cluster's klamm.bucket.url")]
    NoBucket(String),
    /// The broker has no bucket, from which it could load its replicas.
    #[error("the cluster is being restored: start this broker with the cluster's klamm.bucket.url")]
    NoBucketToRestore,
}

/// Handles a broker's registration. If the same broker process (incarnation) repeats its request, it keeps its broker
/// epoch.
///
/// # Errors
/// The broker belongs to another cluster, its registration is invalid, or another running process has its id.
pub fn register_broker(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<RegisterBrokerResponse>, RegisterBrokerError> {
    let cluster_id = image.cluster_id().ok_or(RegisterBrokerError::NotFormed)?.0.clone();
    if !request.cluster_id.is_empty() && request.cluster_id != cluster_id {
        let actual = request.cluster_id.clone();
        return Err(RegisterBrokerError::InconsistentClusterId {
            expected: cluster_id,
            actual,
        });
    }
    Release::from_features(&request.features).check(image.level())?;
    if let Some(topic) = tiered_topics::unserved_topic(image, &request.features) {
        return Err(RegisterBrokerError::NoBucket(topic.to_string()));
    }
    if image.is_restore_unfinished() && !tiered_topics::has_bucket(&request.features) {
        return Err(RegisterBrokerError::NoBucketToRestore);
    }
    let requested = requested_registration(request)?;
    let id = requested.id;
    if let Some(present) = image.broker(id)
        && present.incarnation_id == requested.incarnation_id
    {
        return Ok(register_again(present, requested, cluster_id));
    }
    if image.broker(id).is_some() && request.previous_incarnation_lives {
        return Err(RegisterBrokerError::Duplicate(id));
    }

    let unclean = unclean_partitions(image, request)?;
    // Both steps can change a partition, so the second must see the first.
    let mut records = adopt_brokers_value(image, &request.features, context.defaults);
    let mut adopted = image.clone();
    adopted
        .replay_all(&records)
        .map_err(|error| RegisterBrokerError::Invalid(error.to_string()))?;
    let superseded = superseded_logs(image, request, &requested);
    records.extend(leave_leaderships(&adopted, request, &unclean, &superseded, context));
    records.extend(unclean_records(image, id.0, |kept| {
        let is_unclean = match &unclean {
            Unclean::All => true,
            Unclean::Some(partitions) => partitions.iter().any(|it| it.topic_id == kept.id()),
        };
        is_unclean && (is_doubtful(image, request) || !has_synced(request, kept))
    }));
    // The lost metadata may have had marks. Their objects stay, because no sweeper deletes in an ancestor (promise KEEP).
    if request.has_seen_lost_metadata {
        records.extend(next_generation(image, context));
    }
    let epoch = image
        .offset()
        .0
        .saturating_add(i64::try_from(records.len()).unwrap_or(i64::MAX));
    records.push(
        BrokerRegistration {
            epoch: BrokerEpoch(epoch),
            ..requested
        }
        .to_record()
        .into(),
    );
    records.extend(new_broker_record(image, id, context.now));
    records.extend(
        request
            .has_seen_lost_metadata
            .then(|| unknown_ids_record(image, context.now)),
    );
    // A log copied from another cluster may have producer ids that this cluster hasn't allocated. Skip these ids, so
    // that no new producer inherits an old one's sequences, producer epoch and coordinator epoch.
    if let Some(highest) = request.highest_producer_id
        && highest >= image.next_producer_id().0
    {
        let skipped = ProducerIds {
            broker_id: id.0,
            broker_epoch: epoch,
            next_producer_id: highest.saturating_add(1),
        };
        records.push(skipped.into());
    }
    Ok(Decision {
        records,
        response: RegisterBrokerResponse {
            broker_epoch: epoch,
            cluster_id,
        },
    })
}

/// Handles a repeated registration of the same process, after a lost response or with new listeners. The broker epoch
/// and the fenced state don't change.
fn register_again(
    present: &BrokerRegistration,
    requested: BrokerRegistration,
    cluster_id: String,
) -> Decision<RegisterBrokerResponse> {
    let again = BrokerRegistration {
        epoch: present.epoch,
        fenced: present.fenced,
        in_controlled_shutdown: present.in_controlled_shutdown,
        offline_replicas: present.offline_replicas.clone(),
        full_replicas: present.full_replicas.clone(),
        unreachable: present.unreachable,
        ..requested
    };
    let records = if again == *present {
        Vec::new()
    } else {
        vec![again.to_record().into()]
    };
    Decision {
        records,
        response: RegisterBrokerResponse {
            broker_epoch: present.epoch.0,
            cluster_id,
        },
    }
}

fn requested_registration(request: &RegisterBrokerRequest) -> Result<BrokerRegistration, RegisterBrokerError> {
    let invalid = |error: String| RegisterBrokerError::Invalid(error);
    if request.broker_id < 0 {
        return Err(invalid(format!("broker id {} is negative", request.broker_id)));
    }
    if request.listeners.is_empty() {
        return Err(invalid("a broker needs a listener".to_owned()));
    }
    let record = RegisterBroker {
        broker_id: request.broker_id,
        broker_epoch: -1,
        incarnation_id: request.incarnation_id.clone(),
        listeners: request.listeners.clone(),
        rack: request.rack.clone(),
        directory_ids: request.directory_ids.clone(),
        fenced: true,
        in_controlled_shutdown: false,
        features: request.features.clone(),
        // A new incarnation reports its offline and full replicas again.
        offline_replicas: Vec::new(),
        full_replicas: Vec::new(),
        // A new registration starts as reachable. The controller tries to connect to the broker's addresses before it
        // unfences the broker.
        unreachable: false,
    };
    BrokerRegistration::from_record(&record).map_err(|error| invalid(error.to_string()))
}

enum Unclean {
    All,
    Some(BTreeSet<TopicIdPartition>),
}

/// The broker's log directories store the broker epoch of its last registration. If that epoch differs from the one in the
/// metadata, the directories were restored, replaced or wiped, or missed the registration. They may then lack acknowledged
/// records (KIP-966).
fn has_other_directories(image: &MetadataImage, request: &RegisterBrokerRequest) -> bool {
    let registered = image.broker(BrokerId(request.broker_id)).map(|broker| broker.epoch.0);
    registered.is_some() && request.previous_broker_epoch != registered
}

fn is_doubtful(image: &MetadataImage, request: &RegisterBrokerRequest) -> bool {
    has_other_directories(image, request) || request.has_seen_lost_metadata
}

/// Whether the broker had synced all its logs of a deleted topic. If the name is a later topic's, those logs have their notes.
fn has_synced(request: &RegisterBrokerRequest, kept: &KeptTopic) -> bool {
    let synced = request.synced_topics.iter().filter(|topic| topic.name == kept.name);
    let synced: BTreeSet<&i32> = synced.flat_map(|topic| &topic.partitions).collect();
    let mut hosted = kept
        .partitions
        .iter()
        .filter(|it| it.replicas.contains(&request.broker_id));
    hosted.all(|partition| synced.contains(&partition.index))
}

fn unclean_partitions(image: &MetadataImage, request: &RegisterBrokerRequest) -> Result<Unclean, RegisterBrokerError> {
    if request.unclean_shutdown || has_other_directories(image, request) {
        return Ok(Unclean::All);
    }
    let ids = request
        .unclean_partitions
        .iter()
        .map(TopicIdPartition::try_from)
        .collect::<Result<_, _>>();
    ids.map(Unclean::Some)
        .map_err(|error| RegisterBrokerError::Invalid(error.to_string()))
}

/// The eligible replicas whose log is from before the last run, while a directory of that run is missing. That happens when
/// a disk is mounted again over the directory that has taken its place. The records since then are in that directory.
fn superseded_logs(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    requested: &BrokerRegistration,
) -> BTreeSet<TopicIdPartition> {
    let is_present = |directory: &DirectoryId| requested.directories.contains(directory);
    let last = image.broker(requested.id);
    let Some(last) = last.filter(|last| !last.directories.iter().all(is_present)) else {
        return BTreeSet::new();
    };
    let newest = request.previous_broker_epoch.or(request.synced_broker_epoch);
    let are_all_older = !last.directories.iter().any(is_present) && newest.is_some_and(|epoch| epoch < last.epoch.0);
    let mut logs: BTreeSet<_> = if are_all_older {
        image.partitions_of(last.id).collect()
    } else {
        let returned = request.returned_partitions.iter();
        returned.filter_map(|id| TopicIdPartition::try_from(id).ok()).collect()
    };
    logs.retain(|id| image.partition(*id).is_some_and(|it| it.is_eligible(last.id)));
    logs
}

fn leave_leaderships(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    unclean: &Unclean,
    superseded: &BTreeSet<TopicIdPartition>,
    context: &ControlContext<'_>,
) -> Vec<MetadataRecord> {
    let id = BrokerId(request.broker_id);
    let synced: BTreeMap<_, BTreeSet<i32>> = request
        .synced_topics
        .iter()
        .filter_map(|topic| Some((image.topic(&topic.name)?.id, topic.partitions.iter().copied().collect())))
        .collect();
    let is_doubtful = is_doubtful(image, request);
    // A missing or replaced directory casts no doubt on the logs in the others.
    let registered = image.broker(id).map(|broker| broker.epoch.0);
    let has_proof = !is_doubtful
        || (!request.has_seen_lost_metadata && registered.is_some() && request.synced_broker_epoch == registered);
    let log_of = |partition: TopicIdPartition| match synced.get(&partition.topic_id) {
        _ if superseded.contains(&partition) => FormerLog::Outdated,
        Some(indexes) if has_proof && indexes.contains(&partition.partition.0) => FormerLog::Synced,
        _ if is_doubtful => FormerLog::Doubtful,
        // The undelete has synced the log, and no leader has added to it.
        _ if image.partition(partition).is_some_and(|it| it.is_returning()) => FormerLog::Synced,
        Some(_) | None => FormerLog::Unsynced,
    };
    let liveness = Liveness::without(image, id);
    image
        .partitions_of(id)
        .filter_map(|partition| {
            let builder = PartitionChangeBuilder::new(liveness, partition, context.defaults)?;
            let is_unclean = match unclean {
                Unclean::All => true,
                Unclean::Some(partitions) => partitions.contains(&partition),
            };
            let builder = if is_unclean {
                builder.without_unclean(id, log_of(partition))
            } else {
                builder.without_in_sync(id)
            };
            builder.build()
        })
        .collect()
}
