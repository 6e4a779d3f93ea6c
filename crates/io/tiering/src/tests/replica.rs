//! A broker with one replica of a tiered partition, a directory as its bucket, and the controller's real decisions.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ::tier::proto::Manifest;
use access::StandardAuthorizer;
use async_trait::async_trait;
use config::{BucketConfig, BucketUrl};
use metadata::control::ControlDefaults;
use metadata::proto::{
    BrokerIds, ClusterLevel, Config, ConfigResourceType, Finding, FindingKind, MetadataRecord, PartitionChange,
    TierMark,
};
use partition::{Acks, IsolationLevel};
use records::{Batch, BatchBuilder, NewRecord};
use replicas::testing::{FakeController, LoneReplicas, NoNetwork, decide};
use replicas::{
    BlockingPool, ControllerClient, KafkaError, LogReader, MetadataPublisher, Partition, ReadRequest, ReadWaiter,
    SessionState, awaits_download,
};
use rpc::proto::{ControlCall, ControlReply};
use rpc::{Network, PeerAddress, PeerIdentity};
use storage::testing::MemoryFileSystem;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::Instant;
use types::{ErrorCode, NewUuid, Offset, PartitionIndex, TimestampMs, Uuid};

use crate::marks::mark_of;
use crate::{Points, Tier, local_retention, upload};

pub(super) const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Debug)]
struct Controller(Arc<MetadataPublisher>);

#[async_trait]
impl FakeController for Controller {
    async fn control(&self, call: ControlCall) -> ControlReply {
        let defaults = ControlDefaults {
            authorizer: Some(StandardAuthorizer::new(Vec::new(), false)),
            ..ControlDefaults::default()
        };
        let reply = decide(&self.0, &defaults, call).await;
        // As in a real cluster, the metadata can arrive before the reply.
        tokio::task::yield_now().await;
        reply
    }
}

#[derive(Debug, Default)]
struct Counter(AtomicU64);

impl NewUuid for Counter {
    fn new_uuid(&self) -> Uuid {
        let next = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        Uuid::from_u64_pair(next << 32, next)
    }
}

/// Each record has its own segment and its own piece. Its timestamp is 1,000 plus its offset.
pub(super) struct Replica {
    pub(super) reader: Arc<LogReader>,
    pub(super) tier: Arc<Tier>,
    pub(super) partition: Arc<Partition>,
    folder: TempDir,
}

fn bucket_in(folder: &TempDir) -> BucketConfig {
    BucketConfig {
        url: BucketUrl::Directory(folder.path().to_owned()),
        endpoint: None,
        region: None,
        encryption: None,
        kms_key_id: None,
        is_path_style: true,
        has_cloud_credentials: false,
        access_key: None,
        secret_key: None,
        copy: false,
        drill: None,
        keep: HOUR,
        seal_key: None,
        restore: None,
        restore_options: config::RestoreOptions::default(),
        restore_brokers: None,
        task_interval: HOUR,
        point_interval: HOUR,
    }
}

fn tier_of(lone: &LoneReplicas, reader: &LogReader, config: BucketConfig) -> Arc<Tier> {
    let controller = Controller(Arc::clone(&lone.publisher));
    let network: Arc<dyn Network> = Arc::new(NoNetwork(Some(Box::new(controller))));
    let identity = PeerIdentity::new(lone.shared.local, None);
    let controllers = Arc::new(ControllerClient::new(
        Arc::clone(&network),
        identity.clone(),
        Arc::clone(&lone.shared),
        vec![PeerAddress::new("controller", 1)],
        "CONTROLLER".to_owned(),
    ));
    tokio::spawn(Arc::clone(&controllers).compare_images());
    let (_, session) = watch::channel(SessionState::default());
    let points = Points::new(network, identity, "PLAINTEXT".to_owned(), Default::default(), session);
    let ids: Arc<dyn NewUuid> = Arc::new(Counter::default());
    let bucket = bucket::open(&config, Vec::new()).unwrap();
    Tier::new(bucket, config, &lone.publisher, &controllers, reader, &ids, points)
}

async fn replay(tier: &Tier, record: MetadataRecord) {
    let publisher = &tier.publisher;
    publisher.publish(publisher.applied(), &[record]).await.unwrap();
}

impl Replica {
    /// A leader without records.
    pub(super) async fn new() -> Self {
        let (folder, disk) = (TempDir::new().unwrap(), Arc::new(MemoryFileSystem::new()));
        let lone = LoneReplicas::on_disk(&["a"], &["/data"], disk, BlockingPool::Inline).await;
        let reader = LogReader::new(&lone.replicas);
        let tier = tier_of(&lone, &reader, bucket_in(&folder));
        lone.shared.lease.renew(Instant::now() + HOUR);
        replay(&tier, ClusterLevel { level: 3 }.into()).await;
        for (key, value) in [
            ("remote.storage.enable", "true"),
            ("retention.ms", "-1"),
            ("local.retention.ms", "1"),
        ] {
            let config = Config {
                resource_type: ConfigResourceType::Topic.into(),
                resource_name: "a".to_owned(),
                key: key.to_owned(),
                value: Some(value.to_owned()),
            };
            replay(&tier, config.into()).await;
        }
        tier.propose(Vec::new()).await;
        tier.found_home().await.unwrap();
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        Self {
            reader,
            tier,
            partition,
            folder,
        }
    }

