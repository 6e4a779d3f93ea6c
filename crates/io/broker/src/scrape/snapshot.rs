//! A snapshot of the broker's state for one metrics scrape.
//!
//! - SCRAPE-1: a scrape takes no partition's lock.
//! - SCRAPE-2: if a disk, coordinator or leader doesn't answer in time, the scrape omits only the series that depend on
//!   it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::ScarceResource;
use metadata::{MetadataImage, PartitionRegistration};
use mirroring::{MirrorSnapshot, mirror_snapshots};
use queues::ShareCounts;
use registry::RegistryCounts;
use replicas::{ReplicaGauges, SHARE_STATE_TOPIC, TopicTraffic};
use tiering::{BucketSnapshot, bucket_snapshot};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, timeout_at};
use types::{BrokerId, Offset, PartitionIndex, TopicName};

use super::group_lag::group_lags;
use super::share_lag::leader_values;
use super::{GroupLag, SharePartitionValue};
use crate::apis::{MisfitCount, api_name};
use crate::clients::{UserUsage, scarce_resources};
use crate::context::BrokerContext;
use crate::metrics::{ApiLabels, BrokerMetrics, TimeCounts};

/// Maximum wait for a disk, a coordinator or a leader (SCRAPE-2). Prometheus waits 10 s for the whole scrape.
pub(super) const SOURCE_WAIT: Duration = Duration::from_secs(1);
/// An upper bound for Kafka's API keys.
const API_KEYS: i16 = 256;

/// A replica on this broker.
#[derive(Debug)]
pub struct ReplicaSnapshot {
    /// The name of the replica's topic.
    pub topic: TopicName,
    /// The index of the replica's partition.
    pub index: PartitionIndex,
    /// The partition's metadata.
    pub registration: Arc<PartitionRegistration>,
    /// The replica's offsets, and whether it is the leader.
    pub gauges: ReplicaGauges,
    /// On the leader: the first offset of a hanging transaction.
    pub late_transaction: Option<Offset>,
}

/// The volume of a data directory.
#[derive(Debug)]
pub struct VolumeSnapshot {
    /// The directory's path.
    pub directory: String,
    /// The volume's size.
    pub total_bytes: u64,
    /// The bytes that this process may still write.
    pub usable_bytes: u64,
}

/// A snapshot of the broker's state. It is rebuilt for each scrape, so deleted topics and groups leave no stale series.
#[derive(Debug)]
pub struct BrokerSnapshot {
    /// This broker's id.
    pub local: BrokerId,
    /// The cluster metadata that this broker has applied.
    pub image: Arc<MetadataImage>,
    /// The broker-wide counters and gauges.
    pub metrics: Arc<BrokerMetrics>,
    /// The replicas, ordered by topic id and partition.
    pub replicas: Vec<ReplicaSnapshot>,
    /// The traffic counters of each topic that has a replica on this broker.
    pub topics: Vec<(TopicName, Arc<TopicTraffic>)>,
    /// The groups that this broker coordinates, with their lag.
    pub groups: Vec<GroupLag>,
    /// The lag of the share groups that this broker coordinates.
    pub share_lags: Vec<SharePartitionValue>,
    /// The records that members hold, for each share-partition that this broker has loaded as the leader.
    pub share_records_in_flight: Vec<SharePartitionValue>,
    /// The records of failing keys that fill the window, for the same share-partitions.
    pub share_blocked_records: Vec<SharePartitionValue>,
    /// The share sessions, deliveries and acknowledgements on this broker.
    pub shares: ShareCounts,
    /// The records that have failed the schema check here.
    pub misfits: Vec<MisfitCount>,
    /// What each user has used.
    pub users: Vec<UserUsage>,
    /// The resources for which clients wait.
    pub scarce: Vec<ScarceResource>,
    /// This broker's part in each mirror.
    pub mirrors: Vec<MirrorSnapshot>,
    /// This broker's part in the schema registry.
    pub registry: RegistryCounts,
    /// This broker's part in the bucket, if it has one.
    pub bucket: Option<BucketSnapshot>,
    /// The volumes of the online data directories.
    pub volumes: Vec<VolumeSnapshot>,
    /// The number of open client connections, by listener.
    pub connections: Vec<(String, i64)>,
    /// For each API, the histogram of how long its answered requests took.
    pub requests: BTreeMap<&'static str, TimeCounts>,
}

