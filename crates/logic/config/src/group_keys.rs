//! All configurations of groups in Kafka 4.x (KIP-848, KIP-932, KIP-1071), and the limits that broker configurations
//! set for them.

use std::collections::BTreeMap;

use crate::broker_keys::broker_key;
use crate::defaults::BrokerDefaults;
use crate::error::ConfigError;
use crate::key::ConfigKey;
use crate::table::{find, keys};
use crate::validator::Validator::{Any, AtLeast, List as ListOfTexts, OneOf, ShareOffsetReset};
use crate::value;

/// The key for the first wait of a returned record.
pub(crate) const RETRY_DELAY: &str = "klamm.share.retry.delay.ms";
/// The key for the limit of that wait.
pub(crate) const RETRY_DELAY_MAX: &str = "klamm.share.retry.delay.max.ms";

/// The table of group configurations, ordered by name.
pub const GROUP_KEYS: &[ConfigKey] = keys! {
    "consumer.assignment.interval.ms": Int = "1000", AtLeast(0); ClusterWide Acts;
        "The shortest time between two assignments of the group.";
    "consumer.heartbeat.interval.ms": Int = "5000", AtLeast(1); ClusterWide Acts;
        "Heartbeat interval of the group's members.";
    "consumer.session.timeout.ms": Int = "45000", AtLeast(1); ClusterWide Acts;
        "Session timeout of the group's members.";
    "errors.deadletterqueue.copy.record.enable": Boolean = "false", Any; ClusterWide Acts;
        "Whether a dead letter has the record's key and value, or only says where the record is.";
    "errors.deadletterqueue.topic.name": String = "", Any; ClusterWide Acts;
        "The share group's topic for records that were rejected or reached the delivery limit; empty for none.";
    "klamm.share.order": String = "none", OneOf(&["none", "key"]); ClusterWide Acts;
        "With key, the share group gets the records of each key one at a time, in the partition's order.";
    "klamm.share.order.handover.ms": Int = "-1", AtLeast(-1); ClusterWide Acts;
        "How long an ordered group's records wait after a failover or a broken connection; -1 for the time of one lock.";
    "klamm.share.retry.delay.max.ms": Int = "300000", AtLeast(0); ClusterWide Acts;
        "The longest time that a returned record waits. Unless it is set, 5 minutes or klamm.share.retry.delay.ms, whichever is longer.";
    "klamm.share.retry.delay.ms": Int = "0", AtLeast(0); ClusterWide Acts;
        "A returned record waits this long for each of its deliveries so far, up to klamm.share.retry.delay.max.ms.";
    "share.assignment.interval.ms": Int = "1000", AtLeast(0); ClusterWide Acts;
        "The shortest time between two assignments of the group. With up to 32 members, one that moves partitions never waits.";
    "share.auto.offset.reset": String = "latest", ShareOffsetReset; ClusterWide Acts;
        "The first offset of a new share group: earliest, latest, or by_duration: with an ISO 8601 duration.";
    "share.delivery.count.limit": Int = "5", AtLeast(2); ClusterWide Acts;
        "The most delivery attempts for a record. The default applies only with a dead-letter topic.";
    "share.heartbeat.interval.ms": Int = "5000", AtLeast(1); ClusterWide Acts;
        "Heartbeat interval of the group's members.";
    "share.isolation.level": String = "read_uncommitted", OneOf(&["read_committed", "read_uncommitted"]); ClusterWide Acts;
        "Whether records of open and aborted transactions are delivered.";
    "share.partition.max.record.locks": Int = "2000", AtLeast(100); ClusterWide Acts;
        "The most records of one partition that can be locked at the same time.";
    "share.record.lock.duration.ms": Int = "30000", AtLeast(1000); ClusterWide Acts;
        "How long a delivered record is locked for its consumer.";
    "share.renew.acknowledge.enable": Boolean = "true", Any; ClusterWide Acts;
        "Whether a consumer may extend a record's lock.";
    "share.session.timeout.ms": Int = "45000", AtLeast(1); ClusterWide Acts;
        "Session timeout of the group's members.";
    "streams.assignment.interval.ms": Int = "1000", AtLeast(0); ClusterWide Acts;
        "The shortest time between two assignments of the group.";
    "streams.assignor.name": String = "sticky", Any; ClusterWide Accepts;
        "The group's assignor, one of group.streams.assignors.";
    "streams.heartbeat.interval.ms": Int = "5000", AtLeast(1); ClusterWide Acts;
        "Heartbeat interval of the group's members.";
    "streams.initial.rebalance.delay.ms": Int = "3000", AtLeast(0); ClusterWide Acts;
        "How long a new group waits for more members before its first assignment.";
    "streams.num.standby.replicas": Int = "0", AtLeast(0); ClusterWide Acts;
        "The number of standby replicas of each task.";
    "streams.rack.aware.assignment.tags": List = "", ListOfTexts; ClusterWide Acts;
        "Client tags. The standby replicas of a task are spread over clients with different values.";
    "streams.session.timeout.ms": Int = "45000", AtLeast(1); ClusterWide Acts;
        "Session timeout of the group's members.";
};

