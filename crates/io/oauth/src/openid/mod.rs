//! Signs a person in at an OpenID Connect provider: in a browser (`code_flow`), or with a code on another device
//! (`device_flow`). Both end in [`Tokens`]. The cluster alone decides who the access token names, and what it may do.
//!
//! - OIDC-1: a code is redeemed only for the [`Attempt`] that has asked for it (`state`, `nonce` and PKCE).
//! - OIDC-2: codes, tokens and the client's secret go only to URLs that the configured issuer has published over TLS.
//!   Plain HTTP needs a loopback address, or the operator's consent.

mod code_flow;
mod device_flow;
mod provider;
mod tokens;

pub use code_flow::Attempt;
pub use device_flow::DeviceCode;
pub use provider::Provider;
pub use tokens::{Tokens, TokensInMemory};
