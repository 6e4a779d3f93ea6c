//! The SASL mechanisms, for servers and clients. Each module parses the peer's message and builds the reply. The caller
//! provides nonces and stored credentials, and sends and receives the messages.
//!
//! SASL-1: secrets are compared in constant time, and appear in no error and no `Debug` text.

mod error;
mod gs2;
mod mechanism;
pub mod oauthbearer;
pub mod plain;
pub mod scram;
mod secret;

pub use error::SaslError;
pub use mechanism::Mechanism;
pub use secret::Secret;
