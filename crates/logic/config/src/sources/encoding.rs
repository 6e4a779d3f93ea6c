//! Decodes text files that users wrote: configuration, JSON, CSV.
//!
//! Editors and shells save text as UTF-8, with or without a byte-order mark, or as UTF-16 with one. All three are
//! accepted. In a `.properties` file, a line that isn't UTF-8 is read as Latin-1, as Java does
//! (`Properties.load(InputStream)`). Kafka records are binary and never decoded here.

use thiserror::Error;

const UTF8_MARK: &[u8] = &[0xef, 0xbb, 0xbf];
const UTF16_LITTLE_MARK: &[u8] = &[0xff, 0xfe];
const UTF16_BIG_MARK: &[u8] = &[0xfe, 0xff];

/// Why a file can't be decoded, and how to correct it.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EncodingError {
    /// The file has a byte that isn't UTF-8, probably from an older code page.
    #[error("line {line} has the byte 0x{byte:02x}, which isn't UTF-8: save the file as UTF-8")]
    NotUtf8 {
        /// The line, counted from 1.
        line: usize,
        /// The first byte that isn't UTF-8.
        byte: u8,
    },
    /// UTF-16 without a byte-order mark, so the byte order is unknown.
    #[error("the file looks like UTF-16 without a byte-order mark: save it as UTF-8")]
    Utf16WithoutMark,
    /// The file begins with a UTF-16 byte-order mark, but the rest isn't valid UTF-16.
    #[error("the file begins with the byte-order mark of UTF-16, and the rest isn't UTF-16: save it as UTF-8")]
    BrokenUtf16,
}

/// Decodes JSON, CSV and similar files: UTF-8, or UTF-16 with a byte-order mark.
///
/// # Errors
/// The bytes have any other encoding. Guessing the encoding could silently change names in the file.
pub fn decode_text(bytes: &[u8]) -> Result<String, EncodingError> {
    match marked(bytes)? {
        Marked::Decoded(text) => Ok(text),
        Marked::Bytes(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => Ok(text.to_owned()),
            Err(error) => {
                let (before, rest) = bytes.split_at(error.valid_up_to());
                Err(EncodingError::NotUtf8 {
                    line: 1 + before.iter().filter(|&&byte| byte == b'\n').count(),
                    byte: rest.first().copied().unwrap_or_default(),
                })
            }
        },
    }
}

/// Decodes `.properties` like [`decode_text`], but reads lines that aren't UTF-8 as Latin-1, like Java.
///
/// # Errors
/// Broken UTF-16, or UTF-16 without a byte-order mark.
pub fn decode_properties(bytes: &[u8]) -> Result<String, EncodingError> {
    match marked(bytes)? {
        Marked::Decoded(text) => Ok(text),
        // Each line is decoded separately, so that one comment in Latin-1 doesn't change the UTF-8 in other lines.
        Marked::Bytes(bytes) => Ok(bytes
            .split_inclusive(|&byte| byte == b'\n')
            .map(utf8_or_latin1)
            .collect()),
    }
}

/// Strips a leading UTF-8 byte-order mark, if there is one.
#[must_use]
pub fn without_utf8_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(UTF8_MARK).unwrap_or(bytes)
}

/// Whether `line` is the first line of UTF-16 text. `line` holds the bytes before the first 0x0a, and `next` is the
/// byte after that 0x0a.
///
/// A line feed has two bytes in UTF-16, so a zero byte must be next to the 0x0a. A byte-order mark alone isn't enough,
/// because a binary Kafka record may begin with the same bytes. Without a byte-order mark, the line must be text with
/// at least one Latin-1 character.
#[must_use]
pub fn is_first_line_of_utf16(line: &[u8], next: Option<u8>) -> bool {
    if line.len().is_multiple_of(2) {
        let is_text = line.starts_with(UTF16_LITTLE_MARK) || is_latin_utf16(line, u16::from_le_bytes);
        return is_text && next == Some(0);
    }
    // In big-endian UTF-16, the line ends with the zero byte of the line feed.
    let Some((0, text)) = line.split_last() else {
        return false;
    };
    text.starts_with(UTF16_BIG_MARK) || is_latin_utf16(text, u16::from_be_bytes)
}

/// Whether the bytes are valid UTF-16 with at least one Latin-1 character, and without control characters other than
/// tab and carriage return.
fn is_latin_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> bool {
    let (pairs, _) = bytes.as_chunks::<2>();
    let mut letters = char::decode_utf16(pairs.iter().copied().map(unit));
    let mut is_latin = false;
    letters.all(|letter| {
        is_latin |= matches!(letter, Ok('\t' | ' '..='\u{ff}'));
        matches!(letter, Ok(letter) if !letter.is_control() || matches!(letter, '\t' | '\r'))
    }) && is_latin
}

