//! The entries of DescribeConfigs for topics, groups, brokers and all brokers together: values, sources, synonyms.
//!
//! The order of precedence is Kafka's (KIP-226): the topic's own value, this broker's dynamic value, the cluster-wide
//! dynamic value, the properties file, the built-in default. Entries never contain a secret's value, so no caller can
//! leak it. `apis/configs/describe_configs` encodes the entries, and filters them by the requested names.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::broker_keys::{broker_key, broker_keys, dynamic_keys, internal_keys};
use crate::defaults::BrokerDefaults;
use crate::durability::{MinIsr, NEVER, syncs_by_time_only};
use crate::group_keys::{GROUP_KEYS, INTERNAL_GROUP_KEYS, RETRY_DELAY, RETRY_DELAY_MAX, broker_key_of};
use crate::key::{ConfigKey, ConfigType, UpdateMode};
use crate::security::is_security_key;
use crate::sources::providers::is_of_provider;
use crate::topic::validate_topic_config;
use crate::topic_keys::{BrokerSynonym, TOPIC_KEYS, broker_synonyms};
use crate::topic_schema::SCHEMA_KEYS;
use crate::value;

/// Where a configuration value comes from. The variants that apply to broker keys are declared in order of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ConfigSource {
    /// The topic's own configuration.
    Topic,
    /// The dynamic configuration of this broker.
    DynamicBroker,
    /// The dynamic configuration of all brokers.
    DynamicDefaultBroker,
    /// The broker's properties file.
    StaticBroker,
    /// The key's built-in default.
    Default,
    /// The group's own configuration.
    Group,
}

impl ConfigSource {
    /// The code of this source in DescribeConfigs responses.
    #[must_use]
    pub fn wire_code(self) -> i8 {
        match self {
            Self::Topic => 1,
            Self::DynamicBroker => 2,
            Self::DynamicDefaultBroker => 3,
            Self::StaticBroker => 4,
            Self::Default => 5,
            Self::Group => 8,
        }
    }
}

/// A source that sets a key or one of its synonyms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The name of the key that sets the value. It can be a synonym: `log.retention.hours` for `retention.ms`.
    pub name: String,
    /// The value in the unit of the key `name`, such as hours for `log.retention.hours`; `None` for secrets.
    pub value: Option<String>,
    /// Where the value is set, such as the topic's configuration or the properties file.
    pub source: ConfigSource,
}

/// One configuration of a topic, group or broker, as DescribeConfigs returns it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    /// The name of the configuration, such as `retention.ms`.
    pub name: Cow<'static, str>,
    /// The effective value; `None` if it is unset or secret.
    pub value: Option<String>,
    /// The source of the effective value.
    pub source: ConfigSource,
    /// The value's type.
    pub kind: ConfigType,
    /// All sources that set the key, the effective one first.
    pub synonyms: Vec<ConfigSynonym>,
    /// Whether a change needs a restart.
    pub read_only: bool,
    /// Whether the value is a secret.
    pub sensitive: bool,
    /// The key's description.
    pub documentation: &'static str,
}

/// The wanted configurations of a topic on this broker, ordered by name. `overrides` are the values that are set on the
/// topic itself, and `replicas` is its replication factor. It builds no other entries, because tools ask thousands of topics for one key.
#[must_use]
pub fn describe_topic<K, V>(
    overrides: impl IntoIterator<Item = (K, V)>,
    replicas: usize,
    is_wanted: impl Fn(&str) -> bool,
    broker: &BrokerDefaults,
) -> Vec<ConfigEntry>
where
    K: AsRef<str>,
    V: AsRef<str>,
{
    topic_entries(
        overrides,
        replicas,
        is_wanted,
        |name, chain| places_of(name, chain, broker),
        broker,
    )
}

/// Like [`describe_topic`], for the response to CreateTopics. The two results differ if a topic's value comes from a
/// broker key in another unit, such as `log.retention.hours`. As in Kafka, CreateTopics reports the real source of that
/// value, while DescribeConfigs may report the source as "default".
#[must_use]
pub fn effective_topic<K, V>(
    overrides: impl IntoIterator<Item = (K, V)>,
    replicas: usize,
    broker: &BrokerDefaults,
) -> Vec<ConfigEntry>
where
    K: AsRef<str>,
    V: AsRef<str>,
{
    topic_entries(
        overrides,
        replicas,
        |_| true,
        |_, chain| all_places_of(chain, broker),
        broker,
    )
}

