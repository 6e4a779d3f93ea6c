//! The transaction coordinator. The module `transactions` sends its commit and abort markers to the partitions.

use std::sync::{Arc, Weak};
use std::time::Duration;

use coordinator::transaction::{
    ListTransactions, OpenInLog, ProducerOperation, ProducerRequest, TransactionCluster, TransactionConfig,
    TransactionRequest, TransactionResponse, TransactionResult, TransactionShard,
};
use metadata::features::{KafkaFeature, TRANSACTION_VERSION};
use metadata::{ImageDelta, MetadataImage};
use replicas::{BrokerShared, ReplicaManager, TRANSACTIONS_TOPIC};
use types::{ErrorCode, LeaderEpoch, PartitionIndex, ProducerId};

use super::coordinator_kind::CoordinatorKind;
use super::coordinator_runtime::CoordinatorRuntime;
use super::image_view::ImageView;
use super::shard_gate::ShardGate;
use super::shard_metrics::LoadMetrics;
use crate::metrics::TransactionMetrics;
use crate::transactions::TransactionCalls;

/// How long a response may wait for its `__transaction_state` record to be committed. This is long enough for a dead
/// follower to be removed from the ISR.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct TransactionKind {
    config: TransactionConfig,
    metrics: TransactionMetrics,
    calls: Weak<TransactionCalls>,
}

impl TransactionCluster for ImageView {
    fn transaction_version(&self) -> u16 {
        KafkaFeature::named(TRANSACTION_VERSION).map_or(0, |feature| feature.level(&self.image))
    }

    fn first_producer_id(&self) -> ProducerId {
        ProducerId(self.image.restore().map_or(0, |restore| restore.first_producer_id))
    }
}

impl CoordinatorKind for TransactionKind {
    type Shard = TransactionShard;
    const STATE: replicas::StateKind = replicas::StateKind::Transactions;
    const TOPIC: &'static str = TRANSACTIONS_TOPIC;

    fn new_shard(&self, leader_epoch: LeaderEpoch) -> TransactionShard {
        TransactionShard::new(self.config, leader_epoch)
    }

    fn cluster(image: &ImageView) -> &(dyn TransactionCluster + 'static) {
        image
    }

    fn commit_timeout(&self) -> Duration {
        COMMIT_TIMEOUT
    }

    fn metrics(&self) -> LoadMetrics {
        self.metrics.shards.clone()
    }

    fn on_committed(&self, partition: PartitionIndex, shard: &mut TransactionShard) {
        let Some(calls) = self.calls.upgrade() else { return };
        for job in shard.take_marker_jobs() {
            let results = if job.marker.committed {
                &self.metrics.commits
            } else {
                &self.metrics.aborts
            };
            results.inc();
            calls.send_markers(partition, job);
        }
    }
}

/// Coordinates the transactional ids whose `__transaction_state` partition this broker leads.
#[derive(Debug)]
pub struct TransactionCoordinator {
    runtime: CoordinatorRuntime<TransactionKind>,
    shared: Arc<BrokerShared>,
}

impl TransactionCoordinator {
    /// Creates the coordinator. It loads its transactions when the first metadata image arrives.
    pub(crate) fn new(
        replicas: Arc<ReplicaManager>,
        config: &config::TransactionConfig,
        calls: Weak<TransactionCalls>,
        metrics: TransactionMetrics,
    ) -> Self {
        let shared = Arc::clone(replicas.shared());
        let id_expiration_ms = config
            .transactional_id_expiration
            .as_millis()
            .try_into()
            .unwrap_or(i64::MAX);
        let kind = TransactionKind {
            config: TransactionConfig { id_expiration_ms },
            metrics,
            calls,
        };
        Self {
            runtime: CoordinatorRuntime::new(kind, replicas),
            shared,
        }
    }

    /// Passes a producer's operation to the shard of its transactional id, and returns the shard's response.
    pub async fn decide(
        &self,
        transactional_id: &str,
        operation: ProducerOperation,
        unused_producer_id: Option<ProducerId>,
    ) -> Result<TransactionResponse, ErrorCode> {
        let request = ProducerRequest {
            transactional_id: transactional_id.into(),
            operation,
            unused_producer_id,
            confirm_leadership: self.shared.lease.is_over(),
        };
        self.ask(transactional_id, TransactionRequest::Producer(request)).await
    }

    /// Sends a request to the shard of a transactional id. If the shard refuses the request, its code is returned as
    /// `Err`.
    pub async fn ask(
        &self,
        transactional_id: &str,
        request: TransactionRequest,
    ) -> Result<TransactionResponse, ErrorCode> {
        // The transactional id must fit into a record key, which stores a string's length in 16 bits.
        if transactional_id.is_empty() || i16::try_from(transactional_id.len()).is_err() {
            return Err(ErrorCode::InvalidRequest);
        }
        self.runtime
            .ask(self.partition_of(transactional_id)?, request)
            .await
            .and_then(unless_refused)
    }

    /// Asks one coordinator partition (`shard`) for the outcome of a transaction that is open in a log. Returns
    /// `None` if that coordinator partition doesn't have the producer id.
    pub(crate) async fn find_result(
        &self,
        shard: PartitionIndex,
        open: OpenInLog,
    ) -> Result<Option<TransactionResult>, ErrorCode> {
        let request = TransactionRequest::FindResult(open);
        match self.runtime.ask(shard, request).await.and_then(unless_refused)? {
            TransactionResponse::Found(result) => Ok(result),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Lists the transactional ids of every shard on this broker.
    pub async fn list(
        &self,
        filters: ListTransactions,
        room: &replicas::ResponseRoom,
    ) -> Vec<Result<TransactionResponse, ErrorCode>> {
        let answers = self
            .runtime
            .write_to_all(
                TransactionRequest::List(filters),
                super::shard_handle::Write::Listing(room.clone()),
            )
            .await;
        answers
            .into_iter()
            .map(|answer| answer.and_then(unless_refused))
            .collect()
    }

    /// The `__transaction_state` partition that holds a transactional id. Fails with NOT_COORDINATOR while the topic
    /// doesn't exist.
    pub fn partition_of(&self, transactional_id: &str) -> Result<PartitionIndex, ErrorCode> {
        self.runtime.partition_of(transactional_id)
    }

    /// The lock for creating `__transaction_state`.
    pub fn creation(&self) -> &tokio::sync::Mutex<()> {
        self.runtime.creation()
    }

    /// Pauses this coordinator's shards for a restore point.
    pub fn gate(&self) -> &ShardGate {
        &self.runtime.gate
    }

    pub(crate) fn on_image(&self, image: &MetadataImage, delta: &ImageDelta) {
        self.runtime.on_image(image, delta);
    }
}

fn unless_refused(response: TransactionResponse) -> Result<TransactionResponse, ErrorCode> {
    match response {
        TransactionResponse::Refused(error) => Err(error),
        response => Ok(response),
    }
}
