//! Subscriptions to clients' metrics (KIP-714): the configuration of a `client-metrics` resource.

use regex::Regex;
use thiserror::Error;

use crate::pattern::compile_whole_match_within;
use crate::value;

/// The default of `interval.ms`.
pub const DEFAULT_INTERVAL_MS: i32 = 300_000;
/// The maximum number of `match` patterns in a subscription. Their number and size are limited, because every client is
/// matched against them.
const PATTERNS_MAX: usize = 32;
const PATTERN_BYTES_MAX: usize = 1_000;
const COMPILED_BYTES_MAX: usize = 64 << 10;
const INTERVALS_MS: std::ops::RangeInclusive<i32> = 100..=3_600_000;

/// The client properties by which a subscription's `match` patterns can select clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientTrait {
    /// `client_instance_id`, which the broker assigns.
    InstanceId,
    /// `client_id`.
    Id,
    /// `client_software_name`.
    SoftwareName,
    /// `client_software_version`.
    SoftwareVersion,
    /// `client_source_address`.
    SourceAddress,
    /// `client_source_port`.
    SourcePort,
}

impl ClientTrait {
    fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "client_instance_id" => Self::InstanceId,
            "client_id" => Self::Id,
            "client_software_name" => Self::SoftwareName,
            "client_software_version" => Self::SoftwareVersion,
            "client_source_address" => Self::SourceAddress,
            "client_source_port" => Self::SourcePort,
            _ => return None,
        })
    }
}

/// Why the configuration of a client metrics subscription is invalid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ClientMetricsError {
    /// An unknown key, or an interval out of range: `INVALID_REQUEST`.
    #[error("{0}")]
    Request(String),
    /// An invalid `match`: `INVALID_CONFIG`.
    #[error("illegal client matching pattern: {0}")]
    Pattern(String),
    /// A value of the wrong type: `INVALID_CONFIG`.
    #[error("{0}")]
    Value(String),
}

/// A client metrics subscription (KIP-714): which clients push which metrics, and how often.
#[derive(Debug, Clone)]
pub struct ClientMetricsSubscription {
    /// How often a client pushes its metrics.
    pub interval_ms: i32,
    /// Prefixes of metric names. `*` means all metrics, an empty list none.
    pub metrics: Vec<String>,
    patterns: Vec<(ClientTrait, Regex)>,
}

impl ClientMetricsSubscription {
    /// Parses the configuration of a `client-metrics` resource.
    ///
    /// # Errors
    /// The first error, with the code that Kafka returns.
    pub fn parse<'a>(configs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, ClientMetricsError> {
        let mut subscription = Self {
            interval_ms: DEFAULT_INTERVAL_MS,
            metrics: Vec::new(),
            patterns: Vec::new(),
        };
        for (key, text) in configs {
            match key {
                "interval.ms" => {
                    let (low, high) = (INTERVALS_MS.start(), INTERVALS_MS.end());
                    let refused = || format!("interval.ms must be between {low} and {high}, not '{text}'");
                    let interval = value::int(text).map_err(|_| ClientMetricsError::Value(refused()))?;
                    if !INTERVALS_MS.contains(&interval) {
                        return Err(ClientMetricsError::Request(refused()));
                    }
                    subscription.interval_ms = interval;
                }
                "metrics" => {
                    subscription.metrics = value::list(text).into_iter().map(str::to_owned).collect();
                }
                "match" => {
                    if value::list(text).len() > PATTERNS_MAX {
                        return Err(ClientMetricsError::Pattern(format!("more than {PATTERNS_MAX} entries")));
                    }
                    subscription.patterns = value::list(text).into_iter().map(pattern).collect::<Result<_, _>>()?
                }
                unknown => {
                    return Err(ClientMetricsError::Request(format!(
                        "unknown client metrics configuration: {unknown}"
                    )));
                }
            }
        }
        Ok(subscription)
    }

    /// Checks a new configuration. It is stricter than `parse`, which reads stored configurations: it also refuses
    /// empty entries in `metrics`.
    ///
    /// # Errors
    /// The first error, with the code that Kafka returns.
    pub fn validate<'a>(
        configs: impl IntoIterator<Item = (&'a str, &'a str)> + Clone,
    ) -> Result<(), ClientMetricsError> {
        Self::parse(configs.clone())?;
        let empty = |(key, text): &(&str, &str)| *key == "metrics" && value::list(text).contains(&"");
        match configs.into_iter().find(empty) {
            Some((key, _)) => Err(ClientMetricsError::Value(format!("an entry of {key} is empty"))),
            None => Ok(()),
        }
    }

    /// Whether the subscription applies to a client. `of` returns the client's properties. Each pattern must match a
    /// whole property.
    pub fn is_for<'a>(&self, of: impl Fn(ClientTrait) -> &'a str) -> bool {
        self.patterns
            .iter()
            .all(|(wanted, pattern)| pattern.is_match(of(*wanted)))
    }
}

