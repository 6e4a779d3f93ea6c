//! Decides whether a peer's certificate is trusted, by Java's rules.
//!
//! webpki is tried first to build the certificate path. But it refuses certificates that Java takes: X.509 version 1,
//! a CA certificate as the leaf, critical policies, constraints on URIs, and most salts of RSASSA-PSS. The module
//! `path` handles these certificates, and finds the reason for a refusal.

mod distrust;
mod host;
pub(crate) mod keys;
mod name_constraints;
mod openssl_trust;
mod path;
mod policies;
mod pss;
pub(crate) mod signatures;
mod truststore;
mod usage;

pub(crate) use distrust::Distrust;
pub(crate) use host::check_host;
pub(crate) use truststore::Truststore;
pub(crate) use usage::{Purpose, check_usage};
