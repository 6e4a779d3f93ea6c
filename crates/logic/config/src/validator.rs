//! Kafka's validators: the values that a key allows within its type.
//!
//! `ConfigKey::validate` calls them after it has checked the type.

use crate::host_limits::host_limit;
use crate::key::ConfigType;
use crate::share_offset_reset::ShareOffsetReset;
use crate::throttled_replicas::ThrottledReplicas;
use crate::value;

/// A rule for the values of one key.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Validator {
    /// Any value of the type.
    Any,
    /// A whole number that is at least this minimum.
    AtLeast(i64),
    /// A positive whole number, or a negative one for no limit.
    Limit,
    /// A whole number in this range, both ends included.
    Between(i64, i64),
    /// A decimal number in this range, both ends included.
    BetweenReal(f64, f64),
    /// One of these strings.
    OneOf(&'static [&'static str]),
    /// One of these strings, ignoring case.
    OneOfIgnoringCase(&'static [&'static str]),
    /// A list whose entries are among these strings. Duplicates are ignored, as in Kafka.
    ListOf(&'static [&'static str]),
    /// As `ListOf`, with at least one entry.
    NonEmptyListOf(&'static [&'static str]),
    /// A list whose entries aren't empty.
    List,
    /// As `List`, with at least one entry.
    NonEmptyList,
    /// A text that isn't empty.
    NonEmpty,
    /// `host:limit` pairs, separated by commas.
    HostLimits,
    /// A gzip level: 1 to 9, or -1 for the codec's own default.
    GzipLevel,
    /// `*`, or `partition:broker` pairs, separated by commas (KIP-73).
    ThrottledReplicas,
    /// `earliest`, `latest` or `by_duration:` and an ISO 8601 duration (KIP-932, KIP-1106).
    ShareOffsetReset,
}

impl Validator {
    /// Checks a value of type `kind`. The error says what is allowed.
    pub(crate) fn check(&self, kind: ConfigType, text: &str) -> Result<(), String> {
        let text = text.trim();
        match *self {
            Self::Any => Ok(()),
            Self::AtLeast(low) => ensure(value::long(text)? >= low, || format!("must be at least {low}")),
            Self::Limit => ensure(value::long(text)? != 0, || {
                "must be -1 (no limit) or at least 1".to_owned()
            }),
            Self::Between(low, high) => ensure((low..=high).contains(&value::long(text)?), || {
                format!("must be between {low} and {high}")
            }),
            Self::BetweenReal(low, high) => ensure((low..=high).contains(&value::double(text)?), || {
                format!("must be between {low} and {high}")
            }),
            Self::OneOf(allowed) => ensure(allowed.contains(&text), || one_of(allowed)),
            Self::OneOfIgnoringCase(allowed) => {
                ensure(allowed.iter().any(|known| known.eq_ignore_ascii_case(text)), || {
                    one_of(allowed)
                })
            }
            Self::ListOf(allowed) => entries(text, Some(allowed), true),
            Self::NonEmptyListOf(allowed) => entries(text, Some(allowed), false),
            Self::List => entries(text, None, true),
            Self::NonEmptyList => entries(text, None, false),
            Self::NonEmpty => ensure(!text.is_empty(), || "must not be empty".to_owned()),
            Self::HostLimits => {
                let mut pairs = value::list(text).into_iter().filter(|pair| !pair.is_empty());
                let is_pair = |pair| host_limit(pair).is_some();
                ensure(pairs.all(is_pair), || {
                    "must be host:limit pairs, separated by commas".to_owned()
                })
            }
            Self::GzipLevel => {
                let level = value::long(text)?;
                ensure(level == -1 || (1..=9).contains(&level), || {
                    "must be between 1 and 9, or -1".to_owned()
                })
            }
            Self::ThrottledReplicas => ThrottledReplicas::parse(text).map(|_| ()),
            Self::ShareOffsetReset => ensure(ShareOffsetReset::parse(text).is_some(), || {
                "must be earliest, latest or by_duration: with an ISO 8601 duration, as in by_duration:PT1H".to_owned()
            }),
        }
        .map_err(|expected| {
            if kind == ConfigType::List && !text.is_empty() {
                format!("each entry {expected}")
            } else {
                expected
            }
        })
    }
}

fn ensure(holds: bool, expected: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(expected()) }
}

fn one_of(allowed: &[&str]) -> String {
    format!("must be one of {}", allowed.join(", "))
}

fn entries(text: &str, allowed: Option<&[&str]>, may_be_empty: bool) -> Result<(), String> {
    let list = value::list(text);
    ensure(may_be_empty || !list.is_empty(), || {
        "must have at least one entry".to_owned()
    })?;
    for entry in &list {
        ensure(!entry.is_empty(), || "must not be empty".to_owned())?;
        if let Some(allowed) = allowed {
            ensure(allowed.contains(entry), || one_of(allowed))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed(rule: Validator, kind: ConfigType, text: &str) -> bool {
        rule.check(kind, text).is_ok()
    }

    #[test]
    fn lists_refuse_unknown_and_empty_entries() {
        let policy = Validator::ListOf(&["compact", "delete"]);
        assert!(allowed(policy, ConfigType::List, "compact, delete"));
        assert!(allowed(policy, ConfigType::List, "compact,compact"));
        assert!(allowed(policy, ConfigType::List, ""));
        assert!(!allowed(policy, ConfigType::List, "compress"));
        assert!(!allowed(policy, ConfigType::List, "compact,,delete"));
    }

    #[test]
    fn the_error_of_an_empty_list_names_no_entry() {
        let error = |text| Validator::NonEmptyList.check(ConfigType::List, text).unwrap_err();
        assert_eq!(error(""), "must have at least one entry");
        assert_eq!(error("a,,b"), "each entry must not be empty");
    }

    #[test]
    fn throttled_replicas_are_a_star_or_pairs() {
        for text in ["*", "", "0:1", "0:1,1:2"] {
            assert!(allowed(Validator::ThrottledReplicas, ConfigType::List, text), "{text}");
        }
        for text in ["0", "0:1:2", "a:b", "0:1,*"] {
            assert!(!allowed(Validator::ThrottledReplicas, ConfigType::List, text), "{text}");
        }
    }

    #[test]
    fn host_limits_need_a_host_and_a_number() {
        for text in ["", "10.0.0.1:5", "[::1]:0, db.example:7"] {
            assert!(allowed(Validator::HostLimits, ConfigType::String, text), "{text}");
        }
        for text in ["5", "10.0.0.1:", ":5", "a:1,b", "a:1k", "a:-1"] {
            assert!(!allowed(Validator::HostLimits, ConfigType::String, text), "{text}");
        }
    }
}
