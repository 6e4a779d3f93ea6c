//! Checks the tokens of clients.

use config::security::{JwksConfig, OAuthValidation, Secret};

use crate::http::Patience;
use crate::jwt::Jwt;
use crate::key_refresh::Keys;
use crate::unsecured::UnsecuredRules;
use crate::{OAuthError, ValidToken, claims, key_set};

/// Checks the tokens of one listener.
#[derive(Debug)]
pub struct Validator(Rules);

#[derive(Debug)]
enum Rules {
    Signed(Box<JwksConfig>, Keys),
    Unsecured(UnsecuredRules),
}

impl Validator {
    /// Reads the identity provider's keys (JWKS) and starts a task that refreshes them. If the provider is unavailable,
    /// the read is retried for 10 s before this call fails.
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
            verify()?;
        }
        claims::check_signed(&jwt, config, now_ms)
    }
}
