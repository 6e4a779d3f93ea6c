//! Tests against an identity provider in the same process.

mod openid;
mod provider;
mod requests;
mod retrieval;
mod validation;
