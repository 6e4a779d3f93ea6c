//! When a leader needs no periodic ISR check, and how the checks resume.

use types::TimestampMs;

use super::LeaderState;

impl LeaderState {
    /// Whether [`Self::on_tick`] can propose nothing, at any time, until another event changes this state. Every ISR member
    /// has all records then, and no other replica is replicating.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        !self.isr.is_pending()
            && self.remotes().all(|(id, remote)| {
                if self.isr.counts(id) {
                    remote.end == Some(self.log_end)
                } else {
                    remote.follow.is_none()
                }
            })
    }

    /// Notes that the leader was idle until `now`, and got no ticks. Otherwise the idle time would count as its followers' lag.
    pub fn on_idle_until(&mut self, now: TimestampMs) {
        for remote in self.remotes.values_mut() {
            remote.caught_up_at = now;
        }
    }
}
