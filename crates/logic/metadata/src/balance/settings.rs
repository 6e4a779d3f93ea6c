//! The keys of the balancer and of a broker's mode, and their effective values.

use std::str::FromStr;

use config::BrokerDefaults;
use types::BrokerId;

use crate::image::MetadataImage;

/// A broker's [`BrokerMode`].
pub const BROKER_MODE: &str = "klamm.broker.mode";
/// The broker that takes the replicas of a drained one.
pub const BROKER_REPLACEMENT: &str = "klamm.broker.replacement";
/// Whether a drained broker is unregistered.
pub const BROKER_REMOVE: &str = "klamm.broker.remove";
/// The log directories that get no new replicas (KIP-1066).
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
/// The value of [`CORDONED_LOG_DIRS`] that cordons the whole broker.
pub const ALL_LOG_DIRS: &str = "*";
/// The keys that take a broker out of service. They end with its registration.
pub const SERVICE_KEYS: [&str; 4] = [BROKER_MODE, BROKER_REPLACEMENT, BROKER_REMOVE, CORDONED_LOG_DIRS];

/// The cluster's [`BalancePolicy`].
pub const POLICY: &str = "klamm.balance";
/// The rate of the balancer's moves.
pub const BYTES_PER_SECOND: &str = "klamm.balance.bytes.per.second";
/// How long a new broker stays empty.
pub const NEW_BROKER_DELAY_MS: &str = "klamm.balance.new.broker.delay.ms";
/// How long a dead broker keeps its replicas.
pub const DEAD_BROKER_MS: &str = "klamm.balance.dead.broker.ms";
/// The most replicas of one broker.
pub const REPLICAS_MAX: &str = "klamm.broker.replicas.max";

/// What the operator wants of a broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum BrokerMode {
    /// It serves.
    #[default]
    Normal,
    /// It leads only what no other replica can lead, and gets a new replica only if a topic can't be created otherwise.
    Maintenance,
    /// It gets no new replicas, and its own leave.
    Drain,
}

impl BrokerMode {
    /// The value of the key.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Normal => "normal",
            Self::Maintenance => "maintenance",
            Self::Drain => "drain",
        }
    }

    /// Reads a value of the key.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Normal, Self::Maintenance, Self::Drain];
        all.into_iter().find(|mode| mode.as_str() == text.trim())
    }
}

/// What the controller moves by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BalancePolicy {
    /// Leaderships return to the preferred leaders.
    Leaders,
    /// New brokers are filled, too.
    NewBrokers,
    /// All goals, and the replicas of dead brokers are made again.
    All,
}

impl BalancePolicy {
    /// The value of the key.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leaders => "leaders",
            Self::NewBrokers => "new-brokers",
            Self::All => "all",
        }
    }

    /// Reads a value of the key.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Leaders, Self::NewBrokers, Self::All];
        all.into_iter().find(|policy| policy.as_str() == text.trim())
    }
}

/// The cluster-wide settings of the balancer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BalanceSettings {
    /// [`POLICY`]. The default is `new-brokers`.
    pub policy: Option<BalancePolicy>,
    /// [`BYTES_PER_SECOND`].
    pub bytes_per_second: u64,
    /// [`NEW_BROKER_DELAY_MS`].
    pub new_broker_delay_ms: i64,
    /// [`DEAD_BROKER_MS`].
    pub dead_broker_ms: i64,
    /// [`REPLICAS_MAX`], for a broker without a value of its own.
    pub replicas_max: usize,
}

impl Default for BalanceSettings {
    fn default() -> Self {
        Self {
            policy: None,
            bytes_per_second: 50_000_000,
            new_broker_delay_ms: 120_000,
            dead_broker_ms: 1_800_000,
            replicas_max: 110_000,
        }
    }
}

impl BalanceSettings {
    /// The values in a node's configuration.
    #[must_use]
    pub fn of_node(config: &BrokerDefaults) -> Self {
        Self::default().overridden(|key| config.text(key))
    }