fn pattern(entry: &str) -> Result<(ClientTrait, Regex), ClientMetricsError> {
    let refused = || ClientMetricsError::Pattern(entry.to_owned());
    let (name, regex) = entry.split_once('=').ok_or_else(refused)?;
    let wanted = ClientTrait::from_name(name.trim()).ok_or_else(refused)?;
    if entry.len() > PATTERN_BYTES_MAX {
        return Err(ClientMetricsError::Pattern(format!(
            "longer than {PATTERN_BYTES_MAX} bytes"
        )));
    }
    let whole = compile_whole_match_within(regex.trim(), COMPILED_BYTES_MAX).map_err(|_| refused())?;
    Ok((wanted, whole))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_has_metrics_an_interval_and_matching_clients() {
        let configs = [
            ("interval.ms", "5000"),
            ("metrics", "org.apache.kafka.producer., org.apache.kafka.consumer.fetch"),
            ("match", "client_software_name=apache-kafka-.*,client_id=[ab]"),
        ];
        let subscription = ClientMetricsSubscription::parse(configs).unwrap();
        assert_eq!((subscription.interval_ms, subscription.metrics.len()), (5000, 2));
        let client = |software: &'static str, id: &'static str| {
            move |wanted| match wanted {
                ClientTrait::SoftwareName => software,
                ClientTrait::Id => id,
                _ => "",
            }
        };
        assert!(subscription.is_for(client("apache-kafka-java", "a")));
        assert!(!subscription.is_for(client("apache-kafka-java", "ab")));
        assert!(!subscription.is_for(client("librdkafka", "a")));
        let all = ClientMetricsSubscription::parse([("metrics", "*")]).unwrap();
        assert_eq!(
            (all.metrics, all.interval_ms),
            (vec!["*".to_owned()], DEFAULT_INTERVAL_MS)
        );
    }

    #[test]
    fn invalid_subscriptions_have_kafkas_error_codes() {
        let refused = |key, value| ClientMetricsSubscription::parse([(key, value)]).unwrap_err();
        assert!(matches!(refused("interval.ms", "x"), ClientMetricsError::Value(_)));
        let empty = ClientMetricsSubscription::validate([("metrics", "a,,b")]).unwrap_err();
        assert!(matches!(empty, ClientMetricsError::Value(_)));
        for (key, value) in [("interval.ms", "99"), ("other", "1")] {
            assert!(
                matches!(refused(key, value), ClientMetricsError::Request(_)),
                "{key}={value}"
            );
        }
        let many: Vec<String> = (0..=PATTERNS_MAX).map(|n| format!("client_id=a{n}")).collect();
        let many = many.join(",");
        let long = format!("client_id={}", "a".repeat(PATTERN_BYTES_MAX));
        let costly = "client_id=(\\w{200}){200}";
        for value in [
            "nonsense",
            "client_age=7",
            "client_id=(",
            "client_id=a)|(b",
            &many,
            &long,
            costly,
        ] {
            assert!(
                matches!(refused("match", value), ClientMetricsError::Pattern(_)),
                "{value}"
            );
        }
    }
}
