//! Which records a change of settings deletes.

use config::RETENTION_GRACE_MS;

use super::requests::{ConfigChange, ConfigEntry, ConfigOperation};
use crate::mirrors::{bytes_text, seconds_text};

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const CLEANUP_POLICY: &str = "cleanup.policy";
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
const TIERED: &str = "remote.storage.enable";
const COMPACTION_LAG: &str = "min.compaction.lag.ms";
const TOMBSTONE_RETENTION: &str = "delete.retention.ms";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";
/// The keys whose value a broker may hide when it is the cluster's.
const INHERITED_KEYS: [&str; 4] = [RETENTION_MS, RETENTION_BYTES, CLEANUP_POLICY, UNCLEAN_ELECTION];

/// Whether a topic's or a broker's setting decides which records are kept.
pub fn affects_records(key: &str) -> bool {
    INHERITED_KEYS.contains(&topic_key(key))
        || [TIERED, COMPACTION_LAG, TOMBSTONE_RETENTION, TIMESTAMP_TYPE].contains(&key)
}

fn topic_key(key: &str) -> &str {
    key.strip_prefix("log.").unwrap_or(key)
}

/// Says which records these changes put at risk. `entries` are the present settings, as far as they are known.
pub fn loss(entries: &[ConfigEntry], changes: &[ConfigChange], own_source: &str) -> Option<String> {
    let entry = |key: &str| entries.iter().find(|entry| topic_key(&entry.key) == key);
    let now = |key: &str| entry(key)?.value.clone();
    let then = |key: &str| {
        let Some(change) = changes.iter().rfind(|change| topic_key(&change.key) == key) else {
            return now(key);
        };
        match change.operation {
            ConfigOperation::Set => change.value.clone(),
            ConfigOperation::Delete => inherited(entry(key)?, own_source),
            ConfigOperation::Append => Some(format!("{},{}", now(key)?, change.value.as_ref()?)),
            ConfigOperation::Subtract => Some(now(key)?.replace(change.value.as_deref()?, "")),
        }
    };
    let has = |value: Option<String>, word: &str| value.map(|value| value.to_lowercase().contains(word));
    let begins = |key: &str, word: &str| has(then(key), word) == Some(true) && has(now(key), word) != Some(true);
    let deletes = has(then(CLEANUP_POLICY), "delete") != Some(false);
    let limit = |value: Option<String>| value?.trim().parse::<u64>().ok();
    let lowered = |key: &str| {
        let before = limit(now(key)).filter(|_| !begins(CLEANUP_POLICY, "delete"));
        limit(then(key)).filter(|after| deletes && before.is_none_or(|before| *after < before))
    };
    let mut losses = Vec::new();
    if deletes
        && changes
            .iter()
            .any(|it| INHERITED_KEYS.contains(&topic_key(&it.key)) && then(topic_key(&it.key)).is_none())
    {
        losses.push("The broker doesn't tell the cluster's value. It may delete records.".to_owned());
    }
    if begins(CLEANUP_POLICY, "compact") {
        losses.push("From now on, compaction may delete all but the newest record of each key.".to_owned());
    }
    if let Some(ms) = lowered(RETENTION_MS) {
        let age = if ms < 1000 {
            format!("{ms} ms")
        } else {
            seconds_text(ms as f64 / 1e3)
        };
        losses.push(format!("From now on, records older than {age} may be deleted."));
    }
    if let Some(size) = lowered(RETENTION_BYTES).map(bytes_text) {
        losses.push(format!(
            "From now on, the oldest records beyond {size} in a partition may be deleted."
        ));
    }
    if [RETENTION_MS, RETENTION_BYTES]
        .into_iter()
        .any(|key| lowered(key).is_some())
    {
        losses.push(
            "Only whole segments are deleted, so such records can stay much longer. See segment.ms and segment.bytes."
                .to_owned(),
        );
    }
    let compacts = has(then(CLEANUP_POLICY), "compact") != Some(false);
    for (key, records) in [
        (COMPACTION_LAG, "overwritten records"),
        (TOMBSTONE_RETENTION, "tombstones"),
    ] {
        if compacts && limit(now(key)).is_some_and(|before| limit(then(key)).unwrap_or(0) < before) {
            losses.push(format!("From now on, compaction may delete {records} sooner."));
        }
    }
    if has(now(TIERED), "true") == Some(true) && has(then(TIERED), "true") != Some(true) {
        losses.push("The records that are only in tiered storage are deleted.".to_owned());
    }
    let is_spared = limit(now(RETENTION_MS)).is_some_and(|ms| ms >= RETENTION_GRACE_MS.unsigned_abs())
        && entry(TIMESTAMP_TYPE).is_some_and(ConfigEntry::is_default);
    let sets_create_time = |it: &ConfigChange| it.key == TIMESTAMP_TYPE && it.value.as_deref() == Some("CreateTime");
    if deletes && is_spared && changes.iter().any(sets_create_time) {
        losses.push("From now on, Klamm's retention also deletes recent writes that have old timestamps.".to_owned());
    }
    if begins(UNCLEAN_ELECTION, "true") {
        losses.push("A replica that is out of sync may become the leader. Records are lost then.".to_owned());
    }
    (!losses.is_empty()).then(|| losses.join(" "))
}

