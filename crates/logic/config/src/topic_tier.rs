//! A topic's settings for tiered storage (KIP-405), and Kafka's rules for them.

use crate::error::ConfigError;
use crate::reader::Reader;
use crate::server::BucketConfig;
use crate::topic::Resolver;

/// The local retention that stands for the total retention.
pub(crate) const SAME_AS_RETENTION: i64 = -2;
/// The copy lag that stands for the local retention.
const SAME_AS_LOCAL: i64 = -1;
const ENABLE: &str = "remote.storage.enable";
const COPY_DISABLE: &str = "remote.log.copy.disable";

/// How a topic uses the bucket. `None` means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TierSettings {
    /// Whether old records leave the disks and stay readable.
    pub enabled: bool,
    /// Whether the tier is only read.
    pub copy_disabled: bool,
    /// Whether turning the tier off deletes its records.
    pub deletes_on_disable: bool,
    /// Uploaded segments that are older than this leave the disk.
    pub local_retention_ms: Option<i64>,
    /// Above this local size, the oldest uploaded segments leave the disk.
    pub local_retention_bytes: Option<u64>,
    /// A closed segment is due when its last record has this age. One of the two lags is enough.
    pub copy_lag_ms: Option<i64>,
    /// A closed segment is due when this many bytes follow it.
    pub copy_lag_bytes: Option<u64>,
}

impl TierSettings {
    pub(crate) fn resolve(topic: &Resolver<'_>) -> Self {
        let (ms, bytes) = (Limits::resolve(topic, "ms"), Limits::resolve(topic, "bytes"));
        Self {
            enabled: topic.boolean(ENABLE),
            copy_disabled: topic.boolean(COPY_DISABLE),
            deletes_on_disable: topic.boolean("remote.log.delete.on.disable"),
            local_retention_ms: Some(ms.local).filter(|limit| *limit >= 0),
            local_retention_bytes: u64::try_from(bytes.local).ok(),
            copy_lag_ms: Some(ms.lag).filter(|limit| *limit >= 0),
            copy_lag_bytes: u64::try_from(bytes.lag).ok(),
        }
    }
}

/// The effective limits in one unit. A negative number means no limit.
struct Limits {
    unit: &'static str,
    total: i64,
    local: i64,
    lag: i64,
}

impl Limits {
    fn resolve(topic: &Resolver<'_>, unit: &'static str) -> Self {
        let total = topic.long(&format!("retention.{unit}"));
        let local = match topic.long(&format!("local.retention.{unit}")) {
            SAME_AS_RETENTION => total,
            own => own,
        };
        let lag = match topic.long(&format!("remote.copy.lag.{unit}")) {
            SAME_AS_LOCAL => local,
            own => own,
        };
        Self {
            unit,
            total,
            local,
            lag,
        }
    }

    fn check(&self, is_copy_disabled: bool) -> Result<(), ConfigError> {
        let Self {
            unit,
            total,
            local,
            lag,
        } = *self;
        let local_key = format!("local.retention.{unit}");
        let expected = if total >= 0 && local < 0 {
            format!("must not be -1 as retention.{unit} is {total}")
        } else if total >= 0 && local > total {
            format!("must not be more than retention.{unit} ({total})")
        } else if local >= 0 && lag > local {
            let expected = format!("must not exceed {local_key} ({local})");
            return Err(ConfigError::invalid(
                format!("remote.copy.lag.{unit}"),
                lag.to_string(),
                expected,
            ));
        } else if is_copy_disabled && local != total {
            format!("must be -2 or the same as retention.{unit} ({total}) with {COPY_DISABLE}=true")
        } else {
            return Ok(());
        };
        Err(ConfigError::invalid(local_key, local.to_string(), expected))
    }
}

/// Checks the keys of a tiered topic together. As in Kafka, other topics may have any values.
pub(crate) fn check(topic: &Resolver<'_>) -> Result<(), ConfigError> {
    let refuse = |expected| Err(ConfigError::invalid(ENABLE, "true", expected));
    if !topic.boolean(ENABLE) {
        return Ok(());
    }
    if BucketConfig::read(&mut Reader::unchecked(topic.broker.file())).is_none() {
        return refuse(
            "tiered storage is disabled in the brokers: set klamm.bucket.url on all brokers and controllers",
        );
    }
    if topic.cleanup_policy().compact {
        return refuse("remote log storage only supports topics with cleanup.policy=delete or an empty cleanup.policy");
    }
    Limits::resolve(topic, "bytes").check(topic.boolean(COPY_DISABLE))?;
    Limits::resolve(topic, "ms").check(topic.boolean(COPY_DISABLE))
}

#[cfg(test)]
mod tests {
    use crate::topic::validate_topic_configs;
    use crate::{BrokerDefaults, Properties, TopicSettings};

    fn tiered(configs: &str) -> Properties {
        Properties::parse(&format!("remote.storage.enable=true {configs}").replace(' ', "\n"))
    }

    #[test]
    fn local_retention_follows_retention_and_the_lag_follows_local_retention() {
        let resolve = |configs| TopicSettings::resolve(tiered(configs).iter(), &BrokerDefaults::default()).tier;
        let tier = resolve("retention.ms=9");
        assert_eq!((tier.local_retention_ms, tier.copy_lag_ms), (Some(9), Some(0)));
        assert_eq!((tier.local_retention_bytes, tier.copy_lag_bytes), (None, None));
        let tier = resolve("local.retention.ms=5 remote.copy.lag.ms=-1 retention.bytes=7");
        assert_eq!((tier.copy_lag_ms, tier.copy_lag_bytes), (Some(5), Some(7)));
    }

    #[test]
    fn a_brokers_default_never_compacts_a_tiered_topic() {
        let broker = BrokerDefaults::new(Properties::parse("log.cleanup.policy=compact"));
        assert!(
            !TopicSettings::resolve(tiered("").iter(), &broker)
                .cleanup_policy
                .compact
        );
    }

    #[test]
    fn the_keys_of_a_tiered_topic_must_fit_together() {
        let broker = BrokerDefaults::new(Properties::parse("klamm.bucket.url=file:///bucket"));
        for (configs, refused) in [
            ("cleanup.policy=", None),
            ("cleanup.policy=delete,compact", Some("remote.storage.enable")),
            ("retention.ms=-1 local.retention.ms=-1", None),
            ("local.retention.ms=-1", Some("local.retention.ms")),
            ("local.retention.ms=-1 remote.storage.enable=false", None),
            ("retention.bytes=5 local.retention.bytes=5", None),
            (
                "retention.bytes=5 local.retention.bytes=6",
                Some("local.retention.bytes"),
            ),
            ("retention.ms=5 remote.copy.lag.ms=6", Some("remote.copy.lag.ms")),
            ("remote.log.copy.disable=true", None),
            (
                "remote.log.copy.disable=true local.retention.ms=5",
                Some("local.retention.ms"),
            ),
        ] {
            let error = validate_topic_configs(tiered(configs).iter(), &broker).err();
            assert_eq!(error.as_ref().map(crate::ConfigError::key), refused, "{configs}");
        }
    }
}
