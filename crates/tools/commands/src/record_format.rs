//! Output formats of consumed records: `%` fields as in kcat, or one JSON object per line.

use std::sync::Arc;

use admin::key_places::Record;
use admin::record_json::RecordJson;
use rdkafka::message::{Header, OwnedHeaders, OwnedMessage, Timestamp};
use serde_json::Value;
use terminal::clients::RawHeaders;

/// The key or the value of a record.
#[derive(Debug, Default)]
pub(super) struct Part<'a> {
    pub(super) bytes: Option<&'a [u8]>,
    /// What is printed instead of the bytes, without control characters. It is JSON unless decoding has failed.
    pub(super) text: Option<String>,
    /// Why the bytes aren't decoded, although they name a schema.
    pub(super) failure: Option<Arc<str>>,
}

impl Part<'_> {
    /// What the filters look at: the decoded JSON, or else the bytes.
    pub(super) fn filtered(&self) -> Option<&[u8]> {
        self.text
            .as_ref()
            .filter(|_| self.failure.is_none())
            .map(String::as_bytes)
            .or(self.bytes)
    }

    fn printed(&self) -> &[u8] {
        self.text
            .as_ref()
            .map(String::as_bytes)
            .or(self.bytes)
            .unwrap_or_default()
    }
}

/// The key and the value of a record.
#[derive(Debug)]
pub(super) struct Parts<'a> {
    pub(super) key: Part<'a>,
    pub(super) value: Part<'a>,
}

impl<'a> Parts<'a> {
    /// The parts as they are stored.
    pub(super) fn of(record: &'a impl RawHeaders) -> Self {
        let [key, value] = [record.key(), record.payload()].map(|bytes| Part {
            bytes,
            ..Part::default()
        });
        Self { key, value }
    }
}

/// A parsed `--format`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RecordFormat {
    elements: Vec<FormatElement>,
}

/// Literal text, or a `%` field of the record.
#[derive(Debug, Clone, PartialEq, Eq)]
enum FormatElement {
    Text(String),
    Key,
    Value,
    Topic,
    Partition,
    Offset,
    Timestamp,
    Headers,
}

impl RecordFormat {
    /// Reads `%k %v %t %p %o %T %h` (`%s` is `%v`, `%%` a percent sign) and the escapes `\n \t \r \\`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut elements = Vec::new();
        let mut plain = String::new();
        let mut letters = text.chars();
        while let Some(letter) = letters.next() {
            let element = match letter {
                '%' => match letters.next() {
                    Some('%') => {
                        plain.push('%');
                        continue;
                    }
                    Some('k') => FormatElement::Key,
                    Some('v' | 's') => FormatElement::Value,
                    Some('t') => FormatElement::Topic,
                    Some('p') => FormatElement::Partition,
                    Some('o') => FormatElement::Offset,
                    Some('T') => FormatElement::Timestamp,
                    Some('h') => FormatElement::Headers,
                    Some(other) => return Err(format!("unknown field %{other}: {WORDS}")),
                    None => return Err(format!("the format ends with a single %: {WORDS}")),
                },
                '\\' => {
                    match letters.next() {
                        Some('n') => plain.push('\n'),
                        Some('t') => plain.push('\t'),
                        Some('r') => plain.push('\r'),
                        Some(other) => plain.push(other),
                        None => plain.push('\\'),
                    }
                    continue;
                }
                other => {
                    plain.push(other);
                    continue;
                }
            };
            if !plain.is_empty() {
                elements.push(FormatElement::Text(std::mem::take(&mut plain)));
            }
            elements.push(element);
        }
        // `write` ends each record with a line feed. Formats for kcat and rpk have it at their end.
        if plain.ends_with('\n') {
            plain.pop();
        }
        if !plain.is_empty() {
            elements.push(FormatElement::Text(plain));
        }
        Ok(Self { elements })
    }

    /// The default format, which prints a record's value. With `with_key`, it prints the key, a tab and the value.
    pub(super) fn plain(with_key: bool) -> Self {
        let elements = if with_key {
            vec![
                FormatElement::Key,
                FormatElement::Text("\t".to_owned()),
                FormatElement::Value,
            ]
        } else {
            vec![FormatElement::Value]
        };
        Self { elements }
    }

    /// Appends the record and a line feed. Keys and values without a schema are written byte for byte.
    pub(super) fn write<M: RawHeaders>(&self, record: &M, parts: &Parts<'_>, out: &mut Vec<u8>) {
        for element in &self.elements {
            match element {
                FormatElement::Text(text) => out.extend_from_slice(text.as_bytes()),
                FormatElement::Key => out.extend_from_slice(parts.key.printed()),
                FormatElement::Value => out.extend_from_slice(parts.value.printed()),
                FormatElement::Topic => out.extend_from_slice(record.topic().as_bytes()),
                FormatElement::Partition => out.extend_from_slice(record.partition().to_string().as_bytes()),
                FormatElement::Offset => out.extend_from_slice(record.offset().to_string().as_bytes()),
                FormatElement::Timestamp => {
                    let timestamp = record.timestamp().to_millis().unwrap_or(-1);
                    out.extend_from_slice(timestamp.to_string().as_bytes());
                }
                FormatElement::Headers => write_headers(record, out),
            }
        }
        out.push(b'\n');
    }
}