enum Marked<'a> {
    Decoded(String),
    Bytes(&'a [u8]),
}

fn marked(bytes: &[u8]) -> Result<Marked<'_>, EncodingError> {
    if let Some(rest) = bytes.strip_prefix(UTF16_LITTLE_MARK) {
        return utf16(rest, u16::from_le_bytes);
    }
    if let Some(rest) = bytes.strip_prefix(UTF16_BIG_MARK) {
        return utf16(rest, u16::from_be_bytes);
    }
    if let [first, second, ..] = bytes
        && (*first == 0) != (*second == 0)
    {
        return Err(EncodingError::Utf16WithoutMark);
    }
    Ok(Marked::Bytes(without_utf8_mark(bytes)))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Marked<'static>, EncodingError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    match text {
        // NUL characters mean that the file is UTF-32, whose byte-order mark can begin like that of UTF-16.
        Ok(text) if rest.is_empty() && !text.contains('\0') => Ok(Marked::Decoded(text)),
        Ok(_) | Err(_) => Err(EncodingError::BrokenUtf16),
    }
}

fn utf8_or_latin1(line: &[u8]) -> String {
    match std::str::from_utf8(line) {
        Ok(text) => text.to_owned(),
        Err(_) => line.iter().copied().map(char::from).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# Größe 大\r\na=1\r\n";

    fn utf16_of(text: &str, mark: &[u8], bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        [mark.to_vec(), text.encode_utf16().flat_map(bytes).collect()].concat()
    }

    #[test]
    fn every_marked_form_gives_the_same_text() {
        let forms = [
            TEXT.as_bytes().to_vec(),
            [UTF8_MARK, TEXT.as_bytes()].concat(),
            utf16_of(TEXT, UTF16_LITTLE_MARK, u16::to_le_bytes),
            utf16_of(TEXT, UTF16_BIG_MARK, u16::to_be_bytes),
        ];
        for form in forms {
            assert_eq!(decode_text(&form).as_deref(), Ok(TEXT));
            assert_eq!(decode_properties(&form).as_deref(), Ok(TEXT));
        }
    }

    #[test]
    fn latin1_is_for_properties_only_and_line_by_line() {
        let mixed = b"# f\xfcr\nrack=z\xc3\xbcrich\n";
        assert_eq!(decode_properties(mixed).as_deref(), Ok("# für\nrack=zürich\n"));
        let error = decode_text(b"{\n\"f\xfcr\"").unwrap_err();
        assert_eq!(error, EncodingError::NotUtf8 { line: 2, byte: 0xfc });
        assert!(error.to_string().contains("line 2 has the byte 0xfc"), "{error}");
    }

    #[test]
    fn utf16_that_cannot_be_read_is_named() {
        for bytes in [&b"a\0=\0"[..], b"\0a\0="] {
            assert_eq!(decode_properties(bytes), Err(EncodingError::Utf16WithoutMark));
        }
        for bytes in [&b"\xff\xfea"[..], b"\xff\xfe\0\0a\0\0\0", b"\xfe\xff\xd8\x00"] {
            assert_eq!(decode_text(bytes), Err(EncodingError::BrokenUtf16));
        }
        assert_eq!(decode_text(b"").as_deref(), Ok(""));
    }

    #[test]
    fn a_record_that_begins_like_utf16_is_not_taken_for_it() {
        assert!(is_first_line_of_utf16(b"\xff\xfea\0", Some(0)));
        assert!(is_first_line_of_utf16(b"\xfe\xff\0a\0", Some(0)));
        assert!(!is_first_line_of_utf16(b"\xff\xfe\x00\x01", Some(b'x')));
        assert!(!is_first_line_of_utf16(b"\xff\xfe\x00\x01", None));
        assert!(!is_first_line_of_utf16(b"ab", Some(0)));
        assert!(is_first_line_of_utf16(b"a\0\x27\x59\r\0", Some(0)));
        assert!(is_first_line_of_utf16(b"\0a\x59\x27\0\r\0", Some(0)));
        // Binary 32-bit numbers aren't mistaken for UTF-16.
        assert!(!is_first_line_of_utf16(b"a\0\0\0", Some(0)));
        assert!(!is_first_line_of_utf16(b"\0\0\0a\0", Some(0)));
    }
}
