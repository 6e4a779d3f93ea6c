//! Stores the outcome of a transaction for the topics that its marker can't reach (TXCO-7), and finds the outcome of a
//! transaction that is open in a log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator::transaction::{MarkerJob, OpenInLog};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use metadata::MetadataImage;
use metadata::proto::control_request::Request;
use metadata::proto::{AlterPartitionRequest, OpenTransaction, StoredOutcome, TransactionFate};
use metadata::record::uuid_bytes;
use replicas::TRANSACTIONS_TOPIC;
use rpc::proto::transaction_call::Call;
use rpc::proto::{FindResult, FoundResult};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use types::{
    ErrorCode, PartitionIndex, ProducerId, ProducerIdAndEpoch, TopicId, TopicName, TopicPartition, TransactionVersion,
};

use super::TransactionCalls;

const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the plan of an undelete or a rescue waits for coordinators that load, or that are writing markers.
const FORESEE_WITHIN: Duration = Duration::from_secs(5);
const FORESEE_PAUSE: Duration = Duration::from_millis(100);

/// The partition of `__transaction_state` in which each producer was last found.
pub(super) type KnownShards = BTreeMap<ProducerId, i32>;

/// The topics that have the outcome of one transaction. The senders of its markers share the set.
pub(super) type StoredFor = Mutex<BTreeSet<TopicId>>;

/// What is known about a transaction that is open in a log.
#[derive(Debug, Clone, Copy)]
pub(super) enum Outcome {
    /// If it is tracked, its outcome will be stored. Otherwise a marker will come.
    Ongoing { is_tracked: bool },
    /// The metadata has its outcome.
    Stored { committed: bool },
    /// Its coordinator knows of the commit, until the producer's next transaction.
    JustCommitted,
    /// It has ended, and no commit is known.
    Lost,
}

impl TransactionCalls {
    /// Stores the outcome for those of the transaction's topics that this broker's metadata lacks.
    pub(super) async fn store_outcome(&self, job: &MarkerJob, stored: &StoredFor) -> Result<(), ErrorCode> {
        let (image, marker) = (self.replicas.shared().image.load_full(), job.marker);
        for id in &job.topic_ids {
            if image.topic_by_id(*id).is_some() {
                continue;
            }
            if bugs::is_planted(bugs::Bug::ReplaceIgnoresTransactions) && image.kept_topic(*id).is_none() {
                continue;
            }
            let mut stored = stored.lock().await;
            if !stored.contains(id) {
                let outcome = StoredOutcome {
                    topic_id: uuid_bytes(id.0),
                    producer_id: marker.producer.id.0,
                    // With KIP-890, a marker has the epoch after that of its batches.
                    producer_epoch: i32::from(marker.producer.epoch.0)
                        - i32::from(marker.version == TransactionVersion::V2),
                    committed: marker.committed,
                };
                self.ask_controller(Request::StoreOutcome(outcome)).await?;
                stored.insert(*id);
            }
        }
        Ok(())
    }

    /// Sets the fate of transactions that are open in logs of these topics, which are out of service.
    pub async fn foresee(&self, transactions: Vec<(TopicId, &mut OpenTransaction)>) {
        let (deadline, mut fates) = (Instant::now() + FORESEE_WITHIN, BTreeMap::new());
        for (topic, open) in transactions {
            let producer = ProducerIdAndEpoch::new(open.producer_id, open.producer_epoch.try_into().unwrap_or(-1));
            let fate = match fates.get(&(topic, producer)).copied() {
                Some(fate) => fate,
                None => timeout_at(deadline, self.fate_of(topic, producer))
                    .await
                    .unwrap_or_default(),
            };
            fates.insert((topic, producer), fate);
            open.set_fate(fate);
        }
    }

