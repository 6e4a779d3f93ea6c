//! Configuration errors and warnings. Each message states the key, its value and what is allowed.
//!
//! At startup, a node reports all errors at once (`ConfigErrors`), so that correcting them takes a single restart.
//! Operators see these messages. Errors in a topic's configuration are also returned to Kafka clients.

use std::fmt;

use thiserror::Error;

use crate::key::ConfigKey;
use crate::nearest::nearest;
use crate::value::HIDDEN;

/// A key with a value that can't be used.
///
/// If the value is in a client's request, the response is `INVALID_CONFIG` (40). If it is in a node's properties file,
/// the node doesn't start.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The value has the wrong type or isn't allowed.
    #[error("invalid value {value} for configuration {key}: {expected}")]
    Invalid {
        /// The key as the user wrote it.
        key: String,
        /// The value as the user wrote it; `[hidden]` for secrets.
        value: String,
        /// The allowed values, or the setting that contradicts this one.
        expected: String,
    },
    /// A key without a default is missing.
    #[error("missing required configuration {key}: {expected}")]
    Missing {
        /// The name of the configuration key.
        key: String,
        /// Describes the value that the key needs.
        expected: String,
    },
    /// Neither Kafka nor Klamm has this key.
    #[error("unknown configuration {}{}", shown_key(.key), did_you_mean(.nearest.as_deref()))]
    Unknown {
        /// The key as the user wrote it.
        key: String,
        /// The known key with the most similar name, if there is one.
        nearest: Option<String>,
    },
    /// The key exists, but can't be changed while the node runs or in the requested scope (one broker, all brokers).
    #[error("configuration {key} can't be changed by this request: {reason}")]
    NotDynamic {
        /// The name of the configuration key.
        key: String,
        /// Explains where the key can be changed instead.
        reason: String,
    },
}

impl ConfigError {
    /// A value that isn't allowed.
    pub(crate) fn invalid(key: impl Into<String>, value: impl Into<String>, expected: impl Into<String>) -> Self {
        Self::Invalid {
            key: key.into(),
            value: value.into(),
            expected: expected.into(),
        }
    }

    /// A key that isn't among the `known` ones. The error suggests the most similar of them.
    pub(crate) fn unknown(key: &str, known: impl IntoIterator<Item = &'static ConfigKey>) -> Self {
        Self::Unknown {
            key: key.to_owned(),
            nearest: nearest(key, known.into_iter().map(|row| row.name)).map(str::to_owned),
        }
    }

    /// The key that the error is about.
    #[must_use]
    pub fn key(&self) -> &str {
        match self {
            Self::Invalid { key, .. }
            | Self::Missing { key, .. }
            | Self::Unknown { key, .. }
            | Self::NotDynamic { key, .. } => key,
        }
    }
}

/// Returns the key for use in a message, or `[hidden]` if it looks like Base64 or a quoted value. Such a key may be
/// part of a secret. For example, if a multi-line PEM private key lacks its trailing backslashes, each of its lines is
/// parsed as a configuration key.
#[must_use]
pub fn shown_key(key: &str) -> &str {
    let is_base64 = key
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(&byte));
    let is_word = key.bytes().skip(1).all(|byte| byte.is_ascii_lowercase());
    let is_value = key.contains(['"', '\'']) && (key.ends_with(';') || !key.contains('.'));
    if is_base64 && !is_word || is_value { HIDDEN } else { key }
}

fn did_you_mean(nearest: Option<&str>) -> String {
    nearest.map(|key| format!("; did you mean {key}?")).unwrap_or_default()
}

/// All errors of a configuration; never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigErrors(pub Vec<ConfigError>);

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => one.fmt(f),
            many => {
                write!(f, "{} errors in the configuration:", many.len())?;
                for error in many {
                    write!(f, "\n  - {error}")?;
                }
                Ok(())
            }
        }
    }
}

impl std::error::Error for ConfigErrors {}

/// A problem that doesn't keep the node from starting.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
pub enum Warning {
    /// Neither Kafka nor Klamm has this key. It has no effect.
    #[display("unknown configuration {} is ignored{}", shown_key(key), did_you_mean(nearest.as_deref()))]
    UnknownKey {
        /// The key as the user wrote it.
        key: String,
        /// The known key with the most similar name, if there is one.
        nearest: Option<String>,
    },
    /// These Kafka keys are set, but have no effect in Klamm.
    #[display("set without effect: {keys} ({instead})")]
    NotActedOn {
        /// The keys, separated by commas.
        keys: String,
        /// Why the keys have no effect, and what to use instead.
        instead: &'static str,
    },
    /// The value is allowed, but probably a mistake.
    #[display("configuration {}: {message}", shown_key(key))]
    Doubtful {
        /// The name of the configuration key.
        key: String,
        /// Explains why the value is probably a mistake, and suggests a better one.
        message: String,
    },
}

impl Warning {
    pub(crate) fn doubtful(key: &str, message: impl Into<String>) -> Self {
        Self::Doubtful {
            key: key.to_owned(),
            message: message.into(),
        }
    }

    /// The key that the warning is about.
    #[must_use]
    pub fn key(&self) -> &str {
        match self {
            Self::UnknownKey { key, .. } | Self::NotActedOn { keys: key, .. } | Self::Doubtful { key, .. } => key,
        }
    }
}
