//! The leader's end of a replication stream.
//!
//! The reader half handles the follower's requests and acknowledgements. The writer half sends replies and records. The
//! reader never waits for the follower, so a slow follower can't block its own acknowledgements.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use logging::Reminder;
use partition::{EpochMismatch, FollowRefusal, FollowRequest};
use rpc::proto::follower_to_leader::Message as FromFollower;
use rpc::proto::leader_to_follower::Message as ToFollower;
use rpc::proto::{
    AckBatch, EpochChecks, FollowAppends, FollowBehind, FollowPartition, FollowerToLeader, Lane, LeaderToFollower,
    ProbeReply, ReplicationAccepted,
};
use rpc::{Link, PeerIdentity, ReplicationService};
use tokio::time::timeout;
use types::{
    BrokerEpoch, BrokerId, ErrorCode, FollowId, LeaderEpoch, Offset, ProducerId, TopicId, TopicIdPartition, Uuid,
};

use super::follower_stream::{FollowerStream, refused};
use crate::manager::ReplicaManager;
use crate::partition::{FollowReply, Partition, PushStream};

/// A follower must send its first message within this time.
pub(super) const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of replies that may be queued for a follower, beyond one for each replica on this broker.
const REPLIES_MAX: usize = 100_000;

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
                    tracing::warn!(reason = %refusal, "refused a follower's replication stream");
                }
                return;
            }
        };
        let peer = Peer {
            replica: BrokerId(header.node_id),
            broker_epoch: BrokerEpoch(header.broker_epoch),
            tail_lane: hello.lane() == Lane::Tail,
        };
        // Old records wait in the follower's memory (REPL-8), of which it may have less than this broker.
        let offered = usize::try_from(hello.window_bytes).ok().filter(|bytes| *bytes > 0);
        let window = self
            .replicas
            .shared()
            .replication_window()
            .min(offered.unwrap_or(usize::MAX));
        let stream = Arc::new(FollowerStream::new(peer.replica, window));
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
                    tracing::warn!(follower_id = %peer.replica,
                        reason = "the follower doesn't read the replies",
                        "closing a follower's replication stream");
                    break;
                }
                match message.message {
                    Some(FromFollower::Follow(follow)) => self.on_follow(&stream, &peer, &follow),
                    Some(FromFollower::Acks(acks)) => on_acks(&stream, &acks),
                    Some(FromFollower::EpochsConfirmed(confirmed)) => on_epochs_confirmed(&stream, &confirmed),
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
pub(super) struct Peer {
    pub(super) replica: BrokerId,
    pub(super) broker_epoch: BrokerEpoch,
    pub(super) tail_lane: bool,
}

impl ReplicationServer {
    pub(super) fn on_follow(&self, stream: &Arc<FollowerStream>, peer: &Peer, follow: &FollowPartition) {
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
        if let Some(first) = follow.lacks_producers_from {
            return self.send_producers(stream, partition, request, ProducerId(first));
        }
        // Register the partition with the stream first. Once `on_follow` has accepted the follower's request, the
        // stream may be asked to send the partition's records at any moment.
        stream
            .follows
            .lock()
            .insert(FollowId(follow_id), Arc::clone(&partition));
        let offsets = (Offset(follow.log_start_offset), Offset(follow.removal_horizon()));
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

    /// Replies with a page of producer states (PID-9). The stream serves the other partitions while it is read.
    fn send_producers(
        &self,
        stream: &Arc<FollowerStream>,
        partition: Arc<Partition>,
        request: FollowRequest,
        first: ProducerId,
    ) {
        // This request replaces the earlier one, like any other.
        let earlier = stream.follows.lock().remove_partition(partition.id());
        if let Some(follow_id) = earlier {
            partition.on_unfollow(&**stream, follow_id);
        }
        let (stream, replicas, directory) = (Arc::clone(stream), Arc::clone(&self.replicas), partition.directory());
        tokio::spawn(async move {
            let reading = replicas
                .reads_of(directory)
                .run(move || partition.read_producers(&request, first));
            let page = replicas.unless_offline(directory, reading).await.flatten();
            let why = "this broker isn't the leader, or can't read its producer states";
            let refusal = || refused(request.follow_id.0, ErrorCode::NotLeaderOrFollower, why);
            stream.reply(page.map_or_else(refusal, ToFollower::Producers));
        });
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

fn on_epochs_confirmed(stream: &FollowerStream, confirmed: &EpochChecks) {
    for check in &confirmed.checks {
        let partition = stream.follows.lock().by_id.get(&FollowId(check.follow_id)).cloned();
        if let Some(partition) = partition {
            partition.on_epoch_confirmed(stream, *check);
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