/// Kafka's internal keys. A group may set them, but DescribeConfigs lists them only then.
pub(crate) const INTERNAL_GROUP_KEYS: &[ConfigKey] = keys! {
    "consumer.assignor.offload.enable": Boolean = "true", Any; ClusterWide Accepts;
        "Whether assignments are computed on a background thread.";
    "share.assignor.offload.enable": Boolean = "true", Any; ClusterWide Accepts;
        "Whether assignments are computed on a background thread.";
    "streams.acceptable.recovery.lag": Long = "10000", AtLeast(0); ClusterWide Acts;
        "The lag in offsets up to which a task counts as caught up.";
    "streams.assignor.offload.enable": Boolean = "true", Any; ClusterWide Accepts;
        "Whether assignments are computed on a background thread.";
    "streams.num.warmup.replicas": Int = "2", AtLeast(0); ClusterWide Accepts;
        "The most warm-up tasks of the group.";
    "streams.task.offset.interval.ms": Int = "60000", AtLeast(1); ClusterWide Acts;
        "How often the members report their tasks' offsets.";
};

/// All keys that a group may set, the internal ones included.
pub fn group_keys() -> impl Iterator<Item = &'static ConfigKey> {
    GROUP_KEYS.iter().chain(INTERNAL_GROUP_KEYS)
}

pub(crate) fn group_key(name: &str) -> Option<&'static ConfigKey> {
    find([GROUP_KEYS, INTERNAL_GROUP_KEYS], name)
}

/// Checks one group configuration's name, type and range.
///
/// # Errors
/// Unknown keys and invalid values, both with `INVALID_CONFIG`.
pub fn validate_group_config(key: &str, value: &str) -> Result<(), ConfigError> {
    let row = group_key(key).ok_or_else(|| ConfigError::unknown(key, GROUP_KEYS))?;
    row.validate(value)?;
    let expected = match key {
        "errors.deadletterqueue.topic.name" if value.trim().starts_with("__") => {
            "must not begin with __, like an internal topic"
        }
        "streams.rack.aware.assignment.tags" if value::list(value).len().max(1) < value.split(',').count() => {
            "must not list a tag twice"
        }
        _ => return Ok(()),
    };
    Err(ConfigError::invalid(key, value, expected))
}

/// The lowest and the highest value that a broker allows for a group key. `broker` looks up a broker key's number.
pub(crate) fn bounds_of(group_key: &str, broker: impl Fn(&str) -> Option<i64>) -> (i64, i64) {
    let (kind, rest) = group_key.split_once('.').unwrap_or_default();
    // Strip `num.`, because the broker's limit for `streams.num.standby.replicas` is named
    // `group.streams.max.standby.replicas`.
    let rest = rest.strip_prefix("num.").unwrap_or(rest);
    let bound = |side| broker(&format!("group.{kind}.{side}.{rest}"));
    (bound("min").unwrap_or(i64::MIN), bound("max").unwrap_or(i64::MAX))
}

/// Checks a number against the result of [`bounds_of`]. The error says what is allowed.
pub(crate) fn check_bounds(number: i64, (low, high): (i64, i64)) -> Result<(), String> {
    match (low, high) {
        _ if (low..=high).contains(&number) => Ok(()),
        (i64::MIN, high) => Err(format!("must not be above {high}")),
        (low, i64::MAX) => Err(format!("must not be below {low}")),
        (low, high) => Err(format!("must be between {low} and {high}")),
    }
}

