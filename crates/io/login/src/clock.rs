//! The time of logins and of the audit trail.
//!
//! A node whose clock is behind would accept expired tokens, tickets and certificates. So the cluster's time counts. But nodes
//! log in before they can compare their clocks, and in doubt one wrong clock must not make its peer refuse all clients.

use std::sync::{Arc, OnceLock};

use types::{Clock, TimestampMs};

/// The cluster's time while that is certain, and otherwise the machine's.
#[derive(Debug)]
pub(crate) struct LoginClock {
    pub(crate) machine: Arc<dyn Clock>,
    pub(crate) cluster: OnceLock<Arc<dyn Clock>>,
}

impl Clock for LoginClock {
    fn now(&self) -> TimestampMs {
        match self.cluster.get().map(|cluster| cluster.time()) {
            Some(time) if time.is_certain() => time.now,
            _ => self.machine.now(),
        }
    }
}

impl tls::TimeSource for LoginClock {
    fn now_ms(&self) -> u64 {
        self.now().0.try_into().unwrap_or(0)
    }
}
