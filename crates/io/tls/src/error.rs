//! Errors in the TLS settings, and errors of handshakes.

use std::fmt::Display;
use std::io;

use rustls::AlertDescription;

/// A TLS setting, a keystore or a truststore can't be used, or a certificate can't be created. The message names the
/// configuration key and the file, if there are any.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl TlsError {
    pub(crate) fn new(setting: impl Display, problem: impl Display) -> Self {
        Self(format!("{setting}: {problem}"))
    }
}

/// Why a handshake failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct HandshakeError {
    kind: Kind,
    text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Interrupted,
    Refused,
    ServerExpired,
}

impl HandshakeError {
    /// Whether one side refused the other's certificate or settings, so that a retry won't help.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        self.kind != Kind::Interrupted
    }

    /// Whether this client refused the server because a certificate of its chain has expired.
    #[must_use]
    pub fn is_server_expired(&self) -> bool {
        self.kind == Kind::ServerExpired
    }

    /// Extracts the peer's TLS alert from an I/O error of a [`crate::Stream`]. With TLS 1.3, a client learns only after
    /// its handshake that the server has refused its certificate.
    #[must_use]
    pub fn inside(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }

    /// Explains `error` if it is one of rustls.
    #[must_use]
    pub fn of(error: &(dyn std::error::Error + 'static)) -> Option<Self> {
        error.downcast_ref::<rustls::Error>().cloned().map(Self::from_rustls)
    }

    /// The error for a peer that closes the connection before its ClientHello, as a health check does.
    pub(crate) fn probe() -> Self {
        Self {
            kind: Kind::Interrupted,
            text: "the connection closed before the TLS handshake".to_owned(),
        }
    }

    pub(crate) fn interrupted(cause: impl Display) -> Self {
        Self {
            kind: Kind::Interrupted,
            text: format!("the TLS handshake was interrupted: {cause}"),
        }
    }

    /// Creates the error for a refused handshake. The text may quote the peer's certificate, so control characters are
    /// replaced before they can reach a log.
    pub(crate) fn refusal(text: impl Display) -> Self {
        const MAX_CHARS: usize = 2000;
        let printable = |c: char| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c };
        Self {
            kind: Kind::Refused,
            text: text.to_string().chars().take(MAX_CHARS).map(printable).collect(),
        }
    }

    pub(crate) fn server_expired(text: impl Display) -> Self {
        Self {
            kind: Kind::ServerExpired,
            ..Self::refusal(text)
        }
    }

    pub(crate) fn from_alert(alert: AlertDescription) -> Self {
        use AlertDescription as Alert;
        let meaning = match alert {
            Alert::CertificateRequired => "the server requires a client certificate; set ssl.keystore.location",
            Alert::CertificateExpired => "the peer refused our certificate as expired or not yet valid",
            Alert::UnknownCA => "the peer refused our certificate because its truststore lacks the issuer",
            Alert::AccessDenied => "the peer refused the subject of our certificate",
            Alert::BadCertificate
            | Alert::CertificateUnknown
            | Alert::CertificateRevoked
            | Alert::UnsupportedCertificate => {
                "the peer refused our certificate, or requires one; its log has the reason"
            }
            Alert::ProtocolVersion => "the peer supports none of ssl.enabled.protocols",
            Alert::HandshakeFailure | Alert::InsufficientSecurity => {
                "the peer supports none of ssl.cipher.suites, or requires a certificate"
            }
            _ => {
                return Self {
                    kind: Kind::Interrupted,
                    text: format!("the peer sent the TLS alert {alert:?}"),
                };
            }
        };
        Self::refusal(format!("{meaning} (TLS alert {alert:?})"))
    }

    pub(crate) fn from_rustls(error: rustls::Error) -> Self {
        use rustls::{Error, InvalidMessage};
        match error {
            Error::AlertReceived(alert) => Self::from_alert(alert),
            Error::NoCertificatesPresented => Self::refusal(
                "the peer sent no certificate, but one is required; a Java client sends only a certificate whose \
                 issuer is in the server's truststore",
            ),
            Error::InvalidMessage(InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion) => {
                Self::refusal("the peer doesn't use TLS; compare the client's security.protocol with the listener's")
            }
            Error::PeerIncompatible(why) => Self::refusal(format!(
                "the peer's TLS settings are incompatible ({why:?}); \
                 compare ssl.enabled.protocols and ssl.cipher.suites"
            )),
            Error::PeerMisbehaved(rustls::PeerMisbehaved::ServerNameMustContainOneHostName) => Self::refusal(
                "the client's server name (SNI) isn't a valid host name, for example because its last label has only \
                 digits; connect by another name or by the IP address",
            ),
            other => Self::refusal(format!("the TLS handshake failed: {other}")),
        }
    }
}
