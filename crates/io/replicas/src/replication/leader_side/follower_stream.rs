//! What a leader sends next on a replication stream.
//!
//! REPL-3: a new high watermark or log start offset (here called a *mark*) is sent with the next records, or alone
//! after [`MARK_DELAY`]. Sending each mark at once would double the number of messages when a producer sends small
//! batches.
//!
//! REPL-6: producers wait only for the partitions in which the follower is in the ISR. They share a stream with hundreds
//! of others while it refills a disk, and a turn for each can take longer than a producer waits. So the messages begin
//! alternately with the two kinds, and each kind gets at least half of the stream. Each also has its own window, because old
//! records may wait long for the follower's disk.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rpc::proto::leader_to_follower::Message as ToFollower;
use rpc::proto::{EpochCheck, EpochChecks, FollowRefused, PushBatch};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use types::{BrokerId, ErrorCode, FollowId};

use crate::manager::ReplicaManager;
use crate::partition::{ColdRead, NextPush, PushKind, PushStream};

use super::cold_reads::{ColdFollow, ColdReads};
use super::follows::Follows;
use super::ready_queue::ReadyQueue;
use crate::replication::throttle::Sending;

/// How long a new high watermark or log start offset may wait to share a message with records. The delay is safe: a
/// follower that becomes leader meanwhile only starts with a lower high watermark.
const MARK_DELAY: Duration = Duration::from_millis(5);
/// Maximum bytes of records in one message to the follower. A single larger batch may exceed it.
const MESSAGE_BYTES: usize = 1 << 20;

/// The state of one stream, shared by its reader, its writer and the partitions.
#[derive(Debug, Default)]
pub(crate) struct FollowerStream {
    ready: Mutex<ReadyQueue>,
    /// The partitions that have left `ready` without their turn, because their next records are old (REPL-6).
    lagging: Mutex<ReadyQueue>,
    /// Whether the next message begins with those.
    is_lagging_first: AtomicBool,
    /// The partitions with a new high watermark or log start offset to send.
    moved: Mutex<ReadyQueue>,
    /// Whether the writer will wake up within [`MARK_DELAY`] to send any new high watermarks and log start offsets.
    awaits_marks: AtomicBool,
    pub(super) replies: Mutex<VecDeque<ToFollower>>,
    pub(super) follows: Mutex<Follows>,
    new_in_flight: AtomicUsize,
    old_in_flight: AtomicUsize,
    /// The limit for each of the two (REPL-1). It bounds the memory that a stalled follower ties up.
    window_bytes: usize,
    notify: Notify,
    /// The follower's broker.
    replica: BrokerId,
    held: Mutex<DelayedFollows>,
    cold_reads: ColdReads,
}

/// The partitions that a replication throttle delays.
#[derive(Debug, Default)]
struct DelayedFollows {
    follows: ReadyQueue,
    /// When to check the throttle again for these partitions.
    until: Option<Instant>,
}

impl FollowerStream {
    pub(super) fn new(replica: BrokerId, window_bytes: usize) -> Self {
        Self {
            replica,
            window_bytes,
            ..Self::default()
        }
    }

    /// Queues the partitions with a new high watermark or log start offset for the next message.
    fn queue_marks(&self) {
        if self.awaits_marks.swap(false, Ordering::AcqRel) {
            let moved = std::mem::take(&mut *self.moved.lock());
            self.ready.lock().append(moved);
        }
    }

    /// Waits until there may be something to send.
    pub(super) async fn has_news(&self) {
        let news = self.notify.notified();
        let held = self.held.lock().until;
        let marks = self.awaits_marks.load(Ordering::Acquire);
        let marks = marks.then(|| Instant::now() + MARK_DELAY);
        match [held, marks].into_iter().flatten().min() {
            None => news.await,
            Some(deadline) => {
                if timeout_at(deadline, news).await.is_err() && marks == Some(deadline) {
                    self.queue_marks();
                }
            }
        }
    }

    /// Delays sending a partition's records by `wait`, because of a replication throttle.
    fn hold(&self, follow: FollowId, wait: Duration) {
        let mut held = self.held.lock();
        held.follows.push(follow);
        let until = Instant::now() + wait;
        held.until = Some(held.until.map_or(until, |earlier| earlier.min(until)));
    }

    /// Queues the throttled partitions for sending again, once their wait is over.
    fn release_held(&self) {
        let mut held = self.held.lock();
        if held.until.is_some_and(|until| until <= Instant::now()) {
            held.until = None;
            let follows = std::mem::take(&mut held.follows);
            self.ready.lock().append(follows);
        }
    }

    /// Queues a throttled partition for sending again after the follower's acknowledgement. With a follower throttle,
    /// the leader sends no more records while earlier ones are unacknowledged. A lagging partition may have joined the ISR.
    pub(super) fn release(&self, follow: FollowId) {
        let was_held = self.held.lock().follows.remove(follow);
        if was_held || self.lagging.lock().contains(follow) {
            self.mark_ready(follow);
        }
    }

    pub(super) fn reply(&self, message: ToFollower) {
        self.replies.lock().push_back(message);
        self.notify.notify_one();
    }

    fn in_flight(&self, kind: PushKind) -> &AtomicUsize {
        match kind {
            PushKind::New => &self.new_in_flight,
            PushKind::Old => &self.old_in_flight,
        }
    }

    /// The next partition of this kind's queue, unless its window is full.
    fn pop(&self, kind: PushKind) -> Option<FollowId> {
        let queue = match kind {
            PushKind::New => &self.ready,
            PushKind::Old => &self.lagging,
        };
        (self.in_flight(kind).load(Ordering::Acquire) < self.window_bytes).then(|| queue.lock().pop())?
    }

