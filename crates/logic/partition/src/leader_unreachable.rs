//! ISR members that the leader can't reach.
//!
//! The controller doesn't fence a broker that has lost only its link to another broker. Every `acks=all` request would
//! then wait for `replica.lag.time.max.ms`.
//!
//! ISR-6: an unreachable member that holds the high watermark back leaves the ISR early, if min ISR members stay. With
//! fewer members no write could be committed either. At least two stay, so that no record has only one copy on this
//! leader's word alone. That isn't required if the controller has marked the members, as it isn't after a fencing.

use types::{BrokerEpoch, BrokerId};

use super::{LeaderEffects, LeaderState};

impl LeaderState {
    /// The members of the maximal ISR that haven't acknowledged the first uncommitted record, or that a mirror waits for (FOL-6).
    pub fn awaited(&self) -> impl Iterator<Item = BrokerId> {
        let has_uncommitted = self.high_watermark < self.log_end;
        self.remotes()
            .filter(move |(id, remote)| {
                let lags = has_uncommitted && remote.end <= Some(self.high_watermark);
                self.isr.counts(*id) && (lags || (self.is_mirror && !remote.has_matched))
            })
            .map(|(id, _)| id)
    }

    /// Proposes to remove the awaited members that are in `unreachable` (ISR-6).
    pub fn leave_unreachable_behind(
        &mut self,
        unreachable: &[BrokerId],
        are_marked: bool,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> LeaderEffects {
        let leave: Vec<BrokerId> = self.awaited().filter(|id| unreachable.contains(id)).collect();
        let stays = |id: &BrokerId| *id == self.local || (!leave.contains(id) && eligible(*id).is_some());
        let stay: Vec<BrokerId> = self.isr.committed().iter().copied().filter(stays).collect();
        let fewest = self.effective_min_isr().max(if are_marked { 1 } else { 2 });
        if self.isr.is_pending() || leave.is_empty() || stay.len() < fewest {
            return LeaderEffects::default();
        }
        LeaderEffects {
            high_watermark: None,
            isr_proposal: self.propose(stay, eligible),
        }
    }
}
