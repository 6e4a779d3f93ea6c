//! Finds the leaders whose high watermark stands still because the network is cut.
//!
//! A follower is *unreachable* if it has held a high watermark back for half a session timeout, has sent nothing on any
//! stream for as long, and its port accepts no connection. The kernel of a slow or busy follower accepts, so this
//! follower keeps its `replica.lag.time.max.ms`. A broker that the controller has marked as unreachable needs only the
//! stall: a path that drops large packets still carries messages and connections.
//!
//! A follower stays unreachable until its next message, and leaves every ISR that waits for it meanwhile (ISR-6).
//! Otherwise a producer that sends one request at a time would wait anew for each partition. A leader without a
//! controller can't change its ISR, and becomes stranded instead (STALL-1).
//!
//! A follower that has held a high watermark back for half a session timeout is also *slow*, for a whole one (ISR-7).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use config::ServerConfig;
use futures::future::join_all;
use rpc::{Delays, DialOutcome, Network, PeerAddress};
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep};
use types::{BrokerId, Offset, TopicIdPartition};

use crate::manager::ReplicaManager;

/// The number of rounds in `broker.session.timeout.ms`. The next three constants count rounds.
const SESSION_ROUNDS: u32 = 8;
/// The age of a stall at which the followers' ports are tried.
const DIAL_AFTER: u32 = 4;
/// The timeout for connecting to a follower's port.
const DIAL_WITHIN: u32 = 2;
/// The age at which a stall is long (STALL-1). It began up to one round before it was noticed.
const LONG_AFTER: u32 = SESSION_ROUNDS - 1;
/// Rounds are this many times shorter while a follower is unreachable.
const HASTE: u32 = 4;
/// With more busy replicas the pause between two rounds grows, which bounds the share of the CPU.
const REPLICAS_A_ROUND: usize = 10_000;

/// A high watermark below the log end offset, and when it was first seen.
#[derive(Debug)]
struct Stall {
    high_watermark: Offset,
    since: Instant,
}

/// Followers, each with the start of its oldest stall.
type Awaited = BTreeMap<BrokerId, Instant>;

/// The task that watches the high watermarks of this broker's leaders.
#[derive(Debug)]
pub struct StallWatch {
    replicas: Arc<ReplicaManager>,
    network: Arc<dyn Network>,
    delays: Delays,
    inter_broker_listener: String,
    round: Duration,
    stalls: BTreeMap<TopicIdPartition, Stall>,
    /// When each follower's last message was noticed.
    heard: BTreeMap<BrokerId, Instant>,
    unreachable: Awaited,
    had_lease: bool,
    /// When each slow follower was last a suspect.
    slow: BTreeMap<BrokerId, Instant>,
    /// The partitions that know of slow followers.
    warned: BTreeSet<TopicIdPartition>,
}

impl StallWatch {
    /// Creates the task without starting it.
    #[must_use]
    pub fn new(
        replicas: Arc<ReplicaManager>,
        network: Arc<dyn Network>,
        delays: Delays,
        config: &ServerConfig,
    ) -> Self {
        Self {
            replicas,
            network,
            delays,
            inter_broker_listener: config.listeners.inter_broker.clone(),
            round: config.sessions.session_timeout / SESSION_ROUNDS,
            stalls: BTreeMap::new(),
            heard: BTreeMap::new(),
            unreachable: Awaited::new(),
            had_lease: true,
            slow: BTreeMap::new(),
            warned: BTreeSet::new(),
        }
    }

    /// Runs until the broker stops. It has no timer while all replicas are idle.
    pub async fn run(mut self) {
        loop {
            self.replicas.shared().activity.any_busy().await;
            let busy = self.replicas.shared().activity.busy();
            self.note_signs();
            let suspects = self.note_stalls(&busy).await;
            self.note_slow(&suspects, &busy).await;
            self.try_ports(suspects).await;
            let mut pause = self.round * u32::try_from(busy.len() / REPLICAS_A_ROUND + 1).unwrap_or(1);
            if !self.unreachable.is_empty() {
                self.remove_unreachable().await;
                pause /= HASTE;
            }
            sleep(pause).await;
        }
    }

    /// Ends the suspicion of the followers that have sent a message or are fenced.
    fn note_signs(&mut self) {
        let shared = self.replicas.shared();
        let has_lease = !shared.lease.is_over();
        if !std::mem::replace(&mut self.had_lease, has_lease) && has_lease {
            // This broker may have been the one that was cut off, so the ports are tried again.
            self.unreachable.clear();
        }
        for follower in shared.follower_signs.take() {
            self.heard.insert(follower, Instant::now());
            self.unreachable.remove(&follower);
        }
        self.heard.retain(|_, heard| heard.elapsed() < self.round * DIAL_AFTER);
        let image = shared.image.load();
        self.unreachable
            .retain(|id, _| image.broker(*id).is_some_and(|broker| !broker.fenced));
    }

