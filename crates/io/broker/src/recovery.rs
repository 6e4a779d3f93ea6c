//! The first step of a broker's start: recovers the logs, and derives the registration from them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::proto::{MetadataPosition, RegisterBrokerRequest, SyncedTopic};
use replicas::{BrokerIdentity, FoundLogs, LogManager, LogManagerError};
use types::ProducerId;

use crate::environment::BrokerEnvironment;

/// A registration that is refused as a duplicate is retried for this many session timeouts. The session of a dead
/// process expires after one timeout. If the refusals last longer, another running process must be using this broker
/// id.
const DUPLICATE_SESSIONS: u32 = 3;

/// Opens and recovers the logs, and checks that they belong to this cluster.
pub(crate) async fn open_logs(
    environment: &BrokerEnvironment,
) -> Result<(LogManager, FoundLogs, BrokerIdentity), LogManagerError> {
    let BrokerEnvironment {
        config,
        identity,
        pool,
        new_uuid,
        ..
    } = environment;
    let paths = config.log_dirs.clone();
    let (file_system, node, uuids) = (
        Arc::clone(&environment.file_system),
        config.node_id,
        Arc::clone(new_uuid),
    );
    let metadata = config.roles.controller.then(|| config.metadata_log_dir.clone());
    let (boot, now) = (environment.boot_id.clone(), environment.clock.now());
    let threads = pool.recovery_threads(config.log.recovery_threads_per_data_dir as usize);
    let opened = pool
        .run(move || {
            let logs = LogManager::open(&file_system, &paths, metadata.as_deref(), node, &mut || {
                uuids.new_uuid()
            })?;
            let found = logs.load(&boot, now, threads)?;
            let seen = logs.seen_metadata()?;
            Ok::<_, LogManagerError>((logs, found, seen))
        })
        .await;
    let (logs, found, seen) = match opened {
        Some(opened) => opened?,
        None => (
            LogManager::open(&environment.file_system, &[], None, node, &mut || new_uuid.new_uuid())?,
            FoundLogs::default(),
            Vec::new(),
        ),
    };
    if let Some(cluster) = config.cluster_id.clone().or_else(|| identity.cluster_id()) {
        logs.join_cluster(&cluster)?;
    } else if let Some(cluster) = logs.cluster_id()? {
        let _ = identity.learn_cluster(&cluster);
    }
    let mut registration = registration(environment, &logs, &found);
    // After a loss of metadata, producers may still use ids that are in none of this broker's logs.
    let allocated = seen.iter().map(|seen| seen.next_producer_id - 1).max();
    registration.highest_producer_id = found.highest_producer_id(allocated.map(ProducerId)).map(|id| id.0);
    let positions = seen.iter().map(|seen| MetadataPosition {
        offset: seen.offset,
        mark: seen.mark,
    });
    let registrant = BrokerIdentity {
        registration,
        duplicate_wait: config.sessions.session_timeout * DUPLICATE_SESSIONS,
        seen: positions.collect(),
        accepts_metadata_loss: config.accepts_metadata_loss,
    };
    Ok((logs, found, registrant))
}

fn registration(environment: &BrokerEnvironment, logs: &LogManager, found: &FoundLogs) -> RegisterBrokerRequest {
    let mut features = vec![
        environment.identity.release().to_feature(),
        metadata::inter_broker_feature(&environment.inter_broker_listener),
    ];
    features.extend(environment.bucket.is_some().then(metadata::control::bucket_feature));
    features.extend(logs.ignores_case().then(metadata::control::ignores_case_feature));
    let config = &environment.config;
    features.extend(metadata::balance::log_dir_features(&config.defaults, &config.log_dirs));
    features.extend(metadata::schemas::registry_features(&config.security.registry));
    features.extend(metadata::setting_features(&config.defaults));
    features.extend(
        environment
            .security
            .audit
            .is_on()
            .then(metadata::audit::reporting_feature),
    );
    RegisterBrokerRequest {
        broker_id: environment.config.node_id.0,
        incarnation_id: metadata::record::uuid_bytes(environment.new_uuid.new_uuid()),
        cluster_id: environment.identity.cluster_id().map(|id| id.0).unwrap_or_default(),
        listeners: environment.advertised.clone(),
        rack: environment.config.rack.clone(),
        directory_ids: logs
            .directory_ids()
            .iter()
            .map(|id| metadata::record::uuid_bytes(id.0))
            .collect(),
        unclean_shutdown: found.unclean,
        unclean_partitions: found.unclean_partitions.iter().map(|id| (*id).into()).collect(),
        previous_broker_epoch: found.previous_epoch.map(|epoch| epoch.0),
        features,
        previous_incarnation_lives: false,
        highest_producer_id: None,
        has_seen_lost_metadata: false,
        synced_topics: synced_topics(found),
        synced_broker_epoch: found.synced_epoch.map(|epoch| epoch.0),
        returned_partitions: found.returned_partitions.iter().map(|id| (*id).into()).collect(),
    }
}

/// The synced replicas, by topic. The controller needs them only after an unclean shutdown.
fn synced_topics(found: &FoundLogs) -> Vec<SyncedTopic> {
    let mut topics = BTreeMap::<&str, BTreeSet<i32>>::new();
    let is_needed = found.unclean || !found.unclean_partitions.is_empty();
    for synced in found.synced_partitions.iter().filter(|_| is_needed) {
        let partitions = topics.entry(synced.topic.as_str()).or_default();
        partitions.insert(synced.partition.0);
    }
    let topic = |(name, partitions): (&str, BTreeSet<i32>)| SyncedTopic {
        name: name.to_owned(),
        partitions: partitions.into_iter().collect(),
    };
    topics.into_iter().map(topic).collect()
}