/// The value that applies without the topic's own. `None` if the broker doesn't tell it.
pub fn inherited(entry: &ConfigEntry, own_source: &str) -> Option<String> {
    if entry.source != own_source {
        return entry.value.clone();
    }
    let next = entry.synonyms.iter().find(|synonym| synonym.source != own_source)?;
    let value = next.value.clone()?;
    let unit_ms = match next.key.rsplit('.').next() {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return Some(value),
    };
    Some(value.parse::<i64>().ok()?.saturating_mul(unit_ms).max(-1).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::ConfigSynonym;

    const OWN: &str = "DYNAMIC_TOPIC_CONFIG";

    fn entry(key: &str, value: &str) -> ConfigEntry {
        ConfigEntry {
            key: key.to_owned(),
            value: Some(value.to_owned()),
            source: OWN,
            read_only: false,
            sensitive: false,
            synonyms: Vec::new(),
            caveat: None,
        }
    }

    #[test]
    fn only_a_change_that_deletes_records_has_a_warning() {
        for (policy, key, after, expected) in [
            ("delete", RETENTION_MS, Some("60000"), "older than 60 s"),
            ("delete", RETENTION_MS, Some("7200000"), ""),
            ("delete", RETENTION_MS, Some("-1"), ""),
            ("delete", RETENTION_MS, None, "may delete"),
            ("compact", RETENTION_MS, Some("1"), ""),
            ("compact, delete", RETENTION_BYTES, Some("1000"), "beyond 1"),
            ("compact", CLEANUP_POLICY, Some("compact,delete"), "older than 60 min"),
            ("delete", CLEANUP_POLICY, Some("compact"), "newest record of each key"),
            ("compact,delete", CLEANUP_POLICY, Some("delete"), ""),
            ("delete", UNCLEAN_ELECTION, Some("TRUE"), "out of sync"),
            ("delete", "segment.ms", None, ""),
            ("delete", TIERED, None, "only in tiered storage"),
            ("compact", COMPACTION_LAG, None, "overwritten records sooner"),
            ("compact", COMPACTION_LAG, Some("9"), ""),
            ("compact", TOMBSTONE_RETENTION, Some("1"), "tombstones sooner"),
            ("delete", TOMBSTONE_RETENTION, Some("1"), ""),
        ] {
            let entries = [
                entry(CLEANUP_POLICY, policy),
                entry(RETENTION_MS, "3600000"),
                entry(RETENTION_BYTES, "-1"),
                entry(TIERED, "true"),
                entry(COMPACTION_LAG, "5"),
                entry(TOMBSTONE_RETENTION, "5"),
            ];
            let change = after.map_or_else(|| ConfigChange::delete(key), |value| ConfigChange::set(key, value));
            let warning = loss(&entries, &[change], OWN).unwrap_or_default();
            let is_right = warning.contains(expected) && warning.is_empty() == expected.is_empty();
            assert!(is_right, "{policy}, {key}={after:?}: {warning}");
        }
    }

    #[test]
    fn an_explicit_create_time_ends_the_grace_of_recent_writes() {
        let unset = ConfigEntry {
            source: "DEFAULT_CONFIG",
            ..entry(TIMESTAMP_TYPE, "CreateTime")
        };
        let loses = |retention, value| {
            let entries = [unset.clone(), entry(RETENTION_MS, retention)];
            loss(&entries, &[ConfigChange::set(TIMESTAMP_TYPE, value)], OWN).is_some()
        };
        assert!(loses("604800000", "CreateTime"));
        assert!(!loses("604800000", "LogAppendTime") && !loses("-1", "CreateTime") && !loses("5", "CreateTime"));
    }

    #[test]
    fn changes_are_judged_together() {
        let entries = [entry(CLEANUP_POLICY, "compact"), entry(RETENTION_MS, "7")];
        let append = ConfigChange {
            operation: ConfigOperation::Append,
            ..ConfigChange::set(CLEANUP_POLICY, "delete")
        };
        let changes = [append, ConfigChange::set(RETENTION_MS, "-1")];
        assert!(loss(&entries, &changes[..1], OWN).unwrap().contains("older than 7 ms"));
        assert_eq!(loss(&entries, &changes, OWN), None);
    }

    #[test]
    fn the_clusters_value_has_the_unit_of_the_topics_key() {
        let mut retention = entry(RETENTION_MS, "5");
        assert_eq!(inherited(&retention, OWN), None);
        let values = [
            (RETENTION_MS, "5", OWN),
            ("log.retention.hours", "2", "STATIC_BROKER_CONFIG"),
        ];
        retention
            .synonyms
            .extend(values.map(|(key, value, source)| ConfigSynonym {
                key: key.to_owned(),
                value: Some(value.to_owned()),
                source,
            }));
        assert_eq!(inherited(&retention, OWN).as_deref(), Some("7200000"));
    }
}
