//! Guesses what the bytes of a key, value or header are. Kafka doesn't record a format.

use super::json::looks_like_json;

/// The number of leading bytes from which the format is guessed.
const SAMPLE_BYTES: usize = 256;

/// How bytes are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Json,
    Text,
    Binary,
}

/// The schema id if there is one, the format, and the bytes after the id.
pub(super) fn guess(bytes: &[u8]) -> (Option<u32>, Format, &[u8]) {
    let (schema_id, content) = without_schema_id(bytes);
    let sample = &content[..content.len().min(SAMPLE_BYTES)];
    let format = if looks_like_json(sample) {
        Format::Json
    } else if schema_id.is_some() || is_binary(sample) {
        Format::Binary
    } else {
        Format::Text
    };
    (schema_id, format, content)
}

/// Splits off the framing of Confluent's serializers: a zero, and a schema id of four bytes. Eight bytes are more
/// likely one number, and no registry has 16 million schemas.
pub(super) fn without_schema_id(bytes: &[u8]) -> (Option<u32>, &[u8]) {
    if let [0, 0, high, middle, low, content @ ..] = bytes
        && let id @ 1.. = u32::from_be_bytes([0, *high, *middle, *low])
        && bytes.len() != size_of::<i64>()
    {
        return (Some(id), content);
    }
    (None, bytes)
}

/// Whether more than a third of the bytes are control characters or no UTF-8. Of random bytes, more than half are.
fn is_binary(sample: &[u8]) -> bool {
    let is_odd = |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    let odd = |chunk: std::str::Utf8Chunk<'_>| chunk.invalid().len() + chunk.valid().bytes().filter(is_odd).count();
    sample.utf8_chunks().map(odd).sum::<usize>() * 3 > sample.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_and_the_schema_id_are_guessed() {
        let guessed = |bytes: &[u8]| (guess(bytes).0, guess(bytes).1);
        assert_eq!(guessed(b"{\"a\":1}"), (None, Format::Json));
        assert_eq!(guessed(b"broken \xff\xfe text\n"), (None, Format::Text));
        assert_eq!(guessed(b""), (None, Format::Text));
        assert_eq!(guessed(b"\x89\x01\xf3\x90a"), (None, Format::Binary));
        assert_eq!(guessed(b"\0\0\0\x01\x02\x0ahello"), (Some(258), Format::Binary));
        assert_eq!(guessed(b"\0\0\0\0\x07{\"a\":1}"), (Some(7), Format::Json));
        assert_eq!(guessed(&1_700_000_000_000_i64.to_be_bytes()), (None, Format::Binary));
    }
}
