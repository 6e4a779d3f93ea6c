//! The pause before a retry. It is short at first, because a failover takes a tenth of a second.

use std::time::Duration;

const FIRST: Duration = Duration::from_millis(10);
const STEP: Duration = Duration::from_millis(2);
const LONGEST: Duration = Duration::from_millis(200);

/// Counts the failures in a row.
#[derive(Debug, Default)]
pub(super) struct Backoff(u32);

impl Backoff {
    /// Counts a failure, and returns the pause after it.
    pub(super) fn on_failure(&mut self) -> Duration {
        let pause = LONGEST.min(FIRST + STEP * self.0);
        self.0 = self.0.saturating_add(1);
        pause
    }
}
