//! Lets requests wait for a partition whose leader or ISR has just changed.
//!
//! Its followers usually need milliseconds to reach the new leader, or to join the ISR again. Kafka answers with a retriable error
//! meanwhile, but some clients hardly retry. By default, Sarama gives up a batch after 0.3 s, and asks only twice for the latest offset.
//!
//! The wait counts from the change, and not from the request. So a lasting failure delays a connection only once.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::list_offsets::CHANGE_PAUSE;
use super::partition::{Partition, Role};

/// For how long after the change requests wait.
const SETTLING: Duration = Duration::from_secs(2);
/// For how long one ListOffsets waits. The offsets of its other partitions wait with it.
const LISTING: Duration = Duration::from_millis(750);

impl Partition {
    /// Whether this leader is below its min ISR, and will probably reach it in moments. It takes no lock otherwise.
    #[must_use]
    pub fn expects_min_isr(&self) -> bool {
        if !self.gauges.is_under_min_isr() {
            return false;
        }
        let state = self.lock();
        let Role::Leader(leader) = &state.role else {
            return false;
        };
        let running = leader
            .remotes()
            .filter(|(id, _)| self.shared.eligible(self.id, *id).is_some());
        state.registered_at.elapsed() < SETTLING && running.count() + 1 >= leader.effective_min_isr()
    }

    /// Waits while [`Self::expects_min_isr`].
    pub async fn await_min_isr(&self, deadline: Instant) {
        while self.expects_min_isr() && Instant::now() < deadline {
            sleep(CHANGE_PAUSE).await;
        }
    }

    /// Waits until a new leader knows its latest offset (KIP-207). `since` is the request's arrival.
    pub async fn await_latest_offset(&self, since: Instant, timeout: Option<Duration>) {
        let deadline = (self.lock().registered_at + SETTLING).min(since + timeout.unwrap_or(LISTING).min(LISTING));
        while self.gauges().is_leader && self.gauges().latest_offset.is_none() && Instant::now() < deadline {
            sleep(CHANGE_PAUSE).await;
        }
    }
}
