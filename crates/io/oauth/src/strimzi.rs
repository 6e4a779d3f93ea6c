//! The checks in which Strimzi's handler differs from Kafka's.

use std::time::Duration;

use config::security::{StrimziRules, UserClaim};

use crate::OAuthError;
use crate::error::quote;
use crate::jwt::{Jwt, claim_at};

/// Checks the token's type, and returns the name of its user.
pub(crate) fn user_of(jwt: &Jwt<'_>, rules: &StrimziRules) -> Result<String, OAuthError> {
    let kind = jwt.claims.get("typ").unwrap_or(&jwt.claims["token_type"]);
    if rules.needs_bearer_type && kind != "Bearer" {
        return Err(OAuthError::refusal(format!(
            "the token's claim typ is {}, but oauth.check.access.token.type asks for Bearer",
            quote(kind)
        )));
    }
    let name = |claim: &UserClaim| {
        let value = claim_at(&jwt.claims, &claim.path).as_str()?.trim_ascii();
        (!value.is_empty()).then(|| format!("{}{value}", claim.prefix))
    };
    let found = rules.user_claims.iter().find_map(name);
    found.ok_or_else(|| {
        OAuthError::refusal("the token lacks the claim of oauth.username.claim, which is sub by default")
    })
}

/// Refuses keys that the provider may have withdrawn since they were read.
pub(crate) fn check_age_of_keys(age: Duration, rules: &StrimziRules) -> Result<(), OAuthError> {
    if age <= rules.keys_lifetime {
        return Ok(());
    }
    Err(OAuthError::unavailable(format!(
        "the provider's keys were last read {} s ago, which exceeds oauth.jwks.expiry.seconds",
        age.as_secs()
    )))
}