    fn overridden<'a>(&self, get: impl Fn(&str) -> Option<&'a str>) -> Self {
        Self {
            policy: get(POLICY).and_then(BalancePolicy::parse).or(self.policy),
            bytes_per_second: number(get(BYTES_PER_SECOND)).unwrap_or(self.bytes_per_second),
            new_broker_delay_ms: number(get(NEW_BROKER_DELAY_MS)).unwrap_or(self.new_broker_delay_ms),
            dead_broker_ms: number(get(DEAD_BROKER_MS)).unwrap_or(self.dead_broker_ms),
            replicas_max: number(get(REPLICAS_MAX)).unwrap_or(self.replicas_max),
        }
    }
}

fn number<N: FromStr>(text: Option<&str>) -> Option<N> {
    text?.trim().parse().ok()
}

impl MetadataImage {
    /// The cluster-wide dynamic values over those of the controller's `file`.
    #[must_use]
    pub fn balance_settings(&self, file: &BalanceSettings) -> BalanceSettings {
        let dynamic = self.broker_config(None);
        file.overridden(|key| dynamic.get(key).map(String::as_str))
    }

    /// The most replicas that the broker may have.
    #[must_use]
    pub fn replicas_max(&self, id: BrokerId, file: &BalanceSettings) -> usize {
        number(self.own_value(id, REPLICAS_MAX)).unwrap_or_else(|| self.balance_settings(file).replicas_max)
    }

    /// The broker's mode.
    #[must_use]
    pub fn broker_mode(&self, id: BrokerId) -> BrokerMode {
        self.own_value(id, BROKER_MODE)
            .and_then(BrokerMode::parse)
            .unwrap_or_default()
    }

    /// The broker that takes this broker's replicas in a drain.
    #[must_use]
    pub fn broker_replacement(&self, id: BrokerId) -> Option<BrokerId> {
        let replacement = BrokerId(number(self.own_value(id, BROKER_REPLACEMENT))?);
        (replacement.0 >= 0 && replacement != id).then_some(replacement)
    }

    /// Whether the broker is to be unregistered after its drain.
    #[must_use]
    pub fn is_to_be_removed(&self, id: BrokerId) -> bool {
        self.own_value(id, BROKER_REMOVE)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Whether the operator lets the broker have new replicas. It may be dead.
    #[must_use]
    pub fn accepts_replicas(&self, id: BrokerId) -> bool {
        self.broker_mode(id) == BrokerMode::Normal && !self.is_cordoned(id)
    }

    /// Whether the operator lets the broker lead partitions that another replica could lead.
    #[must_use]
    pub fn accepts_leaders(&self, id: BrokerId) -> bool {
        self.broker_mode(id) != BrokerMode::Maintenance
    }

    pub(super) fn own_value(&self, id: BrokerId, key: &str) -> Option<&str> {
        self.broker_config(Some(id)).get(key).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;
    use crate::image::{ConfigResource, config_record};

    #[test]
    fn the_defaults_are_those_of_the_table_of_keys() {
        assert_eq!(
            BalanceSettings::of_node(&BrokerDefaults::default()),
            BalanceSettings::default()
        );
    }

    #[test]
    fn a_brokers_value_wins_over_the_clusters_and_that_over_the_file() {
        let file = Properties::parse("klamm.balance=all\nklamm.broker.replicas.max=5");
        let file = BalanceSettings::of_node(&BrokerDefaults::new(file));
        let mut image = MetadataImage::new();
        assert_eq!(image.replicas_max(BrokerId(1), &file), 5);
        for (resource, value) in [
            (ConfigResource::DefaultBroker, "6"),
            (ConfigResource::Broker(BrokerId(1)), " 7"),
        ] {
            image
                .replay(&config_record(&resource, REPLICAS_MAX, Some(value)))
                .unwrap();
        }
        assert_eq!([1, 2].map(|id| image.replicas_max(BrokerId(id), &file)), [7, 6]);
        assert_eq!(image.balance_settings(&file).policy, Some(BalancePolicy::All));
    }
}