/// Collects one broker's state for each metrics scrape.
#[derive(Debug, Default)]
pub struct BrokerScraper {
    /// Unfinished queries of the volume's size, by data directory. The next scrape waits for the same query instead of
    /// starting another, so a hanging disk blocks only one thread.
    volume_calls: BTreeMap<usize, JoinHandle<Option<(u64, u64)>>>,
}

impl BrokerScraper {
    /// Takes a snapshot, and updates the gauges that count replicas. This iterates over all replicas, so don't run it
    /// on a thread that serves clients or replication.
    pub async fn snapshot(&mut self, broker: &BrokerContext, with_groups: bool) -> BrokerSnapshot {
        let (image, metrics) = (broker.shared.image.load_full(), Arc::clone(&broker.metrics));
        broker.replicas.count();
        let mut partitions = broker.replicas.partitions();
        partitions.sort_by_cached_key(|partition| partition.id());
        let mut replicas = Vec::with_capacity(partitions.len());
        let mut topics: Vec<(TopicName, Arc<TopicTraffic>)> = Vec::new();
        let now = broker.shared.clock.now();
        for partition in partitions {
            // Skips a replica whose topic was deleted but that hasn't been removed from this broker yet.
            let Some(registration) = image.partition(partition.id()) else {
                continue;
            };
            if topics.last().is_none_or(|(topic, _)| topic != partition.topic()) {
                topics.push((partition.topic().clone(), Arc::clone(partition.traffic())));
            }
            let gauges = partition.gauges();
            replicas.push(ReplicaSnapshot {
                topic: partition.topic().clone(),
                index: partition.id().partition,
                registration: Arc::clone(registration),
                late_transaction: gauges.late_transaction(now, broker.config.transactions.max_timeout),
                gauges,
            });
        }
        let listeners = broker.config.listeners.broker.iter();
        let connections =
            listeners.map(|listener| (listener.name.clone(), metrics.connections_of(&listener.name).get()));
        let apis = (0..API_KEYS).map(api_name);
        let requests = apis.filter_map(|api| Some((api, metrics.request_seconds.get(&ApiLabels { api })?.counts())));
        let (connections, requests) = (connections.collect(), requests.collect());
        let (groups, share_lags) = if with_groups || image.topic(SHARE_STATE_TOPIC).is_some() {
            group_lags(broker, &image, with_groups).await
        } else {
            (Vec::new(), Vec::new())
        };
        let queues = broker.share_partitions.gauges();
        BrokerSnapshot {
            local: broker.shared.local,
            connections,
            requests,
            groups,
            share_lags,
            share_records_in_flight: leader_values(&queues, &image, |it| it.acquired),
            share_blocked_records: leader_values(&queues, &image, |it| it.blocked),
            shares: broker.share_partitions.counts(),
            misfits: broker.apis.misfits.counts(&image),
            users: broker.usage.users(),
            scarce: scarce_resources(broker),
            mirrors: mirror_snapshots(&broker.mirrors, &image),
            registry: broker.registry.counts(),
            bucket: broker.tier.as_deref().map(bucket_snapshot),
            volumes: self.volumes(broker).await,
            image,
            metrics,
            replicas,
            topics,
        }
    }

    async fn volumes(&mut self, broker: &BrokerContext) -> Vec<VolumeSnapshot> {
        let logs = broker.replicas.logs();
        let mut calls = Vec::new();
        for at in (0..logs.directory_count()).filter(|at| !logs.health(*at).is_offline()) {
            let (unfinished, logs) = (self.volume_calls.remove(&at), Arc::clone(logs));
            calls.push((
                at,
                unfinished.unwrap_or_else(|| spawn_blocking(move || logs.volume(at))),
            ));
        }
        let deadline = Instant::now() + SOURCE_WAIT;
        let mut volumes = Vec::new();
        for (at, mut call) in calls {
            match timeout_at(deadline, &mut call).await {
                Ok(Ok(Some((total_bytes, usable_bytes)))) => volumes.push(VolumeSnapshot {
                    directory: logs.path(at).display().to_string(),
                    total_bytes,
                    usable_bytes,
                }),
                Ok(_) => {}
                Err(_) => drop(self.volume_calls.insert(at, call)),
            }
        }
        volumes
    }
}
