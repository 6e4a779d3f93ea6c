//! Describes in words the values that a configuration key allows, for `docs/reference/configuration.md`.

use std::fmt;

use crate::validator::Validator;

impl fmt::Display for Validator {
    /// Writes nothing if the validator allows every value of the type.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any | Self::AtLeast(i64::MIN) | Self::List => Ok(()),
            Self::AtLeast(least) => write!(f, "at least {least}"),
            Self::Limit => f.write_str("at least 1, or -1 for no limit"),
            Self::Between(low, high) => write!(f, "{low} to {high}"),
            Self::BetweenReal(low, high) => write!(f, "{low} to {high}"),
            Self::OneOf(allowed) | Self::OneOfIgnoringCase(allowed) => f.write_str(&allowed.join(", ")),
            Self::ListOf(allowed) => write!(f, "any of {}", allowed.join(", ")),
            Self::NonEmptyListOf(allowed) => write!(f, "at least one of {}", allowed.join(", ")),
            Self::NonEmptyList | Self::NonEmpty => f.write_str("not empty"),
            Self::HostLimits => f.write_str("host:limit pairs"),
            Self::GzipLevel => f.write_str("1 to 9, or -1"),
            Self::ThrottledReplicas => f.write_str("partition:broker pairs, or *"),
            Self::ShareOffsetReset => f.write_str("earliest, latest, or by_duration: with an ISO 8601 duration"),
        }
    }
}
