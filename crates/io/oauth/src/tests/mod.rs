//! Tests against an identity provider in the same process.

mod provider;
mod retrieval;
mod validation;
