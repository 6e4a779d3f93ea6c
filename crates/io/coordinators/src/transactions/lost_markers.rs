//! Ends transactions whose marker was lost in an unclean election or with their coordinator's state, or has missed a log
//! that was out of service. They would block `read_committed` consumers forever.
//!
//! - LOST-1: the partition's leader reads the producer's state, and then asks the coordinators whether the transaction
//!   has ended. It appends a marker only if the producer's state hasn't changed meanwhile. A coordinator completes a
//!   transaction only after all its markers are written (TXCO-2). So a completed transaction that is still open in the
//!   partition has lost its marker.
//! - LOST-2: the marker has the transaction's outcome. If that is lost, it is an abort, and an event says so.
//! - LOST-3: every leader checks the transactions that it has inherited, until they have ended. It can't know whether an
//!   earlier leader was elected uncleanly, and left before its check.
//! - LOST-4: a marker of a later transaction never ends one from before an undelete or a rescue. Its sender has stored
//!   the outcomes of all earlier ones (TXCO-7), so the leader applies that outcome first.
//! - LOST-5: an operator's marker doesn't abort a transaction that its coordinator has committed, or may still commit.
//!   Consumers would get only the records in its other partitions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::transaction::OpenInLog;
use metadata::proto::{ClusterEvent, EventKind};
use metadata::{ImageDelta, LeaderRecovery, MetadataImage};
use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use replicas::{KafkaError, OFFSETS_TOPIC, Partition, TRANSACTIONS_TOPIC};
use rpc::proto::NamedPartition;
use tokio::time::{Instant, timeout_at};
use types::{
    BrokerId, ErrorCode, Offset, PartitionIndex, ProducerIdAndEpoch, TopicIdPartition, TopicPartition,
    TransactionMarker, TransactionVersion,
};

use super::TransactionCalls;
use super::calls::topic_id_of;
use super::outcomes::{KnownShards, Outcome};

/// The pause before the first check, and after a failed one. Most transactions end within it, and need no check. That
/// matters because a check writes a record to each partition of `__transaction_state` that it asks.
const PAUSE: Duration = Duration::from_secs(5);
/// While a transaction is ongoing, the pause doubles up to this limit.
const PAUSE_MAX: Duration = Duration::from_secs(60);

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
    /// The transactions that began below this offset count as inherited, too.
    below: Offset,
}

