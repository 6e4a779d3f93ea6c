//! OAUTHBEARER (RFC 7628): the client sends a token. The server accepts the token with an empty message, or refuses it
//! with an error in JSON. After an error, the client sends [`ACKNOWLEDGEMENT`] and the login fails.

use crate::error::utf8;
use crate::{SaslError, Secret, gs2};

/// The message with which the client acknowledges the server's error, as RFC 7628 requires.
pub const ACKNOWLEDGEMENT: &[u8] = b"\x01";
/// The server's error for any token that it refuses.
pub const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// A client's first message. SASL extensions are ignored, because only Java plugin classes could use them.
#[derive(Debug, PartialEq, Eq)]
pub struct Bearer {
    /// The user that the client wants to act as. It must be the token's subject.
    pub authorization_id: Option<String>,
    /// The bearer token with which the client logs in.
    pub token: Secret,
}

/// Builds the client's first message.
#[must_use]
pub fn message(token: &Secret, extensions: &[(String, String)]) -> Vec<u8> {
    let extensions: String = extensions
        .iter()
        .flat_map(|(key, value)| [key, "=", value, "\x01"])
        .collect();
    format!("{}\x01auth=Bearer {}\x01{extensions}\x01", gs2::HEADER, token.expose()).into_bytes()
}

/// Reads a client's first message.
///
/// # Errors
/// The message is malformed.
pub fn parse(message: &[u8]) -> Result<Bearer, SaslError> {
    let (authorization_id, rest) = gs2::split(utf8(message)?)?;
    let token = token(rest).ok_or(SaslError::Malformed("no bearer token"))?;
    Ok(Bearer {
        authorization_id,
        token: Secret::new(token),
    })
}

fn token(pairs: &str) -> Option<&str> {
    let mut pairs = pairs.strip_prefix('\x01')?.strip_suffix("\x01\x01")?.split('\x01');
    let (scheme, token) = pairs.find_map(|pair| pair.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim_start())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_message_has_a_token() {
        let token = Secret::new("a.b.c");
        let whole = message(&token, &[("pool".to_owned(), "7".to_owned())]);
        assert_eq!(
            parse(&whole),
            Ok(Bearer {
                authorization_id: None,
                token
            })
        );
        assert!((0..whole.len()).all(|length| parse(&whole[..length]).is_err()));
        let acting = parse(b"n,a=bob,\x01host=h\x01auth=bearer  t\x01\x01").unwrap();
        assert_eq!(
            (acting.authorization_id.as_deref(), acting.token.expose()),
            (Some("bob"), "t")
        );
        assert!(parse(b"n,,\x01auth=Basic t\x01\x01").is_err());
    }
}
