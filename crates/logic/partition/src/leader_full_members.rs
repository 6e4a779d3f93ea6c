//! ISR members with full log directories (rule ISR-5).
//!
//! Such a member stays in the ISR while it has every record, so that an idle partition keeps all its in-sync replicas.
//! It is removed once the leader has a record that the member can't store. Otherwise every `acks=all` request would
//! wait for `replica.lag.time.max.ms`.

use types::{BrokerEpoch, BrokerId};

use super::{LeaderEffects, LeaderState};

impl LeaderState {
    /// Proposes to remove ISR members that have a full log directory and lack a record. A leader whose own directory is
    /// full accepts no writes, and proposes nothing.
    pub fn leave_full_behind(
        &mut self,
        is_full: &dyn Fn(BrokerId) -> bool,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> LeaderEffects {
        let lacks_records = |id: &BrokerId| {
            let Some(remote) = self.remotes.get(id) else {
                return false;
            };
            // If a replica hasn't acknowledged anything yet, assume that its log ends where this leader epoch starts.
            remote.end.unwrap_or(self.epoch_start) < self.log_end && is_full(*id)
        };
        let members = self.isr.committed();
        if self.isr.is_pending() || is_full(self.local) || !members.iter().any(lacks_records) {
            return LeaderEffects::default();
        }
        let stay: Vec<BrokerId> = members.iter().copied().filter(|id| !lacks_records(id)).collect();
        LeaderEffects {
            high_watermark: None,
            isr_proposal: self.propose(stay, eligible),
        }
    }
}
