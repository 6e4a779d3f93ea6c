//! Checks produced records against the schema registry (SCH-5). The rules are in the crate `schema-check`.
//!
//! Only Produce comes here. Followers, mirrors, restores and dead letters append without this check.

mod gate;
mod known;
mod misfits;
mod parsed;
#[cfg(test)]
mod tests;

pub(super) use gate::SchemaGate;
pub(crate) use known::KnownSchemas;
pub use misfits::MisfitCount;
pub(crate) use misfits::Misfits;
