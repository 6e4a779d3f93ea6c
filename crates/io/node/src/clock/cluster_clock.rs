//! The machine's wall clock, corrected by the clocks of the other nodes.

use std::sync::Arc;

use arc_swap::ArcSwap;
use metadata::cluster_time::{ClusterTime, Reading, Verdict};
use parking_lot::Mutex;
use rpc::proto::{ClockReading, Clocks};
use tokio::sync::Notify;
use tokio::time::Instant;
use types::{BrokerId, Clock, TimestampMs, WallTime};

/// Readings are discarded after a longer round trip. A paused process would take them for clocks that are behind.
pub(super) const ROUND_TRIP_MAX_MS: u64 = 1_500;

#[derive(Debug)]
pub(crate) struct ClusterClock {
    machine: Arc<dyn Clock>,
    started: Instant,
    state: Mutex<ClusterTime>,
    /// A copy from `state`, so that requests read the time without a lock.
    verdict: ArcSwap<Verdict>,
    /// Signals a jump of the machine's clock.
    pub(super) jumped: Notify,
}

impl ClusterClock {
    pub(crate) fn new(node: BrokerId, machine: Arc<dyn Clock>) -> Arc<Self> {
        let state = ClusterTime::new(node, machine.now());
        Arc::new(Self {
            verdict: ArcSwap::from_pointee(state.verdict()),
            state: Mutex::new(state),
            started: Instant::now(),
            machine,
            jumped: Notify::new(),
        })
    }

    pub(super) fn uptime_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }

    /// Changes the state, and compares the clocks again.
    pub(super) fn update(&self, change: impl FnOnce(&mut ClusterTime)) -> WallTime {
        let mut state = self.state.lock();
        change(&mut state);
        self.decide(&mut state, self.uptime_ms())
    }

    fn decide(&self, state: &mut ClusterTime, uptime_ms: i64) -> WallTime {
        let time = state.decide(uptime_ms, self.machine.now());
        self.verdict.store(Arc::new(state.verdict()));
        time
    }

    /// This node's reading for a controller, whose uptime is `ahead_ms` longer than this node's.
    pub(super) fn call(&self, ahead_ms: Option<i64>) -> Clocks {
        let mut call = self.readings(usize::from(ahead_ms.is_some()));
        call.uptime_ms = call.uptime_ms.saturating_add(ahead_ms.unwrap_or(0));
        call
    }

    /// Takes a caller's reading, unless the call was delayed. Returns all recent readings.
    pub(super) fn answer(&self, call: &Clocks) -> Clocks {
        if call.uptime_ms.abs_diff(self.uptime_ms()) <= ROUND_TRIP_MAX_MS / 2 {
            self.take(call, call.uptime_ms);
        }
        self.readings(usize::MAX)
    }

    /// Takes the reply to a call from the uptime `sent_ms`. Returns the argument for the next [`Self::call`].
    pub(super) fn on_reply(&self, reply: &Clocks, sent_ms: i64) -> Option<i64> {
        let now_ms = self.uptime_ms();
        (now_ms.abs_diff(sent_ms) <= ROUND_TRIP_MAX_MS).then(|| {
            let answered_ms = sent_ms.midpoint(now_ms);
            self.take(reply, answered_ms);
            reply.uptime_ms.saturating_sub(answered_ms)
        })
    }

    fn readings(&self, count: usize) -> Clocks {
        let (mut state, uptime_ms) = (self.state.lock(), self.uptime_ms());
        self.decide(&mut state, uptime_ms);
        let readings = state.present().take(count).map(|(node, reading)| ClockReading {
            node_id: node.0,
            machine_ms: reading.origin.saturating_add(uptime_ms),
            agreed_ms: reading.agreed.map(|origin| origin.saturating_add(uptime_ms)),
            age_ms: u32::try_from(uptime_ms - reading.at_ms).unwrap_or(0),
        });
        Clocks {
            uptime_ms,
            readings: readings.collect(),
        }
    }

    /// Takes the readings of a message that was made at this node's uptime `made_ms`.
    fn take(&self, clocks: &Clocks, made_ms: i64) {
        self.update(|state| {
            for sent in &clocks.readings {
                let reading = Reading {
                    at_ms: made_ms - i64::from(sent.age_ms),
                    origin: sent.machine_ms.saturating_sub(made_ms),
                    agreed: sent.agreed_ms.map(|time| time.saturating_sub(made_ms)),
                };
                state.on_reading(BrokerId(sent.node_id), reading);
            }
        });
    }
}

impl Clock for ClusterClock {
    fn now(&self) -> TimestampMs {
        self.time().now
    }

    fn time(&self) -> WallTime {
        let (uptime_ms, machine) = (self.uptime_ms(), self.machine.now());
        let steady = self.verdict.load().time(uptime_ms, machine);
        steady.unwrap_or_else(|| {
            self.jumped.notify_waiters();
            self.update(|_| {})
        })
    }

    fn differences(&self) -> Vec<(BrokerId, i64)> {
        self.state.lock().differences()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::advance;

    use super::*;

    #[derive(Debug)]
    struct Machine(Instant, i64);

    impl Clock for Machine {
        fn now(&self) -> TimestampMs {
            TimestampMs(self.1 + self.0.elapsed().as_millis() as i64)
        }
    }

    async fn exchange(
        caller: &ClusterClock,
        controller: &ClusterClock,
        ahead_ms: Option<i64>,
        way_ms: u64,
    ) -> Option<i64> {
        let (sent_ms, call) = (caller.uptime_ms(), caller.call(ahead_ms));
        advance(Duration::from_millis(way_ms)).await;
        let reply = controller.answer(&call);
        advance(Duration::from_millis(200)).await;
        caller.on_reply(&reply, sent_ms)
    }

    #[tokio::test(start_paused = true)]
    async fn brokers_outvote_their_only_controller_and_delayed_readings_do_not_count() {
        let began = Instant::now();
        let start = |node, time| ClusterClock::new(BrokerId(node), Arc::new(Machine(began, time)));
        let controller = start(1, 9_000_000);
        advance(Duration::from_secs(60)).await;
        let brokers = [start(2, 1_000_000), start(3, 1_000_000)];
        let mut ahead_ms = [None; 2];
        for way_ms in [200, 200, 200, 4_000] {
            for (broker, ahead_ms) in brokers.iter().zip(&mut ahead_ms) {
                *ahead_ms = exchange(broker, &controller, *ahead_ms, way_ms).await;
            }
        }
        assert_eq!(ahead_ms, [None; 2]);
        let now = Machine(began, 1_000_000).now();
        for node in brokers.iter().chain([&controller]) {
            assert_eq!(node.time(), WallTime { now, agreed: now });
            assert_eq!(node.differences(), [(BrokerId(1), 8_000_000)]);
        }
    }
}
