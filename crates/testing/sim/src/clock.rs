//! Simulated time, in milliseconds since the simulation began. The time is the same on every node, and comes from each
//! runtime's paused timer.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use types::{Clock, TimestampMs};

use crate::fabric::NodeId;
use crate::world::World;

/// A node's wall clock is wrong by less than this.
pub(crate) const SKEW_MS: i64 = 200;
/// The wall clock's time when a run begins.
pub(crate) const EPOCH_MS: i64 = 1_700_000_000_000;

/// The time on a wall clock without skew.
pub(crate) fn wall_time(now_ms: u64) -> TimestampMs {
    TimestampMs(EPOCH_MS.saturating_add_unsigned(now_ms))
}

/// The clock of one tokio runtime. It may be read only from that runtime's tasks, or while the runtime is entered
/// (`Runtime::enter`).
#[derive(Debug, Clone)]
pub(crate) struct SimClock {
    base: Instant,
    base_ms: u64,
    skew_ms: Arc<AtomicI64>,
}

impl SimClock {
    /// A clock whose present time is `base_ms`. Must be called inside the runtime.
    pub(crate) fn new(base_ms: u64, skew_ms: i64) -> Self {
        Self {
            base: Instant::now(),
            base_ms,
            skew_ms: Arc::new(AtomicI64::new(skew_ms)),
        }
    }

    /// The simulated milliseconds since the run began.
    pub(crate) fn now_ms(&self) -> u64 {
        let since = Instant::now().saturating_duration_since(self.base);
        self.base_ms + u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// Waits until the simulated time is `at_ms`.
    pub(crate) async fn sleep_until(&self, at_ms: u64) {
        sleep_until(self.base + Duration::from_millis(at_ms.saturating_sub(self.base_ms))).await;
    }

    fn wall_ms(&self) -> i64 {
        let now = i64::try_from(self.now_ms()).unwrap_or(i64::MAX);
        EPOCH_MS
            .saturating_add(now)
            .saturating_add(self.skew_ms.load(Ordering::Relaxed))
    }
}

impl Clock for SimClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(self.wall_ms())
    }
}

impl World {
    /// The time on a wall clock without skew.
    pub(crate) fn wall_time(&self) -> TimestampMs {
        TimestampMs(wall_time(self.now_ms).0 + self.jumped_ms)
    }

    /// Makes one host's wall clock wrong by `error_ms`, also for its later processes.
    pub(crate) fn set_clock(&mut self, node: NodeId, error_ms: i64) {
        self.note(format_args!("the clock of node {node} is {error_ms} ms ahead"));
        self.count_event("jump of one clock");
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let jump_ms = error_ms - std::mem::replace(&mut host.clock_error_ms, error_ms);
        if let Some(running) = &host.running {
            running.scope.clock().skew_ms.fetch_add(jump_ms, Ordering::Relaxed);
        }
    }

    /// Sets all wall clocks ahead. Timers don't notice it.
    pub(crate) fn jump_clocks(&mut self, ms: i64) {
        self.jumped_ms += ms;
        let nodes = self.hosts.values().filter_map(|host| host.running.as_ref());
        for scope in nodes.map(|node| &node.scope).chain([&self.client_scope]) {
            scope.clock().skew_ms.fetch_add(ms, Ordering::Relaxed);
        }
    }
}
