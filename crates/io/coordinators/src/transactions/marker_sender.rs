//! Sends each marker of a transaction to its partition's leader. It retries until the marker is written or the
//! coordinator epoch changes.

use std::sync::Arc;
use std::time::Duration;

use coordinator::transaction::{MarkerJob, TransactionRequest};
use futures::future::join_all;
use metadata::proto::AlterPartitionRequest;
use metadata::proto::control_request::Request;
use replicas::TRANSACTIONS_TOPIC;
use rpc::proto::WriteMarker;
use rpc::proto::transaction_call::Call;
use tokio::time::timeout;
use types::{ErrorCode, PartitionIndex, TopicPartition, TransactionMarker};

use super::TransactionCalls;

/// The first and the longest pause between attempts to send a marker. The pause doubles, and new metadata ends it
/// early.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(500));
/// A warning is logged after this many failed attempts to write a marker. That is after about ten seconds.
const WARN_AT_ATTEMPT: u64 = 25;
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

impl TransactionCalls {
    /// Starts to send the markers of one transaction. `shard` is the transaction's partition of `__transaction_state`.
    pub(crate) fn send_markers(self: &Arc<Self>, shard: PartitionIndex, job: MarkerJob) {
        let (this, job) = (Arc::clone(self), Arc::new(job));
        tokio::spawn(async move {
            let deliveries: Vec<_> = job
                .partitions
                .iter()
                .map(|partition| this.deliver(shard, &job, partition))
                .collect();
            join_all(deliveries).await;
        });
    }

    async fn deliver(&self, shard: PartitionIndex, job: &Arc<MarkerJob>, to: &TopicPartition) {
        let pending = &self.metrics.pending_markers;
        pending.inc();
        let (mut pause, mut images) = (PAUSES.0, self.leaders.image_changes());
        for attempt in 1.. {
            let coordinator = self.leaders.leadership(TRANSACTIONS_TOPIC, shard);
            if coordinator.is_none_or(|coordinator| coordinator.epoch.0 != job.marker.coordinator_epoch) {
                break;
            }
            let delivered = async {
                self.send(job.marker, to).await?;
                let written = TransactionRequest::MarkerWritten(Arc::clone(job), to.clone());
                self.coordinator.ask(&job.transactional_id, written).await
            };
            let Err(error) = delivered.await else { break };
            if attempt == WARN_AT_ATTEMPT {
                let transactional_id = &*job.transactional_id;
                logging::warn!(transactional_id, topic = %to.topic, partition = %to.partition, %error,
                    "failed to write a transaction marker, retrying");
            }
            let _ = timeout(pause, images.changed()).await;
            pause = (pause * 2).min(PAUSES.1);
        }
        pending.dec();
    }

    async fn send(&self, marker: TransactionMarker, to: &TopicPartition) -> Result<(), ErrorCode> {
        let Some(leader) = self.leaders.leadership(to.topic.as_str(), to.partition) else {
            return self.confirm_needs_no_marker(to).await;
        };
        let write = WriteMarker {
            partition: Some(self.to_message(to)),
            leader_epoch: leader.epoch.0,
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
        };
        match self
            .call(leader, marker.producer, marker.version, Call::WriteMarker(write))
            .await
        {
            // INVALID_PRODUCER_EPOCH counts as success. The partition has a higher producer epoch, so this transaction
            // has already ended in that partition.
            Ok(_) | Err(ErrorCode::InvalidProducerEpoch) => Ok(()),
            Err(ErrorCode::PolicyViolation) => self.confirm_needs_no_marker(to).await,
            Err(error) => Err(error),
        }
    }

    /// Confirms that a partition was deleted, or gets its markers from a mirror. This broker's metadata may be too old
    /// to tell. So this function fetches the controller's metadata offset with an empty AlterPartition request, and
    /// trusts the metadata only if it has reached that offset.
    async fn confirm_needs_no_marker(&self, partition: &TopicPartition) -> Result<(), ErrorCode> {
        let shared = self.replicas.shared();
        let empty = AlterPartitionRequest {
            broker_id: shared.local.0,
            broker_epoch: shared.broker_epoch().0,
            partitions: Vec::new(),
        };
        let response = self
            .controllers
            .request(Request::AlterPartition(empty), CONTROLLER_TIMEOUT)
            .await;
        let is_current = response.is_ok_and(|response| {
            response.error_code == 0 && response.metadata_offset <= shared.image.load().offset().0
        });
        let (image, topic) = (shared.image.load(), partition.topic.as_str());
        let is_mirrored = image.topic(topic).is_some_and(|topic| image.is_mirrored(topic.id));
        let needs_none = is_current && (is_mirrored || self.leaders.leadership(topic, partition.partition).is_none());
        needs_none.then_some(()).ok_or(ErrorCode::UnknownTopicOrPartition)
    }
}
