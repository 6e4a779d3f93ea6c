//! Decides whether a peer's certificate is trusted, by Java's rules.
//!
//! webpki is tried first to build the certificate path. But it refuses certificates that are common in private
//! clusters: X.509 version 1, and a CA certificate as the leaf. The module `path` handles these certificates, and finds
//! the reason for a refusal.

mod distrust;
mod host;
mod name_constraints;
mod path;
pub(crate) mod signatures;
mod truststore;
mod usage;

pub(crate) use distrust::Distrust;
pub(crate) use host::check_host;
pub(crate) use truststore::Truststore;
pub(crate) use usage::Purpose;
