//! The HTTP client. That of `object_store` follows redirects and proxy variables, and both would pass by the guard.

use std::time::Duration;

use object_store::client::{HttpClient, HttpConnector};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::redirect::Policy;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit for a request with its body, which has at most `PART_BYTES`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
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
        let mut builder = reqwest::Client::builder()
            .user_agent(concat!("klamm/", env!("CARGO_PKG_VERSION")))
            .redirect(Policy::none())
            .no_proxy()
            .https_only(!allows_http)
            .http1_only()
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .pool_idle_timeout(IDLE_TIMEOUT);
        if !self.needs_tls {
            builder = builder.tls_certs_only([]);
        }
        let client = builder.build().map_err(|error| object_store::Error::Generic {
            store: "HTTP",
            source: error.into(),
        })?;
        Ok(HttpClient::new(client))
    }
}
