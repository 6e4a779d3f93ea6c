//! The HTTP client for identity providers, health pages and the bucket.

use std::error::Error;
use std::pin::Pin;
use std::{io, iter};

pub use hyper::http::{Request, Response, StatusCode, Uri, header, request};
use reqwest::ClientBuilder;
use reqwest::redirect::Policy;
use tls::HandshakeError;

/// Why a request got no complete response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The TLS handshake failed.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// Any other cause. The text lacks the URL, which may hold secrets.
    #[error("{0}")]
    Other(String),
}

/// A response with its body.
pub type Answer = Result<Response<Vec<u8>>, HttpError>;

/// What all clients share: a request reaches only the host of its URL, whatever redirects and proxy variables say.
pub fn builder() -> ClientBuilder {
    ClientBuilder::new().redirect(Policy::none()).no_proxy().http1_only()
}

/// Sends a request over a connection of its own, and reads at most `bytes_max` of the body. Without `tls`, no
/// certificate is trusted. The caller must apply its own timeout.
pub fn send(
    request: Request<String>,
    tls: Option<&tls::Client>,
    bytes_max: usize,
) -> Pin<Box<dyn Future<Output = Answer> + Send + '_>> {
    Box::pin(exchange(request, tls, bytes_max))
}

async fn exchange(request: Request<String>, tls: Option<&tls::Client>, bytes_max: usize) -> Answer {
    let host = request.uri().host().unwrap_or_default().to_owned();
    let response = match tls {
        Some(tls) => {
            let connect = |config| execute(builder().tls_backend_preconfigured(config), request);
            tls.lend(&host, connect).await?
        }
        None => execute(builder().tls_certs_only([]), request).await,
    };
    let mut response = response.map_err(explained)?;
    let is_framed = response.content_length().is_some() || response.headers().contains_key(header::TRANSFER_ENCODING);
    let mut body = Vec::new();
    while body.len() < bytes_max {
        match response.chunk().await {
            Ok(Some(chunk)) => body.extend_from_slice(&chunk),
            Err(error) if is_framed => return Err(explained(error)),
            // The body ends with the connection, which some servers close without TLS's close_notify.
            Ok(None) | Err(_) => break,
        }
    }
    body.truncate(bytes_max);
    Ok(Response::<reqwest::Body>::from(response).map(|_| body))
}

async fn execute(builder: ClientBuilder, request: Request<String>) -> reqwest::Result<reqwest::Response> {
    let client = builder.build()?;
    client.execute(request.try_into()?).await
}

fn explained(error: reqwest::Error) -> HttpError {
    let error = error.without_url();
    let root = iter::successors(error.source(), |&error| cause(error)).last();
    let root = root.unwrap_or(&error);
    HttpError::Other(match HandshakeError::of(root) {
        Some(failure) if error.is_connect() => return failure.into(),
        Some(failure) => format!("connection error: {failure}"),
        None if error.is_connect() || error.is_builder() => format!("can't connect: {root}"),
        None => format!("can't read the response: {root}"),
    })
}

/// Like `Error::source`, which skips the error that an `io::Error` wraps.
fn cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}
