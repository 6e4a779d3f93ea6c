//! Texts, descriptors, imports and identity.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::support::{assert_refused, schema, with_imports};
use crate::{Format, Origin, parse};

const EVERYTHING: &str = include_str!("everything.proto");
/// The descriptor that `protoc` makes of that file.
const DESCRIPTOR: &str = include_str!("everything.base64");

#[test]
fn the_printer_keeps_every_construct_and_drops_comments_and_spaces() {
    let untidy = format!("\u{feff}// é {{\n{}", EVERYTHING.replace('\n', " /* ' */\t"));
    assert_eq!(schema(&untidy).text(), EVERYTHING);
}

#[test]
fn a_descriptor_finds_the_schema_that_was_registered_as_text() {
    let text = schema(EVERYTHING);
    for form in [
        DESCRIPTOR.replace('\n', ""),
        text.serialized().unwrap(),
        text.normalized(),
    ] {
        assert_eq!(schema(&form).normalized(), text.normalized());
    }
    assert!(
        text.normalized()
            .contains("[(shop.v1.bounds) = { low: -1.5, steps: 1, steps: 2 }]")
    );
}

#[test]
fn normalizing_sorts_fields_and_ignores_spellings() {
    let expected = "syntax = \"proto3\";\npackage p;\n\nmessage A {\n  reserved 7 to 9;\n\n  \
                    map<int32, .p.A.B> by_id = 1;\n  optional .p.A.B b = 2;\n\n  message B {}\n}\n";
    for body in [
        "message B {} optional B b = 2; map<int32, A.B> by_id = 1 [json_name = 'byId']; reserved 9, 7 to 8;",
        "reserved 7 to 9; repeated .p.A.ByIdEntry by_id = 1; optional p.A.B b = 0x2; message B {}
         message ByIdEntry { option map_entry = true; int32 key = 1; B value = 2; }",
    ] {
        assert_eq!(
            schema(&format!("package p; message A {{ {body} }}")).normalized_elsewhere(),
            Some(expected.to_owned())
        );
    }
    let maps_first =
        "package p; message A { optional B b = 2; map<int32, B> by_id = 1; message B {} reserved 9, 7 to 8; }";
    assert_eq!(schema(maps_first).normalized(), expected);
}

#[test]
fn normalizing_keeps_what_has_a_meaning() {
    for (one, other) in [
        ("message A {} message B {}", "message B {} message A {}"),
        (
            "message A { message B {} map<bool, bool> m = 1; }",
            "message A { map<bool, bool> m = 1; message B {} }",
        ),
        (
            "syntax = 'proto2'; enum E { A = 1; B = 2; }",
            "syntax = 'proto2'; enum E { B = 2; A = 1; }",
        ),
        ("option (undeclared) = 1;", "option (undeclared) = 2;"),
    ] {
        assert_ne!(schema(one).normalized(), schema(other).normalized());
    }
}

#[test]
fn the_files_of_google_and_confluent_need_no_reference() {
    let types = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text \
                 money month phone_number postal_address quaternion timeofday";
    let imports: String = types
        .split(' ')
        .map(|name| format!("import 'google/type/{name}.proto';"))
        .collect();
    for folder in ["type", "types"] {
        let text = format!(
            "{imports} import 'google/protobuf/api.proto'; import 'confluent/{folder}/decimal.proto';
             message A {{ google.type.Money m = 1; confluent.type.Decimal d = 2; }}"
        );
        let bytes = schema(&text).encode(r#"{"m":{"units":5},"d":{"scale":2}}"#, None);
        assert_eq!(bytes.unwrap(), b"\0\x0a\x02\x10\x05\x12\x02\x18\x02");
    }
}

#[test]
fn only_public_imports_pass_their_types_on() {
    let money = schema("message Money {}").serialized().unwrap();
    for (kind, is_visible) in [("public", true), ("", false)] {
        let imports = [
            ("a", &*money),
            ("b", &format!("import {kind} 'a';")),
            ("c", "import public 'b';"),
        ];
        assert_eq!(
            with_imports("import 'c'; message A { Money m = 1; }", &imports).is_ok(),
            is_visible
        );
    }
}

#[test]
fn an_import_is_never_read_from_a_file() {
    assert_refused(
        "import 'src/protobuf/tests/everything.proto';",
        "is missing; add a reference",
    );
    assert!(with_imports("import 'a';", &[("a", "import 'a';")]).is_err());
}

#[test]
fn editions_are_refused_by_name() {
    assert_refused(
        "// new syntax\nedition = \"2023\"; message A {}",
        "editions aren't supported",
    );
    assert_refused(
        &BASE64_STANDARD.encode(b"\x62\x08editions"),
        "editions aren't supported",
    );
}

#[test]
fn a_refusal_names_the_mistake() {
    assert_refused("/* \n */ message A {\n int32 a 1; }", "line 3:10: expected '='");
    assert_refused("message A { B b = 1; }", "'B' is not defined");
    assert_refused("message A { option map_entry = true; }", "not the key and value");
    assert_refused("nonsense", "neither a .proto text nor a descriptor");
    assert_refused("", "empty");
}

#[test]
fn a_stored_schema_needs_only_what_its_records_need() {
    for text in [
        "syntax = 'proto3'; enum E { A = 1; }",
        "message A { reserved 'a'; optional int32 a = 1; }",
        "enum E { X = 0; } message A { optional E e = 1 [default = Y]; }",
    ] {
        let loads = [Origin::New, Origin::Stored].map(|origin| parse(Format::Protobuf, text, &[], origin).is_ok());
        assert_eq!(loads, [false, true], "{text}");
    }
}

#[test]
fn field_names_may_differ_only_in_an_underscore() {
    assert!(
        schema("message A { string user_name = 1; string username = 2; }")
            .text()
            .contains("proto3")
    );
}

#[test]
fn a_single_extension_number_can_have_options() {
    let text = schema("syntax = 'proto2'; message A { extensions 5 [(a) = 1]; }").text();
    assert!(schema(&text).text().contains("extensions 5 to 5 [(a) = 1];"));
}
