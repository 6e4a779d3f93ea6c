//! The states of a classic group.

/// The state of a classic group.
///
/// ```text
///            first member joins            all joined, or time is up
///   Empty ───────────────────► PreparingRebalance ──────────────► CompletingRebalance
///     ▲                         │  ▲          ▲                            │
///     └── all members left ─────┘  │          └── a member joins or leaves ┤
///                                  │                                       │ assignment committed
///                                  └──── a member joins or leaves ── Stable ◄
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, derive_more::Display)]
#[display("{}", self.name())]
pub enum GroupState {
    /// No members. The group may have offsets.
    Empty,
    /// Members must join again.
    PreparingRebalance,
    /// Members wait for the leader's assignment.
    CompletingRebalance,
    /// Every member has its assignment.
    Stable,
    /// The group doesn't exist. Only responses show this state.
    Dead,
}

impl GroupState {
    /// Kafka's name of the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }
}
