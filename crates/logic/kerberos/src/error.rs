//! Why a message or a file can't be used.

use thiserror::Error;

use crate::CipherNumber;

/// Why a message or a file can't be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum MessageError {
    /// The bytes don't follow the format.
    #[error("malformed Kerberos data: {0}")]
    Malformed(&'static str),
    /// A key or a message has a cipher other than AES (KRB-1).
    #[error("the cipher {0} is weak or unsupported: give the principal AES keys")]
    WeakCipher(CipherNumber),
    /// A key or a message has a cipher that `permitted_enctypes` excludes.
    #[error("permitted_enctypes in krb5.conf excludes the cipher {0}")]
    ExcludedCipher(CipherNumber),
    /// The checksum doesn't match.
    #[error("a Kerberos message was altered, or made with another key")]
    WrongKey,
}

impl From<der::Error> for MessageError {
    fn from(_: der::Error) -> Self {
        Self::Malformed("it isn't DER")
    }
}

impl From<bytes::TryGetError> for MessageError {
    fn from(_: bytes::TryGetError) -> Self {
        CUT
    }
}

pub(crate) const CUT: MessageError = MessageError::Malformed("it ends within a field");
