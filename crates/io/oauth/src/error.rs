//! The error of this crate.

use std::fmt::Display;

use config::security::NoToken;

/// Why a token is invalid or unavailable. The text contains no token and no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct OAuthError {
    text: String,
    is_refusal: bool,
    /// The field `error` of the provider's response (RFC 6749, section 5.2).
    pub(crate) code: Option<String>,
}

impl OAuthError {
    /// Whether the token, the credentials or the settings are wrong, so that a retry won't help.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        self.is_refusal
    }

    pub(crate) fn refusal(text: impl Display) -> Self {
        Self::new(text, true)
    }

    pub(crate) fn unavailable(text: impl Display) -> Self {
        Self::new(text, false)
    }

    pub(crate) fn new(text: impl Display, is_refusal: bool) -> Self {
        Self {
            text: text.to_string(),
            is_refusal,
            code: None,
        }
    }

    /// Prefixes the error's text with the configuration key or the URL that it is about.
    pub(crate) fn about(self, subject: impl Display) -> Self {
        let text = format!("{subject}: {self}");
        Self { text, ..self }
    }
}

impl From<OAuthError> for NoToken {
    fn from(OAuthError { text, is_refusal, .. }: OAuthError) -> Self {
        Self { text, is_refusal }
    }
}

/// Quotes a value from a peer for an error message, escaped and shortened.
pub(crate) fn quote(value: &serde_json::Value) -> String {
    const MAX_CHARS: usize = 200;
    value.to_string().chars().take(MAX_CHARS).collect()
}