const WORDS: &str =
    "use %k key, %v value, %t topic, %p partition, %o offset, %T timestamp, %h headers, %% a percent sign";

fn write_headers<M: RawHeaders>(record: &M, out: &mut Vec<u8>) {
    let headers = record.raw_headers();
    for (at, (name, value)) in headers.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        out.extend_from_slice(name);
        out.push(b'=');
        out.extend_from_slice(value.unwrap_or_default());
    }
}

/// The record in the form that the output formats take.
pub(super) fn message_of(topic: &str, partition: i32, record: &Record) -> OwnedMessage {
    let headers = record.headers.iter().fold(OwnedHeaders::new(), |headers, header| {
        headers.insert(Header {
            key: &String::from_utf8_lossy(&header.key),
            value: header.value.as_deref(),
        })
    });
    OwnedMessage::new(
        record.value.as_deref().map(<[u8]>::to_vec),
        record.key.as_deref().map(<[u8]>::to_vec),
        topic.to_owned(),
        Timestamp::CreateTime(record.timestamp.0),
        partition,
        record.offset.0,
        Some(headers),
    )
}

/// The record as one JSON object.
pub(super) fn json_of<M: RawHeaders>(record: &M) -> Value {
    let fields = RecordJson {
        topic: record.topic(),
        partition: record.partition(),
        offset: record.offset(),
        timestamp: record.timestamp().to_millis(),
        key: record.key(),
        value: record.payload(),
    };
    fields.with_headers(record.raw_headers())
}

/// Appends an object of [`json_of`] with the decoded parts, and a line feed. Their JSON isn't parsed again, which would
/// sort the fields and round long numbers.
pub(super) fn write_json(object: &Value, parts: &Parts<'_>, out: &mut Vec<u8>) -> serde_json::Result<()> {
    serde_json::to_writer(&mut *out, object)?;
    out.pop();
    for (name, part) in [("key", &parts.key), ("value", &parts.value)] {
        if let Some(reason) = part.failure.as_deref() {
            out.extend(format!(r#","{name}Error":{}"#, Value::from(reason)).bytes());
        } else if let Some(json) = &part.text {
            out.extend(format!(r#","{name}Decoded":{json}"#).bytes());
        }
    }
    out.extend_from_slice(b"}\n");
    Ok(())
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_format_consists_of_fields_escapes_and_text() {
        let format = RecordFormat::parse(r"%k\t%s 100%% %p").unwrap();
        let text = |text: &str| FormatElement::Text(text.to_owned());
        assert_eq!(
            format.elements,
            [
                FormatElement::Key,
                text("\t"),
                FormatElement::Value,
                text(" 100% "),
                FormatElement::Partition
            ]
        );
        assert!(RecordFormat::parse("%x").unwrap_err().contains("%k key"));
        assert!(RecordFormat::parse("50%").is_err());
    }

    #[test]
    fn a_newline_at_the_end_of_a_format_is_not_doubled() {
        for format in [r"%k %v\n", "%k %v\n"] {
            assert_eq!(RecordFormat::parse(format), RecordFormat::parse("%k %v"));
        }
        assert_ne!(RecordFormat::parse(r"%v\n\n"), RecordFormat::parse("%v"));
    }
}
