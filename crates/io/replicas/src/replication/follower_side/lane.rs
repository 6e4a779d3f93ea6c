//! The follower's end of one replication stream. Each `Route` has two streams (lanes) to its leader: one
//! for nearly caught-up replicas, and one for replicas that are far behind.
//!
//! A task keeps the stream open while it has partitions to replicate. After the stream breaks, the task requests every
//! partition again with a new request id (`FollowId`). The task appends the leader's records itself, and acknowledges
//! several messages at once.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rpc::Link;
use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::proto::{Ack, AckBatch, FollowPartition, FollowerToLeader, Lane, LeaderToFollower, Probe};
use tokio::time::{Instant, sleep_until};
use types::{Backoff, FollowId, TopicIdPartition};

use self::old_records::OldRecords;
use self::truncations::Truncations;
use super::arrivals::Arrivals;
use super::commands::{Commands, LaneCommand};
use super::cut_watch::Step;
use super::replica_fetchers::FetcherShared;
use super::routes::Route;
use super::to_leader::{Closed, ToLeaderTx, send, unfollow};
use crate::partition::{AckQueue, FollowTurn, Partition, Setback};

#[path = "leader_messages.rs"]
mod leader_messages;
#[path = "old_records.rs"]
mod old_records;
#[cfg(test)]
#[path = "pair.rs"]
mod pair;
#[cfg(test)]
#[path = "lane_tests.rs"]
mod tests;
#[path = "truncations.rs"]
mod truncations;
#[cfg(test)]
#[path = "truncations_tests.rs"]
mod truncations_tests;

/// Pause before a broken stream is opened again. It is short, because a restarting broker is back within milliseconds.
const REOPEN_PAUSE: Duration = Duration::from_millis(50);
/// The pause before reopening a stream doubles up to this value while the leader is unreachable.
const REOPEN_PAUSE_MAX: Duration = Duration::from_millis(500);
/// A missing stream is noted in the replicas at most this often. That locks each of them while a failover needs the CPU.
const LOSS_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which a replica in a full directory checks for free space.
const FULL_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug)]
struct Followed {
    turn: FollowTurn,
    follow_id: Option<FollowId>,
    /// Whether the leader's batches couldn't be written because the log directory was full.
    lacks_room: bool,
}

/// The follower's end of one replication stream (a lane) to a leader's broker.
#[derive(Debug)]
pub(super) struct LaneTask {
    fetcher: Arc<FetcherShared>,
    route: Route,
    lane: Lane,
    followed: HashMap<TopicIdPartition, Followed>,
    by_follow: HashMap<FollowId, TopicIdPartition>,
    retries: BTreeSet<(Instant, TopicIdPartition)>,
    truncations: Truncations,
    old: OldRecords,
    acks: Arc<AckQueue>,
    /// The numbers of the liveness probes sent on this stream that the leader hasn't answered yet (see
    /// `metadata/peers`).
    questions: VecDeque<u64>,
    /// When a missing stream was last noted in the replicas. `None` if a stream was opened since.
    loss_noted: Option<Instant>,
}

fn is_probe_reply(message: &LeaderToFollower) -> bool {
    matches!(message.message, Some(FromLeader::Probed(_)))
}

impl LaneTask {
    pub(super) fn new(fetcher: Arc<FetcherShared>, route: Route, lane: Lane) -> Self {
        Self {
            fetcher,
            route,
            lane,
            followed: HashMap::new(),
            by_follow: HashMap::new(),
            retries: BTreeSet::new(),
            truncations: Truncations::default(),
            old: OldRecords::default(),
            acks: Arc::new(AckQueue::default()),
            questions: VecDeque::new(),
            loss_noted: None,
        }
    }

    /// Runs until the command channel closes.
    pub(super) async fn run(mut self, mut commands: Commands) {
        let mut backoff = Backoff::new(REOPEN_PAUSE, REOPEN_PAUSE_MAX);
        loop {
            if self.followed.is_empty() {
                self.followed.shrink_to_fit();
                self.by_follow.shrink_to_fit();
                let Some(command) = commands.recv().await else { return };
                self.take(command);
                while let Some(command) = commands.try_recv() {
                    self.take(command);
                }
                continue;
            }
            match self.fetcher.open(self.route, self.lane).await {
                Some(link) => {
                    let opened = Instant::now();
                    self.loss_noted = None;
                    self.fetcher.shared.peers.on_reached(self.route.leader);
                    let goes_on = matches!(self.serve(link, &mut commands).await, Err(Closed));
                    self.questions.clear();
                    if goes_on && !self.followed.is_empty() {
                        self.on_lost("closes the replication stream");
                    }
                    // The pause keeps growing if each new stream breaks at once.
                    if self.followed.is_empty() || opened.elapsed() >= REOPEN_PAUSE_MAX {
                        backoff.reset();
                    }
                    self.fetcher.shared.peers.on_closed(self.route.leader);
                    if !goes_on {
                        return;
                    }
                }
                None => self.on_lost("accepts no replication stream"),
            }
            self.by_follow.clear();
            for followed in self.followed.values_mut() {
                followed.follow_id = None;
            }
            self.retries.clear();
            self.truncations = Truncations::default();
            self.old = OldRecords::default();
            let until = Instant::now() + backoff.next_pause();
            loop {
                tokio::select! {
                    () = sleep_until(until) => break,
                    command = commands.recv() => match command {
                        Some(command) => self.take(command),
                        None => return,
                    },
                }
            }
        }
    }

