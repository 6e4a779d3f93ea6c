//! The GS2 header that starts the first message in SCRAM and OAUTHBEARER (RFC 5801), and the escaping of `,` and `=` in
//! names.

use crate::SaslError;

/// The header without channel binding and without an authorization id.
pub(crate) const HEADER: &str = "n,,";

/// Splits a message into its authorization id and the text after the header. As in Kafka, channel binding is refused.
pub(crate) fn split(message: &str) -> Result<(Option<String>, &str), SaslError> {
    let malformed = SaslError::Malformed("no GS2 header");
    let (id, rest) = message
        .strip_prefix("n,")
        .and_then(|rest| rest.split_once(','))
        .ok_or(malformed)?;
    match id.strip_prefix("a=") {
        Some("") => Ok((None, rest)),
        Some(id) => Ok((Some(unescape(id)?), rest)),
        None if id.is_empty() => Ok((None, rest)),
        None => Err(malformed),
    }
}

pub(crate) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

pub(crate) fn unescape(escaped: &str) -> Result<String, SaslError> {
    let name = escaped.replace("=2C", ",").replace("=3D", "=");
    if name.is_empty() || name.contains('\0') || escape(&name) != escaped {
        return Err(SaslError::Malformed("invalid user name"));
    }
    Ok(name)
}
