//! Ends transactions whose marker was lost in an unclean election. They would block `read_committed` consumers forever.
//!
//! - LOST-1: the partition's leader reads the producer's state, and then asks the coordinators whether the transaction
//!   has ended. It appends a marker only if the producer's state hasn't changed meanwhile. A coordinator completes a
//!   transaction only after all its markers are written (TXCO-2). So a completed transaction that is still open in the
//!   partition has lost its marker.
//! - LOST-2: the marker is an abort, unless the coordinator knows that this transaction is committed.
//! - LOST-3: every leader checks the transactions that it has inherited, until they have ended. It can't know whether an
//!   earlier leader was elected uncleanly, and left before its check.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use metadata::{ImageDelta, LeaderRecovery, MetadataImage};
use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use replicas::{KafkaError, OFFSETS_TOPIC, Partition, TRANSACTIONS_TOPIC};
use rpc::proto::transaction_call::Call;
use rpc::proto::{FindResult, FoundResult};
use tokio::time::{Instant, timeout_at};
use types::{
    BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, ProducerId, ProducerIdAndEpoch, TopicIdPartition, TopicPartition,
    TransactionVersion,
};

use super::TransactionCalls;

/// The pause before the first check, and after a failed one. Most transactions end within it, and need no check. That
/// matters because a check writes a record to each partition of `__transaction_state` that it asks.
const PAUSE: Duration = Duration::from_secs(5);
/// While a transaction is ongoing, the pause doubles up to this limit.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The partition of `__transaction_state` in which each producer was last found.
type KnownShards = BTreeMap<ProducerId, i32>;

/// The partitions that this broker may have begun to lead, and whether their election was unclean.
#[derive(Debug, Default)]
pub(super) struct LedPartitions(Mutex<BTreeMap<TopicIdPartition, bool>>);

impl LedPartitions {
    pub(super) fn on_image(&self, image: &MetadataImage, delta: &ImageDelta, local: BrokerId) {
        if image.topic(TRANSACTIONS_TOPIC).is_none() {
            return;
        }
        let mut all = self.0.lock();
        for id in &delta.partitions_changed {
            if let Some(partition) = image.partition(*id).filter(|partition| partition.leader == Some(local)) {
                *all.entry(*id).or_default() |= partition.recovery == LeaderRecovery::Recovering;
            }
        }
    }
}

/// The next check of a partition with inherited transactions.
#[derive(Debug)]
struct Check {
    due: Instant,
    pause: Duration,
    /// A loss is likely, so the check runs first, and at each metadata update until the coordinators have answered.
    /// They know a result only until the producer's next transaction.
    is_urgent: bool,
}

impl Check {
    fn after(pause: Duration) -> Self {
        Self {
            due: Instant::now() + pause,
            pause,
            is_urgent: false,
        }
    }
}

impl TransactionCalls {
    /// Checks the inherited transactions, one at a time, and appends the lost markers. Runs until the async runtime
    /// shuts down.
    pub fn start(self: &Arc<Self>) {
        tokio::spawn(Arc::clone(self).replace_lost_markers());
    }

    async fn replace_lost_markers(self: Arc<Self>) {
        let mut images = self.leaders.image_changes();
        let (mut checks, mut shards) = (BTreeMap::<TopicIdPartition, Check>::new(), KnownShards::new());
        loop {
            let led = std::mem::take(&mut *self.led.0.lock());
            for (id, is_unclean) in led {
                if let Some(is_revived) = self.inherits_revived(id) {
                    checks.entry(id).or_insert_with(|| Check::after(PAUSE)).is_urgent |= is_unclean || is_revived;
                }
            }
            let now = Instant::now();
            let mut due: Vec<_> = checks
                .iter_mut()
                .filter(|(_, it)| it.is_urgent || it.due <= now)
                .collect();
            due.sort_by_key(|(_, check)| (!check.is_urgent, check.due));
            let mut ended = Vec::new();
            for (id, check) in due {
                let was_urgent = check.is_urgent;
                match self.check_partition(*id, was_urgent, &mut shards).await {
                    Ok(true) => ended.push(*id),
                    Ok(false) => *check = Check::after(PAUSE_MAX.min(check.pause * 2)),
                    Err(error) => {
                        logging::debug!(partition = %id, %error,
                            "failed to check the open transactions for lost markers, retrying");
                        check.due = Instant::now() + PAUSE;
                    }
                }
                // New metadata may have brought urgent checks.
                if !was_urgent && images.has_changed().unwrap_or(false) {
                    break;
                }
            }
            for id in ended {
                checks.remove(&id);
            }
            let next = checks.values().map(|check| check.due).min();
            if let Some(next) = next {
                let _ = timeout_at(next, images.changed()).await;
            } else {
                shards.clear();
                let _ = images.changed().await;
            }
        }
    }

