//! Gets the token with which a client or a node logs in.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::security::{KeptTokens, Secret, Setting, TokenSource};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::sync::Mutex;

use crate::http::{Endpoint, Patience};
use crate::jwt::Jwt;
use crate::location::read_file;
use crate::{OAuthError, unsecured};

/// Kafka's `sasl.login.refresh.window.factor`: a token is renewed after this percentage of its lifetime.
const RENEW_AT_PERCENT: i64 = 80;
/// The assumed lifetime of a token that doesn't state one.
const DEFAULT_LIFETIME_MS: i64 = 60_000;
/// The delay before a failed token request is retried, if no valid token is cached. Nodes reconnect quickly, and each
/// login would otherwise send another request to the identity provider.
pub(crate) const RETRY_MS: i64 = 1000;

/// Provides the OAuth tokens with which a client or a node logs in.
#[derive(Debug)]
pub struct Retriever {
    key: String,
    source: Source,
}

#[derive(Debug)]
enum Source {
    Grant(Box<Grant>),
    File(PathBuf),
    Given(Secret),
    SignIn,
    Renewed(KeptTokens),
    Unsecured(unsecured::Options),
}

/// Gets tokens from the identity provider with OAuth's client credentials grant (RFC 6749, section 4.4).
#[derive(Debug)]
struct Grant {
    endpoint: Endpoint,
    authorization: Secret,
    form: String,
    /// The last token or error. The lock is held during a request, so that concurrent logins share one request.
    cache: Mutex<Option<Cached>>,
}

#[derive(Debug)]
struct Cached {
    token: Result<Secret, OAuthError>,
    renew_at_ms: i64,
    expires_at_ms: i64,
}

impl Retriever {
    /// Creates a retriever and validates its settings, without contacting the identity provider.
    pub fn new(setting: &Setting<TokenSource>) -> Result<Self, OAuthError> {
        Self::with(setting, Patience::DEFAULT)
    }

    pub(crate) fn with(setting: &Setting<TokenSource>, patience: Patience) -> Result<Self, OAuthError> {
        let named = |error: OAuthError| error.about(&setting.key);
        let source = match &setting.value {
            TokenSource::File(path) => Source::File(path.clone()),
            TokenSource::Given(token) => Source::Given(token.clone()),
            TokenSource::SignIn(_) => Source::SignIn,
            TokenSource::Renewed(tokens) => Source::Renewed(tokens.clone()),
            TokenSource::Unsecured(options) => {
                unsecured::create(options, 0).map_err(named)?;
                Source::Unsecured(options.clone())
            }
            TokenSource::Endpoint {
                url,
                tls,
                client_id,
                client_secret,
                scope,
            } => {
                let credentials = STANDARD.encode(format!("{client_id}:{}", client_secret.expose()));
                let scope = scope.as_deref().map(str::trim).filter(|scope| !scope.is_empty());
                let scope = scope.map(|scope| format!("&scope={}", utf8_percent_encode(scope, NON_ALPHANUMERIC)));
                Source::Grant(Box::new(Grant {
                    endpoint: Endpoint::new(url, tls, patience).map_err(named)?,
                    authorization: Secret::new(format!("Basic {credentials}")),
                    form: format!("grant_type=client_credentials{}", scope.unwrap_or_default()),
                    cache: Mutex::default(),
                }))
            }
        };
        Ok(Self {
            key: setting.key.clone(),
            source,
        })
    }

    /// Returns a current token. A token from an identity provider is cached, but a token file is read each time.
    pub async fn token(&self) -> Result<Secret, OAuthError> {
        self.token_at(now_ms()).await
    }

    /// Notes that a node has refused the token. The identity provider is then soon asked for another one.
    pub fn note_refusal(&self) {
        self.note_refusal_at(now_ms());
    }

    pub(crate) fn note_refusal_at(&self, now_ms: i64) {
        // The lock is held for long only by a renewal.
        if let Source::Grant(grant) = &self.source
            && let Ok(mut cache) = grant.cache.try_lock()
            && let Some(cached) = &mut *cache
        {
            cached.renew_at_ms = cached.renew_at_ms.min(now_ms + RETRY_MS);
        }
    }