fn topic_entries<K, V>(
    overrides: impl IntoIterator<Item = (K, V)>,
    replicas: usize,
    is_wanted: impl Fn(&str) -> bool,
    places: impl Fn(&str, &[&'static str]) -> Vec<ConfigSynonym>,
    broker: &BrokerDefaults,
) -> Vec<ConfigEntry>
where
    K: AsRef<str>,
    V: AsRef<str>,
{
    let own: BTreeMap<String, String> = overrides
        .into_iter()
        .map(|(key, value)| (key.as_ref().to_owned(), value.as_ref().to_owned()))
        // Skip invalid values, which an earlier release may have stored. They have no effect on the topic.
        .filter(|(key, value)| validate_topic_config(key, value).is_ok())
        .collect();
    TOPIC_KEYS
        .iter()
        .chain(SCHEMA_KEYS.iter().filter(|row| own.contains_key(row.name)))
        .filter(|row| is_wanted(row.name))
        .map(|row| {
            let set = own
                .get(row.name)
                .map(|value| synonym_of(row, value, ConfigSource::Topic));
            let mut synonyms = Vec::from_iter(set);
            let chain: Vec<_> = broker_synonyms(row.name).iter().map(|synonym| synonym.name).collect();
            if let Some(name) = chain.first() {
                synonyms.extend(places(name, &chain));
            }
            let value = own.get(row.name).cloned().or_else(|| match row.name {
                "min.insync.replicas" => Some(MinIsr::parse(broker.get(row.name)).value(replicas).to_string()),
                "flush.messages" if syncs_by_time_only(|key| own.contains_key(key), broker) => Some(NEVER.to_owned()),
                _ => broker.topic_value(row.name),
            });
            entry(row, value, synonyms, false)
        })
        .collect()
}

/// All configurations of a broker, ordered by name.
#[must_use]
pub fn describe_broker(broker: &BrokerDefaults) -> Vec<ConfigEntry> {
    let mut entries: Vec<ConfigEntry> = broker_keys()
        .chain(
            dynamic_keys()
                .chain(internal_keys())
                .filter(|row| broker.get(row.name).is_some()),
        )
        .map(|row| {
            let value = match row.name {
                "log.flush.interval.messages" if syncs_by_time_only(|_| false, broker) => Some(NEVER),
                _ => broker.get(row.name).or_else(|| row.default_text()),
            };
            let value = value.map(str::to_owned);
            let synonyms = places_of(row.name, &names_for(row.name), broker);
            entry(row, value, synonyms, row.update == UpdateMode::ReadOnly)
        })
        .chain(listeners_security(broker))
        .chain(open_authorizer(broker))
        .chain(dynamic_providers(broker, ConfigSource::DynamicBroker))
        .collect();
    entries.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    entries
}

/// The entry of `allow.everyone.if.no.acl.found`, if that is true. As in Kafka, it has no value. Commands ask for it
/// before they remove the last ACL of a resource.
fn open_authorizer(broker: &BrokerDefaults) -> Option<ConfigEntry> {
    let row = broker_key("allow.everyone.if.no.acl.found")?;
    value::boolean(broker.get(row.name)?).ok()?.then(|| ConfigEntry {
        source: ConfigSource::StaticBroker,
        sensitive: true,
        ..entry(row, None, Vec::new(), true)
    })
}

/// The entries of the security keys that are set for a single listener, as `listener.name.NAME.KEY`.
fn listeners_security(broker: &BrokerDefaults) -> Vec<ConfigEntry> {
    let describe = |(key, value): (&str, &str)| {
        let row = broker_key(key).filter(|row| row.name != key && is_security_key(key))?;
        let own = broker_places(key, broker).filter(|place| place.source != ConfigSource::Default);
        let synonyms = own.chain(broker_places(row.name, broker)).collect();
        Some(ConfigEntry {
            name: key.to_owned().into(),
            ..entry(
                row,
                Some(value.to_owned()),
                synonyms,
                row.update == UpdateMode::ReadOnly,
            )
        })
    };
    broker.merged().iter().filter_map(describe).collect()
}

/// All configurations of a group, ordered by name. A key that the group doesn't set gets its value from the
/// corresponding broker key, or has its own default if there is no such broker key. Values set on the group itself have
/// the source [`ConfigSource::Group`].
#[must_use]
pub fn describe_group<'a>(own: impl Fn(&str) -> Option<&'a str>, broker: &BrokerDefaults) -> Vec<ConfigEntry> {
    let internal = INTERNAL_GROUP_KEYS.iter().filter(|row| own(row.name).is_some());
    let mut rows: Vec<&'static ConfigKey> = GROUP_KEYS.iter().chain(internal).collect();
    rows.sort_by_key(|row| row.name);
    rows.into_iter()
        .map(|row| {
            let set = own(row.name).map(|value| synonym_of(row, value, ConfigSource::Group));
            let mut synonyms: Vec<ConfigSynonym> = set.into_iter().collect();
            match broker_key_of(row.name) {
                Some(key) => synonyms.extend(broker_places(key, broker)),
                None => synonyms.extend(
                    row.default_text()
                        .map(|value| synonym_of(row, value, ConfigSource::Default)),
                ),
            }
            // A group has a single assignor, but the broker key behind its default holds a list. The first entry of
            // that list is the group's default.
            let value = synonyms.first().and_then(|place| place.value.clone());
            let value = value.map(|value| match row.name {
                "streams.assignor.name" => value.split(',').next().unwrap_or_default().to_owned(),
                RETRY_DELAY_MAX if own(RETRY_DELAY_MAX).is_none() => {
                    let delay = own(RETRY_DELAY).filter(|delay| value::long(delay).ok() > value::long(&value).ok());
                    delay.map_or(value, str::to_owned)
                }
                _ => value,
            });
            entry(row, value, synonyms, false)
        })
        .collect()
}

/// The dynamic configuration of all brokers (the broker resource with the empty name), ordered by name.
#[must_use]
pub fn describe_cluster_default(broker: &BrokerDefaults) -> Vec<ConfigEntry> {
    let mut entries: Vec<ConfigEntry> = broker_keys()
        .chain(dynamic_keys())
        .chain(internal_keys())
        .filter_map(|row| {
            let set =
                broker_places(row.name, broker).find(|place| place.source == ConfigSource::DynamicDefaultBroker)?;
            Some(entry(
                row,
                set.value.clone(),
                vec![set],
                row.update == UpdateMode::ReadOnly,
            ))
        })
        .chain(dynamic_providers(broker, ConfigSource::DynamicDefaultBroker))
        .collect();
    entries.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    entries
}

/// The entries of the config providers' own keys that `source` sets. As in Kafka, their values count as secret.
fn dynamic_providers(broker: &BrokerDefaults, source: ConfigSource) -> Vec<ConfigEntry> {
    let is_set = |key: &str| is_of_provider(key) && broker.layers(key).any(|(layer, _)| layer == source);
    let describe = |(key, _): (&str, &str)| ConfigEntry {
        name: key.to_owned().into(),
        value: None,
        source,
        kind: ConfigType::Password,
        synonyms: vec![ConfigSynonym {
            name: key.to_owned(),
            value: None,
            source,
        }],
        read_only: false,
        sensitive: true,
        documentation: "The class or a parameter of a config provider.",
    };
    let merged = broker.merged();
    merged.iter().filter(|(key, _)| is_set(key)).map(describe).collect()
}

fn entry(row: &ConfigKey, value: Option<String>, synonyms: Vec<ConfigSynonym>, read_only: bool) -> ConfigEntry {
    ConfigEntry {
        name: row.name.into(),
        value: value
            .filter(|_| !row.is_sensitive())
            .map(|text| normalized(row.kind, &text)),
        source: synonyms.first().map_or(ConfigSource::Default, |first| first.source),
        kind: row.kind,
        synonyms,
        read_only,
        sensitive: row.is_sensitive(),
        documentation: row.doc,
    }
}

fn synonym_of(row: &ConfigKey, value: &str, source: ConfigSource) -> ConfigSynonym {
    ConfigSynonym {
        name: row.name.to_owned(),
        value: Some(value.to_owned()),
        source,
    }
}

/// All sources that set a broker key, in order of precedence.
fn broker_places<'a>(name: &'a str, broker: &'a BrokerDefaults) -> impl Iterator<Item = ConfigSynonym> + 'a {
    let row = broker_key(name);
    let default = row
        .and_then(ConfigKey::default_text)
        .map(|value| (ConfigSource::Default, value));
    let sensitive = row.is_some_and(ConfigKey::is_sensitive);
    broker
        .layers(name)
        .chain(default)
        .map(move |(source, value)| ConfigSynonym {
            name: name.to_owned(),
            value: (!sensitive).then(|| value.to_owned()),
            source,
        })
}

/// All sources that set one of these broker keys, in order of precedence.
///
/// As in Kafka, the list starts at the first source that sets the key `described` itself, not a synonym. For example,
/// if only `log.retention.hours` is set, the list for `log.retention.ms` is empty, and its value is reported as a
/// default.
fn places_of(described: &str, names: &[&'static str], broker: &BrokerDefaults) -> Vec<ConfigSynonym> {
    let places = all_places_of(names, broker).into_iter();
    places.skip_while(|place| place.name != described).collect()
}

fn all_places_of(names: &[&'static str], broker: &BrokerDefaults) -> Vec<ConfigSynonym> {
    let mut places: Vec<_> = names.iter().flat_map(|name| broker_places(name, broker)).collect();
    places.sort_by_key(|place| place.source);
    places
}

/// The broker key `name` and its synonyms in other time units (ms, minutes, hours), in order of precedence.
fn names_for(name: &'static str) -> Vec<&'static str> {
    TOPIC_KEYS
        .iter()
        .map(|row| broker_synonyms(row.name))
        .find(|chain| chain.len() > 1 && chain.iter().any(|synonym| synonym.name == name))
        .map_or_else(
            || vec![name],
            |chain| chain.iter().map(|synonym: &BrokerSynonym| synonym.name).collect(),
        )
}

/// Normalizes a value as Kafka does: trims it, removes the whitespace around list entries, and lower-cases booleans.
fn normalized(kind: ConfigType, text: &str) -> String {
    match kind {
        ConfigType::List => value::list(text).join(","),
        ConfigType::Boolean => text.trim().to_ascii_lowercase(),
        // Other clients than Java's can't read its spellings.
        ConfigType::Double if text.trim().parse::<f64>().is_err() => {
            value::double(text).map_or_else(|_| text.trim().to_owned(), |number| format!("{number:?}"))
        }
        ConfigType::String
        | ConfigType::Int
        | ConfigType::Short
        | ConfigType::Long
        | ConfigType::Double
        | ConfigType::Class
        | ConfigType::Password => text.trim().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::properties::Properties;

    fn named(entries: Vec<ConfigEntry>, name: &str) -> ConfigEntry {
        entries.into_iter().find(|entry| entry.name == name).unwrap()
    }

    fn places(entry: &ConfigEntry) -> Vec<(&str, Option<&str>, ConfigSource)> {
        entry
            .synonyms
            .iter()
            .map(|place| (place.name.as_str(), place.value.as_deref(), place.source))
            .collect()
    }

    #[test]
    fn a_topics_entry_shows_its_value_and_every_synonym() {
        let broker = BrokerDefaults::new(Properties::parse("log.retention.minutes=5\nlog.retention.ms=6"));
        let broker = broker.with_dynamic([("log.retention.ms", "8")], []);
        let of_brokers = [
            ("log.retention.ms", Some("8"), ConfigSource::DynamicDefaultBroker),
            ("log.retention.ms", Some("6"), ConfigSource::StaticBroker),
            ("log.retention.minutes", Some("5"), ConfigSource::StaticBroker),
            ("log.retention.hours", Some("168"), ConfigSource::Default),
        ];
        let entry = named(
            describe_topic([("retention.ms", "7")], 3, |_| true, &broker),
            "retention.ms",
        );
        assert_eq!(entry.value.as_deref(), Some("7"));
        assert_eq!(entry.source, ConfigSource::Topic);
        let own = ("retention.ms", Some("7"), ConfigSource::Topic);
        assert_eq!(places(&entry), [&[own], &of_brokers[..]].concat());
        let none: [(&str, &str); 0] = [];
        let entry = named(describe_topic(none, 3, |_| true, &broker), "retention.ms");
        assert_eq!(
            (entry.value.as_deref(), entry.source),
            (Some("8"), ConfigSource::DynamicDefaultBroker)
        );
        assert_eq!(places(&entry), of_brokers);
        let entry = named(describe_topic(none, 3, |_| true, &broker), "cleanup.policy");
        assert_eq!(
            (entry.value.as_deref(), entry.source),
            (Some("delete"), ConfigSource::Default)
        );
        assert!(!entry.read_only);
    }

    #[test]
    fn a_value_that_is_only_set_in_another_unit_counts_as_the_default() {
        let broker = BrokerDefaults::new(Properties::parse("log.retention.hours=1"));
        let none: [(&str, &str); 0] = [];
        let of_the_topic = named(describe_topic(none, 3, |_| true, &broker), "retention.ms");
        assert_eq!(of_the_topic.value.as_deref(), Some("3600000"));
        assert_eq!(
            (of_the_topic.source, places(&of_the_topic)),
            (ConfigSource::Default, vec![])
        );
        let created = named(effective_topic(none, 3, &broker), "retention.ms");
        assert_eq!(created.source, ConfigSource::StaticBroker);
        let of_the_broker = named(describe_broker(&broker), "log.retention.ms");
        assert_eq!(
            (of_the_broker.source, places(&of_the_broker)),
            (ConfigSource::Default, vec![])
        );
        let hours = named(describe_broker(&broker), "log.retention.hours");
        assert_eq!(
            places(&hours),
            [
                ("log.retention.hours", Some("1"), ConfigSource::StaticBroker),
                ("log.retention.hours", Some("168"), ConfigSource::Default),
            ]
        );
    }

    #[test]
    fn a_brokers_entries_hide_secrets_and_mark_keys_that_need_a_restart() {
        let file = Properties::parse("ssl.key.password=geheim\nnum.partitions=3\nlog.cleanup.policy=compact, delete");
        let broker = BrokerDefaults::new(file).with_dynamic([("log.retention.ms", "9")], []);
        let secret = named(describe_broker(&broker), "ssl.key.password");
        assert!(secret.sensitive && secret.value.is_none() && secret.synonyms[0].value.is_none());
        let partitions = named(describe_broker(&broker), "num.partitions");
        assert!(partitions.read_only);
        assert_eq!(
            (partitions.value.as_deref(), partitions.source),
            (Some("3"), ConfigSource::StaticBroker)
        );
        let policy = named(describe_broker(&broker), "log.cleanup.policy");
        assert_eq!(policy.value.as_deref(), Some("compact,delete"));
        let retention = named(describe_broker(&broker), "log.retention.ms");
        assert_eq!(
            (retention.value.as_deref(), retention.source),
            (Some("9"), ConfigSource::DynamicDefaultBroker)
        );
        assert!(!retention.read_only);
        assert_eq!(describe_cluster_default(&broker).len(), 1);
    }

    #[test]
    fn a_throttle_is_described_where_it_is_set() {
        let key = "leader.replication.throttled.rate";
        let unset = describe_broker(&BrokerDefaults::default());
        assert!(unset.iter().all(|entry| entry.name != key));
        let broker = BrokerDefaults::default().with_dynamic([], [(key, "7")]);
        let set = named(describe_broker(&broker), key);
        assert_eq!(
            (set.value.as_deref(), set.source),
            (Some("7"), ConfigSource::DynamicBroker)
        );
        assert!(describe_cluster_default(&broker).is_empty());
    }

    #[test]
    fn an_authorizer_that_allows_everyone_is_shown() {
        for (value, is_shown) in [("TRUE", true), ("false", false)] {
            let file = Properties::parse(&format!("allow.everyone.if.no.acl.found={value}"));
            let entries = describe_broker(&BrokerDefaults::new(file));
            assert_eq!(entries.iter().any(|it| it.name.starts_with("allow.everyone")), is_shown);
        }
    }

    #[test]
    fn internal_keys_are_described_only_if_they_are_set() {
        let file = Properties::parse("unclean.leader.election.interval.ms=10000\nsuper.users=User:a");
        let entries = describe_broker(&BrokerDefaults::new(file));
        assert!(entries.iter().all(|entry| entry.name != "super.users"));
        let set = named(entries, "unclean.leader.election.interval.ms");
        assert_eq!(
            (set.value.as_deref(), set.source),
            (Some("10000"), ConfigSource::StaticBroker)
        );
        let entries = describe_broker(&BrokerDefaults::default());
        assert!(entries.iter().all(|entry| !entry.name.starts_with("unstable.")));
        assert!(entries.is_sorted_by_key(|entry| &entry.name));
    }
}
