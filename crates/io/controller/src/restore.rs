//! The active controller's part in a restore from the bucket. It submits the steps of `metadata::control`'s restore, and
//! waits for the brokers between them. A new active controller continues with the point that the metadata names.

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use metadata::proto::RestoreRequest;
use metadata::proto::control_request::Request;
use tokio::time::{sleep, timeout};
use types::{ClusterId, MetadataOffset};

use crate::service::Controller;

/// The pause after a failed attempt.
const RETRY: Duration = Duration::from_secs(5);
/// Interval between two warnings about missing brokers.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The restore points in the bucket. An error is a sentence for the operator, and the caller tries again.
#[async_trait]
pub trait RestoreSource: Debug + Send + Sync {
    /// The point that this node's settings select. `None` if the cluster is to start empty.
    async fn choose(&self) -> Result<Option<RestorePoint>, String>;

    /// The point with this name.
    async fn load(&self, name: &str) -> Result<RestorePoint, String>;
}

/// A restore point whose metadata this node can restore.
#[derive(Debug)]
pub struct RestorePoint {
    /// The id of the lost cluster.
    pub cluster_id: ClusterId,
    /// The point's time, for the log.
    pub time: String,
    /// When this node has read the point, in milliseconds since 1970.
    pub read_ms: u64,
    /// The number of brokers to wait for.
    pub broker_count: usize,
    /// The request for the first step, without the first users.
    pub request: RestoreRequest,
    /// The users whose SCRAM credentials the point lacks.
    pub omitted_users: Vec<String>,
    /// The other secrets that the point lacks.
    pub omitted_secrets: Vec<String>,
    /// The partitions that end before the point's time.
    pub stale_partitions: Vec<String>,
}

impl Controller {
    /// Whether the quorum was founded for a restore, and the metadata isn't complete yet.
    pub(crate) fn is_restoring(&self) -> bool {
        let image = self.image();
        image.is_restore_unfinished() || image.cluster_id().is_none() && self.quorum.is_founded_for_restore()
    }

    /// Returns when the metadata is restored, or at once if there is no restore.
    pub(crate) async fn restore(&self) {
        while self.is_restoring() {
            if let Err(reason) = self.try_restore().await {
                tracing::warn!(reason, "failed to restore the metadata from the bucket, retrying");
                sleep(RETRY).await;
            }
        }
    }

    async fn try_restore(&self) -> Result<(), String> {
        let mut point = self.point_to_restore().await?;
        tracing::info!(
            cluster_id = %point.cluster_id,
            point = point.request.point,
            time = point.time,
            "restoring the cluster from the bucket"
        );
        point.request.first_users = self.config.first_users.to_records();
        self.take_step(&point.request).await?;
        self.wait_for_brokers(point.broker_count).await;
        point.request.places_topics = true;
        self.take_step(&point.request).await?;
        self.report_restore(&point);
        Ok(())
    }

    async fn point_to_restore(&self) -> Result<RestorePoint, String> {
        let differs = "the quorum was founded for a restore that this node's settings don't select: give all nodes \
                       the same klamm.bucket.* settings, or empty their directories to begin again";
        let source = self.quorum.restore_source().ok_or(differs)?;
        if let Some(begun) = self.image().restore() {
            return source.load(&begun.point).await;
        }
        let cluster_id = self.quorum.status().cluster_id;
        let chosen = source.choose().await?;
        let chosen = chosen.filter(|point| Some(&point.cluster_id) == cluster_id.as_ref());
        Ok(chosen.ok_or(differs)?)
    }

    async fn take_step(&self, request: &RestoreRequest) -> Result<(), String> {
        match self.submit(Request::Restore(request.clone())).await {
            Ok(response) if response.error_code == 0 => Ok(()),
            Ok(response) => Err(response.error_message),
            Err(failure) => Err(failure.to_string()),
        }
    }

    /// No time ends this wait, because a slow broker must not lower the replication factors.
    async fn wait_for_brokers(&self, wanted: usize) {
        let mut progress = self.sessions.progress();
        loop {
            let arrived = async { while self.ready_brokers() < wanted && progress.changed().await.is_ok() {} };
            if timeout(WARNING_INTERVAL, arrived).await.is_ok() {
                return;
            }
            tracing::warn!(
                broker_count = self.ready_brokers(),
                wanted,
                hint = "start the other brokers, or restart the controllers with a lower klamm.bucket.restore.brokers",
                "the restore waits for brokers"
            );
        }
    }

    /// Counts the brokers that have applied their registration. If a broker's first image had its partitions, it
    /// would report their logs as lost (EMPTY-1).
    fn ready_brokers(&self) -> usize {
        let image = self.image();
        let ready = image.brokers().filter(|broker| {
            let registered = MetadataOffset(broker.epoch.0 + 1);
            self.sessions.laggards(&[broker.id], registered).is_empty()
        });
        ready.count()
    }

    fn report_restore(&self, point: &RestorePoint) {
        let image = self.image();
        tracing::info!(
            time = point.time,
            generation = image.bucket().map(|state| state.generation.as_str()),
            topic_count = image.topics().count(),
            partition_count = image.partition_count(),
            broker_count = image.brokers().count(),
            acl_count = image.acls().len(),
            user_count = image.scram_users().count(),
            effect = "topics, users and ACLs that were deleted after this time are back",
            "restored the metadata"
        );
        let mut users = point.omitted_users.clone();
        users.retain(|name| !point.request.first_users.iter().any(|first| first.name == *name));
        if !users.is_empty() || !point.omitted_secrets.is_empty() {
            tracing::warn!(
                users = users.join(", "),
                other_secrets = point.omitted_secrets.join(", "),
                hint = "create them again, as a user of klamm.bootstrap.scram or with the nodes' login; \
                        with klamm.bucket.seal.key, later points include them",
                "the restore point has no secrets"
            );
        }
        if let Some(example) = point.stale_partitions.first() {
            tracing::warn!(
                partition_count = point.stale_partitions.len(),
                example,
                effect = "these partitions end earlier, and may lack parts of transactions",
                "the restore point is incomplete"
            );
        }
        if image.topics().any(|topic| image.is_mirrored(topic.id)) {
            tracing::warn!(hint = "run `klamm mirror resume`", "the restored mirrors are paused");
        }
    }
}
