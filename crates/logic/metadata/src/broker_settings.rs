//! The replication settings that a broker's properties file sets, as its registration reports them.
//!
//! The controller decides on replicas, but operators often set these keys on the brokers alone. A default applies only if no
//! broker sets the key. Each value travels as a feature, which every release stores.
//!
//! The defaults of topics travel in the same way, so that a policy sees the values that a topic inherits.

use config::topic_keys::{TOPIC_KEYS, broker_synonyms};
use config::{BrokerDefaults, Properties};

use crate::image::{ConfigMap, MIN_INSYNC_REPLICAS, MetadataImage};
use crate::levels::{Level, Release};
use crate::proto::SupportedFeature;

const PREFIX: &str = "klamm.setting.";
/// Followed by `KEY=VALUE`.
const DEFAULT_PREFIX: &str = "klamm.default.";

pub(crate) const DEFAULT_FACTOR: &str = "default.replication.factor";
pub(crate) const OFFSETS_FACTOR: &str = "offsets.topic.replication.factor";
pub(crate) const TRANSACTIONS_FACTOR: &str = "transaction.state.log.replication.factor";
pub(crate) const TRANSACTIONS_MIN_ISR: &str = "transaction.state.log.min.isr";
pub(crate) const SHARE_STATE_FACTOR: &str = "share.coordinator.state.topic.replication.factor";
pub(crate) const SHARE_STATE_MIN_ISR: &str = "share.coordinator.state.topic.min.isr";

const KEYS: [&str; 7] = [
    DEFAULT_FACTOR,
    MIN_INSYNC_REPLICAS,
    OFFSETS_FACTOR,
    TRANSACTIONS_FACTOR,
    TRANSACTIONS_MIN_ISR,
    SHARE_STATE_FACTOR,
    SHARE_STATE_MIN_ISR,
];

/// The features for the registration of a broker with this configuration.
pub fn setting_features(broker: &BrokerDefaults) -> impl Iterator<Item = SupportedFeature> {
    let numbers = KEYS.into_iter().filter_map(|key| {
        let value = broker.file().get(key)?.trim().parse().ok()?;
        Some(SupportedFeature {
            name: format!("{PREFIX}{key}"),
            min_level: value,
            max_level: value,
        })
    });
    // A topic never inherits `min.insync.replicas` from a file.
    let inherited = default_keys().filter(|key| *key != MIN_INSYNC_REPLICAS);
    numbers.chain(inherited.filter_map(|key| {
        Some(SupportedFeature {
            name: format!("{DEFAULT_PREFIX}{key}={}", broker.file().get(key)?.trim()),
            ..SupportedFeature::default()
        })
    }))
}

/// The broker keys that set a default for topics.
fn default_keys() -> impl Iterator<Item = &'static str> {
    TOPIC_KEYS
        .iter()
        .flat_map(|key| broker_synonyms(key.name))
        .map(|synonym| synonym.name)
}

/// The value that one broker sets.
pub(crate) fn setting_in(features: &[SupportedFeature], key: &str) -> Option<usize> {
    let feature = features.iter().find(|it| it.name.strip_prefix(PREFIX) == Some(key))?;
    usize::try_from(feature.max_level).ok().filter(|value| *value > 0)
}

impl MetadataImage {
    /// What topics inherit on each broker, without repetitions. `elects_uncleanly` is the value in the controller's file.
    pub(crate) fn topic_defaults(&self, elects_uncleanly: bool) -> Vec<BrokerDefaults> {
        let keys = Vec::from_iter(default_keys());
        let dynamic = |broker| -> ConfigMap {
            let configs = self.broker_config(broker).iter();
            let inherited = configs.filter(|(key, _)| keys.contains(&key.as_str()));
            inherited.map(|(key, value)| (key.clone(), value.clone())).collect()
        };
        let (cluster, mut all) = (dynamic(None), Vec::new());
        for broker in self.brokers() {
            let features = broker.features.iter();
            let file = features.filter_map(|it| it.name.strip_prefix(DEFAULT_PREFIX)?.split_once('='));
            let unclean = elects_uncleanly.then_some(("unclean.leader.election.enable", "true"));
            let file = BrokerDefaults::new(Properties::from_iter(file.chain(unclean)));
            let defaults = file.with_dynamic(&cluster, &dynamic(Some(broker.id)));
            if !all.contains(&defaults) {
                all.push(defaults);
            }
        }
        all
    }

    /// The highest value that any broker sets.
    pub(crate) fn setting_of_brokers(&self, key: &str) -> Option<usize> {
        self.brokers().filter_map(|it| setting_in(&it.features, key)).max()
    }

    /// Whether it is known that no broker sets this key. Brokers of release 0.5 don't report their settings.
    pub(crate) fn is_unset_on_brokers(&self, key: &str) -> bool {
        let mut releases = self.brokers().map(|broker| Release::from_features(&broker.features));
        releases.all(|release| release.newest >= Level::COPIES) && self.setting_of_brokers(key).is_none()
    }
}
