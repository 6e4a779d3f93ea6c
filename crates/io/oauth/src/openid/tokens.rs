//! The tokens of a person who has signed in, and their renewal (RFC 6749, section 6).

use std::pin::Pin;
use std::sync::Arc;

use config::security::{NoToken, Secret, TokenKeeper};
use serde_json::Value;
use tokio::sync::Mutex;

use super::Provider;
use crate::OAuthError;
use crate::retriever::{RETRY_MS, lifetime_ms, now_ms};

/// A token is renewed after this percentage of its lifetime. A connection logs in again a little later.
const RENEW_AT_PERCENT: i64 = 70;

/// The result of a sign-in.
#[derive(Debug, Clone)]
pub struct Tokens {
    /// The token for the cluster.
    pub access: Secret,
    /// The token for the provider, if it has issued one.
    pub refresh: Option<Secret>,
    /// From this time on, [`Self::renew`] must precede a use of `access`.
    pub renew_at_ms: i64,
    /// When `access` expires.
    pub expires_at_ms: i64,
}

impl Tokens {
    pub(super) fn of(response: &Value) -> Result<Self, OAuthError> {
        let token = |name: &str| response[name].as_str().filter(|it| !it.is_empty()).map(Secret::new);
        let access = token("access_token");
        let access = access.ok_or_else(|| OAuthError::refusal("the identity provider has sent no access token"))?;
        let now_ms = now_ms();
        let lifetime_ms = lifetime_ms(access.expose(), response, now_ms);
        Ok(Self {
            access,
            refresh: token("refresh_token"),
            renew_at_ms: now_ms.saturating_add(lifetime_ms / 100 * RENEW_AT_PERCENT),
            expires_at_ms: now_ms.saturating_add(lifetime_ms),
        })
    }

    /// Whether it is time for [`Self::renew`].
    #[must_use]
    pub fn is_due(&self) -> bool {
        now_ms() >= self.renew_at_ms
    }

    /// Gets new tokens. While the provider is down, the old ones stay until they expire. A refusal ends the sign-in.
    /// Don't cancel this call, because the provider may accept each refresh token only once.
    pub async fn renew(&mut self, provider: &Provider) -> Result<(), OAuthError> {
        let Some(refresh) = self.refresh.clone() else {
            self.renew_at_ms = self.expires_at_ms;
            let expired =
                || OAuthError::refusal("the token has expired, and the identity provider issued no refresh token");
            return (!self.is_due()).then_some(()).ok_or_else(expired);
        };
        let fields = [("grant_type", "refresh_token"), ("refresh_token", refresh.expose())];
        let response = provider.post("token_endpoint", &fields).await;
        match response.and_then(|response| Self::of(&response)) {
            Ok(mut renewed) => {
                renewed.refresh.get_or_insert(refresh);
                *self = renewed;
                Ok(())
            }
            // Without an error code, the response may be a proxy's.
            Err(error) if error.is_refusal() && error.code.is_some() => Err(error),
            Err(error) => {
                let (now_ms, expires_at_ms) = (now_ms(), self.expires_at_ms);
                if now_ms >= expires_at_ms {
                    self.renew_at_ms = now_ms + RETRY_MS;
                    return Err(OAuthError::unavailable(error));
                }
                self.renew_at_ms = expires_at_ms.min(now_ms + RETRY_MS.max((expires_at_ms - now_ms) / 4));
                Ok(())
            }
        }
    }

    /// Makes the refresh token invalid at the provider (RFC 7009).
    pub async fn revoke(&self, provider: &Provider) -> Result<(), OAuthError> {
        let Some(refresh) = &self.refresh else {
            return Ok(());
        };
        let fields = [("token", refresh.expose()), ("token_type_hint", "refresh_token")];
        provider.post("revocation_endpoint", &fields).await.map(drop)
    }
}

/// Keeps the tokens of a session that ends with this process.
#[derive(Debug)]
pub struct TokensInMemory {
    provider: Arc<Provider>,
    /// The lock is held during a renewal, so that concurrent logins share it.
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    tokens: Tokens,
    last_renewal: Result<(), OAuthError>,
}

impl TokensInMemory {
    /// A keeper of these tokens.
    #[must_use]
    pub fn new(provider: Arc<Provider>, tokens: Tokens) -> Self {
        let last_renewal = Ok(());
        let state = Mutex::new(State { tokens, last_renewal });
        Self { provider, state }
    }

    async fn current(self: Arc<Self>) -> Result<Secret, OAuthError> {
        let mut state = self.state.lock().await;
        if state.tokens.is_due() && !state.last_renewal.as_ref().is_err_and(OAuthError::is_refusal) {
            state.last_renewal = state.tokens.renew(&self.provider).await;
        }
        state.last_renewal.clone().map(|()| state.tokens.access.clone())
    }
}

impl TokenKeeper for TokensInMemory {
    fn token(self: Arc<Self>) -> Pin<Box<dyn Future<Output = Result<Secret, NoToken>> + Send>> {
        // A task of its own finishes a renewal whose login is cancelled.
        Box::pin(async move {
            let token = tokio::spawn(self.current()).await.map_err(OAuthError::unavailable)?;
            Ok(token.map_err(|error| error.about("can't renew the sign-in"))?)
        })
    }

    fn advice(&self) -> String {
        "sign in again".to_owned()
    }
}
