//! Tests against an identity provider in the same process.

mod provider;
mod requests;
mod retrieval;
mod validation;
