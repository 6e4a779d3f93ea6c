//! The records of one ShareFetch, from all partitions of its session. It waits until there are some.
//!
//! The partitions take turns in being first, because the first one may use up the member's limits.
//!
//! Acquired records must be sent, so their memory is reserved first. The size of the first batch isn't known by then. The
//! fetch reserves the topic's `max.message.bytes` for it, and returns what it hasn't used.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use replicas::{MemoryPool, Partition, Reservation};
use share::{AcquireMode, AcquireRequest, AcquiredRange};
use tokio::time::{Instant, timeout, timeout_at};
use types::{ErrorCode, TopicIdPartition};

use super::acquiring::Supply;
use super::barrier::{Standing, standing};
use super::led_partition::{Ending, LedPartition};
use super::sessions::{Session, SessionTurn};
use super::share_partitions::SharePartitions;
use super::waiters::Waiter;

/// The longest wait of a fetch that isn't told of a new leader yet. Its member may have acknowledgements to send.
const QUIET_WAIT: Duration = Duration::from_millis(50);

/// What a member asks of one fetch.
#[derive(Debug, Clone, Copy)]
pub struct FetchLimits {
    /// Whether whole batches may exceed `max_records`.
    pub mode: AcquireMode,
    /// The most records, over all partitions.
    pub max_records: i64,
    /// The preferred number of records in an acquired range.
    pub batch_size: i64,
    /// The fetch waits for this many bytes.
    pub min_bytes: usize,
    /// The most bytes, over all partitions.
    pub max_bytes: usize,
    /// The end of the wait.
    pub deadline: Instant,
}

/// The answer for a partition that has records or an error.
#[derive(Debug)]
pub struct PartitionRecords {
    /// The partition.
    pub id: TopicIdPartition,
    /// Why it has no records.
    pub error: ErrorCode,
    /// The records that the member holds now.
    pub acquired: Vec<AcquiredRange>,
    /// The batches that have the acquired records.
    pub batches: Vec<Bytes>,
}

impl PartitionRecords {
    /// The size of the batches.
    pub fn size_bytes(&self) -> usize {
        self.batches.iter().map(Bytes::len).sum()
    }
}

/// One partition of a fetch.
struct Target {
    id: TopicIdPartition,
    led: Option<Arc<LedPartition>>,
    /// The result of this fetch's read barrier, once it has needed one.
    standing: Option<Standing>,
}

type MayRead<'a> = &'a (dyn Fn(TopicIdPartition) -> Result<(), ErrorCode> + Sync);

/// A fetch in progress.
struct Fetch<'a> {
    partitions: &'a SharePartitions,
    session: &'a Session,
    limits: FetchLimits,
    may_read: MayRead<'a>,
    /// Set once the fetch queues up at its partitions.
    waiter: Option<Waiter>,
}

/// Takes a fetch out of all queues, also if its connection has ended.
struct Targets {
    all: Vec<Target>,
    queued: Option<Waiter>,
}

impl Drop for Targets {
    fn drop(&mut self) {
        if let Some(waiter) = &self.queued {
            let leds = self.all.iter().filter_map(|target| target.led.as_ref());
            leds.for_each(|led| led.remove_waiter(waiter));
        }
    }
}

/// What one look at all partitions has brought.
#[derive(Default)]
struct Round {
    answers: Vec<PartitionRecords>,
    records: i64,
    bytes: usize,
    is_loading: bool,
    has_room: bool,
}

