//! Reads the attributes of a SCRAM message, such as `r=nonce`, in their fixed order.

use std::str::Split;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use crate::SaslError;

pub(super) struct Attributes<'a>(pub(super) Split<'a, char>);

impl<'a> Attributes<'a> {
    /// Starts to read a SCRAM message. A leading attribute `m` (reserved for extensions) is skipped, as in Kafka.
    pub(super) fn of(message: &'a str) -> Self {
        let mut attributes = message.split(',');
        if message.starts_with("m=") {
            attributes.next();
        }
        Self(attributes)
    }

    /// The value of the next attribute, which must begin with `prefix`.
    pub(super) fn text(&mut self, prefix: &str) -> Result<&'a str, SaslError> {
        let value = self.0.next().and_then(|attribute| attribute.strip_prefix(prefix));
        value
            .filter(|value| !value.is_empty())
            .ok_or(SaslError::Malformed("an attribute is missing"))
    }

    /// Like [`Self::text`], for a value in Base64.
    pub(super) fn bytes(&mut self, prefix: &str) -> Result<Vec<u8>, SaslError> {
        BASE64_STANDARD
            .decode(self.text(prefix)?)
            .map_err(|_| SaslError::Malformed("invalid Base64"))
    }
}
