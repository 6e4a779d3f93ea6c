//! The error for a peer's certificate that isn't trusted: the reason, and the TLS alert to send.

use rustls::CertificateError;

/// Why a certificate isn't trusted.
#[derive(Debug, Clone)]
pub(crate) struct Distrust {
    /// The rustls error that decides which TLS alert the peer gets.
    pub(crate) alert: CertificateError,
    pub(crate) reason: String,
}

impl From<String> for Distrust {
    /// Creates a refusal for which the peer gets the generic TLS alert `bad_certificate`.
    fn from(reason: String) -> Self {
        Self {
            alert: CertificateError::BadEncoding,
            reason,
        }
    }
}
