//! The leader's end of a replication stream.
//!
//! The reader half handles the follower's requests and acknowledgements. The writer half sends replies and records. The
//! reader never waits for the follower, so a slow follower can't block its own acknowledgements.
//!
//! REPL-3: a new high watermark or log start offset (here called a *mark*) is sent with the next records, or alone
//! after [`MARK_DELAY`]. Sending each mark at once would double the number of messages when a producer sends small
//! batches.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use logging::Reminder;
use parking_lot::Mutex;
use partition::{EpochMismatch, FollowRefusal, FollowRequest};
use rpc::proto::follower_to_leader::Message as FromFollower;
use rpc::proto::leader_to_follower::Message as ToFollower;
use rpc::proto::{
    AckBatch, FollowAppends, FollowBehind, FollowPartition, FollowRefused, FollowerToLeader, Lane, LeaderToFollower,
    ProbeReply, PushBatch, ReplicationAccepted,
};
use rpc::{Link, PeerIdentity, ReplicationService};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};
use types::{BrokerEpoch, BrokerId, ErrorCode, FollowId, LeaderEpoch, Offset, TopicId, TopicIdPartition, Uuid};

use crate::manager::ReplicaManager;
use crate::partition::{ColdRead, FollowReply, NextPush, PushStream};

use super::cold_reads::{ColdFollow, ColdReads};
use super::follows::Follows;
use super::ready_queue::ReadyQueue;
use crate::replication::throttle::Sending;

/// A follower must send its first message within this time.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of replies that may be queued for a follower, beyond one for each replica on this broker.
const REPLIES_MAX: usize = 100_000;
/// How long a new high watermark or log start offset may wait to share a message with records. The delay is safe: a
/// follower that becomes leader meanwhile only starts with a lower high watermark.
const MARK_DELAY: Duration = Duration::from_millis(5);
/// Maximum bytes of records in one message to the follower. A single larger batch may exceed it.
const MESSAGE_BYTES: usize = 1 << 20;
/// The message size limit for a follower that doesn't announce its own. A message above the follower's limit would
/// break the stream for all its partitions.
const LARGEST_PUSHES_BYTES: usize = 64 << 20;

