//! Arbitrary bytes as a JSON Schema, as one of its patterns, and as one of its records.

use std::sync::{Arc, LazyLock};

use schema::framing::Payload;
use schema::{Format, Import, Origin, Schema};

const ORDER: &str = r##"{"$schema":"2020-12","$id":"a://b/c/d","required":["id"],"unevaluatedProperties":false,
"properties":{"id":{"$ref":"../id#/x"},"next":{"oneOf":[{"type":"null"},{"type":"object","$ref":"#"}]},
"tags":{"uniqueItems":true,"prefixItems":[{"maxLength":9}],"contains":{"enum":[1.5,{"a":[]}]}}},
"if":{"not":{"maxProperties":1}},"then":{"patternProperties":{"^x":{"multipleOf":0.01}}}}"##;
const RECORD: &str = r#"{"id":7, "next":{"id":1e3,"next":null},"tags":["é\n\ud83d",{"a":[]}],"x":19.99}"#;
static EXAMPLE: LazyLock<Arc<dyn Schema>> = LazyLock::new(|| parse(ORDER).unwrap());

fn parse(text: &str) -> Option<Arc<dyn Schema>> {
    let import = Import {
        name: "a://b/id",
        text: r#"{"x":{"type":"integer","minimum":0}}"#,
    };
    schema::parse(Format::Json, text, &[import], Origin::Stored).ok()
}

pub(crate) fn schemas() -> Vec<Vec<u8>> {
    vec![
        ORDER.into(),
        r"(?i)^(?!b)(?<n>[^\d\s-z]|\u00e9\x41){1,3}?\p{Zs}*\b\cA$".into(),
    ]
}

pub(crate) fn records() -> Vec<Vec<u8>> {
    vec![RECORD.into()]
}

/// A text that doesn't start like an object is taken as a pattern.
pub(crate) fn read_schema(input: &[u8]) -> bool {
    let mut text = String::from_utf8_lossy(input).into_owned();
    if !text.starts_with('{') {
        text = format!(r#"{{"propertyNames":{{"pattern":{text:?}}}}}"#);
    }
    let Some(schema) = parse(&text) else { return false };
    assert_eq!(parse(&schema.text()).unwrap().text(), schema.text());
    assert_eq!(parse(&schema.normalized()).unwrap().normalized(), schema.normalized());
    let itself = schema.can_read(&*schema);
    assert!(
        itself.breaks.iter().all(|found| found.kind == "NOT_COMPARABLE"),
        "{itself:?}"
    );
    schema.example(None);
    schema.can_read(&**EXAMPLE);
    EXAMPLE.can_read(&*schema);
    schema.check(Payload::after_prefix(RECORD.as_bytes())).is_ok() || itself.warnings.is_empty()
}

pub(crate) fn read_record(input: &[u8]) -> bool {
    let decoded = EXAMPLE.decode(Payload::after_prefix(input));
    let fits = EXAMPLE.check(Payload::after_prefix(input)).is_ok();
    if fits {
        let json = decoded.unwrap();
        assert_eq!(EXAMPLE.encode(&json, None).unwrap(), json.as_bytes());
    }
    fits
}
