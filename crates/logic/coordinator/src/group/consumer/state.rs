//! The states of a consumer group.

/// The state of a consumer group. It follows from the epochs of the group and its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConsumerGroupState {
    /// No members. The group may have offsets.
    Empty,
    /// The target assignment is older than the group's epoch.
    Assigning,
    /// Some members haven't reached their target assignment yet.
    Reconciling,
    /// Every member has reached its target assignment.
    Stable,
    /// The group doesn't exist. Only responses show this state.
    Dead,
}

impl ConsumerGroupState {
    /// Kafka's name of the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }
}
