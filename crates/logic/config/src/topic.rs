//! Validates new values of a topic's configuration, and resolves the configuration to typed settings.
//!
//! The controller checks values with `validate_topic_config` and `validate_topic_configs`. Each broker combines the
//! topic's values with its own defaults. If a stored value is invalid despite these checks, the broker's default
//! replaces it. So a single bad value never takes a partition offline.

use crate::defaults::BrokerDefaults;
use crate::durability::{MinIsr, retention_grace_ms, syncs_by_time_only};
use crate::error::ConfigError;
use crate::sources::properties::Properties;
use crate::throttled_replicas::ThrottledReplicas;
use crate::topic_keys::{TOPIC_KEYS, topic_key};
use crate::topic_schema::{SCHEMA_KEYS, SchemaSettings};
use crate::topic_tier::{self, TierSettings};
use crate::value;

/// Checks one topic configuration's name, type and range.
///
/// # Errors
/// Unknown keys and invalid values, both with `INVALID_CONFIG`.
pub fn validate_topic_config(key: &str, value: &str) -> Result<(), ConfigError> {
    match topic_key(key) {
        Some(row) => row.validate(value),
        None => Err(ConfigError::unknown(key, TOPIC_KEYS.iter().chain(SCHEMA_KEYS))),
    }
}

/// Checks all configurations of a topic. Each value must be valid, and consistent with the other values.
///
/// # Errors
/// The first error. The checks run in the same order as in Kafka.
pub fn validate_topic_configs<K, V>(
    overrides: impl IntoIterator<Item = (K, V)>,
    broker: &BrokerDefaults,
) -> Result<(), ConfigError>
where
    K: AsRef<str>,
    V: AsRef<str>,
{
    let overrides = Properties::copy_of(overrides);
    for (key, value) in overrides.iter() {
        validate_topic_config(key, value)?;
    }
    let topic = Resolver { overrides, broker };
    let settings = topic.settings();
    if settings.min_compaction_lag_ms > settings.max_compaction_lag_ms {
        return Err(ConfigError::invalid(
            "min.compaction.lag.ms",
            settings.min_compaction_lag_ms.to_string(),
            format!(
                "must not exceed max.compaction.lag.ms ({})",
                settings.max_compaction_lag_ms
            ),
        ));
    }
    topic_tier::check(&topic)
}

/// The value of `cleanup.policy`. With neither policy, segments are kept for ever.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Segments are deleted by age and size.
    pub delete: bool,
    /// Compaction keeps only the last record of each key.
    pub compact: bool,
}

/// The clock that sets the timestamps of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// Records keep the timestamp that the producer has set.
    CreateTime,
    /// The leader sets the timestamp when it appends the records.
    LogAppendTime,
}

/// The value of `compression.type`: the codec in which a topic stores its batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompressionType {
    /// Each batch keeps the codec of its producer.
    Producer,
    /// No codec.
    Uncompressed,
    /// Gzip.
    Gzip,
    /// Snappy.
    Snappy,
    /// LZ4.
    Lz4,
    /// Zstandard.
    Zstd,
}

