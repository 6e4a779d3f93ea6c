//! The names of the supported mechanisms.

use crate::scram::ScramMechanism;

/// A supported SASL mechanism.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mechanism {
    /// A user name and a password in clear text.
    Plain,
    /// SCRAM: the client proves that it knows the password, without sending it.
    Scram(ScramMechanism),
    /// The client presents a bearer token that an identity provider has issued.
    OAuthBearer,
    /// The client presents a Kerberos ticket. The crate `kerberos` has the messages.
    Gssapi,
}

impl Mechanism {
    /// All mechanisms.
    pub const ALL: [Self; 5] = [
        Self::Plain,
        Self::Scram(ScramMechanism::Sha256),
        Self::Scram(ScramMechanism::Sha512),
        Self::OAuthBearer,
        Self::Gssapi,
    ];

    /// The mechanism with exactly this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// The mechanism's name, as configurations and SaslHandshake requests spell it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.name(),
            Self::OAuthBearer => "OAUTHBEARER",
            Self::Gssapi => "GSSAPI",
        }
    }
}
