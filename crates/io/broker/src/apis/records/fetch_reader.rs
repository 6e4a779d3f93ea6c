//! Reads the partitions of one Fetch, within its limits and the memory for responses, and waits for `fetch.min.bytes`.
//!
//! FETCH-API-1: a waiting fetch doesn't poll. It wakes when one of its partitions changes or its deadline passes. It
//! registers for changes before it reads, so that it can't miss an append. It then reads only the partitions that have changed.
//! FETCH-API-2: the first partition with records returns at least one batch, even above the limits. Otherwise a
//! consumer could never pass a large batch.
//! FETCH-API-3: memory is reserved before records are read. A fetch takes what the pool offers, and waits only for the
//! memory of its first batch. A waiting fetch holds no records. Deferred records keep the memory of one piece.
//! FETCH-API-4: if memory cuts a response short, the connection's next fetch begins with the first partition that was left
//! out. So all partitions make progress, also if the client always names them in the same order.
//! FETCH-API-5: a fetch waits for `fetch.min.bytes` only at the end of all its partitions. A consumer that is behind never waits.
//! FETCH-API-6: a fetch ends its wait early if other fetches need the memory of its elements. So idle consumers don't hold up busy ones.
//! FETCH-API-7: a deferred read that leaves records behind uses up its whole limit, although it ends with a piece. Otherwise the next
//! partition would get the small rest, and lose its turn for that.

use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource};
use partition::IsolationLevel;
use replicas::{
    DeferredRecords, KafkaError, LogReadError, MemoryPool, Partition, ReadRequest, ReadResult, Reservation,
    awaits_download,
};
use tokio::time::{Instant, sleep, sleep_until};
use types::{ErrorCode, Offset, PartitionIndex};
use wire::messages::FetchRequest;
use wire::{FetchDeferred, FetchPartition};

use super::fetch::WAIT_MAX;
use super::fetch_response;
use super::fetch_session::{Asked, Quiet};
use super::fetch_session_cache::{FetchContext, FetchTarget};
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
    /// By the numbers in `answers`.
    pub(super) deferred: Vec<Option<DeferredRecords>>,
    /// Set if memory has cut the response short (FETCH-API-4).
    pub(super) left_out: Option<FetchTarget>,
    /// The size of the batch that didn't fit into the latest read, or 0.
    withheld_bytes: usize,
    bytes: usize,
    /// What deferred reads have left of their limits (FETCH-API-7).
    unused_bytes: usize,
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

    /// The memory of the records while they are sent.
    fn memory_bytes(&self) -> usize {
        let deferred = || self.deferred.iter().flatten();
        let piece = deferred().map(DeferredRecords::memory_bytes).max().unwrap_or(0);
        self.bytes - deferred().map(DeferredRecords::size_bytes).sum::<usize>() + piece
    }
}

