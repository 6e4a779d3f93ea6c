//! What the coordinator knows of a streams group beside its records and its members' timers. A new coordinator starts
//! without it.

use std::collections::BTreeMap;
use std::sync::Arc;

use types::TimestampMs;

use super::{ConfiguredTopology, PublishedEndpoints, TaskOffsets};

/// The offsets that a member has last reported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReportedOffsets {
    /// How far the member's copy of each task's state has got.
    pub offsets: TaskOffsets,
    /// Where the changelogs of each task end.
    pub end_offsets: TaskOffsets,
}

/// How many assignments a member was sent since it last proved that it runs the newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unconfirmed {
    None,
    One,
    /// Even a report of the right tasks then proves nothing. The member may be about to take a task that one assignment
    /// gave it, and have missed the next one, which revoked it (STR-1).
    Several,
}

impl Unconfirmed {
    pub(crate) fn one_more(self) -> Self {
        match self {
            Self::None => Self::One,
            Self::One | Self::Several => Self::Several,
        }
    }
}

/// The state of a streams group that isn't durable.
#[derive(Debug, Clone, Default)]
pub(crate) struct StreamsMemory {
    /// The group's topology, as last applied to the cluster's topics.
    pub(crate) configured: Option<Arc<ConfiguredTopology>>,
    /// The end of the initial rebalance delay, while it lasts.
    pub(crate) delayed_until: Option<TimestampMs>,
    /// The first member that asked the application to shut down. It is forgotten when the group is empty.
    pub(crate) shutdown_by: Option<String>,
    /// An entry for each member that has sent a heartbeat to this coordinator.
    pub(crate) reported: BTreeMap<String, ReportedOffsets>,
    /// A member without an entry counts as [`Unconfirmed::Several`].
    pub(crate) unconfirmed: BTreeMap<String, Unconfirmed>,
    pub(crate) endpoints: PublishedEndpoints,
}

impl StreamsMemory {
    /// When the group's own timer expires.
    pub(crate) fn next_due(&self) -> Option<TimestampMs> {
        self.delayed_until
    }
}
