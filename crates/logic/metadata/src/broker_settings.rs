//! The replication settings that a broker's properties file sets, as its registration reports them.
//!
//! The controller decides on replicas, but operators often set these keys on the brokers alone. A default applies only if no
//! broker sets the key. Each value travels as a feature, which every release stores.

use config::BrokerDefaults;

use crate::image::{MIN_INSYNC_REPLICAS, MetadataImage};
use crate::levels::{Level, Release};
use crate::proto::SupportedFeature;

const PREFIX: &str = "klamm.setting.";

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
    KEYS.into_iter().filter_map(|key| {
        let value = broker.file().get(key)?.trim().parse().ok()?;
        Some(SupportedFeature {
            name: format!("{PREFIX}{key}"),
            min_level: value,
            max_level: value,
        })
    })
}

/// The value that one broker sets.
pub(crate) fn setting_in(features: &[SupportedFeature], key: &str) -> Option<usize> {
    let feature = features.iter().find(|it| it.name.strip_prefix(PREFIX) == Some(key))?;
    usize::try_from(feature.max_level).ok().filter(|value| *value > 0)
}

impl MetadataImage {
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
