//! The limits that all formats share.

/// The text of a new schema. A record of `_schemas` must hold it, and Kafka's default for a batch is 1 MiB.
pub const SCHEMA_BYTES_MAX: usize = 1 << 20;
/// The schemas that one schema refers to, directly or through others.
pub const IMPORTS_MAX: usize = 1000;
/// The texts of those schemas together.
pub const IMPORT_BYTES_MAX: usize = 8 << 20;
/// The nesting of values in a record. Protobuf's own libraries have the same limit.
pub const DEPTH_MAX: usize = 100;
/// The JSON of one decoded record.
pub const DECODED_BYTES_MAX: usize = 64 << 20;
