//! The rules of the schema registry.
//!
//! `store` has the records of `_schemas`, and the [`State`] that they replay into. `api` has Confluent's REST API:
//! [`decide`] turns a request into records and an answer. Only [`State::replay`] changes the state.

mod api;
mod limits;
mod store;

pub use api::answer::Decision;
pub use api::change::SchemaChange;
pub use api::clients::Client;
pub use api::permissions::Permission;
pub use api::request::{Context, ReadOnly, Request};
pub use api::routes::decide;
pub use api::unserved::Unserved;
pub use limits::{ANSWER_BYTES_MAX, BATCH_BYTES_MAX, BODY_BYTES_MAX};
pub use store::gaps::Loss;
pub use store::imports::Found;
pub use store::record::{Record, Unreadable, is_noop};
pub use store::state::State;

/// The topic that holds the registry's records.
pub const TOPIC: &str = "_schemas";
/// The group in which other registries elect their writer.
pub const OTHER_REGISTRY_GROUP: &str = "schema-registry";
/// The media type of the API.
pub const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";
