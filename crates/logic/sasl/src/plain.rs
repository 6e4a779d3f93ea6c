//! PLAIN (RFC 4616): one message with authorization id, user name and password.

use crate::error::utf8;
use crate::{SaslError, Secret};

/// Builds the message with which a client logs in with PLAIN.
#[must_use]
pub fn message(user: &str, password: &Secret) -> Vec<u8> {
    format!("\0{user}\0{}", password.expose()).into_bytes()
}

/// The user name and the password in a client's message.
///
/// # Errors
/// The message is malformed, or names another user to act as.
pub fn parse(message: &[u8]) -> Result<(&str, Secret), SaslError> {
    match utf8(message)?.splitn(4, '\0').collect::<Vec<_>>()[..] {
        [_, "", _] => Err(SaslError::Malformed("no user name")),
        [_, _, ""] => Err(SaslError::Malformed("no password")),
        [id, user, password] if id.is_empty() || id == user => Ok((user, Secret::new(password))),
        [_, _, _] => Err(SaslError::AuthorizationId),
        _ => Err(SaslError::Malformed("expected three fields")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_one_user_and_a_password() {
        let expected = Ok(("älice", Secret::new("p,w")));
        assert_eq!(parse(&message("älice", &Secret::new("p,w"))), expected);
        assert_eq!(parse("älice\0älice\0p,w".as_bytes()), expected);
        assert_eq!(parse(b"admin\0alice\0p"), Err(SaslError::AuthorizationId));
        for wrong in [&b""[..], b"\0\0p", b"\0u\0", b"u\0p", b"\0u\0p\0", b"\0\xff\0p"] {
            assert!(matches!(parse(wrong), Err(SaslError::Malformed(_))), "{wrong:?}");
        }
    }
}
