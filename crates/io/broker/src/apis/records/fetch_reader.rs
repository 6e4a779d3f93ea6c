//! Reads the partitions of one Fetch, within its limits and the memory for responses, and waits for `fetch.min.bytes`.
//!
//! FETCH-API-1: a waiting fetch doesn't poll. It wakes when one of its partitions changes or its deadline passes. It
//! registers for changes before it reads, so that it can't miss an append.
//! FETCH-API-2: the first partition with records returns at least one batch, even above the limits. Otherwise a
//! consumer could never pass a large batch.
//! FETCH-API-3: memory is reserved before records are read. A fetch takes what the pool offers, and waits only for the
//! memory of its first batch. A waiting fetch holds no records.
//! FETCH-API-4: if memory cuts a response short, the connection's next fetch begins with the first partition that was left
//! out. So all partitions make progress, also if the client always names them in the same order.
//! FETCH-API-5: a fetch waits for `fetch.min.bytes` only at the end of all its partitions. A consumer that is behind never waits.
//! FETCH-API-6: a fetch ends its wait early if other fetches need the memory of its elements. So idle consumers don't hold up busy ones.

use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource};
use partition::IsolationLevel;
use replicas::{
    KafkaError, LogReadError, MemoryPool, Partition, ReadRequest, ReadResult, ReadWaiter, Reservation, awaits_download,
};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use types::{ErrorCode, PartitionIndex};
use wire::FetchPartition;
use wire::messages::FetchRequest;

use super::fetch::WAIT_MAX;
use super::fetch_response;
use super::fetch_session_cache::{FetchTarget, PartitionRequest};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::timeout;
use crate::clients::{ClientConnection, Notice};
use crate::context::BrokerContext;

/// The shortest wait under FETCH-API-6, so that idle consumers don't spin.
const WAIT_MIN: Duration = Duration::from_millis(100);
/// The longest pause between two looks of a fetch that has too few bytes.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// A Fetch response's minimum size, maximum size and maximum wait.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    min_bytes: usize,
    max_bytes: usize,
    max_wait: Duration,
}

impl Limits {
    pub(super) fn new(body: &FetchRequest, fetch_max_bytes: usize) -> Self {
        let max_bytes = usize::try_from(body.max_bytes).unwrap_or(0).min(fetch_max_bytes);
        let min_bytes = usize::try_from(body.min_bytes).unwrap_or(0).min(max_bytes);
        Self {
            min_bytes,
            max_bytes,
            max_wait: timeout(body.max_wait_ms).min(WAIT_MAX),
        }
    }
}

pub(super) type Answers = Vec<(FetchTarget, FetchPartition)>;

/// One look at all partitions of a fetch.
pub(super) struct Round {
    pub(super) answers: Answers,
    /// The memory of the records.
    pub(super) room: Reservation,
    /// Set if memory has cut the response short (FETCH-API-4).
    pub(super) left_out: Option<FetchTarget>,
    /// The size of the batch that didn't fit into the latest read, or 0.
    withheld_bytes: usize,
    bytes: usize,
    /// Whether a partition has more records than the response takes, or has them in the bucket (FETCH-API-5).
    is_behind: bool,
    /// Whether records are on their way from the bucket.
    is_downloading: bool,
    /// The partitions for which the bucket has failed. They end no wait, or clients would spin during an outage.
    bucket_failures: usize,
}

impl Round {
    fn awaits_bucket(&self) -> bool {
        self.is_downloading && self.bytes == 0
    }
}

/// Reads the records of the partitions in one Fetch request.
pub(super) struct Reader<'a> {
    pub(super) broker: &'a BrokerContext,
    pub(super) client: &'a ClientConnection,
    pub(super) access: RequestAccess<'a>,
    pub(super) limits: Limits,
    pub(super) holds_entries: bool,
    /// Whether the client sent a replica id but lacks the CLUSTER_ACTION permission. If so, every partition is refused,
    /// as in Kafka.
    pub(super) claims_replica: bool,
    pub(super) isolation: IsolationLevel,
    pub(super) from_follower: bool,
    /// The client's rack and listener. Set only if the response may return a preferred read replica (KIP-392).
    pub(super) rack: Option<(&'a str, &'a str)>,
}

