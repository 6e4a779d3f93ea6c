//! How a client, or a node that calls another one, secures its connections.

use sasl::scram::ScramMechanism;
use sasl::{Mechanism, Secret};

use super::{KerberosLogin, OAuthLogin, TlsConfig};

/// The security of outgoing connections. The default is PLAINTEXT.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientSecurity {
    /// The TLS settings. Only SSL and SASL_SSL have them.
    pub tls: Option<TlsConfig>,
    /// The SASL mechanism and credentials. Only SASL_PLAINTEXT and SASL_SSL have them.
    pub sasl: Option<SaslLogin>,
}

/// The SASL mechanism and the credentials with which a client or a node logs in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaslLogin {
    /// PLAIN.
    Plain {
        /// The user's name.
        user: String,
        /// The password.
        password: Secret,
    },
    /// SCRAM.
    Scram {
        /// The SCRAM variant: SHA-256 or SHA-512.
        mechanism: ScramMechanism,
        /// The user's name, or the token's id.
        user: String,
        /// The password, or the token's HMAC.
        password: Secret,
        /// Whether `user` and `password` are the id and HMAC of a delegation token.
        is_token: bool,
    },
    /// OAUTHBEARER.
    OAuthBearer(OAuthLogin),
    /// GSSAPI.
    Gssapi(Box<KerberosLogin>),
}

impl SaslLogin {
    /// The SASL mechanism of this login.
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Self::Plain { .. } => Mechanism::Plain,
            Self::Scram { mechanism, .. } => Mechanism::Scram(*mechanism),
            Self::OAuthBearer(_) => Mechanism::OAuthBearer,
            Self::Gssapi(_) => Mechanism::Gssapi,
        }
    }
}
