//! The topic of the trail: when it is created, and which of its settings may change (AUDITING-5).

use super::AUDIT_TOPIC;
use crate::image::{BrokerRegistration, ConfigMap, MetadataImage};
use crate::proto::{ConfigEntry, CreateTopicItem, SupportedFeature};

/// The name under which a trail that was set aside is rescued. Its prefix gives it the same rule for ACLs.
pub const RESCUED_TOPIC: &str = "__klamm_audit_rescued";

const FEATURE: &str = "klamm.audit";
const DAY_MS: i64 = 86_400_000;

/// The topic has all of these, so that no default of the brokers applies. Retention deletes whole segments.
const FIXED: [(&str, &str); 10] = [
    ("cleanup.policy", "delete"),
    ("compression.type", "producer"),
    ("flush.messages", "1"),
    ("max.message.bytes", "4194304"),
    ("message.timestamp.after.max.ms", "3600000"),
    ("message.timestamp.before.max.ms", "9223372036854775807"),
    ("message.timestamp.type", "CreateTime"),
    ("segment.bytes", "16777216"),
    ("segment.ms", "86400000"),
    ("unclean.leader.election.enable", "false"),
];

/// A key that the operator may set to -1, or to at least `least`.
struct Retention {
    key: &'static str,
    default: i64,
    least: i64,
}

const RETENTION: [Retention; 2] = [
    Retention {
        key: "retention.ms",
        default: 90 * DAY_MS,
        least: DAY_MS,
    },
    // With a limit, any client that may change something could push the older records out with a flood of changes.
    Retention {
        key: "retention.bytes",
        default: -1,
        least: 64 << 20,
    },
];

/// The feature with which a broker registers that it reports to the trail.
#[must_use]
pub fn reporting_feature() -> SupportedFeature {
    SupportedFeature {
        name: FEATURE.to_owned(),
        min_level: 0,
        max_level: 0,
    }
}

pub(crate) fn reports(broker: &BrokerRegistration) -> bool {
    broker.features.iter().any(|feature| feature.name == FEATURE)
}

/// Whether the topic is missing, and no restore is about to bring it.
#[must_use]
pub fn needs_topic(image: &MetadataImage) -> bool {
    image.audit().state().is_on && image.topic(AUDIT_TOPIC).is_none() && !image.is_restore_unfinished()
}

/// The request for the topic. It has one partition, so that the trail has one order.
#[must_use]
pub fn topic_item(replication_factor: i16) -> CreateTopicItem {
    let entry = |(key, value): (&str, String)| ConfigEntry {
        key: key.to_owned(),
        value: Some(value),
    };
    CreateTopicItem {
        name: AUDIT_TOPIC.to_owned(),
        partitions: 1,
        replication_factor: replication_factor.into(),
        assignments: Vec::new(),
        configs: defaults().map(entry).collect(),
        wait_for_replication: true,
    }
}

/// Adds the settings that a change would remove.
///
/// # Errors
/// The topic could lose its recent records, or refuse new ones.
pub(crate) fn keep_records(after: &mut ConfigMap) -> Result<(), String> {
    for (key, value) in defaults() {
        after.entry(key.to_owned()).or_insert(value);
    }
    let value = |key: &str| after.get(key).map_or("", |value| value.trim());
    if let Some((key, fixed)) = FIXED.into_iter().find(|(key, fixed)| value(key) != *fixed) {
        return Err(format!("{AUDIT_TOPIC} holds the audit trail, and needs {key}={fixed}"));
    }
    for Retention { key, least, .. } in RETENTION {
        if !value(key).parse::<i64>().is_ok_and(|it| it == -1 || it >= least) {
            return Err(format!(
                "{AUDIT_TOPIC} holds the audit trail, so its {key} must be -1 or at least {least}"
            ));
        }
    }
    Ok(())
}

fn defaults() -> impl Iterator<Item = (&'static str, String)> {
    let fixed = FIXED.into_iter().map(|(key, value)| (key, value.to_owned()));
    fixed.chain(RETENTION.into_iter().map(|it| (it.key, it.default.to_string())))
}