    /// Notes that there is no stream to the leader. `what` completes a sentence about the leader.
    fn on_lost(&mut self, what: &str) {
        self.fetcher.shared.peers.on_lost(self.route.leader);
        if self.loss_noted.is_some_and(|noted| noted.elapsed() < LOSS_INTERVAL) {
            return;
        }
        self.loss_noted = Some(Instant::now());
        let setback = Setback::Shared(format!("the leader, broker {}, {what}", self.route.leader).into());
        for Followed { turn, .. } in self.followed.values() {
            turn.partition.on_setback(turn, setback.clone());
        }
    }

    /// Applies a command to the set of followed partitions, without sending anything to the leader.
    fn take(&mut self, command: LaneCommand) {
        match command {
            // Ignore the command if a newer one for this partition has superseded it (REPL-4).
            LaneCommand::Follow(turn) if self.is_outdated(&turn) => {}
            LaneCommand::Follow(turn) => {
                let followed = Followed {
                    turn,
                    follow_id: None,
                    lacks_room: false,
                };
                self.followed.insert(followed.turn.partition.id(), followed);
            }
            LaneCommand::Unfollow(id) => {
                self.followed.remove(&id);
            }
        }
    }

    /// Serves an open stream until it ends. Returns `Ok` if the command channel closes first, which ends the task.
    async fn serve(
        &mut self,
        link: Link<FollowerToLeader, LeaderToFollower>,
        commands: &mut Commands,
    ) -> Result<(), Closed> {
        let Link { tx, mut rx } = link;
        let acks = Arc::clone(&self.acks);
        let mut questions = self.fetcher.shared.peers.questions();
        let mut cuts = self.fetcher.cut_watch(self.route.leader);
        let ids: Vec<TopicIdPartition> = self.followed.keys().copied().collect();
        for id in ids {
            self.follow(id, &tx).await?;
        }
        loop {
            let retry = self.retries.first().map(|(at, _)| *at);
            self.ask_for_turn();
            tokio::select! {
                message = rx.recv() => {
                    let message = message.ok_or(Closed)?;
                    self.fetcher.shared.peers.on_heard(self.route.leader);
                    let mut arrivals = Arrivals::new(message);
                    while let Some(message) = arrivals.next(|| rx.try_recv()) {
                        cuts.on_message(is_probe_reply(&message));
                        self.handle(message, &mut arrivals, &tx).await?;
                    }
                    self.send_acks(&tx).await?;
                }
                Ok(()) = questions.changed() => {
                    let question = *questions.borrow_and_update();
                    self.questions.push_back(question);
                    send(&tx, ToLeader::Probe(Probe {})).await?;
                }
                // A large batch may silence the catch-up lane for long, and must not start again.
                step = cuts.next_step(!self.questions.is_empty()), if self.lane == Lane::Tail => {
                    if step == Step::Reconnect {
                        self.fetcher.reconnect(self.route);
                        return Err(Closed);
                    }
                    // No Metadata request waits for probe number 0.
                    self.questions.push_back(0);
                    send(&tx, ToLeader::Probe(Probe {})).await?;
                }
                () = self.truncations.due() => self.truncate(&tx).await?,
                () = self.old.due() => {
                    self.write_old(&tx).await?;
                    self.send_acks(&tx).await?;
                }
                () = acks.marked() => self.send_acks(&tx).await?,
                command = commands.recv() => {
                    let Some(command) = command else { return Ok(()) };
                    self.obey(command, &tx).await?;
                    if self.followed.is_empty() {
                        return Err(Closed);
                    }
                }
                () = sleep_until(retry.unwrap_or_else(Instant::now)), if retry.is_some() => {
                    let now = Instant::now();
                    while let Some((_, id)) = self.retries.first().copied().filter(|(at, _)| *at <= now) {
                        self.retries.pop_first();
                        let waits = self.followed.get(&id).is_some_and(|followed| followed.follow_id.is_none());
                        if waits {
                            self.follow(id, &tx).await?;
                        }
                    }
                }
            }
        }
    }