    /// Reads a partition's records from the disk while the stream keeps sending other partitions (COLD-1). The
    /// partition is queued for sending again when the read is done.
    fn read_cold(self: &Arc<Self>, replicas: &Arc<ReplicaManager>, directory: usize, cold: ColdFollow) {
        if !self.cold_reads.begin(directory, cold.follow) {
            return;
        }
        let (stream, replicas) = (Arc::clone(self), Arc::clone(replicas));
        tokio::spawn(async move {
            let ColdFollow {
                follow,
                sending,
                from,
                read,
            } = cold;
            let reading = replicas.reads_of(directory).run(move || read.run());
            let read = replicas.unless_offline(directory, reading).await;
            match read {
                Some(read) => stream.cold_reads.keep(directory, sending, ColdRead { from, read }),
                None => stream.ready.lock().append(stream.cold_reads.end(directory)),
            }
            stream.mark_ready(follow);
        });
    }

    /// Collects records for the next message to the follower, within the limit of unacknowledged bytes. Never blocks.
    pub(super) fn gather(self: &Arc<Self>, replicas: &Arc<ReplicaManager>) -> PushBatch {
        let mut batch = PushBatch::default();
        let mut bytes = 0;
        self.release_held();
        let is_lagging_first = self.is_lagging_first.load(Ordering::Relaxed);
        let kinds = match is_lagging_first {
            true => [PushKind::Old, PushKind::New],
            false => [PushKind::New, PushKind::Old],
        };
        if [&self.ready, &self.lagging]
            .iter()
            .any(|queue| !queue.lock().is_empty())
        {
            self.queue_marks();
        }
        while bytes < MESSAGE_BYTES
            && let Some((queued_as, follow)) = kinds.into_iter().find_map(|kind| Some((kind, self.pop(kind)?)))
        {
            let read = self.cold_reads.take(follow).map(|(sending, cold, waiting)| {
                self.ready.lock().append(waiting);
                (sending, cold)
            });
            let Some(partition) = self.follows.lock().by_id.get(&follow).cloned() else {
                continue;
            };
            let (sending, cold) = match read {
                // The throttle isn't checked again, because it allowed these records before the disk read.
                Some((sending, cold)) => (sending, Some(cold)),
                None if self.held.lock().follows.contains(follow) => continue,
                None => {
                    let in_flight = || partition.in_flight(&**self, follow);
                    (replicas.sending(&partition, self.replica, in_flight), None)
                }
            };
            if let Sending::Held(wait) = sending {
                self.hold(follow, wait);
                continue;
            }
            let takes_old = queued_as == PushKind::Old || cold.is_some();
            let push = match partition.next_push(&**self, follow, MESSAGE_BYTES - bytes, takes_old, cold) {
                NextPush::Push { push, kind, has_more } => {
                    if has_more {
                        self.ready.lock().push(follow);
                    }
                    self.in_flight(kind).fetch_add(push.records.len(), Ordering::AcqRel);
                    push
                }
                NextPush::Old { is_under_min_isr } => {
                    match is_under_min_isr {
                        true => self.lagging.lock().push_first(follow),
                        false => self.lagging.lock().push(follow),
                    }
                    continue;
                }
                NextPush::Cold(from, read) => {
                    let cold = ColdFollow {
                        follow,
                        sending,
                        from,
                        read,
                    };
                    self.read_cold(replicas, partition.directory(), cold);
                    continue;
                }
                NextPush::Nothing => continue,
                NextPush::Lost(reason) => {
                    self.follows.lock().remove(follow);
                    self.reply(refused(follow.0, ErrorCode::OffsetOutOfRange, &reason));
                    continue;
                }
            };
            replicas.sent(sending, &partition, self.replica, &push);
            bytes += push.records.len();
            batch.pushes.push(push);
        }
        if bytes > 0 {
            // The follower's acknowledgements will advance the high watermark. Marks alone aren't acknowledged.
            self.awaits_marks.store(true, Ordering::Release);
            self.is_lagging_first.store(!is_lagging_first, Ordering::Relaxed);
        }
        batch
    }
}

impl PushStream for FollowerStream {
    fn mark_ready(&self, follow: FollowId) {
        self.ready.lock().push(follow);
        self.notify.notify_one();
    }

    fn mark_moved(&self, follow: FollowId) {
        self.moved.lock().push(follow);
        if !self.awaits_marks.swap(true, Ordering::AcqRel) {
            self.notify.notify_one();
        }
    }

    fn freed(&self, kind: PushKind, bytes: usize) {
        if self.in_flight(kind).fetch_sub(bytes, Ordering::AcqRel) >= self.window_bytes {
            self.notify.notify_one();
        }
    }

    /// Joins the last message if that is still unsent, so that a stalled follower's queue doesn't grow with each read.
    fn check_epoch(&self, follow: FollowId, round: u64) {
        let follow_id = follow.0;
        let mut replies = self.replies.lock();
        if let Some(ToFollower::CheckEpochs(EpochChecks { checks })) = replies.back_mut() {
            match checks.iter_mut().find(|check| check.follow_id == follow_id) {
                Some(check) => check.round = check.round.max(round),
                None => checks.push(EpochCheck { follow_id, round }),
            }
        } else {
            let checks = vec![EpochCheck { follow_id, round }];
            replies.push_back(ToFollower::CheckEpochs(EpochChecks { checks }));
            self.notify.notify_one();
        }
    }
}

pub(super) fn refused(follow_id: u64, code: ErrorCode, message: &str) -> ToFollower {
    ToFollower::Refused(FollowRefused {
        follow_id,
        error_code: i32::from(code.code()),
        message: message.to_owned(),
    })
}

#[cfg(test)]
#[path = "follower_stream_tests.rs"]
mod tests;
