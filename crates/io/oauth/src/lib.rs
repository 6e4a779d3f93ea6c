//! Validates and retrieves OAuth tokens (KIP-255, KIP-768). A listener has a [`Validator`], a client a [`Retriever`].
//! People get their tokens through [`openid`].
//!
//! OAUTH-1: with a JWKS, a token is valid only if it has an asymmetric signature from one of the JWKS's keys. Keys and
//! URLs in the token's header are never used.

mod claims;
mod error;
mod groups;
mod http;
mod jwt;
mod key_refresh;
mod key_set;
mod location;
pub mod openid;
mod retriever;
mod strimzi;
#[cfg(test)]
mod tests;
mod unsecured;
mod validator;

pub use claims::ValidToken;
pub use error::OAuthError;
pub use groups::ClaimedGroups;
pub use retriever::Retriever;
pub use validator::Validator;
