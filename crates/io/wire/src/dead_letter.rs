//! The headers of a dead letter (KIP-1191). Their values are UTF-8 text, and numbers are decimal.

/// The topic of the record that couldn't be delivered.
pub const TOPIC: &str = "__dlq.errors.topic";
/// The record's partition.
pub const PARTITION: &str = "__dlq.errors.partition";
/// The record's offset.
pub const OFFSET: &str = "__dlq.errors.offset";
/// The share group that gave the record up.
pub const GROUP: &str = "__dlq.errors.group";
/// How often the record was delivered.
pub const DELIVERY_COUNT: &str = "__dlq.errors.delivery.count";
/// Why the record was given up.
pub const MESSAGE: &str = "__dlq.errors.message";
/// Klamm's own header. It says why the letter lacks parts of the record that it should have.
pub const OMITTED: &str = "__dlq.errors.omitted";

/// Whether the broker writes a header with this key. All other headers of a letter are those of the record.
#[must_use]
pub fn is_letter_header(key: &str) -> bool {
    [TOPIC, PARTITION, OFFSET, GROUP, DELIVERY_COUNT, MESSAGE, OMITTED].contains(&key)
}
