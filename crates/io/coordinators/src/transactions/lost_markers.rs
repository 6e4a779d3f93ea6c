//! Ends transactions whose marker was lost in an unclean election. They would block `read_committed` consumers forever.
//!
//! - LOST-1: the partition's leader reads the producer's state, and then asks the coordinators whether the transaction
//!   has ended. It appends a marker only if the producer's state hasn't changed meanwhile. A coordinator completes a
//!   transaction only after all its markers are written (TXCO-2). So a completed transaction that is still open in the
//!   partition has lost its marker.
//! - LOST-2: the marker is an abort, unless the coordinator knows that this transaction is committed.
//! - LOST-3: every leader checks the transactions from before an undelete, until they have ended. The first leader may be
//!   replaced before it can append a marker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metadata::{ImageDelta, LeaderRecovery, MetadataImage};
use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use replicas::{KafkaError, OFFSETS_TOPIC, Partition, TRANSACTIONS_TOPIC};
use rpc::proto::transaction_call::Call;
use rpc::proto::{FindResult, FoundResult};
use tokio::time::timeout;
use types::{
    BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerIdAndEpoch, TopicIdPartition, TopicPartition,
    TransactionVersion,
};

use super::TransactionCalls;

/// The pause after a failed check for lost markers. It is long because each check writes a record to every partition of
/// `__transaction_state`. A metadata update ends the pause early.
const PAUSE: Duration = Duration::from_secs(5);

/// The partitions that this broker leads after an unclean election, and whose open transactions aren't checked yet.
/// Each has the producer id below which they are in doubt.
#[derive(Debug, Default)]
pub(super) struct UncleanPartitions(Mutex<BTreeMap<TopicIdPartition, i64>>);

impl UncleanPartitions {
    pub(super) fn on_image(&self, image: &MetadataImage, delta: &ImageDelta, local: BrokerId) {
        if image.topic(TRANSACTIONS_TOPIC).is_none() {
            return;
        }
        for id in &delta.partitions_changed {
            let Some(partition) = image.partition(*id).filter(|partition| partition.leader == Some(local)) else {
                continue;
            };
            if partition.recovery == LeaderRecovery::Recovering {
                self.add(*id, i64::MAX);
            } else if let Some(restore) = image.restore()
                && partition.tier.as_ref().is_some_and(|mark| mark.is_restored)
            {
                // An incomplete point may lack markers, too. After `klamm log skip`, a coordinator may lack transactions.
                self.add(*id, restore.first_producer_id);
            } else if partition.undelete_epoch.0 > 0 {
                self.add(*id, 0);
            }
        }
    }

    fn add(&self, id: TopicIdPartition, below: i64) {
        let mut all = self.0.lock();
        let known = all.entry(id).or_default();
        *known = below.max(*known);
    }
}

impl TransactionCalls {
    /// Checks the open transactions of uncleanly elected partitions, one at a time, and appends the lost markers. Runs
    /// until the async runtime shuts down.
    pub fn start(self: &Arc<Self>) {
        tokio::spawn(Arc::clone(self).replace_lost_markers());
    }

    async fn replace_lost_markers(self: Arc<Self>) {
        let mut images = self.leaders.image_changes();
        loop {
            let due = std::mem::take(&mut *self.unclean.0.lock());
            for (id, below) in due {
                let Some(partition) = self.replicas.partition(id) else {
                    continue;
                };
                if let Err(error) = self.check_partition(&partition, below).await {
                    logging::debug!(partition = %partition.id(), %error,
                        "failed to check the open transactions for lost markers, retrying");
                    self.unclean.add(id, below);
                }
            }
            if self.unclean.0.lock().is_empty() {
                let _ = images.changed().await;
            } else {
                let _ = timeout(PAUSE, images.changed()).await;
            }
        }
    }

    async fn check_partition(&self, partition: &Partition, below: i64) -> Result<(), ErrorCode> {
        // The offsets topic is skipped. Only the group coordinator may append to it, because the coordinator's
        // in-memory state must match the log.
        if partition.topic().as_str() == OFFSETS_TOPIC {
            return Ok(());
        }
        let (mut result, undeleted_end) = (Ok(()), self.undeleted_end(partition));
        for open in partition.inherited_transactions()? {
            let is_undeleted = open.current_txn_first_offset < undeleted_end;
            if is_undeleted || open.producer_id.0 < below {
                result = result.and(match self.check_transaction(partition, &open).await {
                    // Its marker may already count as written, while those of other partitions are on their way.
                    Ok(false) if is_undeleted => Err(ErrorCode::ConcurrentTransactions),
                    checked => checked.map(drop),
                });
            }
        }
        result
    }

    /// The end of the records that an undelete or a rescue has brought back.
    fn undeleted_end(&self, partition: &Partition) -> Option<Offset> {
        let first = self
            .replicas
            .shared()
            .image
            .load()
            .partition(partition.id())?
            .undelete_epoch;
        let last = (first.0 > 0).then_some(LeaderEpoch(first.0 - 1))?;
        Some(partition.end_of_epoch(last)?.end_offset)
    }

    /// Returns whether the transaction has ended.
    async fn check_transaction(&self, partition: &Partition, open: &ProducerEntry) -> Result<bool, ErrorCode> {
        let name = TopicPartition {
            topic: partition.topic().clone(),
            partition: partition.id().partition,
        };
        let producer = ProducerIdAndEpoch {
            id: open.producer_id,
            epoch: open.producer_epoch,
        };
        let FoundResult { ended, committed } = self.ask_coordinators(producer, &name).await?;
        if ended {
            partition
                .append_lost_marker(open, committed)
                .map_err(|error| error.code())?;
            logging::warn!(topic = %name.topic, partition = %name.partition, producer_id = producer.id.0,
                first_offset = open.current_txn_first_offset.map(|offset| offset.0),
                marker = if committed { "COMMIT" } else { "ABORT" },
                "rewrote a transaction marker lost in an unclean leader election");
        }
        Ok(ended)
    }

    /// Asks every transaction coordinator about a producer id, because the partition's log doesn't contain the
    /// producer's transactional id.
    async fn ask_coordinators(
        &self,
        producer: ProducerIdAndEpoch,
        name: &TopicPartition,
    ) -> Result<FoundResult, ErrorCode> {
        let image = self.replicas.shared().image.load_full();
        let topic = image.topic(TRANSACTIONS_TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        let calls = (0..).take(topic.partitions.len()).map(|shard| async move {
            let coordinator = self
                .leaders
                .leadership(TRANSACTIONS_TOPIC, PartitionIndex(shard))
                .ok_or(ErrorCode::NotCoordinator)?;
            let find = FindResult {
                partition: Some(self.to_message(name)),
                shard,
            };
            self.call(coordinator, producer, TransactionVersion::V1, Call::FindResult(find))
                .await
        });
        let replies = join_all(calls).await;
        if let Some(found) = replies.iter().flatten().find_map(|reply| reply.found) {
            return Ok(found);
        }
        // No coordinator knows the producer id. Abort the transaction, but only if the coordinators of all
        // `__transaction_state` partitions have answered.
        replies.into_iter().try_for_each(|reply| reply.map(drop))?;
        Ok(FoundResult {
            ended: true,
            committed: false,
        })
    }
}
