//! The registry's limits. Those of a single schema are in [`schema::limits`].

/// The body of a request. Indentation and JSON's escapes make it longer than the stored schema.
pub const BODY_BYTES_MAX: usize = 4 << 20;
/// The records of one decision. They are one batch, which must fit Kafka's default of `max.message.bytes`.
pub const BATCH_BYTES_MAX: usize = 1_000_000;
/// A list in an answer. A client gets a longer one in pages.
pub const ANSWER_BYTES_MAX: usize = 32 << 20;
/// The leader's estimated memory for all schemas and settings.
pub(crate) const STORED_BYTES_MAX: usize = 512 << 20;
/// The same for one request. It is far above a text's limit, so only metadata and rules can reach it.
pub(crate) const ADDED_BYTES_MAX: usize = 8 << 20;
/// The name of a subject. It has room for a topic's name and a record's full name.
pub(crate) const SUBJECT_BYTES_MAX: usize = 1024;
/// The versions that a request compares in search of another spelling of its schema, newest first.
pub(crate) const SEARCHED_VERSIONS_MAX: usize = 1000;
/// The reasons in an answer about compatibility, and also its warnings.
pub(crate) const FINDINGS_MAX: usize = 50;
/// The texts of the earlier versions whose Protobuf numbers a request compares, newest first.
pub(crate) const NUMBERED_BYTES_MAX: usize = 32 << 20;