/// Whether the client must act on the answer.
fn is_urgent(answer: &FetchPartition) -> bool {
    answer.error != ErrorCode::None || answer.diverging_epoch.is_some() || answer.preferred_read_replica.is_some()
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
    pub(super) async fn read_or_wait(&self, context: &mut FetchContext, arrived: Instant) -> Round {
        // The `SessionLease` expires when the controller may have fenced this broker. The broker then stops
        // serving follower reads, and the client returns to the leader.
        let lease = &self.broker.shared.lease;
        loop {
            let has_lease = !lease.is_over();
            if context.follows && !has_lease {
                context.add_changed(true);
            }
            let round = self.read(context).await;
            let deadline = arrived + self.max_wait(&round);
            if self.is_enough(&round) || Instant::now() >= deadline {
                return round;
            }
            let empty = Some(round).filter(|round| round.bytes == 0);
            let has_changed = async {
                if empty.is_none() {
                    // Each look reads all records again. With growing pauses, they add up to a few times the response.
                    sleep((arrived.elapsed() / 4).min(PAUSE_MAX)).await;
                }
                context.waiter.woken().await;
            };
            let reads_again = async {
                tokio::select! {
                    () = has_changed => true,
                    () = lease.over(), if context.follows && has_lease => true,
                    () = self.broker.departures.due(self.client, Notice::Fetch) => false,
                    () = self.is_in_the_way(arrived), if self.holds_entries => false,
                }
            };
            let is_last = self.client.timer.timeout_at(deadline, reads_again).await != Some(true);
            if let Some(round) = empty.filter(|_| is_last) {
                return round;
            }
            context.add_changed(false);
            if is_last {
                return self.read(context).await;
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
        round.answers.is_empty()
            || round.left_out.is_some()
            || round.is_behind
            || (round.bytes >= self.limits.min_bytes && !round.awaits_bucket())
            || round.answers.iter().filter(|(_, answer)| is_urgent(answer)).count() > round.bucket_failures
    }

    async fn read(&self, context: &mut FetchContext) -> Round {
        let (pool, partitions) = (&self.broker.shared.budgets.responses, &mut context.partitions);
        for asked in partitions.iter_mut() {
            asked.quiet.take_if(|_| !asked.watch.is_registered());
        }
        let unread = partitions.iter().filter(|asked| asked.quiet.is_none());
        let asked: usize = unread.map(|asked| asked.wanted.max_bytes).sum();
        let mut round = Round {
            answers: Vec::with_capacity(partitions.len()),
            room: pool.offer(asked.min(self.limits.max_bytes)),
            deferred: Vec::new(),
            left_out: None,
            withheld_bytes: 0,
            bytes: 0,
            unused_bytes: 0,
            is_behind: false,
            is_downloading: false,
            bucket_failures: 0,
        };
        let position = |left_out: &FetchTarget| partitions.iter().position(|asked| asked.target == *left_out);
        let first = self.client.left_out.lock().as_ref().and_then(position).unwrap_or(0);
        let (mut passed_over, count) = (None, partitions.len());
        for at in (first..count).chain(0..first) {
            let Some(Asked {
                target,
                wanted,
                watch,
                quiet,
            }) = partitions.get_mut(at)
            else {
                continue;
            };
            if let Some(quiet) = quiet {
                round
                    .answers
                    .push((target.clone(), self.quiet_answer(target.partition, *quiet)));
                continue;
            }
            let spent = round.bytes + round.unused_bytes;
            let permitted = wanted.max_bytes.min(self.limits.max_bytes.saturating_sub(spent));
            let spare = round.room.bytes().saturating_sub(spent);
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
                Ok(partition) => {
                    context.follows |= partition.watch(watch);
                    self.read_one(&partition, &request, &mut round).await
                }
                Err(error) => FetchPartition {
                    aborted_transactions: Some(Vec::new()),
                    ..FetchPartition::of_error(target.partition, error)
                },
            };
            round.bytes += answer.records_bytes();
            *quiet = self.quiet_of(&answer, wanted.from);
            let is_empty = answer.records_bytes() == 0;
            round.answers.push((target.clone(), answer));
            if std::mem::take(&mut round.withheld_bytes) > 0 {
                passed_over = passed_over.or(is_empty.then_some(at));
                if spare < permitted || round.bytes == 0 {
                    let next = partitions.get(passed_over.unwrap_or((at + 1) % count));
                    round.left_out = next.map(|next| next.target.clone());
                    pool.note_cut();
                }
            }
        }
        round.answers.rotate_right(first);
        round.room.shrink(round.memory_bytes());
        round
    }

    /// The offsets of an answer that only a change of its partition can change.
    fn quiet_of(&self, answer: &FetchPartition, from: Offset) -> Option<Quiet> {
        let end = match self.isolation {
            IsolationLevel::ReadUncommitted => answer.high_watermark,
            IsolationLevel::ReadCommitted => answer.last_stable_offset,
        };
        (from >= end && !is_urgent(answer)).then_some(Quiet {
            high_watermark: answer.high_watermark,
            last_stable_offset: answer.last_stable_offset,
            log_start_offset: answer.log_start_offset,
        })
    }

    fn quiet_answer(&self, index: PartitionIndex, quiet: Quiet) -> FetchPartition {
        let read = ReadResult {
            high_watermark: quiet.high_watermark,
            last_stable_offset: quiet.last_stable_offset,
            log_start_offset: quiet.log_start_offset,
            ..ReadResult::default()
        };
        self.answer(index, read)
    }

    async fn read_one(&self, partition: &Arc<Partition>, request: &ReadRequest, round: &mut Round) -> FetchPartition {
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
            Ok(mut read) => {
                round.withheld_bytes = read.withheld_bytes;
                round.is_downloading |= awaits_download(&read);
                round.is_behind |= read.has_more || (read.remote.is_some() && !read.records.is_empty());
                let deferred = read.deferred.take().map(|records| {
                    // A response has less than 2 GiB.
                    let place = FetchDeferred {
                        number: round.deferred.len() as u32,
                        size_bytes: records.size_bytes() as u32,
                    };
                    if read.has_more {
                        round.unused_bytes += request.max_bytes.saturating_sub(records.size_bytes());
                    }
                    round.deferred.push(Some(records));
                    place
                });
                FetchPartition {
                    deferred,
                    ..self.answer(index, read)
                }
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
        partition: &Arc<Partition>,
        mut request: ReadRequest,
        round: &mut Round,
    ) -> Result<ReadResult, LogReadError> {
        loop {
            let read = self.broker.reader.read_or_defer(partition, &request).await?;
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
