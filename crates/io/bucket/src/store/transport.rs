//! The HTTP client. That of `object_store` follows redirects and proxy variables, and both would pass by the guard.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use futures::{StreamExt as _, TryStreamExt as _};
use http_body_util::BodyExt;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::Body;
use tokio::sync::watch;

use super::silence::{in_steps, stalled, unless_silent};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Stores close idle connections. A request on one that is just closing would fail.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// Makes clients that open real sockets.
#[derive(Debug)]
pub(super) struct Transport {
    /// Without TLS, the machine needs no root certificates.
    pub(super) needs_tls: bool,
}

impl HttpConnector for Transport {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp).as_deref() == Some("true");
        let mut builder = http_client::builder()
            .user_agent(concat!("klamm/", env!("CARGO_PKG_VERSION")))
            .https_only(!allows_http)
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_idle_timeout(IDLE_TIMEOUT);
        if !self.needs_tls {
            builder = builder.tls_certs_only([]);
        }
        let client = builder.build().map_err(|error| object_store::Error::Generic {
            store: "HTTP",
            source: error.into(),
        })?;
        Ok(HttpClient::new(Client(client)))
    }
}

#[derive(Debug)]
struct Client(reqwest::Client);

#[async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, content) = request.into_parts();
        let (size, (progress, seen)) = (content.content_length(), watch::channel(()));
        let body = match content.as_bytes().cloned() {
            Some(bytes) => Body::from(bytes),
            None => {
                let chunks: Vec<_> = content.into_data_stream().try_collect().await?;
                Body::wrap_stream(in_steps(chunks, progress))
            }
        };
        let request = self.0.request(head.method, head.uri.to_string());
        let answer = tokio::select! {
            answer = request.headers(head.headers).body(body).send() => answer.map_err(unanswered)?,
            // This kind isn't repeated, so the caller reports a silent store at once.
            error = stalled(size, seen) => return Err(HttpError::new(HttpErrorKind::Unknown, error)),
        };
        let (status, headers) = (answer.status(), answer.headers().clone());
        let chunks = answer
            .bytes_stream()
            .map(|chunk| chunk.map_err(|error| io::Error::other(error.without_url())));
        let body = Body::wrap_stream(unless_silent(futures::StreamExt::boxed(chunks)));
        let body = BodyExt::map_err(body, |error| HttpError::new(HttpErrorKind::Interrupted, error));
        let mut response = HttpResponse::new(HttpResponseBody::new(body));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }
}

/// No write is conditional, so every valid request may be repeated.
fn unanswered(error: reqwest::Error) -> HttpError {
    let kind = if error.is_builder() {
        HttpErrorKind::InvalidRequest
    } else {
        HttpErrorKind::Request
    };
    HttpError::new(kind, error.without_url())
}