    pub(super) fn append(&self, count: usize) {
        for _ in 0..count {
            let record = NewRecord::new(TimestampMs(1_000 + self.partition.log_end().1.0), "k", "v");
            let batch = Batch::parse(&BatchBuilder::new().with(record).finish().unwrap()).unwrap();
            self.partition.append(batch, Acks::All, None).unwrap();
            // The record has expired, so this rolls its segment.
            self.partition.droppable().unwrap();
        }
    }

    /// Appends `count` records, and uploads all that is due.
    pub(super) async fn upload(&self, count: usize) {
        self.append(count);
        loop {
            upload::take_turn(&self.tier, Arc::clone(&self.partition))
                .await
                .unwrap();
            if self.partition.due_upload().unwrap().is_none() {
                return;
            }
        }
    }

    /// Runs a round of local retention, and returns the local start.
    pub(super) async fn drop_expired(&self) -> i64 {
        let work = |partition| local_retention::drop_expired(&self.tier, partition);
        self.tier
            .round("local retention", vec![Arc::clone(&self.partition)], work)
            .await;
        self.partition.tier_status().local_start.0
    }

    /// Begins a leader epoch. This replica is on broker 1, and stays in the ISR.
    pub(super) async fn elect(&self, leader: i32) {
        let image = self.tier.image();
        let known = image.partition(self.partition.id()).unwrap();
        let brokers = Some(BrokerIds {
            ids: (1..=leader).collect(),
        });
        let change = PartitionChange {
            topic_id: self.mark().topic_id,
            replicas: brokers.clone(),
            isr: brokers,
            leader: Some(leader),
            leader_epoch: known.leader_epoch.0 + 1,
            partition_epoch: known.partition_epoch.0 + 1,
            ..PartitionChange::default()
        };
        replay(&self.tier, change.into()).await;
        self.tier.manifests.retain(|_| false);
    }

    pub(super) fn mark(&self) -> TierMark {
        mark_of(&self.partition, &self.partition.tier_status())
    }

    /// Commits a mark without the controller's checks.
    pub(super) async fn set_mark(&self, mark: TierMark) {
        let version = self.mark().version + 1;
        replay(&self.tier, TierMark { version, ..mark }.into()).await;
    }

    pub(super) async fn manifest(&self) -> Manifest {
        bucket::load(&*self.tier.bucket, &self.mark().manifest).await.unwrap()
    }

    pub(super) fn path_of(&self, object: &str) -> PathBuf {
        self.folder.path().join(object)
    }

    /// Takes the record at offset 1 from the bucket.
    pub(super) async fn suffer(&self, loss: Loss) {
        let mut manifest = self.manifest().await;
        let path = self.path_of(&manifest.pieces.remove(1).name);
        match loss {
            Loss::MissingPiece => fs::remove_file(path).unwrap(),
            Loss::DamagedBlock => {
                let mut content = fs::read(&path).unwrap();
                content[30] ^= 1;
                fs::write(path, content).unwrap();
            }
            Loss::Gap => {
                let name = self.tier.new_name("manifests").unwrap();
                self.tier.bucket.put(&name, ::tier::encode(&manifest)).await.unwrap();
                self.set_mark(TierMark {
                    manifest: name,
                    ..self.mark()
                })
                .await;
            }
        }
    }

    /// The offsets that a consumer gets from `from` on, and the error that stops it.
    pub(super) async fn consume(&self, from: i64) -> (Vec<i64>, ErrorCode) {
        let (mut offsets, waiter) = (Vec::<i64>::new(), ReadWaiter::default());
        loop {
            let request = ReadRequest {
                from: Offset(offsets.last().map_or(from, |last| last + 1)),
                max_bytes: 1 << 20,
                min_one: true,
                leader_epoch: None,
                last_fetched_epoch: None,
                from_follower: true,
                isolation: IsolationLevel::ReadCommitted,
            };
            self.partition.wake_on_change(&waiter);
            match self.reader.read(&self.partition, &request).await {
                Err(error) => return (offsets, error.code()),
                Ok(read) if awaits_download(&read) => waiter.woken().await,
                Ok(read) if read.records.is_empty() => return (offsets, ErrorCode::None),
                Ok(read) => {
                    let batches = read
                        .records
                        .iter()
                        .flat_map(|slice| records::batches(slice, records::Tail::Whole));
                    offsets.extend(batches.map(|batch| batch.unwrap().header.base_offset.0));
                }
            }
        }
    }

    pub(super) fn findings(&self, kind: FindingKind) -> Vec<Finding> {
        let mut all = self.tier.replicas.shared().findings.all();
        all.retain(|finding| finding.kind() == kind);
        all
    }
}

/// A way in which the bucket lacks a record.
#[derive(Debug, Clone, Copy)]
pub(super) enum Loss {
    MissingPiece,
    DamagedBlock,
    Gap,
}
