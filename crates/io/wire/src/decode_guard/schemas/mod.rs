//! The schemas of requests, with one file for each family of APIs.
//!
//! They only cover the versions in `crate::served_apis`.

mod by_key;
mod configs;
mod groups;
mod node;
mod records;
mod security;
mod share;
pub(super) mod streams;
mod topics;
mod transactions;

pub(super) use by_key::of;
