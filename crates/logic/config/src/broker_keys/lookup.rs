//! Looks up the definition of a broker configuration key by its name.

use super::{balance, groups, log, network, nodes, replication, security, tiered, transactions};
use crate::key::ConfigKey;
use crate::nearest::nearest;
use crate::table::find;

/// The tables of the broker keys that DescribeConfigs returns, one table per area such as logs or security. Each is
/// ordered by name.
pub const BROKER_TABLES: &[&[ConfigKey]] = &[
    nodes::KEYS,
    network::KEYS,
    log::KEYS,
    replication::KEYS,
    balance::KEYS,
    groups::KEYS,
    transactions::KEYS,
    security::KEYS,
    tiered::KEYS,
];

const INTERNAL_TABLES: &[&[ConfigKey]] = &[
    nodes::INTERNAL_KEYS,
    log::INTERNAL_KEYS,
    replication::INTERNAL_KEYS,
    groups::INTERNAL_KEYS,
    tiered::INTERNAL_KEYS,
];

/// Keys of Kafka 3.x that 4.0 removed. The warning for such a key says that it was removed, instead of suggesting a
/// similar key.
const REMOVED_KEYS: &[&str] = &[
    "control.plane.listener.name",
    "inter.broker.protocol.version",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.difference.max.ms",
    "offsets.commit.required.acks",
    "password.encoder.secret",
    "reserved.broker.max.id",
    "broker.id.generation.enable",
    "leader.imbalance.per.broker.percentage",
    "zookeeper.clientCnxnSocket",
    "zookeeper.connect",
    "zookeeper.connection.timeout.ms",
    "zookeeper.max.in.flight.requests",
    "zookeeper.metadata.migration.enable",
    "zookeeper.session.timeout.ms",
    "zookeeper.set.acl",
    "zookeeper.ssl.client.enable",
];

/// The definition of a broker key. Kafka's internal keys are found, too.
///
/// `listener.name.NAME.KEY` sets `KEY` for a single listener, so it has the definition of `KEY` (KIP-226).
#[must_use]
pub fn broker_key(name: &str) -> Option<&'static ConfigKey> {
    let listeners_own = name
        .strip_prefix("listener.name.")
        .and_then(|rest| rest.split_once('.'));
    let name = listeners_own.map_or(name, |(_, key)| key);
    // A key for one SASL mechanism has a second prefix: listener.name.NAME.MECHANISM.sasl.jaas.config.
    let mechanisms_own = listeners_own.and_then(|_| name.split_once('.')).map(|(_, key)| key);
    let others = [security::AUTHORIZER_KEYS, replication::DYNAMIC_KEYS];
    let tables = || BROKER_TABLES.iter().chain(INTERNAL_TABLES).chain(&others).copied();
    find(tables(), name).or_else(|| find(tables(), mechanisms_own?))
}

/// The broker keys that DescribeConfigs always returns, in no particular order.
pub fn broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    BROKER_TABLES.iter().copied().flatten()
}

/// All broker keys, including Kafka's internal keys and those that only exist as dynamic configuration.
pub fn all_broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    let hidden = internal_keys().chain(security::AUTHORIZER_KEYS);
    broker_keys().chain(hidden).chain(dynamic_keys())
}

/// Kafka's internal keys. DescribeConfigs returns them only if they are set.
pub(crate) fn internal_keys() -> impl Iterator<Item = &'static ConfigKey> {
    INTERNAL_TABLES.iter().copied().flatten()
}

/// Keys that only exist as dynamic configuration. DescribeConfigs returns them only if they are set.
pub(crate) fn dynamic_keys() -> impl Iterator<Item = &'static ConfigKey> {
    replication::DYNAMIC_KEYS.iter()
}

/// Whether Kafka 4.0 removed this key.
pub(crate) fn is_removed(name: &str) -> bool {
    REMOVED_KEYS.contains(&name)
}

/// Whether the key has the prefix of a tiered storage plugin or a config provider. Plugins define their own keys.
pub(crate) fn is_plugins(name: &str) -> bool {
    ["rsm.config.", "rlmm.config.", "config.providers."]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

/// The known key with the most similar name.
pub(crate) fn nearest_broker_key(name: &str) -> Option<String> {
    nearest(name, broker_keys().map(|row| row.name)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::DefaultValue;
    use crate::topic_keys::{INTERNAL_TOPIC_KEYS, TOPIC_KEYS, broker_synonyms};

    fn all() -> impl Iterator<Item = &'static ConfigKey> {
        BROKER_TABLES
            .iter()
            .chain(INTERNAL_TABLES)
            .copied()
            .chain([security::AUTHORIZER_KEYS])
            .chain([TOPIC_KEYS, INTERNAL_TOPIC_KEYS, crate::topic_schema::SCHEMA_KEYS])
            .flatten()
    }

    #[test]
    fn every_default_passes_its_validator() {
        for row in all() {
            if let DefaultValue::Value(default) = row.default {
                assert_eq!(row.validate(default), Ok(()), "{}", row.name);
            }
        }
    }

    #[test]
    fn names_are_unique_and_ordered_within_their_table() {
        for table in BROKER_TABLES
            .iter()
            .chain(INTERNAL_TABLES)
            .copied()
            .chain([security::AUTHORIZER_KEYS, TOPIC_KEYS])
        {
            assert!(table.windows(2).all(|pair| pair[0].name < pair[1].name));
        }
        let mut names: Vec<_> = BROKER_TABLES
            .iter()
            .chain(INTERNAL_TABLES)
            .copied()
            .chain([security::AUTHORIZER_KEYS])
            .flatten()
            .map(|row| row.name)
            .collect();
        names.sort_unstable();
        let count = names.len();
        names.dedup();
        assert_eq!(names.len(), count);
        // 379 is the number of broker keys in Kafka 4.4. The authorizer's keys and Klamm's own keys are added to it.
        assert_eq!(
            count,
            379 + security::AUTHORIZER_KEYS.len() + crate::differences::OWN_KEYS.len()
        );
    }

    #[test]
    fn every_synonym_is_a_broker_key_that_has_the_same_default() {
        for row in TOPIC_KEYS {
            let synonyms = broker_synonyms(row.name);
            assert!(
                synonyms.iter().all(|synonym| broker_key(synonym.name).is_some()),
                "{}",
                row.name
            );
            let resolved = crate::BrokerDefaults::default().topic_value(row.name);
            assert_eq!(resolved.as_deref(), row.default_text(), "{}", row.name);
        }
    }

    #[test]
    fn a_listeners_own_value_has_its_keys_row() {
        assert_eq!(
            broker_key("listener.name.internal.ssl.keystore.location").unwrap().name,
            "ssl.keystore.location"
        );
        assert_eq!(
            broker_key("listener.name.a.scram-sha-256.sasl.jaas.config")
                .unwrap()
                .name,
            "sasl.jaas.config"
        );
        assert!(broker_key("listener.name.internal").is_none());
        assert!(broker_key("zookeeper.connect").is_none());
    }
}