    /// Whether an inherited transaction is from before a restore or an undelete. `None` if there is nothing to check.
    fn inherits_revived(&self, id: TopicIdPartition) -> Option<bool> {
        // The offsets topic is skipped. Only the group coordinator may append to it, because the coordinator's
        // in-memory state must match the log.
        let partition = self
            .replicas
            .partition(id)
            .filter(|it| it.topic().as_str() != OFFSETS_TOPIC)?;
        let image = self.replicas.shared().image.load();
        let first = image.partition(id)?.undelete_epoch.0;
        let undeleted = (first > 0)
            .then(|| partition.end_of_epoch(LeaderEpoch(first - 1)))
            .flatten();
        let is_revived = |open: &ProducerEntry| {
            open.current_txn_first_offset < undeleted.as_ref().map(|end| end.end_offset)
                || image
                    .restore()
                    .is_some_and(|it| open.producer_id.0 < it.first_producer_id)
        };
        partition.inherited_transactions().iter().map(is_revived).max()
    }

    /// Returns whether all inherited transactions have ended. An ongoing one may still miss its marker, because a
    /// coordinator with old metadata may send it to the former leader.
    async fn check_partition(
        &self,
        id: TopicIdPartition,
        is_urgent: bool,
        shards: &mut KnownShards,
    ) -> Result<bool, ErrorCode> {
        let Some(partition) = self.replicas.partition(id) else {
            return Ok(true);
        };
        let mut result: Result<bool, ErrorCode> = Ok(true);
        let mut inherited = partition.inherited_transactions();
        inherited.sort_by_key(|open| open.current_txn_first_offset);
        for open in inherited {
            partition.may_replace_markers()?;
            let checked = self.check_transaction(&partition, &open, shards).await;
            result = result.and_then(|all| checked.map(|ended| all && ended));
            // Only the oldest open transaction blocks consumers, and there may be thousands.
            if !is_urgent && result != Ok(true) {
                break;
            }
        }
        result
    }

    /// Returns whether the transaction has ended.
    async fn check_transaction(
        &self,
        partition: &Partition,
        open: &ProducerEntry,
        shards: &mut KnownShards,
    ) -> Result<bool, ErrorCode> {
        let name = TopicPartition {
            topic: partition.topic().clone(),
            partition: partition.id().partition,
        };
        let producer = ProducerIdAndEpoch {
            id: open.producer_id,
            epoch: open.producer_epoch,
        };
        let FoundResult { ended, committed } = self.ask_coordinators(producer, &name, shards).await?;
        if ended {
            partition
                .append_lost_marker(open, committed)
                .map_err(|error| error.code())?;
            logging::warn!(topic = %name.topic, partition = %name.partition, producer_id = producer.id.0,
                first_offset = open.current_txn_first_offset.map(|offset| offset.0),
                marker = if committed { "COMMIT" } else { "ABORT" },
                "rewrote a transaction marker that no coordinator will send");
        }
        Ok(ended)
    }

    /// Asks every transaction coordinator about a producer id, because the partition's log doesn't contain the
    /// producer's transactional id. A coordinator that knew the producer before is asked first.
    async fn ask_coordinators(
        &self,
        producer: ProducerIdAndEpoch,
        name: &TopicPartition,
        shards: &mut KnownShards,
    ) -> Result<FoundResult, ErrorCode> {
        let image = self.replicas.shared().image.load_full();
        let topic = image.topic(TRANSACTIONS_TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        let ask = |shard: i32| async move {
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
        };
        if let Some(shard) = shards.get(&producer.id).copied()
            && usize::try_from(shard).is_ok_and(|shard| shard < topic.partitions.len())
            && let Some(found) = ask(shard).await?.found
        {
            return Ok(found);
        }
        let calls = (0..)
            .take(topic.partitions.len())
            .map(|shard| ask(shard).map(move |reply| (shard, reply)));
        let (mut replies, mut answered) = (calls.collect::<FuturesUnordered<_>>(), Ok(()));
        while let Some((shard, reply)) = replies.next().await {
            if let Some(found) = reply.as_ref().ok().and_then(|reply| reply.found) {
                shards.insert(producer.id, shard);
                return Ok(found);
            }
            answered = answered.and(reply.map(drop));
        }
        // No coordinator knows the producer id. Abort the transaction, but only if the coordinators of all
        // `__transaction_state` partitions have answered.
        answered?;
        Ok(FoundResult {
            ended: true,
            committed: false,
        })
    }
}