    pub(crate) async fn token_at(&self, now_ms: i64) -> Result<Secret, OAuthError> {
        let token = match &self.source {
            Source::Grant(grant) => grant.token(now_ms).await.map_err(|error| error.about(&grant.endpoint)),
            Source::File(path) => from_file(path).await.map_err(|error| error.about(path.display())),
            Source::Given(token) => Ok(token.clone()),
            Source::SignIn => Err(OAuthError::refusal(
                "only a profile has the tokens of a sign-in: run `klamm login`, and name the profile with --profile",
            )),
            Source::Renewed(tokens) => {
                let token = Arc::clone(&tokens.0).token().await;
                return token.map_err(|error| OAuthError::new(error.text, error.is_refusal));
            }
            Source::Unsecured(options) => unsecured::create(options, now_ms),
        };
        token.map_err(|error| error.about(&self.key))
    }
}

async fn from_file(path: &Path) -> Result<Secret, OAuthError> {
    match config::decode_lossy(&read_file(path).await?).trim() {
        "" => Err(OAuthError::unavailable("the file is empty")),
        token => Ok(Secret::new(token)),
    }
}

impl Grant {
    async fn token(&self, now_ms: i64) -> Result<Secret, OAuthError> {
        let mut cache = self.cache.lock().await;
        if let Some(cached) = &mut *cache {
            if now_ms < cached.renew_at_ms {
                return cached.token.clone();
            }
            // Postpone the next renewal before sending the request. If the request hangs and this login is cancelled,
            // later logins use the cached token instead of hanging too.
            let pause_ms = RETRY_MS.max((cached.expires_at_ms - now_ms) / 4);
            cached.renew_at_ms = cached.expires_at_ms.min(now_ms + pause_ms);
        }
        let cached = match (self.request(now_ms).await, cache.take()) {
            (Ok(new), _) => new,
            (Err(error), Some(old)) if now_ms < old.expires_at_ms => {
                tracing::warn!(
                    endpoint = %self.endpoint,
                    %error,
                    effect = "the old token stays in use",
                    "can't renew the OAuth token"
                );
                old
            }
            (Err(error), _) => Cached {
                token: Err(error),
                renew_at_ms: now_ms + RETRY_MS,
                expires_at_ms: now_ms,
            },
        };
        cache.insert(cached).token.clone()
    }

    async fn request(&self, now_ms: i64) -> Result<Cached, OAuthError> {
        let body = self.endpoint.post_form(Some(&self.authorization), &self.form).await?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        let field = |name: &str| response[name].as_str().map(str::trim).filter(|token| !token.is_empty());
        let token = field("access_token")
            .or(field("id_token"))
            .ok_or_else(|| OAuthError::refusal("the response has no access_token"))?;
        let lifetime_ms = lifetime_ms(token, &response, now_ms);
        Ok(Cached {
            token: Ok(Secret::new(token)),
            renew_at_ms: now_ms.saturating_add(lifetime_ms / 100 * RENEW_AT_PERCENT),
            expires_at_ms: now_ms.saturating_add(lifetime_ms),
        })
    }
}

pub(crate) fn now_ms() -> i64 {
    UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64)
}

/// For how long a token from this response of the provider is valid.
pub(crate) fn lifetime_ms(token: &str, response: &Value, now_ms: i64) -> i64 {
    let by_claim = Jwt::parse(token)
        .and_then(|jwt| jwt.time_ms("exp"))
        .ok()
        .flatten()
        .map(|exp| exp - now_ms);
    let by_response = response["expires_in"]
        .as_i64()
        .map(|seconds| seconds.saturating_mul(1000));
    by_claim
        .into_iter()
        .chain(by_response)
        .min()
        .unwrap_or(DEFAULT_LIFETIME_MS)
        .max(RETRY_MS)
}