impl SharePartitions {
    /// Acquires records for the session's member, and waits for some if there are none. `may_read` checks that a
    /// partition exists, and that the client may read it. `memory` gets the reservation for the records.
    pub fn fetch<'a>(
        &'a self,
        turn: &'a SessionTurn,
        mut limits: FetchLimits,
        may_read: MayRead<'a>,
        memory: &'a mut Reservation,
    ) -> BoxFuture<'a, Vec<PartitionRecords>> {
        Box::pin(async move {
            let session = &*turn.session;
            let all = turn.partitions.iter().map(|id| Target {
                id: *id,
                led: None,
                standing: None,
            });
            let mut targets = Targets {
                all: all.collect(),
                queued: None,
            };
            let Some(first) = (session.rotation.fetch_add(1, Ordering::Relaxed)).checked_rem(targets.all.len()) else {
                return Vec::new();
            };
            targets.all.rotate_left(first);
            // More records of a key come only after its head, so waiting for a minimum size is in vain.
            if limits.min_bytes != 1 && self.services.settings(&session.group).rules.is_ordered {
                limits.min_bytes = 1;
            }
            let mut fetch = Fetch {
                partitions: self,
                session,
                limits,
                may_read,
                waiter: None,
            };
            while !session.is_over() {
                let is_last = Instant::now() >= limits.deadline;
                *memory = self
                    .services
                    .replicas
                    .shared()
                    .budgets
                    .responses
                    .offer(limits.max_bytes);
                let mut round = fetch.round(&mut targets.all, is_last, memory).await;
                let bytes = round.answers.iter().map(PartitionRecords::size_bytes).sum();
                memory.try_grow(bytes);
                memory.shrink(bytes);
                if round.answers.iter().any(has_moved) && self.keeps_quiet_to(session) {
                    round.answers.retain(|answer| !has_moved(answer));
                    limits.deadline = limits.deadline.min(Instant::now() + QUIET_WAIT);
                }
                if is_last || fetch.is_enough(&round, targets.all.len()) {
                    return round.answers;
                }
                if fetch.waiter.is_some() {
                    let leds = targets.all.iter().filter_map(|target| target.led.as_ref());
                    if let Some(wait) = leds.filter_map(|led| led.brief_wait(&session.member)).min() {
                        limits.deadline = limits.deadline.min(Instant::now() + wait);
                    }
                    let _ = timeout_at(limits.deadline, session.wake.notified()).await;
                } else {
                    // The next round queues up before it looks, so it can't miss a change.
                    fetch.waiter = Some(Waiter {
                        wake: Arc::clone(&session.wake),
                        member: Arc::clone(&session.member),
                        takes_any: limits.min_bytes <= 1,
                    });
                    targets.queued.clone_from(&fetch.waiter);
                }
            }
            Vec::new()
        })
    }
}

