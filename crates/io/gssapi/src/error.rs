//! Why a login with Kerberos fails.

use std::fmt::Display;

use kerberos::{MessageError, Refusal};
use thiserror::Error;

/// Why a login with Kerberos fails. No text contains a key.
#[derive(Debug, Clone, Error)]
pub enum KerberosError {
    /// A setting, or the file that it names, can't be used.
    #[error("{key}: {reason}")]
    Setting {
        /// The setting.
        key: String,
        /// What is wrong.
        reason: String,
    },
    /// No KDC has answered.
    #[error("no KDC of the realm {realm} answers: {reason}")]
    Unreachable {
        /// The realm.
        realm: String,
        /// The address and the error of the last KDC.
        reason: String,
    },
    /// The KDC has issued no ticket.
    #[error("{client} gets no Kerberos ticket for {server}: {reason}")]
    NoTicket {
        /// The principal that has asked.
        client: String,
        /// The requested service.
        server: String,
        /// The KDC's error, or the flaw of its reply.
        reason: String,
    },
    /// A message of the peer is invalid.
    #[error(transparent)]
    Message(#[from] MessageError),
    /// The client's ticket isn't accepted.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl KerberosError {
    /// Whether the cause is a credential or a setting, so that a retry won't help.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        !matches!(self, Self::Unreachable { .. })
    }

    pub(crate) fn setting(key: &str, reason: impl Display) -> Self {
        Self::Setting {
            key: key.to_owned(),
            reason: reason.to_string(),
        }
    }
}
