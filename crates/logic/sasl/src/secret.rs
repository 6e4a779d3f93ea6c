//! A string that must never appear in logs or errors.

use std::fmt;

use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

/// A password, a private key or a token. It can't be printed by mistake, and `==` takes constant time.
#[derive(Clone, Default, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a string, so that it can't be printed by mistake.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The secret in clear text.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl PartialEq for Secret {
    /// Compares digests, so that the timing doesn't reveal whether the lengths are equal.
    fn eq(&self, other: &Self) -> bool {
        Sha256::digest(&self.0)
            .as_slice()
            .ct_eq(Sha256::digest(&other.0).as_slice())
            .into()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}
