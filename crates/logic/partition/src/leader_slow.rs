//! Followers that can't keep up.
//!
//! Reaching the high watermark proves little on a partition that is rarely written. The broker's other partitions show more.
//!
//! ISR-7: a broker that keeps producers of this leader waiting joins no further ISR meanwhile, or it would delay their producers, too.
//! The exception is a partition below its min ISR, which takes no writes without it.

use types::{BrokerEpoch, BrokerId};

use super::{LeaderEffects, LeaderState};

impl LeaderState {
    /// Notes which brokers are slow now, and proposes a replica that no longer is.
    pub fn on_slow_followers(
        &mut self,
        slow: &[BrokerId],
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> LeaderEffects {
        let mut has_recovered = false;
        for (id, remote) in &mut self.remotes {
            has_recovered |= std::mem::replace(&mut remote.is_slow, slow.contains(id)) && !remote.is_slow;
        }
        LeaderEffects {
            high_watermark: None,
            isr_proposal: has_recovered.then(|| self.propose_any(&[], eligible)).flatten(),
        }
    }
}
