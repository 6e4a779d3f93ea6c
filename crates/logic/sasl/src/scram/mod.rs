//! SCRAM (RFC 5802): client and server prove to each other that they know a password, without sending it.
//!
//! ```text
//! client: user, nonce  →  server: nonce, salt, iterations  →  client: proof  →  server: signature
//! ```
//!
//! As in Kafka, names and passwords are UTF-8 without SASLprep.

mod attributes;
mod client;
mod credential;
mod server;
#[cfg(test)]
mod tests;

pub use client::{ExpectedSignature, ScramClient, ScramPassword};
pub use credential::{ITERATIONS, ScramCredential, ScramMechanism, token_hmac, token_password};
pub use server::{Challenge, ClientFirst};
