//! How people sign in at an OpenID Connect provider, for the console and for `klamm login`.

use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;

use sasl::Secret;

use super::view::View;
use super::{Setting, Store, TlsConfig};
use crate::error::ConfigErrors;
use crate::reader::Reader;
use crate::sources::properties::Properties;
use crate::sources::providers::ProviderSources;
use crate::value;

/// `offline_access` asks for a refresh token.
const DEFAULT_SCOPE: &str = "openid profile offline_access";
/// The parameters that the flows set themselves.
const RESERVED: [&str; 11] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "grant_type",
    "nonce",
    "redirect_uri",
    "response_mode",
    "response_type",
    "scope",
    "state",
];

/// An application that is registered at the identity provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenIdClient {
    /// The provider's URL, exactly as its ID tokens have it.
    pub issuer: Setting<String>,
    /// The OAuth client id.
    pub id: String,
    /// A public client has none.
    pub secret: Option<Secret>,
    /// The requested scopes, separated by spaces. `openid` is among them.
    pub scope: String,
    /// Further names and values for each request, such as `audience`.
    pub parameters: Vec<(String, String)>,
    /// The TLS settings for the provider.
    pub tls: TlsConfig,
    /// Whether the provider may use plain HTTP beyond loopback.
    pub allows_http: bool,
}

/// The names of the keys that describe an [`OpenIdClient`].
#[derive(Debug, Clone, Copy)]
pub struct OpenIdKeys {
    /// For [`OpenIdClient::issuer`].
    pub issuer: &'static str,
    /// For [`OpenIdClient::id`].
    pub id: &'static str,
    /// For [`OpenIdClient::secret`].
    pub secret: &'static str,
    /// For [`OpenIdClient::scope`].
    pub scope: &'static str,
    /// For [`OpenIdClient::parameters`].
    pub parameters: &'static str,
    /// For a file with the provider's CA certificates.
    pub authorities: &'static str,
    /// For [`OpenIdClient::allows_http`].
    pub insecure: &'static str,
}

impl OpenIdKeys {
    /// The keys in a profile.
    pub const OF_PROFILE: Self = Self {
        issuer: "sasl.oauthbearer.oidc.issuer",
        id: "sasl.oauthbearer.oidc.client.id",
        secret: "sasl.oauthbearer.oidc.client.secret",
        scope: "sasl.oauthbearer.oidc.scope",
        parameters: "sasl.oauthbearer.oidc.parameters",
        authorities: "sasl.oauthbearer.oidc.ca.location",
        insecure: "sasl.oauthbearer.oidc.insecure",
    };
    /// The keys of a node's console.
    pub(super) const OF_CONSOLE: Self = Self {
        issuer: "klamm.console.oidc.issuer",
        id: "klamm.console.oidc.client.id",
        secret: "klamm.console.oidc.client.secret",
        scope: "klamm.console.oidc.scope",
        parameters: "klamm.console.oidc.parameters",
        authorities: "klamm.console.oidc.ca.location",
        insecure: "klamm.console.insecure",
    };
}

impl OpenIdClient {
    /// Reads the properties with these keys. `None` if they name no provider.
    ///
    /// # Errors
    /// All keys that are wrong or missing.
    pub fn from_properties(
        properties: &Properties,
        keys: OpenIdKeys,
        sources: &dyn ProviderSources,
    ) -> Result<Option<Self>, ConfigErrors> {
        let mut reader = Reader::unchecked(properties);
        let client = Self::read(&mut View::new(&mut reader, sources), keys);
        reader.finish(client).0
    }

    /// `None` if neither the issuer nor the client id is set.
    pub(super) fn read(view: &mut View<'_, '_>, keys: OpenIdKeys) -> Option<Self> {
        let (issuer, id) = (view.given(keys.issuer), view.given(keys.id));
        match (&issuer, &id) {
            (None, None) => return None,
            (None, Some(_)) => view
                .reader
                .missing(keys.issuer, "a sign-in needs the identity provider's URL"),
            (Some(_), None) => view
                .reader
                .missing(keys.id, "a sign-in needs a client of the identity provider"),
            (Some(_), Some(_)) => {}
        }
        let scope = view.given(keys.scope).map_or(DEFAULT_SCOPE, |given| given.value);
        let others = scope.split([' ', ',']).filter(|it| !matches!(*it, "" | "openid"));
        let truststore = view.given(keys.authorities).map(|given| {
            given.map(|path| Store::File {
                path: path.into(),
                password: None,
            })
        });
        let insecure = view.given(keys.insecure);
        Some(Self {
            issuer: issuer.unwrap_or_default().map(str::to_owned),
            id: id.unwrap_or_default().value.to_owned(),
            secret: view.secret(keys.secret),
            scope: Vec::from_iter(["openid"].into_iter().chain(others)).join(" "),
            parameters: parameters(view, keys.parameters),
            tls: TlsConfig {
                truststore,
                ..TlsConfig::default()
            },
            allows_http: insecure.is_some_and(|given| given.value.eq_ignore_ascii_case("true")),
        })
    }
}

fn parameters(view: &mut View<'_, '_>, key: &str) -> Vec<(String, String)> {
    let (given, mut parameters) = (view.given(key).unwrap_or_default(), Vec::new());
    for entry in value::list(given.value) {
        match entry.split_once('=') {
            Some((name, _)) if RESERVED.contains(&name) => {
                view.invalid_secret(key, format!("Klamm sets {name} itself"))
            }
            Some((name, value)) => parameters.push((name.to_owned(), value.to_owned())),
            None => view.invalid_secret(key, "expected name=value pairs, separated by commas"),
        }
    }
    parameters
}

/// Keeps the tokens of a person who has signed in, and renews them.
pub trait TokenKeeper: Debug + Send + Sync {
    /// A current access token.
    fn token(self: Arc<Self>) -> Pin<Box<dyn Future<Output = Result<Secret, NoToken>> + Send>>;
    /// What the person can do if a cluster refuses that token.
    fn advice(&self) -> String;
}

/// Why a [`TokenKeeper`] has no token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoToken {
    /// The reason, without any secret.
    pub text: String,
    /// Whether the person must sign in again.
    pub is_refusal: bool,
}

/// A keeper that all connections of one sign-in share, because a refresh token may work only once.
#[derive(Debug, Clone)]
pub struct KeptTokens(pub Arc<dyn TokenKeeper>);

impl PartialEq for KeptTokens {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for KeptTokens {}
