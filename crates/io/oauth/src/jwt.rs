//! The parts of a JSON Web Token. Nothing is verified here.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::security::ClaimPath;
use serde_json::Value;

use crate::OAuthError;

/// The maximum size of a token. It limits the parsing work that is done before the signature is checked. A token that
/// lists hundreds of groups is about 16 KiB long.
const MAX_TOKEN_BYTES: usize = 128 << 10;

/// A JWT, split into its parts. Indexing `header` or `claims` with a missing name gives JSON null.
pub(crate) struct Jwt<'a> {
    pub(crate) header: Value,
    pub(crate) claims: Value,
    pub(crate) signed_part: &'a str,
    pub(crate) signature: &'a str,
}

impl<'a> Jwt<'a> {
    pub(crate) fn parse(token: &'a str) -> Result<Self, OAuthError> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(OAuthError::refusal(format!(
                "the token has more than {MAX_TOKEN_BYTES} bytes"
            )));
        }
        let parse = || {
            let (signed_part, signature) = token.rsplit_once('.')?;
            let (header, claims) = signed_part.split_once('.')?;
            Some(Self {
                header: decode(header)?,
                claims: decode(claims)?,
                signed_part,
                signature: signature.trim_end_matches('='),
            })
        };
        parse().ok_or_else(|| OAuthError::refusal("the token is not a JSON Web Token"))
    }

    /// Reads a claim that is a time in seconds, and converts it to milliseconds.
    pub(crate) fn time_ms(&self, claim: &str) -> Result<Option<i64>, OAuthError> {
        match self.claims[claim].as_f64() {
            Some(seconds) if seconds >= 0.0 => Ok(Some((seconds * 1000.0).round() as i64)),
            None if self.claims[claim].is_null() => Ok(None),
            _ => Err(OAuthError::refusal(format!("the token's claim {claim} is not a time"))),
        }
    }

    /// The string values of a claim, which may be one string or a list. Empty if the claim is missing.
    pub(crate) fn strings(&self, claim: &str) -> Vec<&str> {
        match &self.claims[claim] {
            Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
            other => other.as_str().into_iter().collect(),
        }
    }
}

/// The claim at `path`, or JSON null.
pub(crate) fn claim_at<'a>(claims: &'a Value, path: &ClaimPath) -> &'a Value {
    path.0.iter().fold(claims, |outer, name| &outer[name])
}

fn decode(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok()?)
        .ok()
        .filter(Value::is_object)
}

pub(crate) fn encode(part: &Value) -> String {
    URL_SAFE_NO_PAD.encode(part.to_string())
}
