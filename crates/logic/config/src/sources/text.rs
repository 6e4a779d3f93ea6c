//! Decodes text files that users wrote: UTF-8, or UTF-16 with a byte-order mark. Kafka records are never decoded here.

use std::borrow::Cow;
use std::char::REPLACEMENT_CHARACTER;

use encoding_rs::UTF_8;
use thiserror::Error;

use crate::error::shown_key;
use crate::sources::properties::Properties;

/// The place in a file that can't be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{place} isn't UTF-8: save the file as UTF-8")]
pub struct EncodingError {
    place: String,
}

/// Decodes a file, with U+FFFD for each undecodable byte.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// Decodes JSON, CSV, a secret, or another file in which every character counts.
///
/// # Errors
/// An undecodable byte. The error names its line.
pub fn decode_text(bytes: &[u8]) -> Result<String, EncodingError> {
    decode(bytes, |text| {
        let at = text.lines().position(|line| line.contains(REPLACEMENT_CHARACTER))?;
        Some(format!("line {}", at + 1))
    })
}

/// Decodes a properties file, whose comments may have any encoding.
///
/// # Errors
/// An undecodable byte in a key or a value. The error names the key.
pub fn decode_properties(bytes: &[u8]) -> Result<String, EncodingError> {
    decode(bytes, |text| {
        let mut entries = Properties::parse_lines(text).into_iter();
        let (line, key, _) =
            entries.find(|(_, key, value)| [key, value].iter().any(|it| it.contains(REPLACEMENT_CHARACTER)))?;
        Some(format!("{} in line {line}", shown_key(&key)))
    })
}

fn decode(bytes: &[u8], harmed_place: fn(&str) -> Option<String>) -> Result<String, EncodingError> {
    let (text, _, has_errors) = UTF_8.decode(bytes);
    // These bytes are valid UTF-8, and would end in a message about an unknown key or a missing one.
    let place = if text.chars().take(2).any(|letter| letter == '\0') {
        Some("UTF-16 without a byte-order mark".to_owned())
    } else {
        has_errors.then(|| harmed_place(&text)).flatten()
    };
    place.map_or_else(|| Ok(text.into_owned()), |place| Err(EncodingError { place }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_marked_form_gives_the_same_text() {
        let text = "# Größe 大\r\na=1\u{fffd}\r\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(marked.encode_utf16().flat_map(bytes));
        for form in [
            text.into(),
            marked.clone().into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(&form).as_deref(), Ok(text));
            assert_eq!(decode_properties(&form).as_deref(), Ok(text));
        }
    }

    #[test]
    fn an_undecodable_byte_is_harmless_only_in_a_comment() {
        let commented = b"# f\xfcr\nrack=z\xc3\xbcrich\n";
        assert_eq!(
            Properties::parse(&decode_properties(commented).unwrap()).get("rack"),
            Some("zürich")
        );
        assert_eq!(decode_text(commented).unwrap_err().place, "line 1");
        let error = decode_properties(b"# f\xfcr\nssl.key.password=a\\\n  h\xfcsh").unwrap_err();
        assert_eq!(
            error.to_string(),
            "ssl.key.password in line 2 isn't UTF-8: save the file as UTF-8"
        );
        for bytes in [
            &b"f\xfcr=1"[..],
            b"a\0=\0",
            b"\0a\0=",
            b"\xff\xfea",
            b"\xff\xfe\0\0a\0\0\0",
        ] {
            decode_properties(bytes).unwrap_err();
        }
    }
}
