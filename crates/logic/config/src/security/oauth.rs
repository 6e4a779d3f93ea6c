//! The `sasl.oauthbearer.*` settings.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use sasl::Secret;

use super::{KeptTokens, OpenIdClient, Setting, StrimziRules, TlsConfig};

/// How a listener validates the OAuth tokens of clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OAuthValidation {
    /// A token must be signed with a key of the identity provider.
    Jwks(Box<JwksConfig>),
    /// Unsigned tokens are accepted, for development. The map has the `unsecuredValidator…` options of JAAS.
    Unsecured(BTreeMap<String, String>),
}

/// Where to load the identity provider's signing keys (JWKS), and which claims a token must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwksConfig {
    /// The URL of the identity provider's signing keys (JWKS): http, https or file.
    pub url: Setting<String>,
    /// The TLS settings for an https URL. They come from the login module's `ssl.*` options.
    pub tls: TlsConfig,
    /// How often the identity provider's signing keys are reloaded.
    pub refresh: Duration,
    /// A token must have one of these audiences. If the list is empty, it must have none, as in Kafka.
    pub audiences: Vec<String>,
    /// `sasl.oauthbearer.allow.unverified.audience`: whether an empty list of `audiences` allows every audience.
    pub accepts_any_audience: bool,
    /// A token must have this issuer. With `None`, the issuer isn't checked.
    pub issuer: Option<String>,
    /// The name of the token claim that holds the user's name.
    pub subject_claim: String,
    /// The name of the token claim that holds the OAuth scope.
    pub scope_claim: String,
    /// The allowed difference between the identity provider's clock and this node's.
    pub clock_skew: Duration,
    /// The further rules of a listener that names Strimzi's handler. They replace `subject_claim`.
    pub strimzi: Option<StrimziRules>,
}

/// How a client or a node logs in with an OAuth token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OAuthLogin {
    /// Where the token comes from.
    pub source: Setting<TokenSource>,
    /// The `extension_…` options of JAAS, without the prefix (KIP-342).
    pub extensions: Vec<(String, String)>,
}

/// Where a token comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TokenSource {
    /// The token is requested from an identity provider, with OAuth's client credentials grant.
    Endpoint {
        /// An http or https URL.
        url: String,
        /// The TLS settings for an https URL. They come from the login module's `ssl.*` options.
        tls: Box<TlsConfig>,
        /// The OAuth client id, not Kafka's `client.id`.
        client_id: String,
        /// The client's secret.
        client_secret: Secret,
        /// The requested scope.
        scope: Option<String>,
    },
    /// The token is read from this file. Another program must replace the token before it expires.
    File(PathBuf),
    /// The token itself, as a user has entered it in the console. It is never renewed.
    Given(Secret),
    /// A person signs in at this provider. There is no token, unless a profile replaces this with [`Self::Renewed`].
    SignIn(Box<OpenIdClient>),
    /// The tokens of a person who has signed in.
    Renewed(KeptTokens),
    /// An unsigned token, for development. The map has the `unsecuredLogin…` options of JAAS.
    Unsecured(BTreeMap<String, String>),
}
