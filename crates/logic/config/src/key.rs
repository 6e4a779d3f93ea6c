//! One row of a configuration table: a key's name, type, default, validator and update mode.
//!
//! The tables (`broker_keys`, `topic_keys`) are constant lists of `ConfigKey`. Parsing at startup, checks of dynamic
//! changes, DescribeConfigs and the documentation all use the same rows, so they can't disagree.

use crate::error::ConfigError;
use crate::validator::Validator;
use crate::value;

/// Kafka's types of configuration values. `wire_code` gives the code of each type in DescribeConfigs responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConfigType {
    /// `true` or `false`.
    Boolean,
    /// Text.
    String,
    /// 32 bits, signed.
    Int,
    /// 16 bits, signed.
    Short,
    /// 64 bits, signed.
    Long,
    /// A floating point number.
    Double,
    /// A comma-separated list of strings.
    List,
    /// The name of a Java class. Klamm stores the name and returns it in DescribeConfigs, but can't load the class.
    Class,
    /// A secret. Its value is hidden in messages and DescribeConfigs responses.
    Password,
}

impl ConfigType {
    /// The code of this type in DescribeConfigs responses.
    #[must_use]
    pub fn wire_code(self) -> i8 {
        match self {
            Self::Boolean => 1,
            Self::String => 2,
            Self::Int => 3,
            Self::Short => 4,
            Self::Long => 5,
            Self::Double => 6,
            Self::List => 7,
            Self::Class => 8,
            Self::Password => 9,
        }
    }
}

/// When a broker key's value may change (KIP-226).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum UpdateMode {
    /// A change takes effect only after a restart.
    ReadOnly,
    /// The value can change at run time, for a single broker.
    PerBroker,
    /// The value can change at run time, for a single broker or for the whole cluster.
    ClusterWide,
}

/// Whether a key has an effect in Klamm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Support {
    /// The value has the same effect as in Kafka.
    Acts,
    /// The value is validated, stored and returned by DescribeConfigs, but has no effect.
    Accepts,
}

/// A key's default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DefaultValue {
    /// The value as text, as in a properties file.
    Value(&'static str),
    /// No default: the value is unset, or derived from other keys.
    Null,
    /// No default, and the node doesn't start without a value.
    Required,
}

/// The definition of one configuration key.
#[derive(Debug, Clone, Copy)]
pub struct ConfigKey {
    /// The key as in `server.properties`.
    pub name: &'static str,
    /// The value's type.
    pub kind: ConfigType,
    /// Kafka's default, or Klamm's where `differences::DEFAULTS` lists the key.
    pub default: DefaultValue,
    /// The allowed values within the type.
    pub validator: Validator,
    /// When the value may change. Topic keys can always change, so they have `ClusterWide`.
    pub update: UpdateMode,
    /// Whether the key has an effect.
    pub support: Support,
    /// The description, one or two sentences.
    pub doc: &'static str,
}

impl ConfigKey {
    /// Checks a value's type and range.
    ///
    /// # Errors
    /// `ConfigError::Invalid` with the allowed values. It hides the value of a password.
    pub fn validate(&self, value: &str) -> Result<(), ConfigError> {
        let expected = value::check_type(self.kind, value).and_then(|()| self.validator.check(self.kind, value));
        let shown = if self.is_sensitive() { value::HIDDEN } else { value };
        expected.map_err(|expected| ConfigError::invalid(self.name, shown, expected))
    }

    /// Whether the value is secret.
    #[must_use]
    pub fn is_sensitive(&self) -> bool {
        self.kind == ConfigType::Password
    }

    /// The default as text, if there is one.
    #[must_use]
    pub fn default_text(&self) -> Option<&'static str> {
        match self.default {
            DefaultValue::Value(text) => Some(text),
            DefaultValue::Null | DefaultValue::Required => None,
        }
    }
}
