//! The settings of TLS, SASL and authorization, for a node and for a client.
//!
//! The modules `node`, `client`, `tls` and `oauth` define the types, and the `read_*` modules fill them. The module
//! `view` looks up the properties that apply to one listener, SASL mechanism or client.

mod changes;
#[cfg(test)]
mod changes_tests;
mod claim_path;
mod client;
mod console;
mod dynamic_secrets;
mod first_users;
mod jaas;
mod jaas_syntax;
mod java;
mod kerberos;
mod node;
mod oauth;
mod openid;
mod read_client;
mod read_node;
mod read_oauth;
mod read_sasl;
mod read_tls;
mod read_web;
mod registry;
mod review;
mod strimzi;
mod subnet;
#[cfg(test)]
mod tests;
mod tls;
mod view;

pub use changes::needs_restart;
pub(crate) use changes::{check_change, is_of_tls_listener, is_security_key};
pub use claim_path::{ClaimPath, GroupsClaim};
pub use client::{ClientSecurity, SaslLogin};
pub use console::ConsoleConfig;
pub use jaas::login_module;
pub use kerberos::{KerberosCredentials, KerberosLogin, KerberosService, Keytab, Krb5Source};
pub use node::{
    AuthorizerConfig, ClusterSecret, EnabledMechanism, FirstPassword, FirstUser, ListenerSecurity, SecurityConfig,
    TokenConfig, Verifier,
};
pub use oauth::{JwksConfig, OAuthLogin, OAuthValidation, TokenSource};
pub use openid::{KeptTokens, NoToken, OpenIdClient, OpenIdKeys, TokenKeeper};
pub use registry::RegistryConfig;
pub use sasl::{Mechanism, Secret};
pub use strimzi::{StrimziRules, UserClaim};
pub use subnet::Subnet;
pub use tls::{ClientAuth, Setting, Store, TlsConfig};
