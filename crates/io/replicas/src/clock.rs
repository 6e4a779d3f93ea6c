//! The machine's wall clock, a clock without jumps, and the findings about the clocks of all nodes.

use std::time::{SystemTime, UNIX_EPOCH};

use metadata::proto::{Finding, FindingKind};
use tokio::time::Instant;
use types::{BrokerId, Clock, TimestampMs, WallTime};

use crate::BrokerShared;

/// The machine's clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> TimestampMs {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        TimestampMs(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }
}

/// Continues one reading of the wall clock by the monotonic clock.
#[derive(Debug)]
pub(crate) struct SteadyClock(TimestampMs, Instant);

impl SteadyClock {
    pub(crate) fn starting_at(time: TimestampMs) -> Self {
        Self(time, Instant::now())
    }
}

impl Clock for SteadyClock {
    fn now(&self) -> TimestampMs {
        self.0
            .plus_ms(i64::try_from(self.1.elapsed().as_millis()).unwrap_or(i64::MAX))
    }
}

impl BrokerShared {
    /// The problems with clocks, for `klamm cluster describe`.
    #[must_use]
    pub fn clock_findings(&self) -> Vec<Finding> {
        let finding = |kind: FindingKind, node: BrokerId, clock_ahead_ms| Finding {
            kind: kind.into(),
            clock_node_id: node.0,
            clock_ahead_ms,
            ..Finding::default()
        };
        if self.clock.time().agreed == WallTime::UNCOMPARED {
            return vec![finding(FindingKind::ClockUncompared, self.local, 0)];
        }
        let differences = self.clock.differences().into_iter();
        differences
            .map(|(node, ahead_ms)| finding(FindingKind::ClockDiffers, node, ahead_ms))
            .collect()
    }
}
