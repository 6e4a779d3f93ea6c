//! Sends HTTP requests to the identity provider. Each request opens its own connection. Redirects aren't followed.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use config::security::{Secret, TlsConfig};
use http_client::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http_client::request::Builder;
use http_client::{HttpError, Request, StatusCode, Uri};
use serde_json::Value;

use crate::OAuthError;
use crate::error::quote;

/// Maximum size of a JWKS, a token response or a token file.
pub(crate) const MAX_DOCUMENT_BYTES: usize = 1 << 20;

/// The timeouts for requests to the identity provider.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Patience {
    /// The timeout of one request, from resolving the host to the end of the response.
    pub(crate) per_request: Duration,
    /// How long a starting node waits for the identity provider's keys (JWKS).
    pub(crate) at_start: Duration,
}

impl Patience {
    pub(crate) const DEFAULT: Self = Self {
        per_request: Duration::from_secs(10),
        at_start: Duration::from_secs(2),
    };
}

/// An http or https URL. It is displayed without user and query, which may hold secrets.
pub(crate) struct Endpoint {
    uri: Uri,
    tls: Option<(Arc<tls::Client>, TlsConfig)>,
    timeout: Duration,
}

impl Endpoint {
    pub(crate) fn new(url: &str, config: &TlsConfig, patience: Patience) -> Result<Self, OAuthError> {
        let uri: Uri = url
            .parse()
            .map_err(|error| OAuthError::refusal(format!("the URL is malformed: {error}")))?;
        let tls = match uri.scheme_str() {
            Some("http") => None,
            Some("https") => Some((tls::Client::new(config).map_err(OAuthError::refusal)?, config.clone())),
            _ => {
                return Err(OAuthError::refusal(
                    "the URL must start with https://, http:// or file:",
                ));
            }
        };
        Ok(Self {
            uri,
            tls,
            timeout: patience.per_request,
        })
    }

    pub(crate) async fn get(&self) -> Result<Vec<u8>, OAuthError> {
        self.send(Request::builder(), String::new()).await
    }

    /// Another URL of the same provider. It shares the loaded certificates, if there are any.
    pub(crate) fn sibling(&self, url: &str, config: &TlsConfig) -> Result<Self, OAuthError> {
        match url.parse::<Uri>() {
            Ok(uri) if uri.scheme() == self.uri.scheme() => Ok(Self {
                uri,
                tls: self.tls.clone(),
                timeout: self.timeout,
            }),
            _ => Self::new(url, config, Patience::DEFAULT),
        }
    }

    pub(crate) async fn post_form(&self, authorization: Option<&Secret>, form: &str) -> Result<Vec<u8>, OAuthError> {
        let mut request = Request::builder().method("POST");
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization.expose());
        }
        self.send(
            request.header(CONTENT_TYPE, "application/x-www-form-urlencoded"),
            form.to_owned(),
        )
        .await
    }

    async fn send(&self, request: Builder, body: String) -> Result<Vec<u8>, OAuthError> {
        let request = request
            .uri(&self.uri)
            .header(HOST, self.host_and_port())
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "klamm")
            .body(body)
            .map_err(OAuthError::refusal)?;
        let exchange = async { http_client::send(request, self.current_tls().await, MAX_DOCUMENT_BYTES + 1).await };
        let answer = tokio::time::timeout(self.timeout, exchange).await;
        let answer = answer.map_err(|_| OAuthError::unavailable(format!("no response within {:?}", self.timeout)))?;
        let answer = answer.map_err(|error| match error {
            HttpError::Handshake(error) => OAuthError::new(&error, error.is_refusal()),
            HttpError::Other(text) => OAuthError::unavailable(text),
        })?;
        let (status, body) = (answer.status(), answer.into_body());
        if body.len() > MAX_DOCUMENT_BYTES {
            Err(OAuthError::unavailable(
                "can't read the response: length limit exceeded",
            ))
        } else if status.is_success() {
            Ok(body)
        } else {
            Err(status_error(status, &body))
        }
    }

    async fn current_tls(&self) -> Option<&tls::Client> {
        let (client, config) = self.tls.as_ref()?;
        let (stores, config) = (Arc::clone(client), config.clone());
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || stores.refresh(&config)).await {
            tracing::warn!(
                %error,
                effect = "the old keystore and truststore stay in use",
                "can't reload the TLS stores for the identity provider"
            );
        }
        Some(client.as_ref())
    }

    fn host_and_port(&self) -> &str {
        self.uri
            .authority()
            .and_then(|authority| authority.as_str().rsplit('@').next())
            .unwrap_or_default()
    }
}

/// Builds the error for a failed HTTP status. It quotes only the error code (RFC 6749) from the body, because the
/// provider's description may repeat the credentials.
fn status_error(status: StatusCode, body: &[u8]) -> OAuthError {
    let body = serde_json::from_slice::<Value>(body).unwrap_or_default();
    let detail = match &body["error"] {
        _ if status.is_redirection() => "; set the URL to which it redirects".to_owned(),
        code @ Value::String(_) => format!(" with the error {}", quote(code)),
        _ => String::new(),
    };
    let is_temporary =
        status.is_server_error() || matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS);
    let mut error = OAuthError::new(format!("the server answered {status}{detail}"), !is_temporary);
    error.code = body["error"].as_str().map(str::to_owned);
    error
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}://{}{}",
            self.uri.scheme_str().unwrap_or_default(),
            self.host_and_port(),
            self.uri.path()
        )
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
