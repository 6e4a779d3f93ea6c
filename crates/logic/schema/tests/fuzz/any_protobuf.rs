//! Arbitrary bytes as a Protobuf schema, in a text or a descriptor, and as a record, in bytes or JSON.

use std::sync::{Arc, LazyLock};

use base64::prelude::{BASE64_STANDARD, Engine};
use schema::framing::Payload;
use schema::{Format, Origin, Schema};

const EVERYTHING: &str = include_str!("../../src/protobuf/tests/everything.proto");
const SMALL: &str = "syntax='proto3';package p;option (o).x={a:[-1,2.5] b<c:'\\x00'>};message A{message B{}
    map<int32,B> m=1;optional E e=2[json_name='x'];oneof k{A a=3;bytes b=4;}reserved 7 to 9;}enum E{X=0;}";
const RECORD: &str = "import 'google/protobuf/any.proto'; import 'google/protobuf/duration.proto';
    import 'google/protobuf/struct.proto'; import 'google/protobuf/timestamp.proto';
    message A {
      required sint64 id = 1; repeated float f = 2 [packed = true]; map<int32, A> m = 3;
      repeated group G = 4 { oneof k { string s = 1; bytes b = 2; } }
      optional google.protobuf.Any any = 5; optional google.protobuf.Value v = 6;
      optional google.protobuf.Timestamp t = 7; optional google.protobuf.Duration d = 8;
    }";
const JSON: &str = r#"{"id":-7,"f":[1.5,"NaN"],"m":{"1":{"id":2}},"g":[{"s":"é"},{"b":"AP8="}],
    "any":{"@type":"x/A","id":1},"v":{"a":[null,1]},"t":"2001-02-03T04:05:06.5+01:00","d":"-1.5s"}"#;

fn parse(text: &str) -> Option<Arc<dyn Schema>> {
    schema::parse(Format::Protobuf, text, &[], Origin::New).ok()
}

pub(crate) fn schemas() -> Vec<Vec<u8>> {
    let descriptor = |text| {
        BASE64_STANDARD
            .decode(parse(text).unwrap().serialized().unwrap())
            .unwrap()
    };
    [EVERYTHING, SMALL]
        .into_iter()
        .flat_map(|text| [text.into(), descriptor(text)])
        .collect()
}

/// What the registry would store must parse again, and be the same schema.
pub(crate) fn read_schema(input: &[u8]) -> bool {
    let Some(schema) = parse(&String::from_utf8_lossy(input)).or_else(|| parse(&BASE64_STANDARD.encode(input))) else {
        return false;
    };
    let stored = parse(&schema.text()).expect("the printed text parses");
    assert_eq!(stored.normalized(), schema.normalized());
    assert_eq!(stored.can_read(&*schema).breaks, []);
    schema.example(None);
    schema.serialized().is_some()
}

pub(crate) fn records() -> Vec<Vec<u8>> {
    vec![JSON.into(), parse(RECORD).unwrap().encode(JSON, None).unwrap()]
}

/// A record that passes the check must decode to JSON.
pub(crate) fn read_record(input: &[u8]) -> bool {
    static SCHEMA: LazyLock<Arc<dyn Schema>> = LazyLock::new(|| parse(RECORD).unwrap());
    let encoded = SCHEMA.encode(&String::from_utf8_lossy(input), None);
    let payload = Payload::after_prefix(encoded.as_deref().unwrap_or(input));
    match SCHEMA.decode(payload) {
        Ok(json) => assert!(serde_json::from_str::<serde::de::IgnoredAny>(&json).is_ok(), "{json}"),
        Err(misfit) => assert_eq!(SCHEMA.check(payload), Err(misfit)),
    }
    SCHEMA.check(payload).is_ok()
}
