//! Estimates of the memory that texts take when they are parsed.

use crate::Format;

/// Whether a parse may take this many bytes in all. It is asked before they are allocated.
pub type MayHold<'a> = &'a dyn Fn(usize) -> bool;

/// The tree of a JSON text. With many small objects, it takes 100 times the text.
pub fn json_tree_bytes(value: &[u8]) -> usize {
    let (mut memory, mut in_string, mut is_escaped) = (value.len(), false, false);
    for byte in value {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => in_string = !in_string,
            b'{' if !in_string => memory += 640,
            b'[' | b',' if !in_string => memory += 128,
            _ => {}
        }
    }
    memory
}

/// The peak while one text is parsed and printed again, without compiled patterns.
pub(crate) fn parsed_bytes(format: Format, text: &str) -> usize {
    let signs = |wanted: &[u8]| text.bytes().filter(|byte| wanted.contains(byte)).count();
    3 * text.len()
        + match format {
            Format::Avro => json_tree_bytes(text.as_bytes()),
            Format::Json => json_tree_bytes(text.as_bytes()) * 3 / 2,
            // A descriptor in base64 has a field in about 25 bytes.
            Format::Protobuf if signs(b";{") == 0 => 200 * text.len(),
            Format::Protobuf => 1500 * signs(b";{=,"),
        }
}
