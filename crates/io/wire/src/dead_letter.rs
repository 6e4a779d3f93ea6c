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
/// Klamm's own header in a letter without a copy. It has the record's [`fingerprint`].
pub const RECORD: &str = "__dlq.errors.record";

/// Tells a record from another that has taken its offset, without revealing its key or value. A topic's id wouldn't do: it stays
/// in a truncation, and changes in an undelete. `bytes` is the size of the key and the value.
#[must_use]
pub fn fingerprint(timestamp_ms: i64, bytes: usize) -> String {
    format!("{}/{bytes}", timestamp_ms.max(-1))
}

/// Whether the broker writes a header with this key. All other headers of a letter are those of the record.
#[must_use]
pub fn is_letter_header(key: &str) -> bool {
    [
        TOPIC,
        PARTITION,
        OFFSET,
        GROUP,
        DELIVERY_COUNT,
        MESSAGE,
        OMITTED,
        RECORD,
    ]
    .contains(&key)
}