/// The state of one stream, shared by its reader, its writer and the partitions.
#[derive(Debug, Default)]
pub(crate) struct FollowerStream {
    ready: Mutex<ReadyQueue>,
    /// The partitions with a new high watermark or log start offset to send.
    moved: Mutex<ReadyQueue>,
    /// Whether the writer will wake up within [`MARK_DELAY`] to send any new high watermarks and log start offsets.
    awaits_marks: AtomicBool,
    replies: Mutex<VecDeque<ToFollower>>,
    follows: Mutex<Follows>,
    in_flight: AtomicUsize,
    /// The limit for `in_flight` (REPL-1). It bounds the memory that a stalled follower ties up.
    window_bytes: usize,
    notify: Notify,
    /// The follower's broker.
    replica: BrokerId,
    /// The largest batch that the follower accepts.
    largest_batch: usize,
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
    fn new(replica: BrokerId, largest_pushes: u64, window_bytes: usize) -> Self {
        let named = usize::try_from(largest_pushes).ok().filter(|named| *named > 0);
        Self {
            replica,
            window_bytes,
            // The batch limit is below the message limit, because a message also holds other partitions' batches and
            // metadata.
            largest_batch: named.unwrap_or(LARGEST_PUSHES_BYTES).saturating_sub(2 * MESSAGE_BYTES),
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
    async fn has_news(&self) {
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
    /// the leader sends no more records while earlier ones are unacknowledged.
    fn release(&self, follow: FollowId) {
        if self.held.lock().follows.remove(follow) {
            self.mark_ready(follow);
        }
    }

    fn reply(&self, message: ToFollower) {
        self.replies.lock().push_back(message);
        self.notify.notify_one();
    }

    fn over_budget(&self) -> bool {
        self.in_flight.load(Ordering::Acquire) >= self.window_bytes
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
    fn gather(self: &Arc<Self>, replicas: &Arc<ReplicaManager>) -> PushBatch {
        let mut batch = PushBatch::default();
        let mut bytes = 0;
        self.release_held();
        if !self.ready.lock().is_empty() {
            self.queue_marks();
        }
        while bytes < MESSAGE_BYTES && !self.over_budget() {
            let Some(follow) = self.ready.lock().pop() else { break };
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
            let push = match partition.next_push(&**self, follow, MESSAGE_BYTES - bytes, cold) {
                NextPush::Push { push, has_more } => {
                    if has_more {
                        self.ready.lock().push(follow);
                    }
                    push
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
            let length = push.records.len();
            replicas.sent(sending, &partition, self.replica, &push);
            self.in_flight.fetch_add(length, Ordering::AcqRel);
            if length > self.largest_batch {
                logging::warn!(
                    partition = %partition.name(),
                    follower_id = %self.replica,
                    size_bytes = length,
                    hint = "upgrade the follower to resume replication",
                    "a batch is too large for the follower's Klamm version"
                );
                self.follows.lock().remove(follow);
                partition.on_unfollow(&**self, follow);
                continue;
            }
            bytes += length;
            batch.pushes.push(push);
        }
        if bytes > 0 {
            // The follower's acknowledgements will advance the high watermark. Marks alone aren't acknowledged.
            self.awaits_marks.store(true, Ordering::Release);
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

    fn freed(&self, bytes: usize) {
        if bytes > 0 && self.in_flight.fetch_sub(bytes, Ordering::AcqRel) >= self.window_bytes {
            self.notify.notify_one();
        }
    }
}

/// Serves the replication streams of all followers.
#[derive(Debug)]
pub struct ReplicationServer {
    replicas: Arc<ReplicaManager>,
    identity: PeerIdentity,
    refusals: Reminder,
}

impl ReplicationServer {
    /// Creates a server that replicates this broker's partitions to their followers.
    #[must_use]
    pub fn new(replicas: Arc<ReplicaManager>, identity: PeerIdentity) -> Self {
        Self {
            replicas,
            identity,
            refusals: Reminder::default(),
        }
    }
}

#[async_trait]
impl ReplicationService for ReplicationServer {
    async fn stream(&self, link: Link<LeaderToFollower, FollowerToLeader>) {
        let Link { tx, mut rx } = link;
        let Ok(Some(FollowerToLeader {
            message: Some(FromFollower::Hello(hello)),
        })) = timeout(HELLO_TIMEOUT + self.identity.delays().own_slack(), rx.recv()).await
        else {
            return;
        };
        let header = match self.identity.check(hello.header.as_ref()) {
            Ok(header) => header,
            Err(refusal) => {
                if self.refusals.is_due() {
                    logging::warn!(reason = %refusal, "refused a follower's replication stream");
                }
                return;
            }
        };
        let peer = Peer {
            replica: BrokerId(header.node_id),
            broker_epoch: BrokerEpoch(header.broker_epoch),
            tail_lane: hello.lane() == Lane::Tail,
        };
        let window = self.replicas.shared().replication_window();
        let stream = Arc::new(FollowerStream::new(peer.replica, hello.largest_pushes_bytes, window));
        let accepted = ReplicationAccepted {
            broker_epoch: self.replicas.shared().broker_epoch().0,
        };
        stream.reply(ToFollower::Accepted(accepted));
        let sign = self.replicas.shared().follower_signs.of(peer.replica);
        let read = async {
            while let Some(message) = rx.recv().await {
                sign.on_message();
                let queued = stream.replies.lock().len();
                if queued > REPLIES_MAX && queued > REPLIES_MAX + self.replicas.partition_count() {
                    logging::warn!(follower_id = %peer.replica,
                        reason = "the follower doesn't read the replies",
                        "closing a follower's replication stream");
                    break;
                }
                match message.message {
                    Some(FromFollower::Follow(follow)) => self.on_follow(&stream, &peer, &follow),
                    Some(FromFollower::Acks(acks)) => on_acks(&stream, &acks),
                    Some(FromFollower::Unfollow(unfollow)) => {
                        let follow_id = FollowId(unfollow.follow_id);
                        let followed = stream.follows.lock().remove(follow_id);
                        if let Some(partition) = followed {
                            partition.on_unfollow(&*stream, follow_id);
                        }
                    }
                    Some(FromFollower::Probe(_)) => stream.reply(ToFollower::Probed(ProbeReply {})),
                    Some(FromFollower::ReadCopy(request)) => {
                        stream.reply(ToFollower::Copy(self.replicas.read_copy(peer.replica, &request).await));
                    }
                    Some(FromFollower::Hello(_)) => break,
                    // Ignore an unknown message type. It is an optional message of a newer release.
                    None => {}
                }
            }
        };
        let send = |message| tx.send(LeaderToFollower { message: Some(message) });
        let write = async {
            loop {
                let reply = stream.replies.lock().pop_front();
                if let Some(reply) = reply {
                    if send(reply).await.is_err() {
                        break;
                    }
                    continue;
                }
                let batch = stream.gather(&self.replicas);
                if batch.pushes.is_empty() {
                    stream.has_news().await;
                    continue;
                }
                if send(ToFollower::Pushes(batch)).await.is_err() {
                    break;
                }
            }
        };
        tokio::select! {
            // Polls the reader first. Its messages may need replies, which the writer then sends without another
            // wake-up.
            biased;
            () = read => {}
            () = write => {}
        }
        let follows = std::mem::take(&mut stream.follows.lock().by_id);
        for (follow_id, partition) in follows {
            partition.on_unfollow(&*stream, follow_id);
        }
    }
}

#[derive(Debug)]
struct Peer {
    replica: BrokerId,
    broker_epoch: BrokerEpoch,
    tail_lane: bool,
}

impl ReplicationServer {
    fn on_follow(&self, stream: &Arc<FollowerStream>, peer: &Peer, follow: &FollowPartition) {
        let follow_id = follow.follow_id;
        let Ok(topic_id) = <[u8; 16]>::try_from(follow.topic_id.as_ref()) else {
            stream.reply(refused(follow_id, ErrorCode::InvalidRequest, "a topic id has 16 bytes"));
            return;
        };
        let id = TopicIdPartition {
            topic_id: TopicId(Uuid::from_bytes(topic_id)),
            partition: types::PartitionIndex(follow.partition),
        };
        let Some(partition) = self.replicas.partition(id) else {
            stream.reply(refused(
                follow_id,
                ErrorCode::UnknownTopicId,
                "this broker hosts no such replica",
            ));
            return;
        };
        let request = FollowRequest {
            replica: peer.replica,
            broker_epoch: peer.broker_epoch,
            follow_id: FollowId(follow_id),
            leader_epoch: LeaderEpoch(follow.leader_epoch),
            offset: Offset(follow.offset),
            acknowledgeable_end: Offset(follow.acknowledgeable_end),
            last_epoch: LeaderEpoch(follow.last_epoch),
            doubtful_from: follow.doubtful_from.map(Offset),
        };
        // Register the partition with the stream first. Once `on_follow` has accepted the follower's request, the
        // stream may be asked to send the partition's records at any moment.
        stream
            .follows
            .lock()
            .insert(FollowId(follow_id), Arc::clone(&partition));
        let offsets = (Offset(follow.log_start_offset), follow.removal_horizon.map(Offset));
        let reply = match partition.on_follow(&request, offsets, Arc::clone(stream) as _, peer.tail_lane) {
            FollowReply::Appends {
                log_end,
                removal_horizon,
                lost_below,
            } => {
                stream.reply(ToFollower::Appends(FollowAppends {
                    follow_id,
                    leader_log_end: log_end.0,
                    removal_horizon: removal_horizon.0,
                    lost_below: lost_below.0,
                }));
                stream.mark_ready(FollowId(follow_id));
                return;
            }
            FollowReply::Behind => ToFollower::Behind(FollowBehind { follow_id }),
            FollowReply::Truncate(truncate) => ToFollower::Truncate(truncate),
            FollowReply::Restart(restart) => ToFollower::Restart(restart),
            FollowReply::NotLeader => refused(
                follow_id,
                ErrorCode::NotLeaderOrFollower,
                "this broker isn't the leader",
            ),
            FollowReply::Refused(refusal) => refused(follow_id, code_of(&refusal), &refusal.to_string()),
        };
        stream.follows.lock().remove(FollowId(follow_id));
        stream.reply(reply);
    }
}

fn on_acks(stream: &FollowerStream, acks: &AckBatch) {
    for ack in &acks.acks {
        let follow_id = FollowId(ack.follow_id);
        let partition = stream.follows.lock().by_id.get(&follow_id).cloned();
        if let Some(partition) = partition {
            partition.on_ack(stream, ack);
            stream.release(follow_id);
        }
    }
}

fn code_of(refusal: &FollowRefusal) -> ErrorCode {
    match refusal {
        FollowRefusal::Epoch(EpochMismatch::Fenced(_)) => ErrorCode::FencedLeaderEpoch,
        FollowRefusal::Epoch(EpochMismatch::Unknown(_)) => ErrorCode::UnknownLeaderEpoch,
        FollowRefusal::NotReplica(_) => ErrorCode::NotLeaderOrFollower,
        FollowRefusal::Superseded(_) => ErrorCode::StaleBrokerEpoch,
        FollowRefusal::TooOldForIsr(_) => ErrorCode::OffsetNotAvailable,
    }
}

fn refused(follow_id: u64, code: ErrorCode, message: &str) -> ToFollower {
    ToFollower::Refused(FollowRefused {
        follow_id,
        error_code: i32::from(code.code()),
        message: message.to_owned(),
    })
}

#[cfg(test)]
#[path = "follower_stream_tests.rs"]
mod tests;