    async fn obey(&mut self, command: LaneCommand, tx: &ToLeaderTx) -> Result<(), Closed> {
        match command {
            LaneCommand::Follow(turn) if self.is_outdated(&turn) => Ok(()),
            LaneCommand::Follow(turn) => {
                let id = turn.partition.id();
                let before = self.forget(id);
                self.take(LaneCommand::Follow(turn));
                self.follow(id, tx).await?;
                // A new request replaces the old one on the leader. Without one, the leader would keep the replica in sync.
                let has_paused = self.followed.get(&id).is_none_or(|new| new.follow_id.is_none());
                unfollow(tx, before.filter(|_| has_paused)).await
            }
            LaneCommand::Unfollow(id) => {
                let before = self.forget(id);
                self.followed.remove(&id);
                unfollow(tx, before).await
            }
        }
    }

    fn is_outdated(&self, turn: &FollowTurn) -> bool {
        let followed = self.followed.get(&turn.partition.id());
        followed.is_some_and(|followed| followed.turn.number > turn.number)
    }

    fn forget(&mut self, id: TopicIdPartition) -> Option<FollowId> {
        let follow_id = self.followed.get_mut(&id)?.follow_id.take()?;
        self.by_follow.remove(&follow_id);
        self.old.forget(follow_id);
        Some(follow_id)
    }

    /// Asks the leader to send the partition's records. This replaces any earlier request for the partition.
    async fn follow(&mut self, id: TopicIdPartition, tx: &ToLeaderTx) -> Result<(), Closed> {
        let before = self.forget(id);
        let Some(followed) = self.followed.get_mut(&id) else {
            return Ok(());
        };
        let partition = &followed.turn.partition;
        // A replica in a full directory keeps replicating until a write fails. This lets it stay in the ISR as long as
        // there is nothing to write.
        followed.lacks_room &= partition.health().is_full();
        let full = followed.lacks_room.then_some(FULL_PAUSE);
        if let Some(wait) = full.or_else(|| self.fetcher.must_wait(partition)) {
            self.retry_after(id, wait);
            return unfollow(tx, before).await;
        }
        let follow_id = self.fetcher.next_follow_id();
        let Some(request) = partition.begin_follow(&followed.turn, follow_id, &self.acks) else {
            // This command is obsolete: the replica's role has changed, or a newer command has replaced this one.
            self.followed.remove(&id);
            return unfollow(tx, before).await;
        };
        followed.follow_id = Some(follow_id);
        self.by_follow.insert(follow_id, id);
        let (log_start, removal_horizon) = partition.log_start_and_horizon();
        let message = FollowPartition {
            topic_id: id.topic_id.0.as_bytes().to_vec().into(),
            partition: id.partition.0,
            leader_epoch: request.leader_epoch.0,
            follow_id: follow_id.0,
            offset: request.offset.0,
            acknowledgeable_end: request.acknowledgeable_end.0,
            last_epoch: request.last_epoch.0,
            log_start_offset: log_start.0,
            removal_horizon: Some(removal_horizon.0),
            doubtful_from: request.doubtful_from.map(|offset| offset.0),
            lacks_producers_from: partition.lacks_producers_from().map(|id| id.0),
        };
        send(tx, ToLeader::Follow(message)).await
    }

    fn partition_of(&self, follow_id: FollowId) -> Option<Arc<Partition>> {
        let followed = self.followed.get(self.by_follow.get(&follow_id)?)?;
        Some(Arc::clone(&followed.turn.partition))
    }

    /// Stops replicating the partition until `pause` has elapsed.
    async fn pause(&mut self, id: TopicIdPartition, pause: Duration, tx: &ToLeaderTx) -> Result<(), Closed> {
        let before = self.forget(id);
        self.retry_after(id, pause);
        unfollow(tx, before).await
    }

    fn retry_after(&mut self, id: TopicIdPartition, pause: Duration) {
        self.retries.insert((Instant::now() + pause, id));
    }

    async fn move_to(&mut self, lane: Lane, follow_id: FollowId, tx: &ToLeaderTx) -> Result<(), Closed> {
        let Some(id) = self.by_follow.get(&follow_id).copied() else {
            return Ok(());
        };
        let before = self.forget(id);
        let sent = unfollow(tx, before).await;
        if let Some(followed) = self.followed.remove(&id) {
            self.fetcher.hand_over(self.route, lane, followed.turn);
        }
        sent
    }

    async fn send_acks(&self, tx: &ToLeaderTx) -> Result<(), Closed> {
        let acks: Vec<Ack> = self
            .acks
            .drain()
            .into_iter()
            .filter_map(|follow_id| {
                let outcome = self.partition_of(follow_id)?.current_ack(follow_id)?;
                Some(Ack {
                    follow_id: follow_id.0,
                    end: outcome.acknowledgeable_end.0,
                    log_end: outcome.log_end.0,
                    log_start_offset: outcome.log_start.0,
                })
            })
            .collect();
        if acks.is_empty() {
            return Ok(());
        }
        send(tx, ToLeader::Acks(AckBatch { acks })).await
    }
}
