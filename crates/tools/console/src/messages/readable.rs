//! A record as the console shows and searches it: a key or value with a schema is replaced by its JSON.

use std::sync::Arc;

use admin::schemas::{Decoder, Framed};
use bytes::Bytes;
use records::{Record, any_record};
use schema::framing::{KEY_HEADER, SchemaId, VALUE_HEADER};

use super::search::Part;

/// What is known about a key or value that names a schema.
#[derive(Debug, Clone)]
pub(crate) struct Label {
    pub(super) id: SchemaId,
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
}

impl Readable {
    /// Decodes the record. This may wait for the registry, so it must run on a scanner's thread.
    pub(super) fn of(mut record: Record, decoder: Option<&Arc<Decoder>>) -> Self {
        let headers = &record.headers;
        let labels = [(&mut record.key, KEY_HEADER), (&mut record.value, VALUE_HEADER)].map(|(part, name)| {
            let (decoder, bytes) = (decoder?, part.as_mut()?);
            let header = headers.iter().filter(|header| header.key == name.as_bytes()).last();
            let header = header.and_then(|header| header.value);
            let decoded = decoder.decode_blocking(Framed::of(&bytes[..], header.as_deref())?)?;
            let mut label = Label {
                id: decoded.id,
                size: bytes.len(),
                failure: None,
            };
            match decoded.json {
                Ok(json) => *bytes = Bytes::from(json),
                Err(reason) => label.failure = Some(reason),
            }
            Some(label)
        });
        Self { record, labels }
    }

    pub(super) fn label(&self, part: Part) -> Option<&Label> {
        self.labels[usize::from(part == Part::Value)].as_ref()
    }
}

/// Whether a record among these decompressed bytes of a batch names a schema.
pub(super) fn has_schemas(payload: &[u8]) -> bool {
    // One search through the batch is quicker than reading each record's headers.
    let is_framed = |bytes: Option<&[u8]>| {
        bytes.is_some_and(|bytes| matches!(bytes, [0 | 1, ..]) && Framed::of(bytes, None).is_some())
    };
    any_record(payload, |record| is_framed(record.key) || is_framed(record.value)) == Some(true)
        || memchr::memmem::find(payload, b"_schema_id").is_some()
}

#[cfg(test)]
mod tests {
    use records::{Batch, BatchBuilder, NewRecord, RecordHeader};
    use types::TimestampMs;

    use super::*;

    #[test]
    fn only_a_batch_with_an_id_loses_the_quick_search() {
        let record = |key: &'static [u8], header: &'static str| NewRecord {
            timestamp: TimestampMs(0),
            key: Some(Bytes::from_static(key)),
            value: None,
            headers: vec![RecordHeader {
                key: Bytes::from(header),
                value: None,
            }],
        };
        for (last, expected) in [
            (record(b"\0\0\0\0\0\0\0\x07", "trace"), false),
            (record(b"\0\0\0\0\x07\x02", "trace"), true),
            (record(b"\x02", KEY_HEADER), true),
            (record(b"\x02", VALUE_HEADER), true),
        ] {
            let bytes = BatchBuilder::new()
                .with(record(b"text", "trace"))
                .with(last)
                .finish()
                .unwrap();
            let payload = Batch::parse(&bytes).unwrap().records().unwrap().remaining();
            assert_eq!(has_schemas(&payload), expected);
        }
    }
}
