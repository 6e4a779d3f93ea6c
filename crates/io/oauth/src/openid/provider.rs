//! Finds a provider's endpoints (OpenID Connect Discovery), and sends the client's requests there.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::security::{OpenIdClient, Secret};
use http_client::Uri;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::OAuthError;
use crate::error::quote;
use crate::http::{Endpoint, Patience};

/// How long the provider's list of endpoints is kept.
const METADATA_AGE: Duration = Duration::from_mins(10);
/// How long a failure to get that list is kept. Anybody can begin a sign-in, and must not flood the provider.
const FAILURE_AGE: Duration = Duration::from_secs(1);

/// An identity provider, as one of its clients sees it.
#[derive(Debug)]
pub struct Provider {
    pub(super) client: OpenIdClient,
    discovery: Endpoint,
    known: Mutex<Option<Known>>,
}

#[derive(Debug)]
struct Known {
    metadata: Result<Arc<Value>, OAuthError>,
    until: Instant,
}

impl Provider {
    /// Checks the settings and loads the CA certificates, without contacting the provider. Blocks on file I/O.
    pub fn new(client: &OpenIdClient) -> Result<Self, OAuthError> {
        let issuer = client.issuer.value.trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let discovery = check_url(&url, client).and_then(|()| Endpoint::new(&url, &client.tls, Patience::DEFAULT));
        Ok(Self {
            discovery: discovery.map_err(|error| error.about(&client.issuer.key))?,
            client: client.clone(),
            known: Mutex::default(),
        })
    }

    /// The provider's host name.
    #[must_use]
    pub fn host(&self) -> String {
        let issuer: Uri = self.client.issuer.value.parse().unwrap_or_default();
        issuer.host().unwrap_or_default().to_owned()
    }

    pub(super) async fn metadata(&self) -> Result<Arc<Value>, OAuthError> {
        let mut known = self.known.lock().await;
        if let Some(known) = known.as_ref().filter(|known| Instant::now() < known.until) {
            return known.metadata.clone();
        }
        let metadata = self.discover().await.map_err(|error| error.about(&self.discovery));
        let until = Instant::now() + if metadata.is_ok() { METADATA_AGE } else { FAILURE_AGE };
        known.insert(Known { metadata, until }).metadata.clone()
    }

    async fn discover(&self) -> Result<Arc<Value>, OAuthError> {
        let metadata: Value = serde_json::from_slice(&self.discovery.get().await?).unwrap_or_default();
        if metadata["issuer"] != self.client.issuer.value {
            return Err(OAuthError::refusal(format!(
                "the provider's issuer is {}, and the configured one must be exactly the same",
                quote(&metadata["issuer"])
            )));
        }
        Ok(Arc::new(metadata))
    }

    /// The URL that the provider's metadata has under `name`.
    pub(super) async fn url_of(&self, name: &str) -> Result<String, OAuthError> {
        let metadata = self.metadata().await?;
        let url = metadata[name].as_str();
        let url = url.ok_or_else(|| OAuthError::refusal(format!("the identity provider has no {name}")))?;
        check_url(url, &self.client).map_err(|error| error.about(format!("the identity provider's {name}")))?;
        Ok(url.to_owned())
    }

    /// Encodes these fields, and the further parameters of the settings.
    pub(super) fn form(&self, fields: &[(&str, &str)]) -> String {
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.extend_pairs(fields).extend_pairs(&self.client.parameters).finish()
    }

    /// Posts a form as this client to the endpoint `name`. A response without JSON is null.
    pub(super) async fn post(&self, name: &str, fields: &[(&str, &str)]) -> Result<Value, OAuthError> {
        let endpoint = self.discovery.sibling(&self.url_of(name).await?, &self.client.tls)?;
        let metadata = self.metadata().await?;
        let methods = metadata["token_endpoint_auth_methods_supported"].as_array();
        let takes_basic = methods.is_none_or(|methods| methods.iter().any(|it| it == "client_secret_basic"));
        let (mut fields, mut authorization) = (fields.to_vec(), None);
        match &self.client.secret {
            Some(secret) if takes_basic => {
                let encoded = |text: &str| String::from_iter(form_urlencoded::byte_serialize(text.as_bytes()));
                let pair = format!("{}:{}", encoded(&self.client.id), encoded(secret.expose()));
                authorization = Some(Secret::new(format!("Basic {}", STANDARD.encode(pair))));
            }
            secret => {
                fields.push(("client_id", &self.client.id));
                fields.extend(secret.iter().map(|secret| ("client_secret", secret.expose())));
            }
        }
        let body = endpoint.post_form(authorization.as_ref(), &self.form(&fields)).await;
        Ok(serde_json::from_slice(&body.map_err(|error| error.about(&endpoint))?).unwrap_or_default())
    }
}

/// OIDC-2. A browser may open the URL, so it also has no other scheme, and no text that needs escaping.
pub(super) fn check_url(url: &str, client: &OpenIdClient) -> Result<(), OAuthError> {
    let is_plain = url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#');
    let uri: Uri = url.parse().ok().filter(|_| is_plain).unwrap_or_default();
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    match uri.scheme_str() {
        Some("https") => Ok(()),
        Some("http") if is_local || client.allows_http => Ok(()),
        Some("http") => Err(OAuthError::refusal(
            "tokens would travel unencrypted: use https://, or else --insecure (in a node: klamm.console.insecure=true)",
        )),
        _ => Err(OAuthError::refusal("expected a URL that begins with https://")),
    }
}