/// A topic's settings with all defaults filled in. The units are those of Kafka's keys: milliseconds and bytes.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicSettings {
    /// The size at which a segment is rolled. At least 1 MiB, unless `internal.segment.bytes` is set.
    pub segment_bytes: u64,
    /// The age at which a segment is rolled. At least 1.
    pub segment_ms: i64,
    /// The maximum random jitter that is subtracted from `segment_ms`.
    pub segment_jitter_ms: i64,
    /// The index size at which a segment is rolled.
    pub segment_index_bytes: u64,
    /// The bytes between two entries of the offset index.
    pub index_interval_bytes: u64,
    /// Segments older than this are deleted; `None` means no limit.
    pub retention_ms: Option<i64>,
    /// `retention_ms` spares a segment for this long after its last append.
    pub retention_grace_ms: Option<i64>,
    /// Above this size of a partition, its oldest segments are deleted; `None` means no limit.
    pub retention_bytes: Option<u64>,
    /// Whether old segments are deleted, compacted, both or neither.
    pub cleanup_policy: CleanupPolicy,
    /// The size of the largest record batch that the broker accepts for this topic.
    pub max_message_bytes: u32,
    /// The size of the largest record that a compressed batch may contain.
    pub max_decompressed_message_bytes: u64,
    /// The codec of stored batches.
    pub compression_type: CompressionType,
    /// The level at which the leader compresses with gzip.
    pub gzip_level: i32,
    /// The level at which the leader compresses with LZ4.
    pub lz4_level: i32,
    /// The level at which the leader compresses with zstd.
    pub zstd_level: i32,
    /// The minimum number of in-sync replicas for a write with acks=all. At least 1.
    pub min_insync_replicas: MinIsr,
    /// The clock that sets the timestamps of records.
    pub timestamp_type: TimestampType,
    /// A record's timestamp can be this much older than the broker's time.
    pub timestamp_before_max_ms: i64,
    /// A record's timestamp can be this much ahead of the broker's time.
    pub timestamp_after_max_ms: i64,
    /// The log is synced to disk after this many records. At least 1. With 1, a produce request is acknowledged only
    /// after the sync. With `None`, the number of records never triggers a sync.
    pub flush_messages: Option<i64>,
    /// A write is synced within this time. With `None`, this topic sets no time limit, and only the broker's background
    /// sync applies.
    pub flush_ms: Option<i64>,
    /// The files of deleted segments stay on disk this long.
    pub file_delete_delay_ms: i64,
    /// Compaction keeps tombstones this long.
    pub delete_retention_ms: i64,
    /// The minimum age of a record before it may be compacted.
    pub min_compaction_lag_ms: i64,
    /// The maximum age of a record before it must be compacted.
    pub max_compaction_lag_ms: i64,
    /// The uncompacted share of a log at which compaction starts, 0 to 1.
    pub min_cleanable_dirty_ratio: f64,
    /// The settings of tiered storage.
    pub tier: TierSettings,
    /// The check of records against the schema registry, if it is on.
    pub schemas: Option<SchemaSettings>,
    /// The replicas to which the leader's replication quota applies.
    pub leader_throttled_replicas: ThrottledReplicas,
    /// The replicas to which the follower's replication quota applies.
    pub follower_throttled_replicas: ThrottledReplicas,
}

impl TopicSettings {
    /// Combines a topic's own configurations with the broker's defaults.
    ///
    /// `overrides` can be any map by reference: `&BTreeMap<String, String>`, `&imbl::OrdMap<String, String>` …
    #[must_use]
    pub fn resolve<K, V>(overrides: impl IntoIterator<Item = (K, V)>, broker: &BrokerDefaults) -> Self
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        Resolver {
            overrides: Properties::copy_of(overrides),
            broker,
        }
        .settings()
    }
}

impl Default for TopicSettings {
    fn default() -> Self {
        Self::resolve(std::iter::empty::<(&str, &str)>(), &BrokerDefaults::default())
    }
}

pub(crate) struct Resolver<'a> {
    pub(crate) overrides: Properties,
    pub(crate) broker: &'a BrokerDefaults,
}

