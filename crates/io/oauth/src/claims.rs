//! Kafka's rules for the claims of a token.

use std::collections::BTreeSet;

use config::security::JwksConfig;

use crate::error::quote;
use crate::jwt::Jwt;
use crate::{OAuthError, strimzi};

/// The user and the expiry of a token that has passed all checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValidToken {
    /// The user's name.
    pub subject: String,
    /// The claim `iat`, or 0 for an unsigned token without it.
    pub issued_at_ms: i64,
    /// The token's expiry time (claim `exp`). It may have passed already, by at most the allowed clock skew.
    pub expires_at_ms: i64,
    pub(crate) claims: serde_json::Value,
}

/// Checks the rules that signed and unsecured tokens share. A token needs a subject, and an expiry that is neither in
/// the past nor before `iat`.
pub(crate) fn check_common(
    jwt: &Jwt<'_>,
    subject_claim: &str,
    now_ms: i64,
    skew_ms: i64,
) -> Result<ValidToken, OAuthError> {
    let subject = jwt.claims[subject_claim]
        .as_str()
        .map(str::trim_ascii)
        .filter(|subject| !subject.is_empty());
    let subject = subject.ok_or_else(|| missing(subject_claim))?.to_owned();
    check_expiry(jwt, subject, now_ms, skew_ms)
}

fn check_expiry(jwt: &Jwt<'_>, subject: String, now_ms: i64, skew_ms: i64) -> Result<ValidToken, OAuthError> {
    let expires_at_ms = jwt.time_ms("exp")?.ok_or_else(|| missing("exp"))?;
    if now_ms.saturating_sub(skew_ms) >= expires_at_ms {
        let (user, seconds) = (quote(&subject.into()), (now_ms - expires_at_ms) / 1000);
        return Err(OAuthError::refusal(format!(
            "the token of {user} expired {seconds} s ago"
        )));
    }
    let issued_at_ms = jwt.time_ms("iat")?.unwrap_or(0);
    if issued_at_ms > expires_at_ms {
        return Err(OAuthError::refusal("the token's exp is before its iat"));
    }
    Ok(ValidToken {
        subject,
        issued_at_ms,
        expires_at_ms,
        claims: jwt.claims.clone(),
    })
}

pub(crate) fn check_not_in_future(jwt: &Jwt<'_>, claim: &str, now_ms: i64, skew_ms: i64) -> Result<(), OAuthError> {
    match jwt.time_ms(claim)?.map(|time_ms| time_ms.saturating_sub(now_ms)) {
        Some(ahead_ms) if ahead_ms > skew_ms => Err(OAuthError::refusal(format!(
            "the token's {claim} is {ahead_ms} ms in the future; compare the clocks"
        ))),
        _ => Ok(()),
    }
}

/// Checks the claims of a signed token. As in Kafka, the token needn't have a scope.
pub(crate) fn check_signed(jwt: &Jwt<'_>, config: &JwksConfig, now_ms: i64) -> Result<ValidToken, OAuthError> {
    let skew_ms = i64::try_from(config.clock_skew.as_millis()).unwrap_or(i64::MAX);
    let token = match &config.strimzi {
        Some(rules) => check_expiry(jwt, strimzi::user_of(jwt, rules)?, now_ms, skew_ms)?,
        None => check_common(jwt, &config.subject_claim, now_ms, skew_ms)?,
    };
    jwt.time_ms("iat")?.ok_or_else(|| missing("iat"))?;
    check_not_in_future(jwt, "nbf", now_ms, skew_ms)?;
    let unexpected = |claim: &str, name: &str, expected: &str| {
        let found = quote(&jwt.claims[claim]);
        let setting = if config.strimzi.is_some() {
            "the expected "
        } else {
            "sasl.oauthbearer.expected."
        };
        Err(OAuthError::refusal(format!(
            "the token's {name} is {found}, but {setting}{name} is {expected}"
        )))
    };
    if let Some(issuer) = &config.issuer
        && jwt.claims["iss"] != *issuer
    {
        return unexpected("iss", "issuer", issuer);
    }
    if config.audiences.is_empty() && !config.accepts_any_audience && !jwt.claims["aud"].is_null() {
        return unexpected("aud", "audience", "not set");
    }
    let audiences = jwt.strings("aud");
    if !config.audiences.is_empty()
        && !config
            .audiences
            .iter()
            .any(|expected| audiences.contains(&expected.as_str()))
    {
        return unexpected("aud", "audience", &config.audiences.join(","));
    }
    let mut seen = BTreeSet::new();
    if !jwt
        .strings(&config.scope_claim)
        .into_iter()
        .map(str::trim)
        .all(|scope| !scope.is_empty() && seen.insert(scope))
    {
        return Err(OAuthError::refusal(format!(
            "the token's claim {} has an empty or repeated scope",
            config.scope_claim
        )));
    }
    Ok(token)
}

fn missing(claim: &str) -> OAuthError {
    OAuthError::refusal(format!("the token lacks the claim {claim}"))
}
