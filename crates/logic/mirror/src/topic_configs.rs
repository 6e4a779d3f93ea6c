//! Decides which of a source topic's configs a mirror copies.
//!
//! It copies effective values, so the defaults of the source's brokers come along. Otherwise this cluster's 7 days could
//! delete records after the stop that the source keeps for ever.

use std::collections::BTreeMap;

use config::topic::validate_topic_config;
use config::{BrokerDefaults, MinIsr};
use metadata::ConfigMap;
use metadata::proto::{Mirror, MirrorSetting};

use crate::{Filter, Pattern};

/// These keys delete records. They are always set on the topic, because each broker may have other defaults.
const ALWAYS_SET: [&str; 3] = ["cleanup.policy", "retention.bytes", "retention.ms"];
/// Keys with these beginnings describe the source's brokers, and aren't copied. A higher min ISR is, because a forced stop can't ask for it.
const OF_THE_CLUSTER: [&str; 7] = [
    "follower.replication.",
    "klamm.schema.registry.",
    "leader.replication.",
    "local.retention.",
    "min.insync.replicas",
    "remote.",
    "unclean.",
];
/// Keys with these beginnings describe disks. They are copied only from the topic itself, and never removed.
const OF_THE_DISKS: [&str; 6] = [
    "file.",
    "flush.",
    "index.",
    "internal.",
    "preallocate",
    "segment.index.",
];
/// Kafka 3.6 has replaced this key with `TIMESTAMP_LIMITS`.
const OLD_TIMESTAMP_LIMIT: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] = ["message.timestamp.after.max.ms", "message.timestamp.before.max.ms"];

/// The effective value of a key on the source.
#[derive(Debug, Clone)]
pub struct SourceConfig {
    /// The value.
    pub value: String,
    /// Whether it is set on the topic itself.
    pub is_own: bool,
}

/// What makes a topic's configs equal to its source's.
#[derive(Debug, Default, PartialEq)]
pub struct ConfigChanges {
    /// The keys to set.
    pub set: Vec<MirrorSetting>,
    /// The keys to remove.
    pub removed: Vec<String>,
    /// The source's settings that have no effect here, each as a sentence.
    pub left_out: Vec<String>,
}

/// Compares a topic's configs `own` with the source's. The topic has `replicas` here.
///
/// # Errors
/// The source has no valid value for this key, which decides on deletions.
pub fn config_changes(
    mut source: BTreeMap<String, SourceConfig>,
    own: &ConfigMap,
    replicas: usize,
    defaults: &BrokerDefaults,
    filter: &Filter,
) -> Result<ConfigChanges, &'static str> {
    if let Some(limit) = source.remove(OLD_TIMESTAMP_LIMIT) {
        for key in TIMESTAMP_LIMITS {
            let newer = source.entry(key.to_owned()).or_insert_with(|| limit.clone());
            if limit.is_own && !newer.is_own {
                *newer = limit.clone();
            }
        }
    }
    let is_known = |key: &str| {
        source
            .get(key)
            .is_some_and(|config| validate_topic_config(key, &config.value).is_ok())
    };
    if let Some(key) = ALWAYS_SET.into_iter().find(|key| filter.takes(key) && !is_known(key)) {
        return Err(key);
    }
    let mut changes = ConfigChanges::default();
    for (key, SourceConfig { value, is_own }) in source.into_iter().filter(|(key, _)| filter.takes(key)) {
        let is_one_of = |starts: &[&str]| starts.iter().any(|start| key.starts_with(start));
        let default = match key.as_str() {
            "min.insync.replicas" => Some(MinIsr::parse(defaults.get(&key)).value(replicas).to_string()),
            _ => defaults.topic_value(&key),
        };
        let here = own.get(&key).or(default.as_ref());
        let needed = value.parse::<usize>().ok().map(|count| count.min(replicas));
        let higher = needed.filter(|_| key == "min.insync.replicas" && needed > here.and_then(|it| it.parse().ok()));
        if let Some(higher) = higher {
            changes.set.push(MirrorSetting {
                key,
                value: higher.to_string(),
            });
        } else if is_one_of(&OF_THE_CLUSTER) || validate_topic_config(&key, &value).is_err() {
            match here {
                Some(here) if *here != value && !key.contains("throttled") => {
                    changes
                        .left_out
                        .push(format!("{key}={value} isn't copied, and is {here} here"));
                }
                None if is_own => changes
                    .left_out
                    .push(format!("{key}={value} isn't copied, because Klamm lacks this setting")),
                Some(_) | None => {}
            }
        } else if !is_own && is_one_of(&OF_THE_DISKS) {
            let kept = own.get(&key).filter(|kept| **kept != value);
            changes
                .left_out
                .extend(kept.map(|kept| format!("{key}={kept} is set only here, and stays")));
        } else if is_own || ALWAYS_SET.contains(&key.as_str()) || default.as_ref() != Some(&value) {
            changes
                .set
                .extend((own.get(&key) != Some(&value)).then_some(MirrorSetting { key, value }));
        } else if own.contains_key(&key) {
            changes.removed.push(key);
        }
    }
    Ok(changes)
}

