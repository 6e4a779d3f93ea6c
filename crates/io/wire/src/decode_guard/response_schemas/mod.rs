//! The schemas of the responses that the codec decodes, in the codec's versions.
//!
//! Only a response with an array has a schema, because the codec allocates by no other declared size. Only structures
//! are marked as nullable: the codec checks the other nulls.

mod by_key;
mod groups;
mod node;
mod records;
mod security;
mod share;
mod streams;
mod topics;

pub(super) use by_key::of;
