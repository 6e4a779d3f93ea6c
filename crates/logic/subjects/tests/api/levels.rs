//! The compatibility levels.

use serde_json::json;

use crate::registry::*;

#[test]
fn each_level_has_its_directions_and_its_reach() {
    // Each of int, long, float and double reads those before it.
    let cases = [
        ("int", "double"),
        ("double", "int"),
        ("string", "double"),
        ("string", "int"),
        ("string", "long"),
        ("long", "long"),
    ];
    for (level, expected) in [
        ("NONE", "++++++"),
        ("BACKWARD", "+-+-++"),
        ("BACKWARD_TRANSITIVE", "+----+"),
        ("FORWARD", "-+-+++"),
        ("FORWARD_TRANSITIVE", "-+---+"),
        ("FULL", "----++"),
        ("FULL_TRANSITIVE", "-----+"),
    ] {
        for ((oldest, new), expected) in cases.into_iter().zip(expected.chars()) {
            let mut registry = Registry::new();
            registry.append_version("a", 1, 1, primitive(oldest));
            registry.append_version("a", 2, 2, primitive("long"));
            registry.append_version("a", 3, 3, with(primitive("null"), json!({"deleted": true})));
            registry.put("/config/a", json!({"compatibility": level}));
            let new = json!({"schema": format!("[\"{new}\"]")});
            let verdict = registry.send("POST /compatibility/subjects/a/versions", &new);
            assert_eq!(
                verdict,
                json!({"is_compatible": expected == '+'}),
                "{level} {oldest} {new}"
            );
            assert_eq!(
                code(&registry.register("a", &new)),
                if expected == '+' { 200 } else { 409 }
            );
        }
    }
}

#[test]
fn reasons_and_warnings_name_the_field_and_the_version() {
    let mut registry = Registry::new();
    registry.register("a", &record("old.A", "price", "int"));
    for words in ["price", "version 1", "BACKWARD"] {
        assert_refused(registry.register("a", &record("old.A", "price", "string")), 409, words);
    }
    let verdict = registry.send(
        "POST /compatibility/subjects/a/versions/1?verbose=true",
        &record("new.A", "price", "int"),
    );
    assert_eq!(verdict["messages"], json!([]));
    assert!(verdict["warnings"][0].as_str().unwrap().contains("version 1"));
}

#[test]
fn only_versions_of_one_group_are_compared() {
    let mut registry = Registry::new();
    let of = |major, kind| with(primitive(kind), json!({"metadata": {"properties": {"major": major}}}));
    registry.put("/config", json!({"compatibilityGroup": "major"}));
    registry.register("a", &of("1", "int"));
    assert_eq!(code(&registry.register("a", &of("2", "string"))), 200);
    assert_eq!(code(&registry.register("a", &of("1", "bytes"))), 409);
}

#[test]
fn a_version_that_does_not_parse_is_not_compatible() {
    let mut registry = Registry::new();
    registry.append_version("a", 1, 1, json!({"schemaType": "XML", "schema": "<a/>"}));
    assert_refused(registry.register("a", &primitive("int")), 409, "can't be compared");
}

#[test]
fn a_first_version_gets_warnings_too() {
    let body = json!({"schemaType": "JSON", "schema": r#"{"pattern":"(a)\\1"}"#});
    let verdict = Registry::new().send("POST /compatibility/subjects/a/versions?verbose=true", &body);
    assert_eq!(verdict["is_compatible"], true);
    assert!(verdict["warnings"][0].as_str().unwrap().contains("pattern"));
}

#[test]
fn protobuf_numbers_cannot_be_swapped_in_several_steps() {
    let body = |text: &str| {
        let text = format!("syntax = 'proto3'; message O {{ {} }}", text.replace('#', "bool "));
        json!({"schemaType": "PROTOBUF", "schema": text})
    };
    for (steps, is_accepted) in [
        ("#a=1; #b=2; | #a=3; #b=4; | #a=2; #b=1;", false),
        ("#a=1; #b=2; | #c=3; | #d=4; | #a=2; #b=1;", false),
        ("#a=1; #b=2; | #x=1; #y=2; | #b=1; #a=2;", false),
        ("#a=1; | #a=2; | #a=2; #c=1;", false),
        (
            "enum E {X=0; Y=1; Z=2;} | enum E {X=0;} | enum E {X=0; Z=1; Y=2;}",
            false,
        ),
        ("#a=1; #b=2; | #c=3; | #a=1; #b=2; #c=3;", true),
        ("#a=1; | #b=1; | #c=1;", true),
        ("#a=1; #b=2; | #a=1; | #a=1; #c=2;", false),
        ("#a=1; | #b=2; | #b=2; #d=3; | #c=1;", false),
        ("enum E {X=0; Y=1;} | enum E {X=0;} | enum E {X=0; Z=1;}", false),
        ("#a=1; | #b=1; | #c=2; | #b=1; #c=2;", true),
        ("#a=1; #b=2; | #c=3; | message N { #a=2; #b=1; }", true),
        // Another registry has accepted a swap. That must not block later versions.
        ("#a=1; #b=2; | #a=2; #b=1; | #a=2; #b=1; #c=3;", true),
    ] {
        let (earlier, new) = steps.rsplit_once('|').unwrap();
        let mut registry = Registry::new();
        for (number, text) in (1..).zip(earlier.split('|')) {
            registry.append_version("a", number, number, body(text));
        }
        let verdict = registry.send("POST /compatibility/subjects/a/versions", &body(new));
        assert_eq!(verdict["is_compatible"], is_accepted, "{steps}");
        if !is_accepted {
            assert_refused(registry.register("a", &body(new)), 409, "in version 1");
            registry.put("/config/a", json!({"compatibility": "BACKWARD_TRANSITIVE"}));
            assert_eq!(code(&registry.register("a", &body(new))), 409, "{steps}");
            registry.put("/config/a", json!({"compatibility": "NONE"}));
        }
        assert_eq!(code(&registry.register("a", &body(new))), 200, "{steps}");
    }
}