impl Reader<'_> {
    pub(super) async fn read_or_wait(&self, partitions: &[(FetchTarget, PartitionRequest)], arrived: Instant) -> Round {
        let round = self.read(partitions).await;
        if self.is_enough(&round) || Instant::now() >= arrived + self.max_wait(&round) {
            return round;
        }
        drop(round);
        let lease = &self.broker.shared.lease;
        loop {
            // Each iteration registers a new waiter with all partitions. A change in any partition wakes the waiter.
            // The partitions remove old waiters later.
            let waiter = ReadWaiter::default();
            let mut follows = false;
            for (target, _) in partitions {
                if let Ok(partition) = self.find(target) {
                    partition.wake_on_change(&waiter);
                    follows |= partition.leader_epoch().is_none();
                }
            }
            let round = self.read(partitions).await;
            if self.is_enough(&round) {
                return round;
            }
            let deadline = arrived + self.max_wait(&round);
            let empty = (round.bytes == 0).then_some(round);
            let has_changed = async {
                if empty.is_none() {
                    // Each look reads all records again. With growing pauses, they add up to a few times the response.
                    sleep((arrived.elapsed() / 4).min(PAUSE_MAX)).await;
                }
                waiter.woken().await;
            };
            let reads_again = async {
                tokio::select! {
                    () = has_changed => true,
                    // The `SessionLease` expires when the controller may have fenced this broker. The broker then stops
                    // serving follower reads, and the client returns to the leader.
                    () = lease.over(), if follows => true,
                    () = self.broker.departures.due(self.client, Notice::Fetch) => false,
                    () = self.is_in_the_way(arrived), if self.holds_entries => false,
                }
            };
            if timeout_at(deadline, reads_again).await != Ok(true) {
                return match empty {
                    Some(round) => round,
                    None => self.read(partitions).await,
                };
            }
        }
    }

    /// Returns when the fetch must respond (FETCH-API-6).
    async fn is_in_the_way(&self, arrived: Instant) {
        self.broker.shared.budgets.fetch_entries.until_short().await;
        sleep_until(arrived + WAIT_MIN).await;
    }

    fn max_wait(&self, round: &Round) -> Duration {
        if round.awaits_bucket() {
            self.broker.reader.fetch_wait().min(WAIT_MAX)
        } else {
            self.limits.max_wait
        }
    }

    /// Whether to respond without waiting further. As in Kafka, returns true if `min_bytes` is reached or no partition
    /// was requested. An error, a diverging epoch or a preferred read replica also ends the wait.
    fn is_enough(&self, round: &Round) -> bool {
        let urgent = |answer: &FetchPartition| {
            answer.error != ErrorCode::None
                || answer.diverging_epoch.is_some()
                || answer.preferred_read_replica.is_some()
        };
        round.answers.is_empty()
            || round.left_out.is_some()
            || round.is_behind
            || (round.bytes >= self.limits.min_bytes && !round.awaits_bucket())
            || round.answers.iter().filter(|(_, answer)| urgent(answer)).count() > round.bucket_failures
    }

    async fn read(&self, partitions: &[(FetchTarget, PartitionRequest)]) -> Round {
        let pool = &self.broker.shared.budgets.responses;
        let asked: usize = partitions.iter().map(|(_, wanted)| wanted.max_bytes).sum();
        let mut round = Round {
            answers: Vec::with_capacity(partitions.len()),
            room: pool.offer(asked.min(self.limits.max_bytes)),
            left_out: None,
            withheld_bytes: 0,
            bytes: 0,
            is_behind: false,
            is_downloading: false,
            bucket_failures: 0,
        };
        let position = |left_out: &FetchTarget| partitions.iter().position(|(target, _)| target == left_out);
        let first = self.client.left_out.lock().as_ref().and_then(position).unwrap_or(0);
        let (later, sooner) = partitions.split_at(first);
        let mut passed_over = None;
        for (target, wanted) in sooner.iter().chain(later) {
            let permitted = wanted.max_bytes.min(self.limits.max_bytes.saturating_sub(round.bytes));
            let spare = round.room.bytes().saturating_sub(round.bytes);
            let is_full = round.left_out.is_some() || (permitted == 0 && round.bytes > 0);
            let request = ReadRequest {
                from: wanted.from,
                // A read of one byte tells the size of the next batch.
                max_bytes: if is_full { 0 } else { permitted.min(spare).max(1) },
                min_one: false,
                leader_epoch: wanted.leader_epoch,
                last_fetched_epoch: wanted.last_fetched_epoch,
                from_follower: self.from_follower,
                isolation: self.isolation,
            };
            let answer = match self.find(target) {
                Ok(partition) => self.read_one(&partition, &request, &mut round).await,
                Err(error) => FetchPartition {
                    aborted_transactions: Some(Vec::new()),
                    ..FetchPartition::of_error(target.partition, error)
                },
            };
            round.bytes += answer.records_bytes();
            if std::mem::take(&mut round.withheld_bytes) > 0 {
                passed_over = passed_over.or(answer.records.is_empty().then_some(target));
                if spare < permitted || round.bytes == 0 {
                    let next = partitions.get((first + round.answers.len() + 1) % partitions.len());
                    round.left_out = passed_over.or(next.map(|(next, _)| next)).cloned();
                    pool.note_cut();
                }
            }
            round.answers.push((target.clone(), answer));
        }
        round.answers.rotate_right(first);
        round.room.shrink(round.bytes);
        round
    }

    async fn read_one(&self, partition: &Partition, request: &ReadRequest, round: &mut Round) -> FetchPartition {
        let index = partition.id().partition;
        let nearer = self
            .rack
            .and_then(|(rack, listener)| partition.preferred_replica(rack, listener, request));
        if let Some((replica, read)) = nearer {
            return FetchPartition {
                preferred_read_replica: Some(replica),
                aborted_transactions: None,
                ..self.answer(index, read)
            };
        }
        match self.read_with_room(partition, *request, round).await {
            Ok(read) => {
                round.withheld_bytes = read.withheld_bytes;
                round.is_downloading |= awaits_download(&read);
                round.is_behind |= read.has_more || (read.remote.is_some() && !read.records.is_empty());
                self.answer(index, read)
            }
            Err(error) => {
                round.bucket_failures += usize::from(matches!(
                    error,
                    LogReadError::Bucket(_) | LogReadError::Local(replicas::ReadError::Gap(_))
                ));
                FetchPartition::of_error(index, error.code())
            }
        }
    }

    /// Reads a partition. For the first batch of the response, it reserves as much memory as that needs.
    async fn read_with_room(
        &self,
        partition: &Partition,
        mut request: ReadRequest,
        round: &mut Round,
    ) -> Result<ReadResult, LogReadError> {
        loop {
            let read = self.broker.reader.read(partition, &request).await?;
            if round.bytes > 0 || !read.records.is_empty() || read.withheld_bytes <= request.max_bytes {
                return Ok(read);
            }
            // A batch above its partition's limit takes nothing from the other partitions, if the pool can spare it.
            round
                .room
                .try_grow(round.room.bytes() + read.withheld_bytes - request.max_bytes);
            request.max_bytes = read.withheld_bytes;
            let reserved = tokio::time::timeout(MemoryPool::FETCH_WAIT, round.room.exchange(request.max_bytes));
            // Boxed, so that other fetches keep a small future.
            if Box::pin(reserved).await.is_err() {
                return Ok(read);
            }
        }
    }

    fn answer(&self, index: PartitionIndex, read: ReadResult) -> FetchPartition {
        let mut answer = FetchPartition::of_error(index, ErrorCode::None);
        answer.high_watermark = read.high_watermark;
        answer.last_stable_offset = read.last_stable_offset;
        answer.log_start_offset = read.log_start_offset;
        let aborted = read.aborted.iter().map(|aborted| wire::FetchAbortedTransaction {
            producer_id: aborted.producer_id,
            first_offset: aborted.first_offset,
        });
        answer.aborted_transactions = (self.isolation == IsolationLevel::ReadCommitted).then(|| aborted.collect());
        answer.diverging_epoch = read.diverging;
        answer.records = read.records;
        answer
    }

    fn find(&self, target: &FetchTarget) -> Result<Arc<Partition>, ErrorCode> {
        if self.claims_replica {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        let image = self.broker.shared.image.load();
        let topic = fetch_response::find_topic(&image, target);
        let name = topic.map_or(&target.name, |topic| &topic.name);
        // An unknown topic id has no name to check a permission on.
        if topic.is_ok() || !target.by_id {
            self.access.check(Operation::Read, Resource::topic(name.as_str()))?;
        }
        let id = fetch_response::find_partition(topic?, target)?;
        let replicas = &self.broker.replicas;
        replicas.partition(id).ok_or_else(|| replicas.refusal(id))
    }
}
