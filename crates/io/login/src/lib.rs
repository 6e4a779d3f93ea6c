//! Authenticates the connections of clients and nodes (see ACCESS in docs/reference/promises.md).
//!
//! ```text
//! TCP → TLS, if the listener has it → SASL, if it has that → Kafka's requests
//!                                                          → or a node's greeting, then gRPC
//! ```
//!
//! [`NodeSecurity`] holds the keystores and logins that a node loads at startup. `listener` authenticates a connection,
//! using `exchange` for SASL's frames and `mechanisms` for the credentials. `nodes` admits other nodes.
//!
//! - LOGIN-1: before a login has succeeded, only ApiVersions and the two SASL APIs are answered.
//! - LOGIN-2: logins in progress are limited in number, time and memory.
//! - LOGIN-3: a client learns only that its credentials are wrong. The details go to the node's log.
//! - LOGIN-4: no request is served after the session has ended, or after its SCRAM password or token was
//!   deleted or replaced.
//! - LOGIN-5: a panic during a login closes only its connection.

mod clock;
mod controller_clients;
mod credentials;
mod decoy;
mod exchange;
mod expiry;
mod failed_logins;
mod failure;
mod greeting;
mod http;
mod identity_provider;
mod listener;
mod mechanisms;
mod metrics;
mod node_security;
mod nodes;
mod panics;
mod pending;
mod provider_sources;
mod reload;
#[cfg(test)]
mod reload_tests;
mod session;
mod subjects;
#[cfg(test)]
mod tests;
mod tickets;
mod token_groups;

pub use credentials::Images;
pub use exchange::ApiVersions;
pub use failed_logins::FailedLogins;
pub use http::HttpUser;
pub use listener::{Authenticated, SecuredListener};
pub use metrics::LoginMetrics;
pub use node_security::{NodeSecurity, SecurityError};
pub use nodes::begins_like_a_node;
pub use panics::set_panic_hook;
pub use reload::AcceptedWith;
pub use session::Session;
