//! The in-sync replicas as the leader knows them (KIP-497).
//!
//! A *proposal* is an ISR change that the leader has sent to the controller.
//!
//! ISR-1: while a proposal is pending, the high watermark waits for both the committed and the proposed members (the
//! maximal ISR). The controller may have committed the change already, with its response still in flight.
//!
//! A proposal stays pending until a new partition epoch is committed, whatever the response says. The leader repeats a
//! proposal whose response is late, and the controller may accept one copy after it has refused another.

use types::BrokerId;

/// The ISR, with or without a pending proposal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Isr {
    /// No proposal is pending.
    Committed {
        /// The members, including the leader.
        members: Vec<BrokerId>,
    },
    /// The outcome of a proposal isn't known yet.
    Pending {
        /// The members of the committed ISR.
        committed: Vec<BrokerId>,
        /// The members of the proposed ISR.
        proposed: Vec<BrokerId>,
    },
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

    /// Whether a proposal is pending.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        matches!(self, Self::Pending { .. })
    }

    /// Whether the high watermark waits for `broker` (ISR-1).
    #[must_use]
    pub fn counts(&self, broker: BrokerId) -> bool {
        #[cfg(feature = "bugs")]
        if bugs::is_planted(bugs::Bug::IgnoreMaximalIsr) {
            return self.committed().contains(&broker);
        }
        match self {
            Self::Committed { members } => members.contains(&broker),
            Self::Pending { committed, proposed } => committed.contains(&broker) || proposed.contains(&broker),
        }
    }
}
