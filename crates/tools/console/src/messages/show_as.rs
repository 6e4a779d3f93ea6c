//! "Show as": the user says what the bytes of keys, values or headers are, and they become text.

use admin::internal_records::InternalTopic;
use admin::record_json::hex;
use types::Uuid;

use super::protobuf::fields_json;
use crate::url::Url;

/// The parameter with the shape of keys.
pub(super) const KEY_AS: &str = "key-as";
/// The parameter with the shape of values.
pub(super) const VALUE_AS: &str = "value-as";
/// The parameter with the shape of the headers' values.
pub(super) const HEADERS_AS: &str = "headers-as";
/// The values of these parameters, with their labels.
pub(super) const CHOICES: [(&str, &str); 6] = [
    ("", "Auto"),
    ("text", "Text"),
    ("number", "Number"),
    ("uuid", "UUID"),
    ("hex", "Hex"),
    ("protobuf", "Protobuf"),
];

/// What bytes are taken for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    Text,
    /// A signed big-endian integer, as Kafka's serializers write it.
    Number,
    Uuid,
    Hex,
    /// A message without its schema, so its fields have numbers for names.
    Protobuf,
}

/// The shapes that a URL asks for. `None` leaves a part to its schema, or to the guess.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ShowAs {
    pub(super) key: Option<Shape>,
    pub(super) value: Option<Shape>,
    pub(super) headers: Option<Shape>,
    pub(super) internal: Option<InternalTopic>,
}

impl ShowAs {
    /// Reads the URL of a topic.
    pub(crate) fn of(url: &Url) -> Self {
        let shape = |parameter| url.get(parameter).and_then(Shape::named);
        Self {
            key: shape(KEY_AS),
            value: shape(VALUE_AS),
            headers: shape(HEADERS_AS),
            internal: url.get("name").and_then(InternalTopic::named),
        }
    }

    /// Whether records are shown with other bytes than they are stored with.
    pub(crate) fn converts(self) -> bool {
        self != Self::default()
    }
}

impl Shape {
    fn named(name: &str) -> Option<Self> {
        let all = [Self::Text, Self::Number, Self::Uuid, Self::Hex, Self::Protobuf];
        all.into_iter().find(|shape| shape.name().eq_ignore_ascii_case(name))
    }

    /// The word for it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Number => "number",
            Self::Uuid => "UUID",
            Self::Hex => "hex",
            Self::Protobuf => "Protobuf",
        }
    }

    /// The bytes as text, or why they don't have this shape.
    pub(super) fn text_of(self, bytes: &[u8]) -> Result<String, &'static str> {
        match self {
            Self::Text => Ok(escaped(bytes)),
            Self::Number => number(bytes)
                .map(|it| it.to_string())
                .ok_or("a number has 1, 2, 4 or 8 bytes"),
            Self::Uuid => Uuid::from_slice(bytes)
                .map(|it| it.to_string())
                .map_err(|_| "a UUID has 16 bytes"),
            Self::Hex => Ok(hex(bytes)),
            Self::Protobuf => fields_json(bytes).ok_or("these bytes are no Protobuf message"),
        }
    }
}

fn number(bytes: &[u8]) -> Option<i64> {
    let (first, rest) = bytes.split_first().filter(|_| matches!(bytes.len(), 1 | 2 | 4 | 8))?;
    let high = i64::from(first.cast_signed());
    Some(rest.iter().fold(high, |number, byte| (number << 8) | i64::from(*byte)))
}

/// Writes `\x00` for each byte that would make the text count as binary.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter.is_ascii_control() && !letter.is_ascii_whitespace() {
                text.extend((letter as u8).escape_ascii().map(char::from));
            } else {
                text.push(letter);
            }
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_choice_converts_the_bytes_that_fit_it() {
        let cases: [(&str, &[u8], Option<&str>); 9] = [
            ("number", b"\0\0\0\0\0\0\0\x2a", Some("42")),
            ("number", b"\x80\0\0\0\0\0\0\0", Some("-9223372036854775808")),
            ("number", b"\xff\xfe", Some("-2")),
            ("number", b"abc", None),
            (
                "uuid",
                b"0123456789abcdef",
                Some("30313233-3435-3637-3839-616263646566"),
            ),
            ("uuid", b"short", None),
            ("hex", b"\0a\xff", Some("0061ff")),
            ("text", b"\0\xc3\xa4\n\xff", Some("\\x00ä\n\\xff")),
            ("protobuf", b"\x08\x01", Some(r#"{"1":1}"#)),
        ];
        for (choice, bytes, expected) in cases {
            assert!(CHOICES.iter().any(|(value, _)| *value == choice));
            assert_eq!(Shape::named(choice).unwrap().text_of(bytes).ok().as_deref(), expected);
        }
    }
}
