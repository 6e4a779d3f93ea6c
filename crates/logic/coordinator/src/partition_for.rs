//! Maps a group id or transactional id to a partition of the coordinator's topic. Clients and tools compute the same
//! mapping.

use types::PartitionIndex;

/// Computes Java's `String.hashCode`, which hashes UTF-16 code units with wrapping arithmetic.
fn java_string_hash(text: &str) -> i32 {
    text.encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)))
}

/// The partition of a group id, or of another coordinator's key (Kafka: `Utils.abs(key.hashCode()) % partitions`).
/// Returns partition 0 if `partitions` is 0.
///
/// Like Kafka's `Utils.abs`, this function maps the hash `i32::MIN` to 0.
#[must_use]
pub fn partition_for(key: &str, partitions: i32) -> PartitionIndex {
    let hash = java_string_hash(key);
    let positive = if hash == i32::MIN { 0 } else { hash.abs() };
    PartitionIndex(positive.checked_rem(partitions).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_javas() {
        assert_eq!(java_string_hash(""), 0);
        assert_eq!(java_string_hash("hello"), 99_162_322);
        // A code point above U+FFFF is hashed as two UTF-16 code units.
        assert_eq!(java_string_hash("\u{1f600}"), 1_772_899);
        assert_eq!(java_string_hash("polygenelubricants"), i32::MIN);
    }

    #[test]
    fn a_key_has_kafkas_partition() {
        assert_eq!(partition_for("hello", 50), PartitionIndex(22));
        assert_eq!(partition_for("polygenelubricants", 50), PartitionIndex(0));
        assert_eq!(partition_for("any", 0), PartitionIndex(0));
    }
}
