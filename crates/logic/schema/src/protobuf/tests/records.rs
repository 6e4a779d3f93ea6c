//! Checking, decoding and encoding.

use super::support::schema;
use crate::MapEntries;
use crate::framing::Payload;

const ORDER: &str = "package p;
    message Order { int64 id = 1; repeated Item items = 2; Item gift = 3;
                    oneof pay { bool cash = 4; string card = 5; } }
    message Item { message Part { bool ok = 1; } string sku = 1; repeated fixed32 sizes = 2; map<bool, bool> m = 3; }";

fn decoded(text: &str, bytes: &[u8]) -> String {
    schema(text).decode(Payload::after_prefix(bytes)).unwrap()
}

fn refusal(text: &str, bytes: &[u8]) -> String {
    schema(text)
        .check(Payload::after_prefix(bytes))
        .unwrap_err()
        .to_string()
}

#[test]
fn what_the_library_encodes_decodes_to_the_same_json() {
    let imports = ["any", "duration", "field_mask", "struct", "timestamp", "wrappers"]
        .map(|name| format!("import 'google/protobuf/{name}.proto';"))
        .concat();
    let table = r#"repeated int32 | [-2147483648,0,300]
        repeated sint32 | [-2147483648,2147483647]
        repeated sint64 | [-9223372036854775808,1]
        uint64 | 18446744073709551615
        uint32 | 0
        sfixed32 | -7
        sfixed64 | -7
        repeated float | [0.1,"NaN","-Infinity"]
        repeated double | [3.7037037037037037,"Infinity"]
        repeated string | ["é\n[",""]
        bytes | "AP8="
        repeated E | ["X",9]
        map<sint32, bool> | {"-1":true,"0":false,"5":true}
        map<string, A> | {"":{"the_value":{}}}
        google.protobuf.Timestamp | "2001-02-03T04:05:06.500Z"
        google.protobuf.Duration | "-1.500s"
        google.protobuf.FieldMask | "a.bC,d"
        google.protobuf.Int64Value | 0
        google.protobuf.Struct | {"a":[null,1.5,"x",{}],"b":false}
        google.protobuf.Any | {"@type":"x/A","the_value":{"@type":"x/google.protobuf.BoolValue","value":true}}"#;
    for (kind, value) in table.lines().map(|line| line.split_once(" | ").unwrap()) {
        let text = format!("{imports} message A {{ {kind} the_value = 1; }} enum E {{ X = 0; }}");
        let json = format!("{{\"the_value\":{value}}}");
        assert_eq!(decoded(&text, &schema(&text).encode(&json, None).unwrap()), json);
    }
}

#[test]
fn groups_extensions_and_required_fields_work() {
    let text = include_str!("everything.proto");
    let json = r#"{"id":0,"lines":{},"parcel":[{"state":"OPEN"},{}],"[shop.v1.note]":"x"}"#;
    assert_eq!(decoded(text, &schema(text).encode(json, None).unwrap()), json);
    assert_eq!(refusal(text, b"\0"), "id: the required field is missing");
    assert_eq!(
        refusal(text, b"\0\x08\0\x2b\x34"),
        "parcel[0]: a group ends that hasn't begun"
    );
}

#[test]
fn values_without_a_json_form_show_their_fields() {
    let text = "import 'google/protobuf/any.proto'; import 'google/protobuf/duration.proto';
        message A { google.protobuf.Any a = 1; google.protobuf.Duration d = 2; }";
    assert_eq!(
        decoded(
            text,
            b"\0\x0a\x06\x0a\x01B\x12\x01\xff\x12\x0b\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"
        ),
        r#"{"a":{"type_url":"B","value":"/w=="},"d":{"seconds":-9223372036854775808,"nanos":0}}"#
    );
}

#[test]
fn repeated_occurrences_merge_and_unknown_fields_pass() {
    let bytes = b"\0\x08\x01\x1a\x03\x0a\x01a\x2a\0\x78\x01\x08\x02\x1a\x05\x15\x09\0\0\0\x20\x01";
    assert_eq!(
        decoded(ORDER, bytes),
        r#"{"id":2,"items":[],"gift":{"sku":"a","sizes":[9],"m":{}},"cash":true}"#
    );
}

