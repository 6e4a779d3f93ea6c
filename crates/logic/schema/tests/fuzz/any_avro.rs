//! Arbitrary bytes as an Avro schema, and as a record in bytes or in JSON.

use std::sync::{Arc, LazyLock};

use schema::framing::Payload;
use schema::{Format, Origin, Schema, parse};

const ORDER: &str = r#"{"type":"record","name":"shop.Order","aliases":["Sale"],"fields":[
{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"},"default":0},
{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"default":"\u00ff"},
{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"],"default":"NEW"},"default":"NEW"},
{"name":"tags","type":{"type":"map","values":["null","boolean","int","float","double","string",
{"type":"fixed","name":"Id","size":16,"logicalType":"uuid"}]},"default":{"a":1.5}},
{"name":"parts","aliases":["items"],"type":{"type":"array","items":"Order"},"default":[]}]}"#;
const RECORD: &str =
    r#"{"at":"2026-01-01T00:00:00Z","price":"-19.90","tags":{"a":"é","b":{"int":1},"c":true},"parts":[{}]}"#;

static SCHEMA: LazyLock<Arc<dyn Schema>> = LazyLock::new(|| parse(Format::Avro, ORDER, &[], Origin::New).unwrap());

pub(crate) fn schemas() -> Vec<Vec<u8>> {
    vec![ORDER.into(), r#"/* a */ ["null", {"type":"int","x":1e9}] // b"#.into()]
}

pub(crate) fn records() -> Vec<Vec<u8>> {
    vec![RECORD.into(), SCHEMA.encode(RECORD, None).unwrap()]
}

/// Whatever is accepted as new must load again from its stored text.
pub(crate) fn read_schema(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    if let Ok(new) = parse(Format::Avro, &text, &[], Origin::New) {
        for stored in [new.text(), new.normalized()] {
            parse(Format::Avro, &stored, &[], Origin::Stored).unwrap();
        }
    }
    let Ok(schema) = parse(Format::Avro, &text, &[], Origin::Stored) else {
        return false;
    };
    schema.can_read(&**SCHEMA);
    SCHEMA.can_read(&*schema);
    for record in [RECORD.as_bytes(), &[2; 16]] {
        read_with(&*schema, record);
    }
    true
}

pub(crate) fn read_record(input: &[u8]) -> bool {
    read_with(&**SCHEMA, input)
}

/// Whatever is decoded must pass the check, and must be JSON.
fn read_with(schema: &dyn Schema, input: &[u8]) -> bool {
    let encoded = schema.encode(&String::from_utf8_lossy(input), None);
    let payload = Payload::after_prefix(encoded.as_deref().unwrap_or(input));
    let checked = schema.check(payload);
    let Ok(json) = schema.decode(payload) else { return false };
    checked.unwrap();
    serde_json::from_str::<serde::de::IgnoredAny>(&json).unwrap();
    true
}
