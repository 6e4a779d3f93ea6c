//! The client of any schema registry with Confluent's REST API.
//!
//! * `settings`: the properties. `route`: the addresses, and the login that goes to them.
//! * `registry`: one request. `subjects`: the requests of the API.
//! * `decoder`: records as JSON, with a cache of schemas. `encoder`: the reverse.
//! * `listing`: a schema in lines, and the difference of two.
//! * `misfits`: the records that Klamm's brokers have found not to fit.

mod decoder;
mod encoder;
mod listing;
mod misfits;
mod registry;
mod route;
mod settings;
mod subjects;
#[cfg(test)]
mod tests;

pub use decoder::{Decoded, Decoder, Framed};
pub use encoder::Encoder;
pub use listing::{Change, difference, lines_of};
pub use misfits::{RecentMisfit, recent_misfits};
pub use registry::{Registry, RegistryError};
pub use route::NoRegistry;
pub use settings::{URL, is_registry_key};
pub(crate) use settings::{name_registry, registry_properties};
pub use subjects::{Checked, Definition, LEVELS, Level, Reference, Registered, Summary, Version, subject_and_version};
