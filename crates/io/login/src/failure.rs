//! Why a login fails. The texts are for the node's log, not for the client (LOGIN-3).

use std::io;

use sasl::SaslError;
use thiserror::Error;
use wire::{DecodeError, EncodeError, FrameError};

#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Tls(#[from] tls::HandshakeError),
    #[error(transparent)]
    Frame(FrameError),
    #[error("a frame of {0} bytes exceeds sasl.server.max.receive.size")]
    TooLarge(i32),
    #[error(transparent)]
    Write(#[from] io::Error),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(
        "the client sent a request with API key {0} before it authenticated. Check that its security.protocol matches \
         the listener's"
    )]
    UnexpectedApi(i16),
    #[error("the client's mechanism {0:?} is not in sasl.enabled.mechanisms")]
    Mechanism(String),
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error("the Authorization header is neither Basic with user:password nor Bearer")]
    HttpHeader,
    #[error("unknown user")]
    UnknownUser,
    #[error("the user has a credential only for {0}")]
    OtherScram(&'static str),
    #[error(transparent)]
    Kerberos(#[from] gssapi::KerberosError),
    #[error("the delegation token is unknown or expired, or delegation.token.secret.key is not set")]
    UnknownToken,
    #[error(transparent)]
    Bearer(#[from] oauth::OAuthError),
    #[error(
        "the token's subject {0:?} is a super user, or a user with a password or certificate. If the token may act as that user, add \
         the name to klamm.oauth.trusted.subjects"
    )]
    ReservedSubject(String),
    #[error("the token of {0:?} was issued before an operator disconnected the user")]
    Disconnected(String),
    #[error("Cannot change {0} during re-authentication")]
    Changed(&'static str),
    #[error("the login took too long")]
    TooSlow,
    #[error("too many other logins were waiting")]
    NotBegun,
    #[error(transparent)]
    Panicked(#[from] tls::panics::Panicked),
}

impl Failure {
    /// Whether the failure is only that the peer closed the connection, which isn't logged. Health checks do that, and
    /// so do clients with several bootstrap servers. A login that has never begun isn't logged either.
    pub(crate) fn is_quiet(&self) -> bool {
        match self {
            Self::Tls(error) => !error.is_refusal(),
            other => matches!(
                other,
                Self::Frame(FrameError::Cut { received_bytes: 0 } | FrameError::Io(_))
                    | Self::Write(_)
                    | Self::NotBegun
            ),
        }
    }
}

impl From<FrameError> for Failure {
    fn from(error: FrameError) -> Self {
        match error {
            FrameError::TooLarge { size, .. } => Self::TooLarge(size),
            other => Self::Frame(other),
        }
    }
}

/// Truncates a string that a client has sent, so that it can be logged.
pub(crate) fn shortened(text: &str) -> String {
    const CHARS_MAX: usize = 100;
    text.chars().take(CHARS_MAX).collect()
}
