//! A broker's configuration in three layers. It provides the defaults for settings that a topic doesn't override.
//!
//! The order of precedence is: this broker's dynamic values, the cluster-wide dynamic values, the properties file. A
//! key that none of them sets has its built-in default. Dynamic values are metadata records (KIP-226).

use crate::describe::ConfigSource;
use crate::dynamic::{BrokerScope, validate_broker_config};
use crate::sources::properties::Properties;
use crate::topic_keys::{BrokerSynonym, SynonymUnit, broker_synonyms, topic_key};
use crate::{broker_keys, value};

/// A broker's configuration as text, in layers. Each value is validated on its own, not in combination with the others.
///
/// `Default` is a broker without any settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerDefaults {
    file: Properties,
    cluster: Properties,
    broker: Properties,
}

impl BrokerDefaults {
    /// Creates the configuration of a broker that has a properties file and no dynamic values.
    #[must_use]
    pub fn new(file: Properties) -> Self {
        Self {
            file,
            ..Self::default()
        }
    }

    /// A copy with the same properties file and new dynamic values: those for all brokers (the broker resource with the
    /// empty name), and those for this broker.
    ///
    /// Invalid stored values are ignored. An earlier release may have accepted them.
    #[must_use]
    pub fn with_dynamic<K, V>(
        &self,
        cluster: impl IntoIterator<Item = (K, V)>,
        broker: impl IntoIterator<Item = (K, V)>,
    ) -> Self
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        let valid = |scope, configs: Properties| {
            let is_valid = |(key, value): &(&str, &str)| validate_broker_config(key, value, scope).is_ok();
            configs.iter().filter(is_valid).collect()
        };
        Self {
            file: self.file.clone(),
            cluster: valid(BrokerScope::Cluster, Properties::copy_of(cluster)),
            broker: valid(BrokerScope::Broker, Properties::copy_of(broker)),
        }
    }

    /// A copy in which `configs` replace the dynamic values of `scope`, without validation. The caller then validates
    /// the resulting configuration as a whole.
    pub(crate) fn replacing<K, V>(&self, scope: BrokerScope, configs: impl IntoIterator<Item = (K, V)>) -> Self
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        let mut next = self.clone();
        match scope {
            BrokerScope::Broker => next.broker = Properties::copy_of(configs),
            BrokerScope::Cluster => next.cluster = Properties::copy_of(configs),
        }
        next
    }

    /// The values that are set at run time for this broker alone.
    pub(crate) fn own_dynamic(&self) -> &Properties {
        &self.broker
    }

    /// The effective values of all layers, as a single set of properties.
    pub(crate) fn merged(&self) -> Properties {
        let mut merged = self.file.clone();
        for (key, value) in self.cluster.iter().chain(self.broker.iter()) {
            merged.set(key, value);
        }
        merged
    }

    /// The configured value of a broker key. The key's built-in default isn't applied.
    #[must_use]
    pub fn get(&self, broker_key: &str) -> Option<&str> {
        self.layers(broker_key).next().map(|(_, value)| value)
    }

    /// A broker key's value or default; `None` if it has neither.
    #[must_use]
    pub fn text(&self, broker_key: &str) -> Option<&str> {
        self.get(broker_key)
            .or_else(|| broker_keys::broker_key(broker_key)?.default_text())
    }

    /// A broker key's value or default as a whole number; `None` if it has neither.
    #[must_use]
    pub fn number(&self, broker_key: &str) -> Option<i64> {
        value::long(self.text(broker_key)?).ok()
    }

    /// The entries of the properties file.
    #[must_use]
    pub fn file(&self) -> &Properties {
        &self.file
    }

    /// The values that were set at run time for this broker.
    pub(crate) fn of_broker(&self) -> &Properties {
        &self.broker
    }

    /// The sources that set a broker key, in order of precedence: this broker, all brokers, the properties file.
    pub(crate) fn layers<'a>(&'a self, key: &str) -> impl Iterator<Item = (ConfigSource, &'a str)> {
        let broker = self.broker.get(key);
        let cluster = self.cluster.get(key);
        [
            (ConfigSource::DynamicBroker, broker),
            (ConfigSource::DynamicDefaultBroker, cluster),
            (ConfigSource::StaticBroker, self.file.get(key)),
        ]
        .into_iter()
        .filter_map(|(source, value)| Some((source, value?)))
    }

    /// The value for a topic that doesn't set this key itself, in the topic key's unit. It comes from the broker's
    /// configuration, or else from the topic key's default. `None` if the key is unknown or has no default.
    #[must_use]
    pub fn topic_value(&self, topic_key_name: &str) -> Option<String> {
        let synonyms = broker_synonyms(topic_key_name);
        let set = synonyms
            .iter()
            .find_map(|synonym| Some(converted(*synonym, self.get(synonym.name)?)));
        set.or_else(|| {
            synonyms.iter().find_map(|synonym| {
                let default = broker_keys::broker_key(synonym.name)?.default_text()?;
                Some(converted(*synonym, default))
            })
        })
        .or_else(|| topic_key(topic_key_name)?.default_text().map(str::to_owned))
    }
}

/// Converts a broker key's value to the unit of the topic key. A negative time means no limit and stays as it is.
fn converted(synonym: BrokerSynonym, text: &str) -> String {
    let factor_ms = match synonym.unit {
        SynonymUnit::Same => return text.trim().to_owned(),
        SynonymUnit::Minutes => 60_000,
        SynonymUnit::Hours => 3_600_000,
    };
    match value::long(text) {
        Ok(count) if count >= 0 => count.saturating_mul(factor_ms).to_string(),
        Ok(_) | Err(_) => text.trim().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn milliseconds_win_over_minutes_and_hours() {
        let broker = |text: &str| BrokerDefaults::new(Properties::parse(text));
        assert_eq!(broker("").topic_value("retention.ms").as_deref(), Some("604800000"));
        assert_eq!(
            broker("log.retention.hours=2").topic_value("retention.ms").as_deref(),
            Some("7200000")
        );
        let both = broker("log.retention.hours=2\nlog.retention.minutes=5");
        assert_eq!(both.topic_value("retention.ms").as_deref(), Some("300000"));
        let all = broker("log.retention.hours=2\nlog.retention.minutes=5\nlog.retention.ms=7");
        assert_eq!(all.topic_value("retention.ms").as_deref(), Some("7"));
        assert_eq!(
            broker("log.retention.hours=-1").topic_value("retention.ms").as_deref(),
            Some("-1")
        );
    }

    #[test]
    fn a_value_for_one_broker_wins_over_one_for_all_and_over_the_file() {
        let file = BrokerDefaults::new(Properties::parse("min.insync.replicas=1"));
        let cluster = file.with_dynamic([("min.insync.replicas", "2")], []);
        assert_eq!(cluster.topic_value("min.insync.replicas").as_deref(), Some("2"));
        let broker = file.with_dynamic([("min.insync.replicas", "2")], [("min.insync.replicas", "3")]);
        assert_eq!(broker.topic_value("min.insync.replicas").as_deref(), Some("3"));
    }

    #[test]
    fn an_invalid_stored_value_is_ignored() {
        let file = BrokerDefaults::new(Properties::parse("max.connections=7\nlog.retention.ms=5"));
        let stored = [("max.connections", "0"), ("log.retention.ms", "0"), ("node.id", "9")];
        let broker = file.with_dynamic(stored, [("max.connections", "none")]);
        assert_eq!(broker.number("max.connections"), Some(7));
        assert_eq!(broker.topic_value("retention.ms").as_deref(), Some("5"));
        assert_eq!(broker.get("node.id"), None);
    }
}
