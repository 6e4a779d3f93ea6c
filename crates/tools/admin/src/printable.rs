//! Escapes control characters in text that clients have chosen, such as group ids and user names.
//!
//! `output` passes all text through [`printable_lines`], so no escape sequence reaches a terminal. It can't know
//! whether a line feed or a tab belongs to a name. So tables pass each cell through [`printable`], and a message passes
//! each name that the cluster has returned.
//!
//! The escapes are those of JSON, so JSON text keeps its value. A backslash isn't escaped, so ordinary names are
//! printed as by Kafka's tools.

use std::borrow::Cow;

use types::shell::is_control;

/// The text as part of one line, with all control characters escaped.
pub fn printable(text: &str) -> Cow<'_, str> {
    escaped(text, is_control)
}

/// The text with its line feeds and tabs, and with all other control characters escaped.
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    escaped(text, is_hidden)
}

/// Whether [`printable_lines`] escapes this character.
pub fn is_hidden(letter: char) -> bool {
    is_control(letter) && !matches!(letter, '\n' | '\t')
}

/// Whether the start of a key or value shows that it isn't text. A filter can't find the numbers or field names in it.
/// This is quick enough for each record of a search.
#[inline]
pub fn starts_binary(bytes: &[u8]) -> bool {
    const SAMPLE_BYTES: usize = 16;
    let sample = bytes.get(..SAMPLE_BYTES).unwrap_or(bytes);
    if matches!(sample, [b'{', b'"', ..]) || sample.iter().all(|byte| matches!(byte, b' '..=b'~')) {
        return false;
    }
    // Protobuf starts with a line feed if its first field is a string. Coloured log lines have escapes.
    let is_protobuf = matches!(sample, [b'\n', _, ..]) && !matches!(bytes.trim_ascii_start(), [b'{' | b'[' | b'<', ..]);
    let is_odd = |byte: &u8| byte.is_ascii_control() && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x1b);
    is_protobuf || sample.iter().any(is_odd) || str::from_utf8(sample).is_err_and(|error| error.error_len().is_some())
}

fn escaped(text: &str, is_escaped: fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::new();
    for letter in text.chars() {
        match letter {
            _ if !is_escaped(letter) => shown.push(letter),
            '\n' => shown.push_str("\\n"),
            '\r' => shown.push_str("\\r"),
            '\t' => shown.push_str("\\t"),
            _ => shown.push_str(&format!("\\u{:04x}", u32::from(letter))),
        }
    }
    Cow::Owned(shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ODD: &str = "\u{1b}[31m\u{7}\0\u{7f}\u{9b}\u{202e}\r\n\t";

    #[test]
    fn control_characters_are_escaped_and_ordinary_names_stay() {
        let start = r"\u001b[31m\u0007\u0000\u007f\u009b\u202e\r";
        assert_eq!(printable(ODD), format!(r"{start}\n\t"));
        assert_eq!(printable_lines(ODD), format!("{start}\n\t"));
        for name in ["orders", r"CN=a\, b", "Jürgen's 注文 👩\u{200d}💻", ""] {
            assert_eq!(printable(name), name);
        }
    }

    #[test]
    fn json_keeps_its_value() {
        let names = [ODD, "\\\u{9b}"];
        let text = serde_json::to_string_pretty(&names).unwrap();
        let read: Vec<String> = serde_json::from_str(&printable_lines(&text)).unwrap();
        assert_eq!(read, names);
    }
}
