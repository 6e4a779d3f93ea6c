//! The settings and limits of streams groups.

use std::collections::BTreeMap;

/// The most subtopologies of one topology. It bounds the time in which partition counts are derived.
pub const MAX_SUBTOPOLOGIES: usize = 5_000;
/// The most active tasks of one topology, and the most task offsets of one member. It bounds the time of an assignment.
pub const MAX_TASKS: usize = 100_000;

const STANDBY_REPLICAS: &str = "num.standby.replicas";
const RACK_AWARE_TAGS: &str = "rack.aware.assignment.tags";

/// The broker's settings that a shard needs without a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamsConfig {
    /// `group.streams.max.size`: the maximum number of members in a streams group.
    pub max_size: usize,
    /// `group.streams.session.timeout.ms`
    pub session_timeout_ms: i32,
}

impl Default for StreamsConfig {
    fn default() -> Self {
        Self {
            max_size: usize::MAX,
            session_timeout_ms: 45_000,
        }
    }
}

/// The effective settings of one group: its own, or else the broker's. Each heartbeat carries them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsSettings {
    /// `streams.session.timeout.ms`
    pub session_timeout_ms: i32,
    /// `streams.initial.rebalance.delay.ms`: how long an empty group waits for more members after the first.
    pub initial_rebalance_delay_ms: i32,
    /// `streams.assignment.interval.ms`: the least time between two target assignments.
    pub assignment_interval_ms: i32,
    /// The settings of the assignor.
    pub assignor: AssignorSettings,
}

/// The settings that the target assignment depends on. A change raises the group epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AssignorSettings {
    /// `streams.num.standby.replicas`
    pub standby_replicas: usize,
    /// `streams.rack.aware.assignment.tags`: the client tags over whose values the copies of a task are spread.
    pub rack_aware_tags: Vec<String>,
}

impl AssignorSettings {
    /// The settings as the group's record stores them.
    pub(crate) fn to_stored(&self) -> BTreeMap<String, String> {
        let mut stored = BTreeMap::from([(STANDBY_REPLICAS.to_owned(), self.standby_replicas.to_string())]);
        if !self.rack_aware_tags.is_empty() {
            stored.insert(RACK_AWARE_TAGS.to_owned(), self.rack_aware_tags.join(","));
        }
        stored
    }

    /// Reads the settings from the group's record. Missing ones have their defaults.
    pub(crate) fn from_stored(stored: &BTreeMap<String, String>) -> Self {
        let standby_replicas = stored.get(STANDBY_REPLICAS).and_then(|count| count.parse().ok());
        let tags = stored.get(RACK_AWARE_TAGS).into_iter().flat_map(|tags| tags.split(','));
        Self {
            standby_replicas: standby_replicas.unwrap_or(0),
            rack_aware_tags: tags.map(str::to_owned).collect(),
        }
    }
}
