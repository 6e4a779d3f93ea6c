//! The settings of TLS, SASL and authorization, for a node and for a client.

mod client;
mod node;
mod oauth;
mod tls;

pub use client::{ClientSecurity, SaslLogin};
pub use node::{
    AuthorizerConfig, ClusterSecret, EnabledMechanism, FirstPassword, FirstUser, ListenerSecurity, SecurityConfig,
    TokenConfig, Verifier,
};
pub use oauth::{JwksConfig, OAuthLogin, OAuthValidation, TokenSource};
pub use sasl::Secret;
pub use tls::{ClientAuth, Setting, Store, TlsConfig};
