//! The text of a file that holds one offset: a line with the version, and a line with the offset and its CRC.

use types::{Offset, crc32c};

pub(crate) fn encode(offset: Offset) -> String {
    format!("0\n{offset} {:08x}\n", crc32c(&offset.0.to_be_bytes()))
}

/// `None` if the text is damaged.
pub(crate) fn decode(text: &str) -> Option<Offset> {
    let offset = Offset(text.split_whitespace().nth(1)?.parse().ok()?);
    (encode(offset) == text).then_some(offset)
}
