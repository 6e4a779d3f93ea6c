//! The defaults that decide what an acknowledgement survives. They apply only to keys that the operator hasn't set.

use crate::defaults::BrokerDefaults;

/// The replicas of a topic whose replication factor isn't set, if the cluster has that many brokers.
pub const USUAL_REPLICAS: usize = 3;
/// Retention by time spares records for this long after their append, whatever their timestamps. It is the default retention.
pub const RETENTION_GRACE_MS: i64 = 7 * 24 * 3_600_000;
/// The value of `flush.messages` with which no acknowledgement waits for a sync.
pub(crate) const NEVER: &str = "9223372036854775807";

/// `min.insync.replicas`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum MinIsr {
    /// Two copies, if the partition can still lose a replica and take writes.
    #[default]
    Unset,
    /// The operator's value.
    Set(usize),
}

impl MinIsr {
    /// Reads a configured value. An invalid one counts as unset.
    #[must_use]
    pub fn parse(text: Option<&str>) -> Self {
        let value = text.and_then(|text| text.trim().parse().ok());
        value.filter(|value| *value > 0).map_or(Self::Unset, Self::Set)
    }

    /// The key's value for a partition with this many replicas. Those that a reassignment is adding must not be counted.
    #[must_use]
    pub fn value(self, replicas: usize) -> usize {
        match self {
            Self::Set(value) => value,
            Self::Unset if replicas >= USUAL_REPLICAS => 2,
            Self::Unset => 1,
        }
    }

    /// The ISR size that a write needs: the value, but at most the number of replicas, as in Kafka.
    #[must_use]
    pub fn effective(self, replicas: usize) -> usize {
        self.value(replicas).min(replicas).max(1)
    }
}

/// Whether the operator has set a sync interval and no `flush.messages`. As in Kafka, only the interval then applies.
/// `is_own` says whether the topic sets a key.
pub(crate) fn syncs_by_time_only(is_own: impl Fn(&str) -> bool, broker: &BrokerDefaults) -> bool {
    let is_set = |topic_key, broker_key| is_own(topic_key) || broker.get(broker_key).is_some();
    is_set("flush.ms", "log.flush.interval.ms") && !is_set("flush.messages", "log.flush.interval.messages")
}

/// The grace of a topic with this retention, and with the `message.timestamp.type` that it or the broker sets. A shorter
/// retention or `CreateTime` is the operator's choice, so only the timestamps count, as in Kafka.
pub(crate) fn retention_grace_ms(retention_ms: i64, set_type: Option<&str>) -> Option<i64> {
    (retention_ms >= RETENTION_GRACE_MS && set_type.map(str::trim) != Some("CreateTime")).then_some(RETENTION_GRACE_MS)
}

/// The grace of a changelog of Kafka Streams, or `None` for another topic. Streams, not the operator, gives it `CreateTime`
/// and its window's retention. Without a grace, an application that processes old records would lose the state of open windows.
#[must_use]
pub fn changelog_grace_ms(topic: &str, retention_ms: Option<i64>, broker: &BrokerDefaults) -> Option<i64> {
    let longest_ms = retention_grace_ms(RETENTION_GRACE_MS, broker.get("log.message.timestamp.type"))?;
    topic.ends_with("-changelog").then_some(retention_ms?.min(longest_ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::describe::describe_topic;
    use crate::{Properties, TopicSettings};

    /// The settings of a topic with `replicas`, and the value that DescribeConfigs shows for `key`.
    fn resolved(own: &str, broker: &str, key: &str, replicas: usize) -> (TopicSettings, String) {
        let (own, broker) = (Properties::parse(own), BrokerDefaults::new(Properties::parse(broker)));
        let mut shown = describe_topic(own.iter(), replicas, |it| it == key, &broker);
        let settings = TopicSettings::resolve(own.iter(), &broker);
        (settings, shown.remove(0).value.unwrap())
    }

    #[test]
    fn every_record_is_synced_unless_a_flush_key_says_otherwise() {
        for (own, broker, expected) in [
            ("", "", Some(1)),
            ("", "log.flush.scheduler.interval.ms=500", Some(1)),
            ("flush.messages=500", "", Some(500)),
            ("flush.ms=500", "", None),
            ("", "log.flush.interval.ms=500", None),
            ("", "log.flush.interval.messages=9223372036854775807", None),
            ("flush.ms=500", "log.flush.interval.messages=1", Some(1)),
            ("flush.messages=1", "log.flush.interval.ms=500", Some(1)),
        ] {
            let (settings, shown) = resolved(own, broker, "flush.messages", 3);
            assert_eq!(settings.flush_messages, expected, "{own} {broker}");
            assert_eq!(shown, expected.unwrap_or(i64::MAX).to_string(), "{own} {broker}");
        }
    }

    #[test]
    fn new_records_are_spared_unless_a_setting_says_otherwise() {
        for (own, broker, is_spared) in [
            ("", "", true),
            ("", "log.retention.hours=168", true),
            ("retention.ms=9000000000", "log.retention.hours=1", true),
            ("message.timestamp.type=LogAppendTime", "", true),
            ("retention.ms=604799999", "", false),
            ("", "log.retention.hours=167", false),
            ("message.timestamp.type=CreateTime", "", false),
            ("", "log.message.timestamp.type=CreateTime", false),
        ] {
            let (settings, _) = resolved(own, broker, "retention.ms", 3);
            assert_eq!(settings.retention_grace_ms.is_some(), is_spared, "{own} {broker}");
        }
    }

    #[test]
    fn a_changelog_is_spared_for_its_own_retention() {
        for (topic, retention_ms, broker, expected) in [
            ("app-counts-changelog", Some(5_000), "", Some(5_000)),
            ("app-counts-changelog", Some(i64::MAX), "", Some(RETENTION_GRACE_MS)),
            ("app-counts-changelog", None, "", None),
            (
                "app-counts-changelog",
                Some(5_000),
                "log.message.timestamp.type=CreateTime",
                None,
            ),
            ("counts", Some(5_000), "", None),
        ] {
            let broker = BrokerDefaults::new(Properties::parse(broker));
            assert_eq!(changelog_grace_ms(topic, retention_ms, &broker), expected, "{topic}");
        }
    }

    #[test]
    fn the_min_isr_follows_the_replicas_unless_it_is_set() {
        for (own, broker, expected) in [
            ("", "", [1, 1, 2, 2]),
            ("", "min.insync.replicas=1", [1, 1, 1, 1]),
            ("min.insync.replicas=3", "min.insync.replicas=1", [3, 3, 3, 3]),
        ] {
            for (replicas, value) in (1..).zip(expected) {
                let (settings, shown) = resolved(own, broker, "min.insync.replicas", replicas);
                assert_eq!(settings.min_insync_replicas.effective(replicas), value.min(replicas));
                assert_eq!(shown, value.to_string(), "{own} {broker} {replicas}");
            }
        }
    }
}
