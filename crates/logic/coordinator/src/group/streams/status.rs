//! The state of a streams group, and the statuses that heartbeat responses report.

use types::ErrorCode;

/// The error of a refused heartbeat, with its reason.
pub(crate) type Refusal = (ErrorCode, String);

/// The state of a streams group. It follows from the epochs of the group and its members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StreamsGroupState {
    /// No members. The group may have offsets.
    Empty,
    /// Topics of the topology are missing, or have the wrong partition counts. No task is assigned.
    NotReady,
    /// The target assignment is older than the group's epoch.
    Assigning,
    /// Some members haven't reached their target assignment yet.
    Reconciling,
    /// Every member has reached its target assignment.
    Stable,
    /// The group doesn't exist. Only responses show this state.
    #[default]
    Dead,
}

impl StreamsGroupState {
    /// Kafka's name of the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::NotReady => "NotReady",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }
}

/// The kinds of statuses. Each has its code in the protocol as its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum StatusCode {
    /// The member's topology epoch is below the group's.
    StaleTopology = 0,
    /// Source topics don't exist.
    MissingSourceTopics = 1,
    /// The partition counts of topics contradict the topology.
    IncorrectlyPartitionedTopics = 2,
    /// Repartition or changelog topics don't exist yet.
    MissingInternalTopics = 3,
    /// A member has asked all members to shut down.
    ShutdownApplication = 4,
    /// A new target assignment is due, but waits for a delay.
    AssignmentDelayed = 5,
    /// The member lacks client tags that the group's settings name.
    MissingClientTags = 6,
}

/// A condition that a member should know of. Unlike an error, it doesn't refuse the heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The kind of condition.
    pub code: StatusCode,
    /// A description, which Kafka Streams logs or puts into its exception.
    pub detail: String,
}

impl Status {
    pub(crate) fn new(code: StatusCode, detail: impl Into<String>) -> Self {
        Self {
            code,
            detail: detail.into(),
        }
    }
}