impl Fetch<'_> {
    /// Whether to respond now. A moved leader is reported at once. Other errors may last, so they wait with the healthy
    /// partitions, or the client would spin.
    fn is_enough(&self, round: &Round, partitions: usize) -> bool {
        round.records > 0
            || round.answers.len() == partitions
            || round.answers.iter().any(has_moved)
            || (self.limits.min_bytes == 0 && round.has_room && !round.is_loading)
    }

    async fn round(&self, targets: &mut [Target], is_last: bool, memory: &mut Reservation) -> Round {
        let max_bytes = self.limits.max_bytes.min(memory.bytes());
        // Measuring reads ahead. Without the memory for that, the member gets what there is.
        if (2..=max_bytes).contains(&self.limits.min_bytes)
            && !is_last
            && !self.partitions.services.read_ahead_bytes.is_exceeded()
        {
            let round = self.measure(targets).await;
            if round.bytes < self.limits.min_bytes {
                return round;
            }
        }
        let has_records = |target: &mut Target| self.find(target).is_ok_and(|(led, replica)| led.may_deliver(&replica));
        self.pass_barriers(targets, has_records).await;
        let (mut round, mut is_full) = (Round::default(), false);
        for target in &mut *targets {
            let is_barred = target.standing.is_some_and(|it| it != Standing::Current);
            let request = AcquireRequest {
                member: &self.session.member,
                mode: self.limits.mode,
                max_records: self.limits.max_records - round.records,
                batch_size: self.limits.batch_size,
                max_bytes: max_bytes.saturating_sub(round.bytes),
                is_first: round.bytes == 0,
            };
            // Also a partition that gets no turn is loaded, so that `latest` is resolved when its member arrives.
            let found = self.find(target);
            if let Ok((led, replica)) = &found
                && request.is_first
                && !is_full
            {
                is_full = !self.reserve_batch(led, replica, memory).await;
            }
            let supply = match found {
                Ok(_) if is_barred => Ok(Supply::NotServing),
                Ok(_) if is_full || request.max_records <= 0 || request.max_bytes == 0 => continue,
                Ok((led, replica)) if led.is_ordered => led.acquire_heads(&replica, &request).await,
                Ok((led, replica)) => led.acquire(&replica, &request).await,
                Err(error) => Err(error),
            };
            let Some(delivery) = round.note(target.id, supply).filter(|got| !got.acquired.is_empty()) else {
                continue;
            };
            is_full = delivery.is_last;
            let answer = PartitionRecords {
                id: target.id,
                error: ErrorCode::None,
                acquired: delivery.acquired,
                batches: delivery.batches,
            };
            round.records += answer.acquired.iter().map(AcquiredRange::records).sum::<i64>();
            round.bytes += answer.size_bytes();
            round.answers.push(answer);
        }
        // Records may have arrived since the first barriers. If theirs fails, they stay locked, as after a lost response.
        let delivering = round.answers.iter().filter(|it| !it.acquired.is_empty());
        let delivering: BTreeSet<_> = delivering.map(|it| it.id).collect();
        self.pass_barriers(targets, |target| delivering.contains(&target.id))
            .await;
        for target in targets
            .iter()
            .filter(|it| it.standing != Some(Standing::Current) && delivering.contains(&it.id))
        {
            round.answers.retain(|answer| answer.id != target.id);
        }
        round
    }

    /// Waits for the read barriers of the targets that need one, and haven't passed it yet. They run side by side.
    async fn pass_barriers(&self, targets: &mut [Target], needs_one: impl Fn(&mut Target) -> bool) {
        let mut barriers = Vec::new();
        for target in targets.iter_mut().filter(|it| it.standing != Some(Standing::Current)) {
            if needs_one(target) {
                barriers.push(async move {
                    target.standing = Some(match self.partitions.services.replica(target.id) {
                        Ok(replica) => standing(&replica).await,
                        Err(_) => Standing::Deposed,
                    });
                });
            }
        }
        join_all(barriers).await;
    }

    /// Reserves the memory for a first batch, if the partition has one. Returns whether the fetch may go on.
    async fn reserve_batch(&self, led: &LedPartition, replica: &Partition, memory: &mut Reservation) -> bool {
        let bytes = replica.settings().max_message_bytes.min(memory.pool().size_bytes() / 4);
        if memory.try_grow(bytes) || !led.may_deliver(replica) {
            return true;
        }
        timeout(MemoryPool::FETCH_WAIT, memory.exchange(bytes)).await.is_ok() && !self.session.is_over()
    }

    /// Adds up the bytes that are ready, without acquiring a record.
    async fn measure(&self, targets: &mut [Target]) -> Round {
        let mut round = Round::default();
        for target in targets {
            let supply = match self.find(target) {
                Ok((led, _)) if led.is_ordered => Ok(Supply::Open(self.limits.min_bytes)),
                Ok((led, replica)) => led.ready_bytes(&replica, self.limits.min_bytes - round.bytes).await,
                Err(error) => Err(error),
            };
            round.bytes += round.note(target.id, supply).unwrap_or(0);
            if round.bytes >= self.limits.min_bytes {
                break;
            }
        }
        round
    }

    /// The target's share-partition and replica. Loads the share-partition if needed, and queues a waiting fetch there.
    fn find<'t>(&self, target: &'t mut Target) -> Result<(&'t Arc<LedPartition>, Arc<Partition>), ErrorCode> {
        let id = target.id;
        let replica = (self.may_read)(id).and_then(|()| self.partitions.services.replica(id))?;
        let led = match target.led.take().map(|led| (led.ending(), led)) {
            Some((None, led)) => led,
            Some((Some(Ending::Failed(error)), led)) => {
                target.led = Some(led);
                return Err(error);
            }
            Some((Some(Ending::Unloaded), _)) | None => self.partitions.get_or_load(&self.session.group, &replica)?,
        };
        if let Some(waiter) = &self.waiter {
            led.add_waiter(waiter, &replica);
        }
        Ok((target.led.insert(led), replica))
    }
}

fn has_moved(answer: &PartitionRecords) -> bool {
    answer.error == ErrorCode::NotLeaderOrFollower
}

impl Round {
    /// Notes why a partition has nothing, or returns what it has.
    fn note<T>(&mut self, id: TopicIdPartition, supply: Result<Supply<T>, ErrorCode>) -> Option<T> {
        match supply {
            Ok(Supply::Open(found)) => {
                self.has_room = true;
                return Some(found);
            }
            Ok(Supply::Full) => {}
            Ok(Supply::NotServing) => self.is_loading = true,
            Err(error) => self.answers.push(PartitionRecords {
                id,
                error,
                acquired: Vec::new(),
                batches: Vec::new(),
            }),
        }
        None
    }
}
