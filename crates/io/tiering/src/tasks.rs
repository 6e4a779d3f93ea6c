//! Starts the tasks that work with the bucket, and holds what they share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bucket::Bucket;
use config::{BucketConfig, MemoryShare};
use logging::RepeatedWarnings;
use metadata::proto::{Finding, FindingKind};
use parking_lot::Mutex;
use replicas::{ControllerClient, FaultSink, LogReader, MetadataPublisher, ReplicaManager};
use types::{NewUuid, TopicIdPartition};

use super::{Points, local_retention, manifests, read, recover, restore, retention, rewritten, upload};
use crate::metrics::BucketMetrics;

/// The memory of one upload: four parts in flight, and the next one.
const UPLOAD_BYTES: usize = 5 * bucket::PART_BYTES;

/// What the tasks share.
#[derive(Debug)]
pub struct Tier {
    pub(super) bucket: Arc<dyn Bucket>,
    /// The settings of the bucket.
    pub config: BucketConfig,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) publisher: Arc<MetadataPublisher>,
    pub(super) controllers: Arc<ControllerClient>,
    pub(super) metrics: BucketMetrics,
    pub(super) new_uuid: Arc<dyn NewUuid>,
    pub(super) manifests: manifests::Manifests,
    /// The partitions whose objects the next upload checks.
    pub(super) suspects: Mutex<BTreeSet<TopicIdPartition>>,
    /// For each partition, the objects that were found damaged since its last check.
    pub(super) damaged: Mutex<BTreeMap<TopicIdPartition, BTreeSet<String>>>,
    /// For each led partition whose comparison takes several turns: how far it is published.
    pub(super) compared: Mutex<BTreeMap<TopicIdPartition, rewritten::Compared>>,
    /// The places for uploads of large pieces.
    pub(super) large_uploads: rpc::Permits,
    pub(super) skips: restore::Skips,
    pub(super) warnings: RepeatedWarnings,
    /// For each partition, the last manifest that this broker has found lost together with its spare.
    pub(super) lost_manifests: Mutex<BTreeMap<TopicIdPartition, String>>,
    pub(super) has_seen_home: AtomicBool,
    pub(super) points: Points,
}

impl Tier {
    /// Also lets `reader` read the records in the bucket.
    pub fn new(
        bucket: Arc<dyn Bucket>,
        config: BucketConfig,
        publisher: &Arc<MetadataPublisher>,
        controllers: &Arc<ControllerClient>,
        reader: &LogReader,
        new_uuid: &Arc<dyn NewUuid>,
        points: Points,
    ) -> Arc<Self> {
        let limit = &publisher.replicas().shared().budgets.limit;
        let tier = Arc::new(Self {
            bucket,
            config,
            replicas: Arc::clone(publisher.replicas()),
            publisher: Arc::clone(publisher),
            controllers: Arc::clone(controllers),
            metrics: BucketMetrics::default(),
            new_uuid: Arc::clone(new_uuid),
            manifests: manifests::Manifests::default(),
            suspects: Mutex::default(),
            damaged: Mutex::default(),
            compared: Mutex::default(),
            large_uploads: limit.permits(|shares| (shares.bytes_for(MemoryShare::Uploads) / UPLOAD_BYTES).max(1)),
            skips: restore::Skips::default(),
            warnings: RepeatedWarnings::default(),
            lost_manifests: Mutex::default(),
            has_seen_home: AtomicBool::new(false),
            points,
        });
        reader.attach(read::remote_records(&tier));
        tier
    }

    /// Starts the tasks. They run until the async runtime shuts down.
    pub fn start(self: &Arc<Self>, has_authorizer: bool, faults: FaultSink) {
        Points::start(self);
        tokio::spawn(upload::run(Arc::clone(self)));
        tokio::spawn(local_retention::run(Arc::clone(self)));
        tokio::spawn(retention::run(Arc::clone(self)));
        tokio::spawn(restore::run(Arc::clone(self), has_authorizer, faults));
        tokio::spawn(restore::report_missed(Arc::clone(self)));
        tokio::spawn(recover::run(Arc::clone(self)));
    }

    /// A new object name in the folder `kind`. `None` until the cluster has a generation.
    pub(super) fn new_name(&self, kind: &str) -> Option<String> {
        let image = self.replicas.shared().image.load();
        Some(format!(
            "{}/{kind}/{}",
            image.bucket()?.generation,
            self.new_uuid.new_uuid().simple()
        ))
    }

    /// Makes the leader check the partition's objects, and upload lost ones again if it still has their records.
    pub(super) fn suspect(&self, id: TopicIdPartition) {
        self.suspects.lock().insert(id);
    }

    /// Makes the next check of the partition replace an object, even if its trailer is whole.
    pub(super) fn note_damaged(&self, id: TopicIdPartition, name: &str) {
        self.damaged.lock().entry(id).or_default().insert(name.to_owned());
    }

    /// Shows why a task fails, or withdraws that finding.
    pub(super) fn report(&self, task: &str, reason: Option<String>) {
        let finding = reason.map(|reason| Finding {
            kind: FindingKind::BucketFails.into(),
            reason,
            ..Finding::default()
        });
        self.report_all(task, finding.as_slice());
    }

    /// Replaces the findings about `subject`.
    pub(super) fn report_all(&self, subject: &str, findings: &[Finding]) {
        for kind in [FindingKind::BucketFails, FindingKind::BucketObjectLost] {
            let of_kind = findings.iter().filter(|finding| finding.kind() == kind);
            self.replicas
                .shared()
                .findings
                .set(kind, subject, of_kind.cloned().collect());
        }
    }
}