    /// Updates the stalls. Returns the followers that have held a high watermark back for [`DIAL_AFTER`].
    async fn note_stalls(&mut self, busy: &[TopicIdPartition]) -> Awaited {
        let mut before = std::mem::take(&mut self.stalls);
        let mut suspects = Awaited::new();
        for &id in busy {
            consume_budget().await;
            let Some(partition) = self.replicas.partition(id) else {
                continue;
            };
            let Some(high_watermark) = partition.waits_at() else {
                continue;
            };
            let has_new_role = partition.take_new_role();
            let lasting = before
                .remove(&id)
                .filter(|stall| stall.high_watermark == high_watermark && !has_new_role);
            let since = lasting.map_or_else(Instant::now, |stall| stall.since);
            self.stalls.insert(id, Stall { high_watermark, since });
            let is_old = since.elapsed() >= self.round * DIAL_AFTER;
            if !is_old && self.unreachable.is_empty() {
                continue;
            }
            let awaited = partition.judge_stall(|follower, follows| {
                let is_long =
                    |since: &Instant| since.elapsed() >= self.round * LONG_AFTER + self.delays.slack(follower);
                self.unreachable.get(&follower).is_some_and(is_long) || (!follows && is_long(&since))
            });
            for follower in awaited.into_iter().filter(|_| is_old) {
                let oldest = suspects.entry(follower).or_insert(since);
                *oldest = since.min(*oldest);
            }
        }
        suspects
    }

    /// Tells the leaders which followers are slow. A leader is busy while a follower outside its ISR replicates.
    async fn note_slow(&mut self, suspects: &Awaited, busy: &[TopicIdPartition]) {
        self.slow.extend(suspects.keys().map(|id| (*id, Instant::now())));
        self.slow.retain(|_, at| at.elapsed() < self.round * SESSION_ROUNDS);
        let slow = Vec::from_iter(self.slow.keys().copied());
        if !slow.is_empty() {
            self.warned.extend(busy);
        }
        for id in &self.warned {
            consume_budget().await;
            if let Some(partition) = self.replicas.partition(*id) {
                partition.note_slow_followers(&slow);
            }
        }
        if slow.is_empty() {
            self.warned.clear();
        }
    }

    async fn try_ports(&mut self, mut suspects: Awaited) {
        let is_silent = |id: &BrokerId| !self.heard.contains_key(id) || self.replicas.shared().is_marked_instead(*id);
        suspects.retain(|id, _| is_silent(id) && !self.unreachable.contains_key(id));
        let failed = join_all(suspects.keys().map(|follower| self.if_unreachable(*follower))).await;
        suspects.retain(|id, _| failed.contains(&Some(*id)));
        self.unreachable.extend(suspects);
        self.note_signs();
    }

    async fn remove_unreachable(&self) {
        if !self.had_lease {
            return;
        }
        let unreachable: Vec<BrokerId> = self.unreachable.keys().copied().collect();
        let mut partition_count = 0;
        for id in self.stalls.keys() {
            consume_budget().await;
            if let Some(partition) = self.replicas.partition(*id) {
                partition_count += usize::from(partition.leave_unreachable_behind(&unreachable));
            }
        }
        if partition_count > 0 {
            let follower_ids: Vec<i32> = unreachable.iter().map(|id| id.0).collect();
            tracing::warn!(
                ?follower_ids,
                partition_count,
                hint = "check the network between the brokers",
                "removing unreachable followers from the ISR"
            );
        }
    }

    /// Returns `follower` if it is marked, or its port accepts no connection.
    async fn if_unreachable(&self, follower: BrokerId) -> Option<BrokerId> {
        if self.replicas.shared().is_marked_instead(follower) {
            return Some(follower);
        }
        let address = {
            let image = self.replicas.shared().image.load();
            let listener = image.broker(follower)?.listener(&self.inter_broker_listener)?;
            PeerAddress::new(&listener.host, listener.port)
        };
        // A full link delays and drops the packets of a new connection, too.
        let deadline = self.round * DIAL_WITHIN + self.delays.data_slack(follower);
        let outcome = self.network.dial(&address, deadline).await;
        (outcome != DialOutcome::Accepted).then_some(follower)
    }
}

#[cfg(test)]
#[path = "stall_watch_tests.rs"]
mod tests;
