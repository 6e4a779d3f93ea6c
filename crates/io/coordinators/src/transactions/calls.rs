//! Sends a transaction RPC, such as a marker write, to the leader of a partition. The leader may be this broker or
//! another one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use config::TransactionConfig;
use futures::future::BoxFuture;
use metadata::record::uuid_bytes;
use metadata::{ImageDelta, MetadataImage};
use replicas::{ControllerClient, ImageListener, ReplicaManager, TRANSACTIONS_TOPIC};
use rpc::proto::transaction_call::Call;
use rpc::proto::{EnlistPartitions, NamedPartition, TransactionCall, TransactionReply};
use types::{
    ErrorCode, PartitionIndex, ProducerIdAndEpoch, TopicId, TopicName, TopicPartition, TransactionVersion, Uuid,
};

use super::lost_markers::LedPartitions;
use crate::metrics::{CoordinatorMetrics, TransactionMetrics};
use crate::peer_calls::{LeaderCalls, Leadership};
use crate::shards::{GroupCoordinator, TransactionCoordinator};

/// The partitions that failed verification because they aren't in the transaction, or the error of the whole call.
pub(super) type CallResult = Result<Vec<TopicPartition>, ErrorCode>;

/// Sends and handles the transaction RPCs between brokers. Holds this broker's transaction coordinator.
#[derive(Debug)]
pub struct TransactionCalls {
    /// This broker's transaction coordinator.
    pub coordinator: TransactionCoordinator,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) groups: Arc<GroupCoordinator>,
    pub(super) controllers: Arc<ControllerClient>,
    pub(super) leaders: LeaderCalls<TransactionCall>,
    pub(super) led: LedPartitions,
    pub(super) metrics: TransactionMetrics,
    /// The value of `transaction.partition.verification.enable`.
    verifies: AtomicBool,
}

impl TransactionCalls {
    /// Creates the coordinator, too.
    pub fn new(
        config: &TransactionConfig,
        replicas: &Arc<ReplicaManager>,
        groups: &Arc<GroupCoordinator>,
        controllers: &Arc<ControllerClient>,
        leaders: LeaderCalls<TransactionCall>,
        metrics: &CoordinatorMetrics,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            coordinator: TransactionCoordinator::new(
                Arc::clone(replicas),
                config,
                this.clone(),
                metrics.transactions.clone(),
            ),
            replicas: Arc::clone(replicas),
            groups: Arc::clone(groups),
            controllers: Arc::clone(controllers),
            leaders,
            led: LedPartitions::default(),
            metrics: metrics.transactions.clone(),
            verifies: AtomicBool::new(true),
        })
    }

    /// Asks the transaction's coordinator to add the partitions (transaction version 2, KIP-890). With version 1, the
    /// coordinator only verifies that the partitions are already in the transaction.
    ///
    /// # Errors
    /// The coordinator's error code, or NETWORK_EXCEPTION if it didn't respond.
    pub fn enlist<'a>(
        &'a self,
        transactional_id: &'a str,
        producer: ProducerIdAndEpoch,
        version: TransactionVersion,
        partitions: Vec<TopicPartition>,
    ) -> BoxFuture<'a, CallResult> {
        Box::pin(async move {
            let shard = self.coordinator.partition_of(transactional_id)?;
            if version == TransactionVersion::V1 && !self.verifies.load(Ordering::Relaxed) {
                return Ok(Vec::new());
            }
            let coordinator = self
                .leaders
                .leadership(TRANSACTIONS_TOPIC, shard)
                .ok_or(ErrorCode::NotCoordinator)?;
            let enlist = EnlistPartitions {
                transactional_id: transactional_id.to_owned(),
                partitions: partitions.iter().map(|partition| self.to_message(partition)).collect(),
            };
            let reply = self.call(coordinator, producer, version, Call::Enlist(enlist)).await?;
            Ok(reply.missing.iter().map(from_message).collect())
        })
    }

    /// Sends a call to a partition's leader, which may be this broker.
    pub(super) async fn call(
        &self,
        to: Leadership<'_>,
        producer: ProducerIdAndEpoch,
        version: TransactionVersion,
        call: Call,
    ) -> Result<TransactionReply, ErrorCode> {
        let call = TransactionCall {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0.into(),
            second_protocol: version == TransactionVersion::V2,
            call: Some(call),
            ..TransactionCall::default()
        };
        if self.leaders.is_local(to) {
            return self.answer(call).await;
        }
        self.leaders.call(to, call).await
    }

    /// The id of a topic in this broker's metadata.
    pub(super) fn topic_id(&self, name: &str) -> Option<TopicId> {
        self.replicas.shared().image.load().topic(name).map(|topic| topic.id)
    }

    pub(super) fn to_message(&self, partition: &TopicPartition) -> NamedPartition {
        let topic = partition.topic.as_str();
        NamedPartition {
            topic: topic.to_owned(),
            index: partition.partition.0,
            topic_id: self.topic_id(topic).map(|id| uuid_bytes(id.0)).unwrap_or_default(),
        }
    }
}

impl ImageListener for TransactionCalls {
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        self.coordinator.on_image(image, delta);
        if !delta.configs_changed.is_empty() {
            let configs = self.replicas.configs(image);
            let value = configs.get("transaction.partition.verification.enable");
            self.verifies.store(
                value.is_none_or(|value| !value.trim().eq_ignore_ascii_case("false")),
                Ordering::Relaxed,
            );
        }
        self.led.on_image(image, delta, self.replicas.shared().local);
        self.leaders.on_image();
    }
}

/// The partition's topic id according to the sender's metadata.
pub(super) fn topic_id_of(partition: &NamedPartition) -> Option<TopicId> {
    Uuid::from_slice(&partition.topic_id).ok().map(TopicId)
}

pub(super) fn from_message(partition: &NamedPartition) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(&partition.topic),
        partition: PartitionIndex(partition.index),
    }
}
