//! How busy this node and its peers are, and what that adds to the timeouts between them (promise LOAD).
//!
//! - SLACK-1: time in which this process didn't run counts against no peer.
//! - SLACK-2: a timeout grows by a *slack*, which follows from this node's delay and the one that the peer last
//!   reported. So an idle controller waits for a busy broker. Between nodes that aren't busy the slack is zero.
//! - SLACK-3: no lease gets slack. A longer timeout only postpones what a lease protects against, so it is always safe.
//! - SLACK-4: a node reports a long wait for the CPU only as far as a peer shares it. A single starved node must lose its
//!   roles (promise REACH). If all are starved, their reports raise each other within a few messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reach::{Lateness, Load, TICK, slack};
use tokio::time::{Instant, sleep};
use types::BrokerId;

use crate::proto::PeerHeader;

/// A peer's report outlasts the longest slack.
const REPORT_LASTS: Duration = Duration::from_secs(15);
/// Bounds the memory that other nodes can make this one use.
const PEERS_MAX: usize = 2_048;
/// A full queue drops packets, and TCP doubles its pause after each loss. So the queue counts this many times.
const QUEUE_WEIGHT: u32 = 3;
/// The wait for the CPU that a node may report although its peers are idle (SLACK-4).
const LONE_DELAY_MAX: Duration = Duration::from_millis(150);

/// One of a node's two runtimes.
#[derive(Debug, Clone, Copy)]
pub enum Plane {
    /// Runs Raft, sessions and probes.
    Control,
    /// Serves clients, and replicates.
    Data,
}

/// The delays that a node knows. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Delays(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    began: Option<Instant>,
    control: Lateness,
    data: Lateness,
    link_queue: Option<Duration>,
    /// The peers that are busy.
    peers: BTreeMap<BrokerId, Reported>,
}

#[derive(Debug)]
struct Reported {
    delay: Duration,
    at: Instant,
}

impl State {
    fn now(&self) -> Duration {
        self.began.map_or(Duration::ZERO, |began| began.elapsed())
    }

    fn own(&self) -> Duration {
        self.control.delay(self.now()) + self.link_queue.unwrap_or_default() * QUEUE_WEIGHT
    }

    fn reported(&self) -> Duration {
        let peers = self.peers.values().filter(|it| it.at.elapsed() < REPORT_LASTS);
        let shared = peers.map(|it| it.delay * 2).fold(LONE_DELAY_MAX, Duration::max);
        self.control.delay(self.now()).min(shared) + self.link_queue.unwrap_or_default() * QUEUE_WEIGHT
    }

    fn with(&self, peer: BrokerId) -> Duration {
        let reported = self.peers.get(&peer).filter(|it| it.at.elapsed() < REPORT_LASTS);
        self.own() + reported.map_or(Duration::ZERO, |it| it.delay)
    }
}

impl Delays {
    /// Measures the runtime that polls this future. Never returns.
    pub async fn measure(self, plane: Plane) {
        loop {
            {
                let mut state = self.0.lock();
                let now = state.began.get_or_insert_with(Instant::now).elapsed();
                match plane {
                    Plane::Control => state.control.on_tick(now),
                    Plane::Data => state.data.on_tick(now),
                }
            }
            sleep(TICK).await;
        }
    }

    /// Sets how long packets wait in this node's link, if its own traffic fills it.
    pub fn set_link_queue(&self, queue: Option<Duration>) {
        self.0.lock().link_queue = queue;
    }

    /// Notes the delay that a caller reports.
    pub fn hear(&self, caller: &PeerHeader) {
        let (peer, delay) = (BrokerId(caller.node_id), Duration::from_millis(caller.delay_ms.into()));
        let peers = &mut self.0.lock().peers;
        peers.remove(&peer);
        if peers.len() >= PEERS_MAX {
            peers.retain(|_, reported| reported.at.elapsed() < REPORT_LASTS);
        }
        if !delay.is_zero() && peers.len() < PEERS_MAX {
            let at = Instant::now();
            peers.insert(peer, Reported { delay, at });
        }
    }

    /// The delay that this node reports.
    pub(crate) fn own_ms(&self) -> u32 {
        u32::try_from(self.0.lock().reported().as_millis()).unwrap_or(u32::MAX)
    }

    /// How busy this node is, on either plane.
    #[must_use]
    pub fn load(&self) -> Load {
        let state = self.0.lock();
        Load {
            cpu_delay: state.control.delay(state.now()).max(state.data.delay(state.now())),
            is_link_full: state.link_queue.is_some(),
        }
    }

    /// How long the control plane waits for the CPU.
    #[must_use]
    pub fn control_delay(&self) -> Duration {
        let state = self.0.lock();
        state.control.delay(state.now())
    }

    /// The slack towards a peer whose id isn't known.
    #[must_use]
    pub fn own_slack(&self) -> Duration {
        slack(self.0.lock().own())
    }

    /// The slack of a timeout on the control plane (SLACK-2).
    #[must_use]
    pub fn slack(&self, peer: BrokerId) -> Duration {
        slack(self.0.lock().with(peer))
    }

    /// The slack of a timeout on the data plane.
    #[must_use]
    pub fn data_slack(&self, peer: BrokerId) -> Duration {
        let state = self.0.lock();
        slack(state.with(peer) + state.data.delay(state.now()))
    }

    /// The part of the last `elapsed` in which the control plane has run (SLACK-1).
    #[must_use]
    pub fn awake(&self, elapsed: Duration) -> Duration {
        let state = self.0.lock();
        let now = state.now();
        elapsed.saturating_sub(state.control.lost(now.saturating_sub(elapsed), now))
    }

    /// When a peer that is silent since `since` has used up `timeout`. The answer moves with the delays, so the caller
    /// must ask again when that time has come.
    #[must_use]
    pub fn deadline(&self, peer: BrokerId, since: Instant, timeout: Duration) -> Instant {
        let elapsed = since.elapsed();
        since + timeout + self.slack(peer) + (elapsed - self.awake(elapsed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starved_node_reports_its_delay_only_as_far_as_a_peer_shares_it() {
        let delays = Delays::default();
        for seconds in [0, 3, 6] {
            delays.0.lock().control.on_tick(Duration::from_secs(seconds));
        }
        let beside = |delay_ms| {
            delays.hear(&PeerHeader {
                delay_ms,
                ..PeerHeader::default()
            });
            delays.own_ms()
        };
        assert_eq!([0, 400, 5_000].map(beside), [150, 800, 2_710]);
    }
}
