//! The machine's wall clock, and the findings about the clocks of all nodes.

use std::time::{SystemTime, UNIX_EPOCH};

use metadata::proto::{Finding, FindingKind};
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
