//! Why a SASL exchange fails.

use thiserror::Error;

/// Why a SASL exchange fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum SaslError {
    /// The message doesn't follow the mechanism's grammar.
    #[error("malformed message: {0}")]
    Malformed(&'static str),
    /// The message's authorization id differs from its user name, or from the subject of its OAUTHBEARER token. Acting
    /// as another user isn't supported.
    #[error("the authorization id differs from the user name")]
    AuthorizationId,
    /// The client's password or SCRAM proof is wrong.
    #[error("wrong password")]
    WrongPassword,
    /// The server's SCRAM signature is wrong, so it hasn't proved that it has the user's credential.
    #[error("the server's signature is wrong")]
    WrongServer,
}

pub(crate) fn utf8(message: &[u8]) -> Result<&str, SaslError> {
    str::from_utf8(message).map_err(|_| SaslError::Malformed("not UTF-8"))
}
