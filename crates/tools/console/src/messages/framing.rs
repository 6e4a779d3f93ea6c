//! Guesses what the bytes of a key, value or header are. Kafka doesn't record a format.

use types::Uuid;

use super::json::looks_like_json;
use super::show_as::Shape;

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
    let format = if plain_shape(bytes).is_some() {
        Format::Binary
    } else if looks_like_json(sample) {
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

/// The number or UUID that binary bytes most likely are.
pub(super) fn plain_value(bytes: &[u8]) -> Option<(Shape, String)> {
    let shape = plain_shape(bytes)?;
    Some((shape, shape.text_of(bytes).ok()?))
}

/// All bytes whose [`plain_value`] is this text.
pub(super) fn stored_forms(text: &str) -> Vec<Vec<u8>> {
    let mut forms = Vec::from_iter(Uuid::try_parse(text).ok().map(|id| id.as_bytes().to_vec()));
    if let Ok(number) = text.parse::<i64>() {
        forms.extend([0, 4, 6].map(|skipped: usize| number.to_be_bytes()[skipped..].to_vec()));
    }
    forms.retain(|form| plain_value(form).is_some_and(|(_, shown)| shown.eq_ignore_ascii_case(text)));
    forms
}

/// Few numbers need their highest byte, whereas text, floats and Protobuf messages use their first one.
pub(super) fn plain_shape(bytes: &[u8]) -> Option<Shape> {
    match (bytes.len(), bytes.first()?) {
        (2 | 4 | 8, 0 | 0xff) => Some(Shape::Number),
        (16, _) if without_schema_id(bytes).0.is_none() => {
            // The version and the variant of RFC 9562. Without them, a few odd bytes may be text in Latin-1.
            let is_standard = matches!((bytes[6] >> 4, bytes[8] >> 6), (1..=8, 2));
            let odd_min = if is_standard { 1 } else { 3 };
            (odd_bytes(bytes) >= odd_min).then_some(Shape::Uuid)
        }
        _ => None,
    }
}

/// Whether more than a third of the bytes are control characters or no UTF-8. Of random bytes, more than half are.
fn is_binary(sample: &[u8]) -> bool {
    odd_bytes(sample) * 3 > sample.len()
}

fn odd_bytes(sample: &[u8]) -> usize {
    let is_odd = |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    let odd = |chunk: std::str::Utf8Chunk<'_>| chunk.invalid().len() + chunk.valid().bytes().filter(is_odd).count();
    sample.utf8_chunks().map(odd).sum()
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

    #[test]
    fn numbers_and_uuids_are_recognised_and_found_by_their_text() {
        let known: [(&[u8], &str); 4] = [
            (b"\0\0\0\0\0\0\0\x2a", "42"),
            (b"\0ABC", "4276803"),
            (b"\xff\xff", "-1"),
            (b"{\"cdefGh\x89jklmnop", "7b226364-6566-4768-896a-6b6c6d6e6f70"),
        ];
        for (bytes, text) in known {
            assert_eq!(plain_value(bytes).unwrap().1, text);
            assert_eq!(guess(bytes).1, Format::Binary);
            assert!(stored_forms(text).contains(&bytes.to_vec()), "{text}");
        }
        for other in [
            &b"order-42"[..],
            b"M\xfcller Hans-Otto",
            b"\x08\x01",
            b"\0\0\0\0\x07\x14abcdefghij",
        ] {
            assert_eq!(plain_value(other), None);
        }
        assert_eq!((stored_forms("65578").len(), stored_forms("042").len()), (2, 0));
    }
}
