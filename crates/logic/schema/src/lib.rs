//! Schemas in Avro, Protobuf and JSON Schema, for the registry, the broker's check of records, the commands and the
//! console.
//!
//! [`parse`] turns a text into a [`Schema`]. Each format has a folder. [`framing`] finds the schema's id in a record.
//!
//! SCH-4: no schema or record makes the process read a file, open a connection or overflow its stack. The work of each
//! call is limited ([`limits`]).

mod avro;
mod example;
mod findings;
mod format;
pub mod framing;
mod json_schema;
mod json_tree;
pub mod limits;
pub mod memory;
mod protobuf;
mod schema;

pub use findings::{Finding, InvalidSchema, Misfit, Verdict};
pub use format::{Format, Import, Origin, parse, parse_within};
pub use schema::{MapEntries, Numbered, Schema};
