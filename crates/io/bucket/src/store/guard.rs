//! Lets requests through only to the store's address.
//!
//! Without keys, `object_store` asks the cloud's metadata service, whatever the endpoint is. Its requests for
//! credentials use the same connector as those for objects, so none can pass by this guard.

use std::sync::Arc;

use async_trait::async_trait;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use reqwest::Url;

/// Wraps a connector, and each client that it makes.
#[derive(Debug)]
pub(super) struct Guard<T> {
    pub(super) inner: T,
    /// The only scheme, host and port that requests may have. `None` with the cloud's credentials.
    pub(super) only: Option<Url>,
}

pub(super) type GuardedConnector = Guard<Arc<dyn HttpConnector>>;

impl HttpConnector for GuardedConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Guard {
            inner: self.inner.connect(options)?,
            only: self.only.clone(),
        }))
    }
}

#[async_trait]
impl HttpService for Guard<HttpClient> {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // The transport uses the same parser, so both see the same host.
        let is_of =
            |store: &Url| Url::parse(&request.uri().to_string()).is_ok_and(|url| url.origin() == store.origin());
        if !self.only.as_ref().is_none_or(is_of) {
            let host = request.uri().host().unwrap_or_default();
            let reason = format!("klamm.bucket.credentials=static allows no request to {host}");
            return Err(HttpError::new_boxed(HttpErrorKind::InvalidRequest, reason.into()));
        }
        self.inner.execute(request).await
    }
}
