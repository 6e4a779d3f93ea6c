//! A record as the console shows and searches it: a part with a schema or a chosen shape is replaced by its text.

use std::sync::Arc;

use admin::schemas::{Decoder, Framed};
use bytes::Bytes;
use records::Record;
use schema::framing::{KEY_HEADER, SchemaId, VALUE_HEADER};

use super::search::Part;
use super::show_as::{Shape, ShowAs};

/// What is known about a key or value that was to be decoded.
#[derive(Debug, Clone)]
pub(crate) struct Label {
    pub(super) id: Option<SchemaId>,
    /// The shape that the user has chosen.
    pub(super) shape: Option<Shape>,
    /// The size of the stored bytes.
    pub(super) size: usize,
    /// Why the bytes have stayed as they are.
    pub(super) failure: Option<Arc<str>>,
}

/// A record with its decoded parts.
#[derive(Debug)]
pub(crate) struct Readable {
    pub(super) record: Record,
    /// For the key and the value.
    labels: [Option<Label>; 2],
    /// The bytes that the chosen shape has added to the headers.
    pub(super) header_growth: usize,
}

impl Readable {
    /// Decodes the record only by its schemas.
    #[cfg(test)]
    pub(super) fn of(record: Record, decoder: Option<&Arc<Decoder>>) -> Self {
        Self::shown(record, decoder, ShowAs::default())
    }

    /// Decodes the record. This may wait for the registry, so it must run on a scanner's thread.
    pub(super) fn shown(mut record: Record, decoder: Option<&Arc<Decoder>>, show_as: ShowAs) -> Self {
        let headers = &record.headers;
        let internal = show_as.internal.and_then(|topic| Some((topic, record.key.clone()?)));
        let parts = [
            (&mut record.key, show_as.key, KEY_HEADER),
            (&mut record.value, show_as.value, VALUE_HEADER),
        ];
        let labels = parts.map(|(part, shape, name)| {
            let bytes = part.as_mut()?;
            let (id, text) = match (shape, &internal) {
                (Some(shape), _) => (None, shape.text_of(bytes).map(Bytes::from).map_err(Arc::<str>::from)),
                (None, Some((topic, key))) => {
                    let json = if name == KEY_HEADER {
                        topic.key_json(key)
                    } else {
                        topic.value_json(key, bytes)
                    };
                    (
                        None,
                        json.map(Bytes::from)
                            .ok_or_else(|| Arc::from("its type or layout is unknown")),
                    )
                }
                (None, None) => {
                    let decoder = decoder?;
                    let header = headers.iter().filter(|header| header.key == name.as_bytes()).last();
                    let header = header.and_then(|header| header.value);
                    let decoded = decoder.decode_blocking(Framed::of(&bytes[..], header.as_deref())?)?;
                    (Some(decoded.id), decoded.json.map(Bytes::from))
                }
            };
            let mut label = Label {
                id,
                shape,
                size: bytes.len(),
                failure: None,
            };
            match text {
                Ok(text) => *bytes = text,
                Err(reason) => label.failure = Some(reason),
            }
            Some(label)
        });
        let mut header_growth: usize = 0;
        if let Some(shape) = show_as.headers {
            let converted = record.headers.iter().map(|mut header| {
                let stored = header.value.as_ref().map_or(0, Bytes::len);
                header.value = header
                    .value
                    .map(|value| shape.text_of(&value).map_or(value, Bytes::from));
                header_growth += header.value.as_ref().map_or(0, Bytes::len).saturating_sub(stored);
                header
            });
            record.headers = converted.collect();
        }
        Self {
            record,
            labels,
            header_growth,
        }
    }

    /// Whether the part doesn't fit its schema or its chosen shape, and has kept its bytes.
    pub(super) fn is_unread(&self, part: Part) -> bool {
        self.label(part).is_some_and(|label| label.failure.is_some())
    }

    pub(super) fn label(&self, part: Part) -> Option<&Label> {
        self.labels[usize::from(part == Part::Value)].as_ref()
    }
}

#[cfg(test)]
mod tests {
    use records::{Batch, BatchBuilder, NewRecord, RecordHeader};
    use types::TimestampMs;

    use super::*;

    fn shown(query: &str, key: &'static [u8], value: &'static [u8]) -> Readable {
        let mut record = NewRecord::new(TimestampMs(0), key, value);
        let header = |value| RecordHeader {
            key: Bytes::from("h"),
            value,
        };
        record.headers = vec![header(Some(Bytes::from("ab"))), header(None)];
        let batch = Batch::parse(&BatchBuilder::new().with(record).finish().unwrap()).unwrap();
        let show_as = ShowAs::of(&crate::url::Url::parse(&format!("/topic?{query}")));
        Readable::shown(batch.records().unwrap().next().unwrap().unwrap(), None, show_as)
    }

    #[test]
    fn a_part_has_its_chosen_shape_or_counts_as_unread() {
        let readable = shown("key-as=number&value-as=uuid&headers-as=hex", b"AB", b"short");
        assert!(!readable.is_unread(Part::Key) && readable.is_unread(Part::Value));
        assert_eq!(readable.record.key.unwrap(), "16706");
        assert_eq!(readable.record.value.unwrap(), "short");
        let headers = Vec::from_iter(readable.record.headers.iter().map(|header| header.value));
        assert_eq!(headers, [Some(Bytes::from("6162")), None]);
        assert_eq!(readable.header_growth, 2);
    }

    #[test]
    fn a_committed_offset_is_decoded() {
        let (topic, key) = ("name=__consumer_offsets", b"\0\x01\0\x01g\0\x01t\0\0\0\x02");
        let record = shown(topic, key, b"\0\x02\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\0\x09").record;
        assert_eq!(
            record.key.unwrap(),
            r#"{"group":"g","topic":"t","partition":2,"type":1}"#
        );
        assert_eq!(
            record.value.unwrap(),
            r#"{"offset":7,"metadata":"","commitTimestamp":9}"#
        );
        let cut = shown(topic, key, b"\0\x02");
        assert!(!cut.is_unread(Part::Key) && cut.is_unread(Part::Value));
        assert!(shown(topic, b"\x70\0", b"").is_unread(Part::Key));
    }
}