/// The broker key that sets the default of a group configuration, if there is one.
#[must_use]
pub fn broker_key_of(group_key: &str) -> Option<&'static str> {
    let name = match group_key {
        "streams.assignor.name" => "group.streams.assignors".to_owned(),
        key => format!("group.{key}"),
    };
    broker_key(&name).map(|row| row.name)
}

/// Checks all configurations of a group. Each value must be valid, within the broker's limits, and consistent with the
/// other values.
///
/// # Errors
/// The first error, with `INVALID_CONFIG`.
pub fn validate_group_configs<'a>(
    configs: impl IntoIterator<Item = (&'a str, &'a str)>,
    broker: &BrokerDefaults,
) -> Result<(), ConfigError> {
    let own: BTreeMap<&str, &str> = configs.into_iter().collect();
    for (key, value) in &own {
        validate_group_config(key, value)?;
        if *key == "streams.assignor.name" {
            check_assignor(value, broker)?;
        }
        if let Ok(number) = value::long(value) {
            let bounds = bounds_of(key, |bound| broker.number(bound));
            check_bounds(number, bounds).map_err(|expected| ConfigError::invalid(*key, *value, expected))?;
        }
    }
    for kind in ["consumer", "share", "streams"] {
        let session_key = format!("{kind}.session.timeout.ms");
        let heartbeat_key = format!("{kind}.heartbeat.interval.ms");
        let value = |key: &str| match own.get(key) {
            Some(text) => text.trim().parse().ok(),
            None => broker.number(&format!("group.{key}")),
        };
        if let (Some(session), Some(heartbeat)) = (value(&session_key), value(&heartbeat_key))
            && session <= heartbeat
        {
            let expected = format!("must be above {heartbeat_key} ({heartbeat})");
            return Err(ConfigError::invalid(session_key, session.to_string(), expected));
        }
    }
    Ok(())
}

fn check_assignor(name: &str, broker: &BrokerDefaults) -> Result<(), ConfigError> {
    let key = "group.streams.assignors";
    let known = broker.text(key).unwrap_or_default();
    if value::list(known).contains(&name.trim()) {
        return Ok(());
    }
    Err(ConfigError::invalid(
        "streams.assignor.name",
        name,
        format!("must be one of {key} ({known})"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_valid_and_unknown_keys_are_not() {
        for row in group_keys() {
            assert_eq!(
                row.default_text().map(|text| row.validate(text)),
                Some(Ok(())),
                "{}",
                row.name
            );
        }
        assert!(validate_group_config("share.isolation.level", "serializable").is_err());
        assert!(validate_group_config("retention.ms", "1").is_err());
        assert!(validate_group_config("errors.deadletterqueue.topic.name", "__dlq").is_err());
        assert!(validate_group_config("streams.rack.aware.assignment.tags", "zone, zone").is_err());
    }

    #[test]
    fn a_group_stays_within_the_brokers_limits() {
        let broker = BrokerDefaults::default();
        let check = |configs: &[(&'static str, &'static str)]| validate_group_configs(configs.iter().copied(), &broker);
        assert_eq!(check(&[("consumer.session.timeout.ms", "50000")]), Ok(()));
        assert!(check(&[("consumer.session.timeout.ms", "44999")]).is_err());
        assert!(check(&[("consumer.session.timeout.ms", "60001")]).is_err());
        assert!(check(&[("streams.num.standby.replicas", "3")]).is_err());
        assert!(check(&[("share.partition.max.record.locks", "4001")]).is_err());
        assert_eq!(check(&[("streams.assignor.name", "sticky")]), Ok(()));
        assert!(check(&[("streams.assignor.name", "")]).is_err());
        let short = crate::Properties::parse("group.consumer.min.session.timeout.ms=1000");
        let broker = BrokerDefaults::new(short);
        let both = [
            ("consumer.session.timeout.ms", "6000"),
            ("consumer.heartbeat.interval.ms", "6000"),
        ];
        assert!(validate_group_configs(both, &broker).is_err());
        assert_eq!(validate_group_configs([both[0]], &broker), Ok(()));
    }
}
