//! The partition leader's view of the in-sync replicas (KIP-497).
//!
//! A *proposal* is an ISR change that the leader has sent to the controller.
//!
//! ISR-1: while a proposal is pending, the high watermark waits for both the committed and the proposed members (the
//! maximal ISR). The controller may have committed the change already, with its response still in flight.
//!
//! A proposal stays pending until a new partition epoch is committed, even if the controller's response is a refusal.
//! The reason is that the leader resends a proposal whose response is late. The controller may accept one copy after it
//! has refused another.

use types::BrokerId;

/// The ISR, with or without a pending proposal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Isr {
    /// No ISR change is waiting for the controller.
    Committed {
        /// The members, including the leader.
        members: Vec<BrokerId>,
    },
    /// The leader has proposed an ISR change to the controller, and doesn't know the outcome yet.
    Pending {
        /// The members of the committed ISR.
        committed: Vec<BrokerId>,
        /// The members of the proposed ISR.
        proposed: Vec<BrokerId>,
    },
}

/// The direction of an ISR change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IsrChange {
    /// Replicas have left the ISR.
    Shrink,
    /// A replica has joined the ISR.
    Expansion,
}

impl Isr {
    /// The members of the last committed ISR.
    #[must_use]
    pub fn committed(&self) -> &[BrokerId] {
        match self {
            Self::Committed { members } => members,
            Self::Pending { committed, .. } => committed,
        }
    }

    /// Whether the leader is waiting for the outcome of an ISR change that it proposed.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        matches!(self, Self::Pending { .. })
    }

    /// Returns the direction of the proposed ISR change, if the newly committed ISR `next` includes that change. `next`
    /// may differ from the proposed ISR, because the controller may complete a reassignment in the same record.
    #[must_use]
    pub fn accepted_change(&self, next: &[BrokerId]) -> Option<IsrChange> {
        let Self::Pending { committed, proposed } = self else {
            return None;
        };
        if let Some(joining) = proposed.iter().find(|id| !committed.contains(id)) {
            return next.contains(joining).then_some(IsrChange::Expansion);
        }
        let only_proposed = next.iter().all(|id| proposed.contains(id));
        only_proposed.then_some(IsrChange::Shrink)
    }

    /// Whether `broker` is in the maximal ISR, which has the committed and the proposed members (rule ISR-1).
    #[must_use]
    pub fn counts(&self, broker: BrokerId) -> bool {
        if bugs::is_planted(bugs::Bug::IgnoreMaximalIsr) {
            return self.committed().contains(&broker);
        }
        match self {
            Self::Committed { members } => members.contains(&broker),
            Self::Pending { committed, proposed } => committed.contains(&broker) || proposed.contains(&broker),
        }
    }
}
