//! Sends each marker of a transaction to its partition's leader. It retries until the marker is written or the
//! coordinator epoch changes.

use std::sync::Arc;
use std::time::Duration;

use coordinator::transaction::{MarkerJob, TransactionRequest};
use futures::future::join_all;
use replicas::TRANSACTIONS_TOPIC;
use rpc::proto::WriteMarker;
use rpc::proto::transaction_call::Call;
use tokio::time::timeout;
use types::{Backoff, ErrorCode, PartitionIndex, TopicPartition};

use super::TransactionCalls;
use super::outcomes::StoredFor;

/// The first and the longest pause between attempts to send a marker. The pause doubles, and new metadata ends it
/// early.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(500));
/// A warning is logged when this retry of a marker has failed. That is after about ten seconds.
const WARN_AT_RETRY: u32 = 24;

impl TransactionCalls {
    /// Starts to send the markers of one transaction. `shard` is the transaction's partition of `__transaction_state`.
    pub(crate) fn send_markers(self: &Arc<Self>, shard: PartitionIndex, job: MarkerJob) {
        let (this, job) = (Arc::clone(self), Arc::new(job));
        tokio::spawn(async move {
            let stored = StoredFor::default();
            let deliveries: Vec<_> = job
                .partitions
                .iter()
                .map(|partition| this.deliver(shard, &job, partition, &stored))
                .collect();
            join_all(deliveries).await;
        });
    }

    async fn deliver(&self, shard: PartitionIndex, job: &Arc<MarkerJob>, to: &TopicPartition, stored: &StoredFor) {
        let pending = &self.metrics.pending_markers;
        pending.inc();
        let (mut backoff, mut images) = (BACKOFF, self.leaders.image_changes());
        let mut is_written = false;
        for retries in 0.. {
            let coordinator = self.leaders.leadership(TRANSACTIONS_TOPIC, shard);
            if coordinator.is_none_or(|coordinator| coordinator.epoch.0 != job.marker.coordinator_epoch) {
                break;
            }
            let delivered = async {
                // Once the coordinator may know of the marker, the next transaction may have begun.
                if !is_written {
                    self.send(job, to, stored, retries).await?;
                    is_written = true;
                }
                let written = TransactionRequest::MarkerWritten(Arc::clone(job), to.clone());
                self.coordinator.ask(&job.transactional_id, written).await
            };
            let Err(error) = delivered.await else { break };
            if retries == WARN_AT_RETRY {
                let transactional_id = &*job.transactional_id;
                tracing::warn!(transactional_id, topic = %to.topic, partition = %to.partition, %error,
                    "failed to write a transaction marker, retrying");
            }
            let _ = timeout(backoff.next_pause(), images.changed()).await;
        }
        pending.dec();
    }

    async fn send(
        &self,
        job: &MarkerJob,
        to: &TopicPartition,
        stored: &StoredFor,
        retries: u32,
    ) -> Result<(), ErrorCode> {
        let (marker, named) = (job.marker, self.to_message(to));
        let Some(leader) = self.leaders.leadership(to.topic.as_str(), to.partition) else {
            return self.do_without_marker(job, to, stored).await;
        };
        // This follows the lookup of the name. So if that has found a namesake, the former topic gets its outcome (TXCO-7).
        self.store_outcome(job, stored).await?;
        let write = WriteMarker {
            partition: Some(named),
            leader_epoch: leader.epoch.0,
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
            is_tracked: !job.topic_ids.is_empty(),
            prepared_at: Some(job.prepared_at.0),
            retries,
        };
        match self
            .call(leader, marker.producer, marker.version, Call::WriteMarker(write))
            .await
        {
            // INVALID_PRODUCER_EPOCH counts as success. The partition has a higher producer epoch, so this transaction
            // has already ended in that partition.
            Ok(_) | Err(ErrorCode::InvalidProducerEpoch) => Ok(()),
            Err(ErrorCode::PolicyViolation) => self.do_without_marker(job, to, stored).await,
            Err(error) => Err(error),
        }
    }

    /// Succeeds if the partition is gone, or gets its markers from a mirror.
    async fn do_without_marker(
        &self,
        job: &MarkerJob,
        to: &TopicPartition,
        stored: &StoredFor,
    ) -> Result<(), ErrorCode> {
        let image = self.current_image().await?;
        let topic = image
            .topic(to.topic.as_str())
            .filter(|topic| !image.is_mirrored(topic.id));
        if topic.is_some_and(|topic| topic.partition(to.partition).is_some()) {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        self.store_outcome(job, stored).await
    }
}
