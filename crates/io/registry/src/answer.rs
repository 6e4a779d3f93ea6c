//! The results of a call to the registry.

use bytes::Bytes;
use http_server::Refusal;
use subjects::Decision;

/// A response of the REST API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The status of HTTP.
    pub status: u16,
    /// JSON.
    pub body: Bytes,
}

/// Why the registry can't answer now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the schema registry is unavailable: {0}")]
pub struct Unavailable(pub(crate) String);

impl Answer {
    pub(crate) fn error(code: u32, message: &str) -> Self {
        let Decision { status, body, .. } = Decision::error(code, message);
        Self {
            status,
            body: body.into(),
        }
    }
}

impl From<Refusal> for Answer {
    fn from(refusal: Refusal) -> Self {
        Self::error(refusal.status.as_u16().into(), &refusal.text)
    }
}

impl From<Unavailable> for Answer {
    fn from(reason: Unavailable) -> Self {
        Self::error(50301, &reason.to_string())
    }
}