    async fn fate_of(&self, topic: TopicId, producer: ProducerIdAndEpoch) -> TransactionFate {
        let image = self.replicas.shared().image.load_full();
        if image.topic_by_id(topic).is_some() {
            // The marker goes to the replicas that have stayed in service.
            return TransactionFate::Unknown;
        }
        let open = OpenInLog {
            producer,
            partition: TopicPartition {
                topic: TopicName::new(""),
                partition: PartitionIndex(0),
            },
            former_topics: [&[topic], image.predecessors(topic)].concat(),
        };
        let mut shards = KnownShards::new();
        loop {
            match self.outcome_of(&open, &mut shards).await {
                Ok(Outcome::Ongoing { is_tracked: true }) => return TransactionFate::Ongoing,
                Ok(Outcome::Stored { committed: true }) => return TransactionFate::Committed,
                Ok(Outcome::Stored { committed: false }) => return TransactionFate::Aborted,
                Ok(_) if bugs::is_planted(bugs::Bug::ReplaceIgnoresTransactions) => return TransactionFate::Ongoing,
                Err(_) if image.topic(TRANSACTIONS_TOPIC).is_some() => sleep(FORESEE_PAUSE).await,
                Ok(_) | Err(_) => return TransactionFate::Unknown,
            }
        }
    }

    pub(super) async fn outcome_of(&self, open: &OpenInLog, shards: &mut KnownShards) -> Result<Outcome, ErrorCode> {
        // The outcome for an earlier topic may be that of an earlier transaction, so it counts only after this one's end.
        let latest = open.former_topics.first();
        if let Some(committed) =
            latest.and_then(|id| self.replicas.shared().image.load().stored_outcome(*id, open.producer))
        {
            return Ok(Outcome::Stored { committed });
        }
        let FoundResult {
            ended,
            committed,
            is_tracked,
        } = self.ask_coordinators(open, shards).await?;
        if !ended {
            return Ok(Outcome::Ongoing { is_tracked });
        }
        Ok(match self.stored_outcome(open).await? {
            Some(committed) => Outcome::Stored { committed },
            None if committed => Outcome::JustCommitted,
            None => Outcome::Lost,
        })
    }

    /// Whether the transaction is committed, by the outcomes that the controller has now.
    pub(super) async fn stored_outcome(&self, open: &OpenInLog) -> Result<Option<bool>, ErrorCode> {
        if open.former_topics.is_empty() {
            return Ok(None);
        }
        let image = self.current_image().await?;
        Ok(open
            .former_topics
            .iter()
            .find_map(|id| image.stored_outcome(*id, open.producer)))
    }

    /// Waits for the metadata that the controller has now. An empty AlterPartition request gets its offset.
    pub(super) async fn current_image(&self) -> Result<Arc<MetadataImage>, ErrorCode> {
        let (shared, mut images) = (self.replicas.shared(), self.leaders.image_changes());
        let empty = AlterPartitionRequest {
            broker_id: shared.local.0,
            broker_epoch: shared.broker_epoch().0,
            partitions: Vec::new(),
        };
        let offset = self.ask_controller(Request::AlterPartition(empty)).await?;
        while shared.image.load().offset().0 < offset {
            if !matches!(timeout(CONTROLLER_TIMEOUT, images.changed()).await, Ok(Ok(()))) {
                return Err(ErrorCode::RequestTimedOut);
            }
        }
        Ok(shared.image.load_full())
    }

    /// Returns the controller's metadata offset.
    async fn ask_controller(&self, request: Request) -> Result<i64, ErrorCode> {
        let response = self.controllers.request(request, CONTROLLER_TIMEOUT).await.ok();
        let accepted = response.filter(|response| response.error_code == 0);
        accepted
            .map(|response| response.metadata_offset)
            .ok_or(ErrorCode::NotController)
    }

    /// Asks every transaction coordinator about a producer id, because the partition's log doesn't contain the
    /// producer's transactional id. A coordinator that knew the producer before is asked first.
    async fn ask_coordinators(&self, open: &OpenInLog, shards: &mut KnownShards) -> Result<FoundResult, ErrorCode> {
        let (image, producer) = (self.replicas.shared().image.load_full(), open.producer);
        let topic = image.topic(TRANSACTIONS_TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        let ask = |shard: i32| async move {
            let coordinator = self
                .leaders
                .leadership(TRANSACTIONS_TOPIC, PartitionIndex(shard))
                .ok_or(ErrorCode::NotCoordinator)?;
            let find = FindResult {
                partition: Some(self.to_message(&open.partition)),
                former_topics: open.former_topics.iter().map(|id| uuid_bytes(id.0)).collect(),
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
            ..FoundResult::default()
        })
    }
}