/// A key whose change from `before` to `after` the mirror would undo.
#[must_use]
pub fn undone_key<'a>(mirror: &Mirror, before: &'a ConfigMap, after: &'a ConfigMap) -> Option<&'a String> {
    let setting = mirror
        .settings
        .iter()
        .find(|setting| setting.key == "topic.properties.exclude");
    let exclude = setting.and_then(|setting| Pattern::parse(&setting.key, setting.value.trim()).ok());
    let filter = Filter {
        exclude: exclude.unwrap_or_default(),
        ..Filter::default()
    };
    before.keys().chain(after.keys()).find(|key| {
        let is_local = OF_THE_CLUSTER
            .iter()
            .chain(&OF_THE_DISKS)
            .any(|start| key.starts_with(start));
        before.get(*key) != after.get(*key) && !is_local && filter.takes(key)
    })
}

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;

    /// The source's brokers have the `defaults`, and its topic has `own`.
    fn changes(defaults: &str, own: &str, here: &str) -> Result<ConfigChanges, &'static str> {
        changes_with(1, defaults, own, here)
    }

    fn changes_with(replicas: usize, defaults: &str, own: &str, here: &str) -> Result<ConfigChanges, &'static str> {
        let entries = |text: &str| {
            Properties::parse_lines(text)
                .into_iter()
                .map(|(_, key, value)| (key, value))
        };
        let source = [(defaults, false), (own, true)]
            .into_iter()
            .flat_map(|(text, is_own)| entries(text).map(move |(key, value)| (key, SourceConfig { value, is_own })));
        config_changes(
            source.collect(),
            &entries(here).collect(),
            replicas,
            &BrokerDefaults::new(Properties::new()),
            &Filter::default(),
        )
    }

    const KEPT: &str = "cleanup.policy=delete\nretention.bytes=-1\nretention.ms=-1\n";

    #[test]
    fn the_defaults_of_the_sources_brokers_come_along() {
        let defaults = format!(
            "{KEPT}max.message.bytes=9\nsegment.jitter.ms=0\nflush.ms=5\n{OLD_TIMESTAMP_LIMIT}={}",
            i64::MAX
        );
        let set = changes(&defaults, "", "").unwrap().set;
        let keys: Vec<&str> = set.iter().map(|setting| setting.key.as_str()).collect();
        assert_eq!(
            keys,
            [
                "cleanup.policy",
                "max.message.bytes",
                TIMESTAMP_LIMITS[0],
                "retention.bytes",
                "retention.ms"
            ]
        );
    }

    #[test]
    fn an_unset_min_isr_counts_with_the_value_for_the_replicas() {
        let changes = changes(&format!("{KEPT}min.insync.replicas=1"), "", KEPT).unwrap();
        assert_eq!(changes, ConfigChanges::default());
    }

    #[test]
    fn only_a_higher_min_isr_is_copied_and_at_most_the_replicas() {
        for (replicas, source, expected) in [(3, 3, Some("3")), (3, 1, None), (2, 3, Some("2"))] {
            let changes = changes_with(replicas, KEPT, &format!("min.insync.replicas={source}"), KEPT).unwrap();
            assert_eq!(changes.set.first().map(|it| it.value.as_str()), expected);
        }
    }

    #[test]
    fn what_is_left_out_is_named() {
        let changes = changes(
            KEPT,
            "min.insync.replicas=3\nvendor.feature=on\nsegment.bytes=100",
            KEPT,
        )
        .unwrap();
        assert_eq!((changes.set.len(), changes.left_out.len()), (0, 3));
    }

    #[test]
    fn a_removed_key_is_removed_here_but_an_operators_flush_stays() {
        let defaults = format!("{KEPT}segment.jitter.ms=0\nflush.messages={}", i64::MAX);
        let changes = changes(&defaults, "", "segment.jitter.ms=7\nflush.messages=1").unwrap();
        assert_eq!(changes.removed, ["segment.jitter.ms"]);
        assert_eq!(changes.left_out, ["flush.messages=1 is set only here, and stays"]);
    }

    #[test]
    fn a_topic_without_a_known_retention_is_refused() {
        assert_eq!(changes(KEPT, "retention.ms=soon", ""), Err("retention.ms"));
    }
}
