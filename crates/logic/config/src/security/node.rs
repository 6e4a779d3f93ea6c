//! The security settings of a node.

use std::collections::BTreeMap;
use std::time::Duration;

use sasl::scram::{ScramCredential, ScramMechanism};
use sasl::{Mechanism, Secret};

use super::{ClientSecurity, ConsoleConfig, GroupsClaim, KerberosService, OAuthValidation, RegistryConfig, TlsConfig};

/// The security settings of a node. The default has no TLS, SASL or authorization.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecurityConfig {
    /// The node's own listeners by name, except for PLAINTEXT ones.
    pub listeners: BTreeMap<String, ListenerSecurity>,
    /// How this broker connects to the inter-broker listener of other brokers.
    pub to_brokers: ClientSecurity,
    /// How this node connects to the first listener of `controller.listener.names`.
    pub to_controllers: ClientSecurity,
    /// The authorizer's settings. With `None`, every client may do everything.
    pub authorizer: Option<AuthorizerConfig>,
    /// `klamm.audit.interval.ms`. `None` without an authorizer, or with `klamm.audit.enable=false`.
    pub audit_interval: Option<Duration>,
    /// The settings of delegation tokens. `None` if they are disabled.
    pub tokens: Option<TokenConfig>,
    /// `klamm.cluster.secret`, with which nodes prove to each other that they belong to the cluster.
    pub cluster_secret: Option<ClusterSecret>,
    /// The SCRAM users that are created together with a new cluster, including those as which this node logs in. Each
    /// pair of name and mechanism occurs once.
    pub first_users: Vec<FirstUser>,
    /// `klamm.sasl.plain.from.scram`: whether a listener's SCRAM users may also log in with PLAIN.
    pub plain_from_scram: bool,
    /// `klamm.oauth.trusted.subjects`: the super users and users with a password as which an OAuth token may log in.
    pub trusted_subjects: Vec<String>,
    /// Whether OAuth tokens carry groups in this cluster: the node or one of its listeners names a claim for them.
    pub has_token_groups: bool,
    /// The console's listener, and how it lets users in. `None` if the node serves no console.
    pub console: Option<Box<ConsoleConfig>>,
    /// The schema registry's listeners. Empty if the node serves no registry.
    pub registry: Vec<RegistryConfig>,
}

/// The security of one listener.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListenerSecurity {
    /// The TLS settings, always with a keystore. Only SSL and SASL_SSL have them.
    pub tls: Option<TlsConfig>,
    /// The enabled mechanisms. SASL_PLAINTEXT and SASL_SSL have at least one, other protocols none.
    pub mechanisms: Vec<EnabledMechanism>,
    /// Where the OAuth tokens of this listener have their groups.
    pub groups_claim: Option<GroupsClaim>,
    /// `sasl.server.max.receive.size`: the largest frame that is accepted during a login.
    pub login_max_bytes: usize,
    /// `connection.failed.authentication.delay.ms`: the delay before a failed login is answered.
    pub failure_delay: Duration,
}

/// A SASL mechanism that is enabled on a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnabledMechanism {
    /// What the client's credentials are checked against.
    pub verifier: Verifier,
    /// `connections.max.reauth.ms`: the longest time until a client must authenticate again. `None` if the setting is
    /// 0. A session that was opened with a token still ends when that token expires.
    pub max_session: Option<Duration>,
}

/// What a client's credentials are checked against.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verifier {
    /// The passwords from the JAAS configuration, by user name.
    Plain(BTreeMap<String, Secret>),
    /// The credentials in the cluster's metadata.
    Scram(ScramMechanism),
    /// The rules for validating OAuth tokens.
    OAuthBearer(OAuthValidation),
    /// The keytab that decrypts Kerberos tickets.
    Gssapi(Box<KerberosService>),
}

impl Verifier {
    /// The SASL mechanism whose credentials this verifier checks.
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Self::Plain(_) => Mechanism::Plain,
            Self::Scram(mechanism) => Mechanism::Scram(*mechanism),
            Self::OAuthBearer(_) => Mechanism::OAuthBearer,
            Self::Gssapi(_) => Mechanism::Gssapi,
        }
    }
}

/// The settings of Kafka's `StandardAuthorizer`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthorizerConfig {
    /// The names in `super.users`, without `User:`.
    pub super_users: Vec<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_without_acl: bool,
}

/// The `delegation.token.*` settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenConfig {
    /// The key from which the HMAC of each delegation token is computed.
    pub secret_key: Secret,
    /// The maximum lifetime of a token, including all renewals.
    pub max_lifetime: Duration,
    /// How long a token is valid without a renewal.
    pub expiry_time: Duration,
    /// How often expired tokens are removed.
    pub expiry_check_interval: Duration,
}

/// `klamm.cluster.secret`: a shared password with which nodes prove that they belong to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSecret {
    /// The password.
    pub secret: Secret,
    /// `klamm.cluster.secret.required`: whether other nodes must prove that they know the secret.
    pub is_required: bool,
}

/// A SCRAM user that is created together with a new cluster (KIP-900).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstUser {
    /// The user's name.
    pub name: String,
    /// The SCRAM variant: SHA-256 or SHA-512.
    pub mechanism: ScramMechanism,
    /// The password.
    pub password: FirstPassword,
}

/// The password of a [`FirstUser`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FirstPassword {
    /// A plain password. The configuration gave no salt, so the SCRAM keys are derived with a random one.
    Unsalted {
        /// The password.
        password: Secret,
        /// The number of SCRAM hash iterations with which the password is salted.
        iterations: u32,
    },
    /// The derived SCRAM keys, if the configuration gave a salt.
    Derived(ScramCredential),
}

impl FirstUser {
    /// The user's SCRAM credential. `random_salt` is used unless the configuration gave a salt.
    #[must_use]
    pub fn credential(&self, random_salt: &[u8]) -> ScramCredential {
        match &self.password {
            FirstPassword::Unsalted { password, iterations } => {
                ScramCredential::from_password(self.mechanism, password, random_salt, *iterations)
            }
            FirstPassword::Derived(credential) => credential.clone(),
        }
    }
}
