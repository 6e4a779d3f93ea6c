//! Sends HTTP requests to the identity provider. Each request opens its own connection. Redirects aren't followed.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use config::security::{Secret, TlsConfig};
use http_body_util::{BodyExt as _, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpStream;

use crate::OAuthError;
use crate::error::quote;

/// Maximum size of a JWKS, a token response or a token file.
pub(crate) const MAX_DOCUMENT_BYTES: usize = 1 << 20;

/// The timeouts for requests to the identity provider.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Patience {
    /// The timeout of one request, from resolving the host to the end of the response.
    pub(crate) per_request: Duration,
    /// How long the first download of the identity provider's keys (JWKS) is retried at startup.
    pub(crate) at_start: Duration,
}

impl Patience {
    pub(crate) const DEFAULT: Self = Self {
        per_request: Duration::from_secs(10),
        at_start: Duration::from_secs(10),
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

    pub(crate) async fn post_form(&self, authorization: &Secret, form: &str) -> Result<Vec<u8>, OAuthError> {
        let request = Request::builder()
            .method("POST")
            .header(AUTHORIZATION, authorization.expose());
        self.send(
            request.header(CONTENT_TYPE, "application/x-www-form-urlencoded"),
            form.to_owned(),
        )
        .await
    }

    async fn send(&self, request: Builder, body: String) -> Result<Vec<u8>, OAuthError> {
        let request = request
            .uri(
                self.uri
                    .path_and_query()
                    .map_or_else(|| "/".to_owned(), ToString::to_string),
            )
            .header(HOST, self.host_and_port())
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "klamm")
            .body(body)
            .map_err(OAuthError::refusal)?;
        // Box the large future of the HTTP request, so that it doesn't enlarge the future of every login.
        let response = tokio::time::timeout(self.timeout, Box::pin(self.exchange(request))).await;
        let (status, body) =
            response.map_err(|_| OAuthError::unavailable(format!("no response within {:?}", self.timeout)))??;
        if status.is_success() {
            Ok(body)
        } else {
            Err(status_error(status, &body))
        }
    }

    async fn exchange(&self, request: Request<String>) -> Result<(StatusCode, Vec<u8>), OAuthError> {
        let stream = TokioIo::new(self.connect().await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream)
            .await
            .map_err(http_error)?;
        let response = async {
            let (head, body) = sender.send_request(request).await.map_err(http_error)?.into_parts();
            let body = Limited::new(body, MAX_DOCUMENT_BYTES).collect().await;
            let body = body.map_err(|error| OAuthError::unavailable(format!("can't read the response: {error}")))?;
            Ok((head.status, body.to_bytes().into()))
        };
        // The connection makes progress only while it is polled. Its errors are ignored, because `response` fails too.
        let drive = async {
            let _ = connection.await;
            std::future::pending().await
        };
        tokio::select! {
            response = response => response,
            never = drive => never,
        }
    }

    async fn connect(&self) -> Result<tls::Stream, OAuthError> {
        let host = self.uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = self.uri.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let tcp = TcpStream::connect((host, port))
            .await
            .map_err(|error| OAuthError::unavailable(format!("can't connect: {error}")))?;
        let Some((client, config)) = &self.tls else {
            return Ok(tls::Stream::plain(tcp));
        };
        let (stores, config) = (Arc::clone(client), config.clone());
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || stores.refresh(&config)).await {
            tracing::warn!(
                %error,
                effect = "the old keystore and truststore stay in use",
                "can't reload the TLS stores for the identity provider"
            );
        }
        client
            .connect(host, tcp)
            .await
            .map_err(|error| OAuthError::new(&error, error.is_refusal()))
    }

    fn host_and_port(&self) -> &str {
        self.uri
            .authority()
            .and_then(|authority| authority.as_str().rsplit('@').next())
            .unwrap_or_default()
    }
}

fn http_error(error: hyper::Error) -> OAuthError {
    let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}"));
    OAuthError::unavailable(format!("{error}{}", cause.unwrap_or_default()))
}

/// Builds the error for a failed HTTP status. It quotes only the error code (RFC 6749) from the body, because the
/// provider's description may repeat the credentials.
fn status_error(status: StatusCode, body: &[u8]) -> OAuthError {
    let detail = match &serde_json::from_slice::<Value>(body).unwrap_or_default()["error"] {
        _ if status.is_redirection() => "; set the URL to which it redirects".to_owned(),
        code @ Value::String(_) => format!(" with the error {}", quote(code)),
        _ => String::new(),
    };
    let is_temporary =
        status.is_server_error() || matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS);
    OAuthError::new(format!("the server answered {status}{detail}"), !is_temporary)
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
