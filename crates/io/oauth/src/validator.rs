//! Checks the tokens of clients.

use config::security::{JwksConfig, OAuthValidation, Secret};

use crate::http::Patience;
use crate::jwt::Jwt;
use crate::key_refresh::Keys;
use crate::unsecured::UnsecuredRules;
use crate::{OAuthError, ValidToken, claims, key_set, strimzi};

/// Checks the tokens of one listener.
#[derive(Debug)]
pub struct Validator(Rules);

#[derive(Debug)]
enum Rules {
    Signed(Box<JwksConfig>, Keys),
    Unsecured(UnsecuredRules),
}

impl Validator {
    /// Reads the identity provider's keys (JWKS) and starts a task that refreshes them. Until a provider on the
    /// network has sent keys, all tokens are refused.
    pub async fn start(validation: &OAuthValidation) -> Result<Self, OAuthError> {
        Self::start_with(validation, Patience::DEFAULT).await
    }

    pub(crate) async fn start_with(validation: &OAuthValidation, patience: Patience) -> Result<Self, OAuthError> {
        Ok(Self(match validation {
            OAuthValidation::Unsecured(options) => Rules::Unsecured(UnsecuredRules::new(options)?),
            OAuthValidation::Jwks(config) => {
                let keys = Keys::start(config, patience)
                    .await
                    .map_err(|error| error.about(&config.url.key))?;
                Rules::Signed(config.clone(), keys)
            }
        }))
    }

    /// Why the last read of the provider's keys has failed, and what that means for logins.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let Rules::Signed(_, keys) = &self.0 else {
            return None;
        };
        let error = keys.problem.borrow().clone()?;
        Some(if keys.current.borrow().is_empty() {
            format!("{error}; logins with OAuth tokens are refused")
        } else {
            format!("{error}; tokens are still verified with the old keys")
        })
    }

    /// Fails if the provider's keys can't be read now, or couldn't a moment ago.
    pub async fn check_provider(&self, now_ms: i64) -> Result<(), OAuthError> {
        let Rules::Signed(config, keys) = &self.0 else {
            return Ok(());
        };
        if self.problem().is_some() {
            keys.read_again(now_ms).await;
        }
        let problem = keys.problem.borrow().clone();
        problem.map_or(Ok(()), |error| Err(error.about(&config.url.key)))
    }

    /// Checks the token's signature, then its claims. The call waits for the identity provider only if the token's key
    /// id (`kid`) is unknown. The error is meant for the log and must not be sent to the client.
    pub async fn validate(&self, token: &Secret, now_ms: i64) -> Result<ValidToken, OAuthError> {
        let jwt = Jwt::parse(token.expose())?;
        let (config, keys) = match &self.0 {
            Rules::Unsecured(rules) => return rules.check(&jwt, now_ms),
            Rules::Signed(config, keys) => (config, keys),
        };
        let algorithm = key_set::algorithm(&jwt)?;
        let is_known = keys.current.borrow().has_id(&jwt.header["kid"]);
        let verify = || keys.current.borrow().verify(&jwt, algorithm);
        if let Err(error) = verify() {
            if is_known {
                return Err(error);
            }
            keys.look_for_new(now_ms).await;
            verify().map_err(|error| match self.problem() {
                Some(problem) => OAuthError::refusal(format!("{error}; {problem}")),
                None => error,
            })?;
        }
        if let Some(rules) = &config.strimzi {
            let read_at = keys.current.borrow().read_at;
            strimzi::check_age_of_keys(read_at.map_or(std::time::Duration::MAX, |at| at.elapsed()), rules)?;
        }
        claims::check_signed(&jwt, config, now_ms)
    }
}
