//! Sends a transaction RPC, such as a marker write, to the leader of a partition. The leader may be this broker or
//! another one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use metadata::record::uuid_bytes;
use metadata::{ImageDelta, MetadataImage};
use replicas::{ControllerClient, ImageListener, ReplicaManager};
use rpc::proto::transaction_call::Call;
use rpc::proto::{EnlistPartitions, NamedPartition, TransactionCall, TransactionReply};
use rpc::{PeerAddress, PeerIdentity};
use tokio::sync::watch;
use types::{
    BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, ProducerIdAndEpoch, TopicId, TopicName, TopicPartition,
    TransactionVersion, Uuid,
};

use super::lost_markers::UncleanPartitions;
use super::peer_stream::PeerStreams;
use crate::broker::BrokerEnvironment;
use crate::coordinator::{GroupCoordinator, TRANSACTIONS_TOPIC, TransactionCoordinator};
use crate::metrics::TransactionMetrics;

/// The partitions that failed verification because they aren't in the transaction, or the error of the whole call.
pub(super) type CallResult = Result<Vec<TopicPartition>, ErrorCode>;

/// Sends and handles the transaction RPCs between brokers. Holds this broker's transaction coordinator.
#[derive(Debug)]
pub(crate) struct TransactionCalls {
    pub(crate) coordinator: TransactionCoordinator,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) groups: Arc<GroupCoordinator>,
    pub(super) controllers: Arc<ControllerClient>,
    pub(super) identity: PeerIdentity,
    /// Signals each new metadata image.
    pub(super) image_changes: watch::Sender<()>,
    pub(super) unclean: UncleanPartitions,
    pub(super) metrics: TransactionMetrics,
    streams: PeerStreams,
    inter_broker_listener: String,
    /// The value of `transaction.partition.verification.enable`.
    verifies: AtomicBool,
}

/// The leader of a partition in one leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Leadership<'a> {
    topic: &'a str,
    partition: PartitionIndex,
    pub(super) leader: Option<BrokerId>,
    pub(super) epoch: LeaderEpoch,
}

impl TransactionCalls {
    pub(crate) fn new(
        environment: &BrokerEnvironment,
        replicas: &Arc<ReplicaManager>,
        groups: &Arc<GroupCoordinator>,
        controllers: &Arc<ControllerClient>,
        metrics: &TransactionMetrics,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            coordinator: TransactionCoordinator::new(
                Arc::clone(replicas),
                &environment.config.transactions,
                this.clone(),
                metrics.clone(),
            ),
            replicas: Arc::clone(replicas),
            groups: Arc::clone(groups),
            controllers: Arc::clone(controllers),
            identity: environment.identity.clone(),
            image_changes: watch::Sender::new(()),
            unclean: UncleanPartitions::default(),
            metrics: metrics.clone(),
            streams: PeerStreams::new(Arc::clone(&environment.network), environment.identity.clone()),
            inter_broker_listener: environment.inter_broker_listener.clone(),
            verifies: AtomicBool::new(true),
        })
    }

    /// Asks the transaction's coordinator to add the partitions (transaction version 2, KIP-890). With version 1, the
    /// coordinator only verifies that the partitions are already in the transaction.
    ///
    /// # Errors
    /// The coordinator's error code, or NETWORK_EXCEPTION if it didn't respond.
    pub(crate) async fn enlist(
        &self,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        version: TransactionVersion,
        partitions: Vec<TopicPartition>,
    ) -> CallResult {
        let shard = self.coordinator.partition_of(transactional_id)?;
        self.check_level()?;
        if version == TransactionVersion::V1 && !self.verifies.load(Ordering::Relaxed) {
            return Ok(Vec::new());
        }
        let coordinator = self
            .leadership(TRANSACTIONS_TOPIC, shard)
            .ok_or(ErrorCode::NotCoordinator)?;
        let enlist = EnlistPartitions {
            transactional_id: transactional_id.to_owned(),
            partitions: partitions.iter().map(|partition| self.to_message(partition)).collect(),
        };
        let reply = self.call(coordinator, producer, version, Call::Enlist(enlist)).await?;
        Ok(reply.missing.iter().map(from_message).collect())
    }

    /// The partition's current leader and leader epoch. `None` if this broker doesn't know the partition.
    pub(super) fn leadership<'a>(&self, topic: &'a str, partition: PartitionIndex) -> Option<Leadership<'a>> {
        let image = self.replicas.shared().image.load();
        let registration = image.topic(topic)?.partition(partition)?;
        Some(Leadership {
            topic,
            partition,
            leader: registration.leader,
            epoch: registration.leader_epoch,
        })
    }

    /// Waits until the metadata shows another leader or leader epoch for the partition.
    pub(super) async fn end_of(&self, leadership: Leadership<'_>) {
        let is_over = |(): &()| self.leadership(leadership.topic, leadership.partition) != Some(leadership);
        let _ = self.image_changes.subscribe().wait_for(is_over).await;
    }

    /// Sends a call to a partition's leader. A call to another broker fails when the partition's leader changes. So the
    /// wait for an unresponsive leader ends when the controller fences that broker.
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
        if to.leader == Some(self.replicas.shared().local) {
            return self.answer(call).await;
        }
        let address = to
            .leader
            .and_then(|leader| self.address(leader))
            .ok_or(ErrorCode::NetworkException)?;
        let reply = tokio::select! {
            biased;
            reply = self.streams.call(address, call) => reply,
            () = self.end_of(to) => None,
        };
        let reply = reply.ok_or(ErrorCode::NetworkException)?;
        match ErrorCode::from_code(reply.error_code.try_into().unwrap_or(-1)) {
            ErrorCode::None => Ok(reply),
            error => Err(error),
        }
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

    fn address(&self, broker: BrokerId) -> Option<PeerAddress> {
        let image = self.replicas.shared().image.load();
        let listener = image.broker(broker)?.listener(&self.inter_broker_listener)?;
        Some(PeerAddress::new(&listener.host, listener.port))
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
        self.unclean.on_image(image, delta, self.replicas.shared().local);
        self.image_changes.send_replace(());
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
