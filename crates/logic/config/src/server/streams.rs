//! The configuration of streams groups (KIP-1071).

use std::time::Duration;

use types::BrokerId;

use super::groups::PROTOCOLS;
use super::overrides::{GroupBounds, GroupLayers};
use crate::reader::Reader;
use crate::sources::properties::Properties;
use crate::value;

const ASSIGNMENT_INTERVAL: &str = "group.streams.assignment.interval.ms";

/// A broker's configuration for all streams groups. `Default` is a broker without any settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsConfig {
    /// The broker whose dynamic configuration applies.
    pub node_id: BrokerId,
    /// Whether `group.coordinator.rebalance.protocols` lists `streams`.
    pub enabled: bool,
    /// The maximum number of members in a streams group.
    pub max_size: u32,
    group_defaults: StreamsGroupSettings,
    group_bounds: GroupBounds,
}

/// The effective settings of one streams group. `Default` has Kafka's defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsGroupSettings {
    /// A member is removed after this time without a heartbeat.
    pub session_timeout: Duration,
    /// The heartbeat interval of the members.
    pub heartbeat_interval: Duration,
    /// The shortest time between two target assignments.
    pub assignment_interval: Duration,
    /// A new group waits this long for more members before its first assignment.
    pub initial_rebalance_delay: Duration,
    /// The number of standby replicas of each task with state.
    pub num_standby_replicas: u32,
    /// The client tags over whose values the standby replicas are spread.
    pub rack_aware_assignment_tags: Vec<String>,
    /// How often the members report their tasks' offsets.
    pub task_offset_interval: Duration,
    /// A task that lags by at most this many offsets counts as caught up.
    pub acceptable_recovery_lag: i64,
}

impl StreamsConfig {
    pub(super) fn read(reader: &Reader<'_>, node_id: BrokerId) -> Self {
        Self {
            node_id,
            enabled: reader.list(PROTOCOLS).contains(&"streams"),
            max_size: reader.size("group.streams.max.size").unwrap_or(1),
            group_defaults: StreamsGroupSettings::read(reader),
            group_bounds: GroupBounds::read(reader, "streams."),
        }
    }

    /// The effective settings of one group: its own values, and otherwise the broker's.
    #[must_use]
    pub fn settings(&self, layers: GroupLayers<'_>) -> StreamsGroupSettings {
        let (usual, bounds) = (&self.group_defaults, &self.group_bounds);
        let time = |key, usual| layers.milliseconds(key, bounds).unwrap_or(usual);
        let assignment_interval = layers.milliseconds_of_broker(ASSIGNMENT_INTERVAL);
        StreamsGroupSettings {
            session_timeout: time("streams.session.timeout.ms", usual.session_timeout),
            heartbeat_interval: time("streams.heartbeat.interval.ms", usual.heartbeat_interval),
            assignment_interval: time(
                "streams.assignment.interval.ms",
                assignment_interval.unwrap_or(usual.assignment_interval),
            ),
            initial_rebalance_delay: time("streams.initial.rebalance.delay.ms", usual.initial_rebalance_delay),
            num_standby_replicas: layers
                .number("streams.num.standby.replicas", bounds)
                .unwrap_or(usual.num_standby_replicas),
            rack_aware_assignment_tags: layers
                .text("streams.rack.aware.assignment.tags")
                .map_or_else(|| usual.rack_aware_assignment_tags.clone(), tags),
            task_offset_interval: time("streams.task.offset.interval.ms", usual.task_offset_interval),
            acceptable_recovery_lag: layers
                .number("streams.acceptable.recovery.lag", bounds)
                .unwrap_or(usual.acceptable_recovery_lag),
        }
    }
}

impl StreamsGroupSettings {
    /// The settings of a group that has none of its own.
    fn read(reader: &Reader<'_>) -> Self {
        Self {
            session_timeout: reader.milliseconds("group.streams.session.timeout.ms"),
            heartbeat_interval: reader.milliseconds("group.streams.heartbeat.interval.ms"),
            assignment_interval: reader.milliseconds(ASSIGNMENT_INTERVAL),
            initial_rebalance_delay: reader.milliseconds("group.streams.initial.rebalance.delay.ms"),
            num_standby_replicas: reader.size("group.streams.num.standby.replicas").unwrap_or_default(),
            rack_aware_assignment_tags: tags(reader.text_or_empty("group.streams.rack.aware.assignment.tags")),
            task_offset_interval: reader.milliseconds("group.streams.task.offset.interval.ms"),
            acceptable_recovery_lag: reader.long("group.streams.acceptable.recovery.lag"),
        }
    }
}

fn tags(text: &str) -> Vec<String> {
    value::list(text).into_iter().map(str::to_owned).collect()
}

impl Default for StreamsConfig {
    fn default() -> Self {
        Self::read(&Reader::unchecked(&Properties::default()), BrokerId(0))
    }
}

impl Default for StreamsGroupSettings {
    fn default() -> Self {
        Self::read(&Reader::unchecked(&Properties::default()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_groups_values_override_the_brokers_within_its_bounds() {
        let file =
            Properties::parse("group.streams.initial.rebalance.delay.ms=0\ngroup.streams.max.standby.replicas=1");
        let config = StreamsConfig::read(&Reader::unchecked(&file), BrokerId(1));
        let own = [
            ("streams.num.standby.replicas", "2"),
            ("streams.heartbeat.interval.ms", "6000"),
            ("streams.task.offset.interval.ms", "1"),
            ("streams.rack.aware.assignment.tags", "zone, rack"),
        ];
        let layers = GroupLayers {
            group: &own.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            broker: &BTreeMap::new(),
            cluster: &[(ASSIGNMENT_INTERVAL.to_owned(), "0".to_owned())].into(),
        };
        let expected = StreamsGroupSettings {
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(6),
            assignment_interval: Duration::ZERO,
            initial_rebalance_delay: Duration::ZERO,
            num_standby_replicas: 1,
            rack_aware_assignment_tags: vec!["zone".to_owned(), "rack".to_owned()],
            task_offset_interval: Duration::from_secs(15),
            acceptable_recovery_lag: 10_000,
        };
        assert_eq!(config.settings(layers), expected);
        assert!(config.enabled);
    }
}