#[test]
fn indexes_choose_the_message_in_the_prefix_or_the_header() {
    let order = schema(ORDER);
    let bytes = order.encode(r#"{"ok":true}"#, Some("Item.Part")).unwrap();
    assert_eq!(bytes, b"\x04\x02\0\x08\x01");
    let in_header = Payload {
        header_rest: Some(&bytes[..3]),
        bytes: &bytes[3..],
    };
    for stored in [order.text(), order.normalized()].map(|text| schema(&text)) {
        for payload in [Payload::after_prefix(&bytes), in_header] {
            assert_eq!(stored.record_names(payload), ["p.Item.Part"]);
            assert_eq!(stored.decode(payload).unwrap(), r#"{"ok":true}"#);
        }
    }
    assert_eq!(order.check(Payload::after_prefix(b"\x02\0\x08\x07")), Ok(()));
    assert!(refusal(ORDER, b"\x02\x04").contains("names no message"));
    assert!(
        order
            .encode("{}", Some("Cart"))
            .unwrap_err()
            .problem
            .ends_with("it has Order, Item")
    );
}

#[test]
fn a_record_of_kafkajs_decodes_but_fails_the_check() {
    assert_eq!(decoded(ORDER, b"\x08\x07"), r#"{"id":7,"items":[]}"#);
    for bytes in [&b"\x08\x07"[..], b""] {
        assert!(refusal(ORDER, bytes).starts_with("the message index is missing"));
    }
}

#[test]
fn a_misfit_names_the_field_and_no_value() {
    assert_eq!(
        refusal(ORDER, b"\0\x12\0\x12\x03\x0a\x01\xff"),
        "items[1].sku: the string isn't UTF-8"
    );
    assert_eq!(
        refusal(ORDER, b"\0\x1a\x03\x12\x01\0"),
        "gift.sizes: a value is cut off"
    );
    assert_eq!(refusal(ORDER, b"\0\x0a\x01x"), "id: the value isn't encoded as int64");
    for (json, expected) in [
        (
            r#"{"items":[{},{"sku":7}]}"#,
            "items[1].sku: the value isn't a valid string",
        ),
        (r#"{"gift":{"size":1}}"#, "gift.size: Item has no such field"),
        ("7", "the record isn't a valid p.Order"),
    ] {
        assert_eq!(schema(ORDER).encode(json, None).unwrap_err().to_string(), expected);
    }
}

#[test]
fn a_writer_may_have_its_maps_before_or_after_the_nested_messages() {
    let (map, nested) = (
        "map<bool, bool> m = 1;",
        "message A { string a = 1; } message B { bool b = 1; }",
    );
    let texts = [
        format!("message O {{ {map} {nested} }}"),
        format!("message O {{ {nested} {map} }}"),
    ];
    for (writer, stored) in texts.iter().zip(texts.iter().rev()) {
        for (message, json) in [("O.A", r#"{"a":"x"}"#), ("O.B", r#"{"b":true}"#)] {
            assert_eq!(
                decoded(
                    stored,
                    &schema(writer)
                        .with_map_entries(MapEntries::Counted)
                        .unwrap()
                        .encode(json, Some(message))
                        .unwrap()
                ),
                json
            );
        }
    }
}

#[test]
fn a_record_is_not_named_as_a_type_that_it_does_not_fit() {
    let outer =
        schema("message O { map<string, string> m = 1; message A { string s = 1; } message B { int32 n = 1; } }");
    assert_eq!(
        outer.record_names(Payload::after_prefix(b"\x04\0\x02\x0a\x01x")),
        ["O.A"]
    );
}

#[test]
fn an_index_with_two_meanings_is_never_guessed() {
    let unsure = schema(
        "message Account { map<string, string> labels = 1;
         message Deposit { int64 deposited = 1; } message Withdrawal { int64 withdrawn = 1; } }",
    );
    let (deposit, withdrawal) = ("Account.Deposit", "Account.Withdrawal");
    let record = Payload::after_prefix(b"\x04\0\x02\x08\x64");
    for (entries, message, json) in [
        (MapEntries::Counted, deposit, r#"{"deposited":100}"#),
        (MapEntries::Skipped, withdrawal, r#"{"withdrawn":100}"#),
    ] {
        let sure = unsure.with_map_entries(entries).unwrap();
        assert_eq!(sure.decode(record).unwrap(), json);
        assert_eq!(sure.encode(json, Some(message)).unwrap(), record.bytes);
        assert_eq!(sure.caution(Some(message)), None);
    }
    assert_eq!(unsure.check(record), Ok(()));
    assert_eq!(unsure.record_names(record), [deposit, withdrawal]);
    let refusal = unsure.decode(record).unwrap_err();
    assert!(refusal.problem.contains(deposit) && refusal.problem.contains(withdrawal));
    assert_eq!(unsure.encode("{}", Some(deposit)), Err(refusal));

    // The first and the last index have only one meaning.
    assert_eq!(
        unsure.decode(Payload::after_prefix(b"\x04\0\0")).unwrap(),
        r#"{"deposited":0}"#
    );
    assert_eq!(unsure.encode("{}", Some(withdrawal)).unwrap(), b"\x04\0\x04");
    assert!(unsure.caution(Some(withdrawal)).is_some() && unsure.caution(None).is_none());
}

#[test]
fn a_stored_schema_may_have_hyphens_in_its_names() {
    let parse = |text: &str, origin| crate::parse(crate::Format::Protobuf, text, &[], origin);
    let text = "package my-db-1.orders; message Row { optional .my-db-1.orders.Row up-row = 1;
        optional double x = 2 [default = -1e-3]; }";
    assert!(parse(text, crate::Origin::New).is_err());
    let stored = parse(text, crate::Origin::Stored).unwrap();
    for text in [stored.text(), stored.normalized(), stored.serialized().unwrap()] {
        let (again, record) = (
            parse(&text, crate::Origin::Stored).unwrap(),
            Payload::after_prefix(b"\0\x0a\0"),
        );
        assert_eq!(again.decode(record).unwrap(), r#"{"up-row":{}}"#);
        assert_eq!(again.record_names(record), ["my-db-1.orders.Row"]);
    }
}

#[test]
fn normalizing_keeps_the_meaning_of_every_index() {
    let parts = [
        "message A { int64 a = 1; }",
        "message B { int64 b = 1; }",
        "map<bool, bool> m = 2;",
        "map<bool, bool> n = 1;",
    ];
    for order in [[0, 1, 2, 3], [0, 2, 1, 3], [0, 2, 3, 1], [2, 0, 3, 1], [2, 3, 0, 1]] {
        let written = schema(&format!("message O {{ {} }}", order.map(|at| parts[at]).concat()));
        let normalized = schema(&written.normalized());
        assert_eq!(normalized.normalized(), written.normalized());
        for index in 0..4 {
            let bytes = [4, 0, index * 2, 8, 100];
            let record = Payload::after_prefix(&bytes);
            assert_eq!(normalized.decode(record), written.decode(record), "{order:?} {index}");
        }
    }
}
