//! A leader whose high watermark waits for followers. `replication/leader_side/stall_watch` measures for how long.
//!
//! STALL-1: a leader is *stranded* while the broker's lease is over, and its high watermark waits for a follower that
//! has been gone for about a session timeout. Such a follower is unreachable, or no longer replicates from this leader.
//! Another broker probably leads by then, so producers with `acks=all` are sent away.
//! Neither condition is enough alone. Without a controller, a leader keeps committing with its ISR. With a controller,
//! the ISR shrinks.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use types::{BrokerId, Offset};

use super::partition::{Partition, Role};

/// What the watch and a replica know of each other.
#[derive(Debug, Default)]
pub(super) struct StallMark {
    /// The offset after the high watermark that waits for a follower that is gone, or 0.
    unreached: AtomicI64,
    has_new_role: AtomicBool,
}

impl StallMark {
    pub(super) fn on_new_role(&self) {
        self.unreached.store(0, Ordering::Release);
        self.has_new_role.store(true, Ordering::Release);
    }
}

impl Partition {
    /// The high watermark of a leader that waits for followers, and has min ISR members. It takes no lock.
    pub(crate) fn waits_at(&self) -> Option<Offset> {
        let gauges = self.gauges();
        let waits =
            gauges.high_watermark < gauges.log_end_offset || self.gauges.awaits_followers.load(Ordering::Acquire);
        (waits && gauges.is_leader && !gauges.under_min_isr).then_some(gauges.high_watermark)
    }

    /// Whether the replica has got a new role since the last call.
    pub(crate) fn take_new_role(&self) -> bool {
        self.stall.has_new_role.swap(false, Ordering::AcqRel)
    }

    /// Returns the followers that hold the high watermark back, and notes whether one is gone (STALL-1). The second
    /// argument of `is_gone` says whether the follower replicates from this leader.
    pub(crate) fn judge_stall(&self, is_gone: impl Fn(BrokerId, bool) -> bool) -> Vec<BrokerId> {
        let state = self.lock();
        let Role::Leader(leader) = &state.role else {
            return Vec::new();
        };
        let awaited: Vec<BrokerId> = leader.awaited().collect();
        let any_gone = leader
            .remotes()
            .any(|(id, remote)| awaited.contains(&id) && is_gone(id, remote.follow.is_some()));
        let unreached = if any_gone { leader.high_watermark().0 + 1 } else { 0 };
        self.stall.unreached.store(unreached, Ordering::Release);
        awaited
    }

    /// Whether this leader has lost both a follower and the controller (STALL-1).
    #[must_use]
    pub fn is_stranded(&self) -> bool {
        let unreached = self.stall.unreached.load(Ordering::Acquire);
        unreached > 0 && self.waits_at() == Some(Offset(unreached - 1)) && self.shared.lease.is_over()
    }

    /// Proposes to remove these followers from the ISR, if they hold the high watermark back (ISR-6). Returns whether
    /// there is a new proposal.
    pub(crate) fn leave_unreachable_behind(&self, unreachable: &[BrokerId]) -> bool {
        let wakes = {
            let mut state = self.lock();
            let Role::Leader(leader) = &mut state.role else {
                return false;
            };
            let are_marked = unreachable.iter().all(|id| self.shared.is_marked_instead(*id));
            let effects =
                leader.leave_unreachable_behind(unreachable, are_marked, &|id| self.shared.eligible(self.id, id));
            state.settle(effects)
        };
        let has_proposed = wakes.proposal;
        self.run(wakes);
        has_proposed
    }

    /// Keeps these followers out of the ISR, and lets the others in (ISR-7).
    pub(crate) fn note_slow_followers(&self, slow: &[BrokerId]) {
        let wakes = {
            let mut state = self.lock();
            let Role::Leader(leader) = &mut state.role else { return };
            let effects = leader.on_slow_followers(slow, &|id| self.shared.eligible(self.id, id));
            state.settle(effects)
        };
        self.run(wakes);
    }

    #[cfg(test)]
    pub(crate) fn has_refused(&self) -> bool {
        self.lock().refused_at.is_some()
    }
}