impl Check {
    fn after(pause: Duration, below: Offset) -> Self {
        Self {
            due: Instant::now() + pause,
            pause,
            is_urgent: false,
            below,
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
        let mut seen = self.replicas.shared().image.load_full();
        loop {
            let before = std::mem::replace(&mut seen, self.replicas.shared().image.load_full());
            self.add_checks(&mut checks, &before, &seen);
            let now = Instant::now();
            let mut due: Vec<_> = checks
                .iter_mut()
                .filter(|(_, it)| it.is_urgent || it.due <= now)
                .collect();
            due.sort_by_key(|(_, check)| (!check.is_urgent, check.due));
            let mut ended = Vec::new();
            for (id, check) in due {
                let was_urgent = check.is_urgent;
                match self.check_partition(*id, check, &mut shards).await {
                    Ok(true) => ended.push(*id),
                    Ok(false) => *check = Check::after(PAUSE_MAX.min(check.pause * 2), check.below),
                    Err(error) => {
                        tracing::debug!(partition = %id, %error,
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

    fn add_checks(
        &self,
        checks: &mut BTreeMap<TopicIdPartition, Check>,
        before: &MetadataImage,
        image: &MetadataImage,
    ) {
        let mut led = std::mem::take(&mut *self.led.0.lock());
        if !image.has_same_outcomes(before) {
            for id in checks.keys() {
                led.entry(*id).or_default();
            }
        }
        let first_producer_id = image.restore().map_or(0, |it| it.first_producer_id);
        for (id, is_unclean) in led {
            let Some(partition) = self.replicas.partition(id) else {
                continue;
            };
            let is_revived = |open: &ProducerEntry| {
                open.producer_id.0 < first_producer_id || partition.revived_transaction(open.producer_id).is_some()
            };
            if let Some(is_revived) = partition
                .inherited_transactions(Offset::ZERO)
                .iter()
                .map(is_revived)
                .max()
            {
                checks
                    .entry(id)
                    .or_insert_with(|| Check::after(PAUSE, Offset::ZERO))
                    .is_urgent |= is_unclean || is_revived;
            }
        }
        // New coordinators may not know the transactions that are open now, also where the leader hasn't changed.
        let [old, new] = [before, image].map(|image| image.topic(TRANSACTIONS_TOPIC).map(|topic| topic.id));
        if new.is_some() && new != old {
            for partition in self.replicas.partitions_that(|it| it.gauges().is_leader) {
                let end = partition.status().log_end_offset;
                if !partition.inherited_transactions(end).is_empty() {
                    checks
                        .entry(partition.id())
                        .or_insert_with(|| Check::after(PAUSE, end))
                        .below = end;
                }
            }
        }
    }

    /// Returns whether all inherited transactions have ended. An ongoing one may still miss its marker, because a
    /// coordinator with old metadata may send it to the former leader.
    async fn check_partition(
        &self,
        id: TopicIdPartition,
        check: &Check,
        shards: &mut KnownShards,
    ) -> Result<bool, ErrorCode> {
        let Some(partition) = self.replicas.partition(id) else {
            return Ok(true);
        };
        let mut result: Result<bool, ErrorCode> = Ok(true);
        let mut inherited = partition.inherited_transactions(check.below);
        inherited.sort_by_key(|open| open.current_txn_first_offset);
        for open in inherited {
            partition.may_replace_markers()?;
            let checked = self.check_transaction(&partition, &open, shards).await;
            result = result.and_then(|all| checked.map(|ended| all && ended));
            // Only the oldest open transaction blocks consumers, and there may be thousands.
            if !check.is_urgent && result != Ok(true) {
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
        let committed = match self.outcome_of(&self.describe_open(partition, open), shards).await? {
            Outcome::Ongoing { .. } => return Ok(false),
            Outcome::Stored { committed } => Some(committed),
            Outcome::JustCommitted => Some(true),
            Outcome::Lost => None,
        };
        self.write_lost_marker(partition, open, committed).await.map(|()| true)
    }

    /// Ends the producer's transaction from before an undelete or a rescue, unless `marker` may be its own (LOST-4).
    pub(super) async fn end_revived_before(
        &self,
        marker: &TransactionMarker,
        to: &NamedPartition,
        is_tracked: bool,
    ) -> Result<(), ErrorCode> {
        let returned = topic_id_of(to).filter(|id| !self.replicas.shared().image.load().predecessors(*id).is_empty());
        let Some(partition) = returned.and_then(|topic_id| {
            self.replicas.partition(TopicIdPartition {
                topic_id,
                partition: PartitionIndex(to.index),
            })
        }) else {
            return Ok(());
        };
        let Some(open) = partition.revived_transaction(marker.producer.id) else {
            return Ok(());
        };
        let stored = self.stored_outcome(&self.describe_open(&partition, &open)).await?;
        let is_of_later = match marker.version {
            TransactionVersion::V1 => is_tracked && marker.producer.epoch >= open.producer_epoch,
            TransactionVersion::V2 => marker.producer.epoch.0 > open.producer_epoch.0.saturating_add(1),
        };
        if stored.is_some() || is_of_later {
            partition.may_replace_markers()?;
            self.write_lost_marker(&partition, &open, stored).await?;
        }
        Ok(())
    }

    /// Refuses an operator's abort marker with INVALID_TXN_STATE, unless the transaction that it would end hangs (LOST-5).
    pub(super) async fn check_hangs(&self, id: TopicIdPartition, marker: &TransactionMarker) -> Result<(), ErrorCode> {
        let Some(partition) = self.replicas.partition(id) else {
            return Ok(());
        };
        // The partition refuses a marker with an older epoch. With KIP-890, it needs a newer one.
        let is_ended = |open: &ProducerEntry| {
            let needs_newer = marker.version == TransactionVersion::V2 && open.producer_epoch.0 < i16::MAX;
            open.producer_id == marker.producer.id
                && marker.producer.epoch.0 >= open.producer_epoch.0 + i16::from(needs_newer)
        };
        let find_open = || {
            partition
                .inherited_transactions(Offset(i64::MAX))
                .into_iter()
                .find(is_ended)
        };
        let Some(open) = find_open().filter(|_| self.topic_id(TRANSACTIONS_TOPIC).is_some()) else {
            return Ok(());
        };
        let outcome = self
            .outcome_of(&self.describe_open(&partition, &open), &mut KnownShards::new())
            .await;
        match outcome {
            // A transaction that has changed meanwhile may be the producer's next one.
            Ok(Outcome::Lost | Outcome::Stored { committed: false }) if find_open().is_none_or(|now| now == open) => {
                Ok(())
            }
            Ok(_) | Err(ErrorCode::ConcurrentTransactions) => Err(ErrorCode::InvalidTxnState),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    fn describe_open(&self, partition: &Partition, open: &ProducerEntry) -> OpenInLog {
        let (id, image) = (partition.id(), self.replicas.shared().image.load());
        let revived = partition.revived_transaction(open.producer_id);
        OpenInLog {
            producer: ProducerIdAndEpoch::new(open.producer_id.0, open.producer_epoch.0),
            partition: TopicPartition {
                topic: partition.topic().clone(),
                partition: id.partition,
            },
            former_topics: revived
                .map(|_| image.predecessors(id.topic_id).to_vec())
                .unwrap_or_default(),
        }
    }

    /// Without a known outcome, it aborts the transaction and tells the operator (LOST-2).
    async fn write_lost_marker(
        &self,
        partition: &Partition,
        open: &ProducerEntry,
        outcome: Option<bool>,
    ) -> Result<(), ErrorCode> {
        let (topic, index, committed) = (partition.topic(), partition.id().partition, outcome == Some(true));
        if topic.as_str() == OFFSETS_TOPIC {
            // The group coordinator's state must match its log.
            self.groups.write_lost_marker(index, open, committed).await?;
        } else {
            partition
                .append_lost_marker(open, committed, None)
                .map_err(|error| error.code())?;
        }
        let (producer_id, first_offset) = (open.producer_id.0, open.current_txn_first_offset.unwrap_or_default().0);
        tracing::warn!(%topic, partition = %index, producer_id, first_offset,
            marker = if committed { "COMMIT" } else { "ABORT" }, is_outcome_known = outcome.is_some(),
            "rewrote a transaction marker that no coordinator will send");
        if outcome.is_none() {
            let text = format!(
                "aborted the transaction of producer {producer_id} from offset {first_offset} in {topic}-{index}: its outcome is lost"
            );
            self.replicas.shared().report_event(
                ClusterEvent::new(EventKind::Repair, text)
                    .of_topic(topic.as_str())
                    .warning(),
            );
        }
        Ok(())
    }
}