impl Resolver<'_> {
    fn settings(&self) -> TopicSettings {
        let tier = TierSettings::resolve(self);
        let mut cleanup_policy = self.cleanup_policy();
        // The controller can't see a broker's own default. Compaction would remove tombstones of tiered records.
        cleanup_policy.compact &= !tier.enabled;
        let by_time_only = syncs_by_time_only(|key| self.valid_own(key).is_some(), self.broker);
        let set_type = self
            .valid_own("message.timestamp.type")
            .or_else(|| self.broker.get("log.message.timestamp.type"));
        TopicSettings {
            segment_bytes: self
                .overrides
                .get("internal.segment.bytes")
                .and_then(|text| value::long(text).ok())
                .map_or_else(
                    || self.unsigned("segment.bytes"),
                    |bytes| u64::try_from(bytes).unwrap_or(1),
                ),
            segment_ms: self.long("segment.ms").max(1),
            segment_jitter_ms: self.long("segment.jitter.ms").max(0),
            segment_index_bytes: self.unsigned("segment.index.bytes"),
            index_interval_bytes: self.unsigned("index.interval.bytes"),
            retention_ms: Some(self.long("retention.ms")).filter(|limit| *limit >= 0),
            retention_grace_ms: retention_grace_ms(self.long("retention.ms"), set_type),
            retention_bytes: u64::try_from(self.long("retention.bytes")).ok(),
            cleanup_policy,
            max_message_bytes: u32::try_from(self.unsigned("max.message.bytes")).unwrap_or(u32::MAX),
            max_decompressed_message_bytes: self.unsigned("max.decompressed.message.bytes"),
            compression_type: self.compression_type(),
            gzip_level: self.int("compression.gzip.level"),
            lz4_level: self.int("compression.lz4.level"),
            zstd_level: self.int("compression.zstd.level"),
            min_insync_replicas: MinIsr::parse(
                self.valid_own("min.insync.replicas")
                    .or_else(|| self.broker.get("min.insync.replicas")),
            ),
            timestamp_type: self.timestamp_type(),
            timestamp_before_max_ms: self.long("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: self.long("message.timestamp.after.max.ms"),
            flush_messages: Some(self.long("flush.messages")).filter(|limit| *limit != i64::MAX && !by_time_only),
            flush_ms: Some(self.long("flush.ms")).filter(|limit| *limit != i64::MAX),
            file_delete_delay_ms: self.long("file.delete.delay.ms"),
            delete_retention_ms: self.long("delete.retention.ms"),
            min_compaction_lag_ms: self.long("min.compaction.lag.ms"),
            max_compaction_lag_ms: self.long("max.compaction.lag.ms"),
            min_cleanable_dirty_ratio: self.typed("min.cleanable.dirty.ratio", value::double).unwrap_or(0.5),
            tier,
            schemas: SchemaSettings::resolve(self),
            leader_throttled_replicas: self.throttled_replicas("leader.replication.throttled.replicas"),
            follower_throttled_replicas: self.throttled_replicas("follower.replication.throttled.replicas"),
        }
    }

    /// The topic's own value. An earlier release may have stored an invalid one, which has no effect.
    fn valid_own(&self, key: &str) -> Option<&str> {
        let row = topic_key(key)?;
        self.overrides.get(key).filter(|text| row.validate(text).is_ok())
    }

    /// Parses a key's value from the first source that has a valid one: the topic's override, the broker's
    /// configuration, the built-in default.
    fn typed<T>(&self, key: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<T> {
        let row = topic_key(key)?;
        let own = self.valid_own(key).and_then(|text| parse(text).ok());
        own.or_else(|| self.broker.topic_value(key).and_then(|text| parse(&text).ok()))
            .or_else(|| row.default_text().and_then(|text| parse(text).ok()))
    }

    pub(crate) fn long(&self, key: &str) -> i64 {
        self.typed(key, value::long).unwrap_or_default()
    }

    fn int(&self, key: &str) -> i32 {
        i32::try_from(self.long(key)).unwrap_or_default()
    }

    fn unsigned(&self, key: &str) -> u64 {
        u64::try_from(self.long(key)).unwrap_or_default()
    }

    pub(crate) fn boolean(&self, key: &str) -> bool {
        self.typed(key, value::boolean).unwrap_or_default()
    }

    pub(crate) fn text(&self, key: &str) -> String {
        self.typed(key, |text| Ok(text.trim().to_owned())).unwrap_or_default()
    }

    pub(crate) fn cleanup_policy(&self) -> CleanupPolicy {
        let text = self.text("cleanup.policy");
        let entries = value::list(&text);
        CleanupPolicy {
            delete: entries.contains(&"delete"),
            compact: entries.contains(&"compact"),
        }
    }

    fn throttled_replicas(&self, key: &str) -> ThrottledReplicas {
        self.typed(key, ThrottledReplicas::parse).unwrap_or_default()
    }

    fn compression_type(&self) -> CompressionType {
        match self.text("compression.type").as_str() {
            "uncompressed" => CompressionType::Uncompressed,
            "gzip" => CompressionType::Gzip,
            "snappy" => CompressionType::Snappy,
            "lz4" => CompressionType::Lz4,
            "zstd" => CompressionType::Zstd,
            _ => CompressionType::Producer,
        }
    }

    fn timestamp_type(&self) -> TimestampType {
        match self.text("message.timestamp.type").as_str() {
            "LogAppendTime" => TimestampType::LogAppendTime,
            _ => TimestampType::CreateTime,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::properties::Properties;

    fn resolved(overrides: &[(&str, &str)], broker: &str) -> TopicSettings {
        TopicSettings::resolve(
            overrides.iter().copied(),
            &BrokerDefaults::new(Properties::parse(broker)),
        )
    }

    #[test]
    fn unset_settings_have_kafkas_defaults() {
        let settings = TopicSettings::default();
        assert_eq!(settings.segment_bytes, 1 << 30);
        assert_eq!(settings.segment_ms, 604_800_000);
        assert_eq!(settings.retention_ms, Some(604_800_000));
        assert_eq!(settings.retention_bytes, None);
        assert_eq!(
            settings.cleanup_policy,
            CleanupPolicy {
                delete: true,
                compact: false
            }
        );
        assert_eq!(settings.max_message_bytes, 1_048_588);
        assert_eq!(settings.min_insync_replicas, MinIsr::Unset);
        assert_eq!(settings.timestamp_type, TimestampType::CreateTime);
        assert_eq!(settings.flush_messages, Some(1));
        assert_eq!(settings.flush_ms, None);
        assert_eq!(settings.max_compaction_lag_ms, i64::MAX);
    }

    #[test]
    fn a_topics_own_value_wins_over_the_brokers() {
        let broker = "log.retention.hours=1\nmin.insync.replicas=2\nlog.cleanup.policy=compact,delete";
        let settings = resolved(&[("retention.ms", "-1"), ("flush.messages", "1")], broker);
        assert_eq!(settings.retention_ms, None);
        assert_eq!(settings.min_insync_replicas, MinIsr::Set(2));
        assert_eq!(
            settings.cleanup_policy,
            CleanupPolicy {
                delete: true,
                compact: true
            }
        );
        assert_eq!(settings.flush_messages, Some(1));
        assert_eq!(resolved(&[], broker).retention_ms, Some(3_600_000));
    }

    #[test]
    fn the_brokers_codec_and_levels_are_the_defaults_of_topics() {
        let broker = "compression.type=zstd\ncompression.zstd.level=9";
        let settings = resolved(&[("compression.gzip.level", "1")], broker);
        assert_eq!(settings.compression_type, CompressionType::Zstd);
        assert_eq!(
            (settings.gzip_level, settings.lz4_level, settings.zstd_level),
            (1, 9, 9)
        );
        let own = resolved(&[("compression.type", "producer")], broker);
        assert_eq!(own.compression_type, CompressionType::Producer);
    }

    #[test]
    fn an_invalid_stored_value_is_replaced_by_the_default() {
        assert_eq!(
            resolved(&[("segment.ms", "soon")], "log.roll.hours=1").segment_ms,
            3_600_000
        );
        assert_eq!(
            resolved(&[("min.insync.replicas", "-3")], "min.insync.replicas=x").min_insync_replicas,
            MinIsr::Unset
        );
    }

    #[test]
    fn errors_name_a_similar_key_or_the_allowed_values() {
        let unknown = validate_topic_config("retention.mss", "1").unwrap_err();
        assert_eq!(
            unknown.to_string(),
            "unknown configuration retention.mss; did you mean retention.ms?"
        );
        let bad = validate_topic_config("cleanup.policy", "shred")
            .unwrap_err()
            .to_string();
        assert!(bad.contains("shred") && bad.contains("compact, delete"), "{bad}");
        for (key, value) in [
            ("segment.bytes", "14"),
            ("retention.ms", "-2"),
            ("compression.type", "GZIP"),
            ("preallocate", "1"),
        ] {
            assert!(validate_topic_config(key, value).is_err(), "{key}={value}");
        }
        for (key, value) in [
            ("segment.bytes", " +1048576 "),
            ("retention.bytes", "-5"),
            ("preallocate", "TRUE"),
            ("cleanup.policy", ""),
        ] {
            assert_eq!(validate_topic_config(key, value), Ok(()), "{key}={value}");
        }
    }

    #[test]
    fn configurations_that_contradict_each_other_are_refused() {
        let broker = BrokerDefaults::default();
        let lags = [("min.compaction.lag.ms", "10"), ("max.compaction.lag.ms", "5")];
        assert_eq!(
            validate_topic_configs(lags, &broker).unwrap_err().key(),
            "min.compaction.lag.ms"
        );
        assert!(validate_topic_configs([("remote.storage.enable", "true")], &broker).is_err());
        assert_eq!(
            validate_topic_configs([("retention.ms", "1"), ("flush.ms", "0")], &broker),
            Ok(())
        );
    }

    #[test]
    fn tests_may_set_small_segments() {
        assert_eq!(resolved(&[("internal.segment.bytes", "1000")], "").segment_bytes, 1000);
    }
}
