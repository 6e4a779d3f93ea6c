//! Kafka's unsigned OAuth tokens, meant for development. JAAS options configure how they are created and validated.

use std::collections::BTreeMap;

use config::security::Secret;
use serde_json::{Number, json};

use crate::claims::{check_common, check_not_in_future};
use crate::jwt::{Jwt, encode};
use crate::{OAuthError, ValidToken};

pub(crate) type Options = BTreeMap<String, String>;

/// The rules for validating unsigned tokens, from the JAAS options `unsecuredValidator…`.
#[derive(Debug)]
pub(crate) struct UnsecuredRules {
    subject_claim: String,
    scope_claim: String,
    required_scopes: String,
    skew_ms: i64,
}

impl UnsecuredRules {
    pub(crate) fn new(options: &Options) -> Result<Self, OAuthError> {
        Ok(Self {
            subject_claim: text(options, "unsecuredValidatorPrincipalClaimName", "sub").to_owned(),
            scope_claim: text(options, "unsecuredValidatorScopeClaimName", "scope").to_owned(),
            required_scopes: text(options, "unsecuredValidatorRequiredScope", "").to_owned(),
            skew_ms: number(options, "unsecuredValidatorAllowableClockSkewMs", "0")?,
        })
    }

    pub(crate) fn check(&self, jwt: &Jwt<'_>, now_ms: i64) -> Result<ValidToken, OAuthError> {
        if jwt.header["alg"] != "none" || !jwt.signature.is_empty() {
            return Err(OAuthError::refusal(
                "the token is signed, but the listener has no sasl.oauthbearer.jwks.endpoint.url",
            ));
        }
        check_not_in_future(jwt, "iat", now_ms, self.skew_ms)?;
        let scopes: Vec<_> = jwt.strings(&self.scope_claim).into_iter().map(str::trim).collect();
        if let Some(scope) = self
            .required_scopes
            .split_whitespace()
            .find(|scope| !scopes.contains(scope))
        {
            return Err(OAuthError::refusal(format!("the token lacks the scope {scope}")));
        }
        check_common(jwt, &self.subject_claim, now_ms, self.skew_ms)
    }
}

/// Creates an unsigned token from the JAAS options `unsecuredLogin…`.
pub(crate) fn create(options: &Options, now_ms: i64) -> Result<Secret, OAuthError> {
    let expires_at_ms = now_ms + 1000 * number(options, "unsecuredLoginLifetimeSeconds", "3600")?;
    // `iat` is set a second into the past, because validators allow no clock skew by default.
    let mut claims = json!({ "iat": (now_ms / 1000 - 1).max(0), "exp": expires_at_ms as f64 / 1000.0 });
    for (key, value) in options {
        let Some((kind, claim)) = key.split_once("Claim_") else {
            continue;
        };
        if matches!(claim, "iat" | "exp") {
            return Err(OAuthError::refusal(format!(
                "{key} can't be set; use unsecuredLoginLifetimeSeconds"
            )));
        }
        claims[claim] = match kind {
            "unsecuredLoginString" => json!(value),
            "unsecuredLoginNumber" => value
                .parse::<Number>()
                .map_err(|_| OAuthError::refusal(format!("{key} must be a number")))?
                .into(),
            // The first character of a list option's value is the delimiter between its entries.
            "unsecuredLoginList" => value
                .chars()
                .take(1)
                .flat_map(|delimiter| value.split_terminator(delimiter).skip(1))
                .collect(),
            _ => continue,
        };
    }
    let subject_claim = text(options, "unsecuredLoginPrincipalClaimName", "sub");
    if claims[subject_claim]
        .as_str()
        .is_none_or(|subject| subject.trim().is_empty())
    {
        return Err(OAuthError::refusal(format!(
            "set unsecuredLoginStringClaim_{subject_claim} to the user's name"
        )));
    }
    Ok(Secret::new(format!(
        "{}.{}.",
        encode(&json!({ "alg": "none" })),
        encode(&claims)
    )))
}

fn text<'a>(options: &'a Options, key: &str, default: &'a str) -> &'a str {
    options
        .get(key)
        .map(|value| value.trim())
        .filter(|value| !value.is_empty())
        .unwrap_or(default)
}

fn number(options: &Options, key: &str, default: &str) -> Result<i64, OAuthError> {
    let number = text(options, key, default).parse::<u32>();
    number
        .map(i64::from)
        .map_err(|_| OAuthError::refusal(format!("{key} must be a number from 0 to {}", u32::MAX)))
}
