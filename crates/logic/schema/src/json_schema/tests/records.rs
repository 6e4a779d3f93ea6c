use serde_json::json;

use super::helpers::{latest, misfit, rows, schema};
use crate::framing::Payload;
use crate::json_schema::JsonSchema;
use crate::{Import, Origin, Schema};

#[test]
fn each_keyword_accepts_and_refuses() {
    let table = r##"
        {"type":["integer","null"]} | 1.0 | 1.5 | expected null or integer, found number
        {"enum":[{"a":[1]},2]} | {"a":[1.0]} | {"a":[true]} | isn't one of the schema's values
        {"maximum":9007199254740992} | 9007199254740992 | 9007199254740993 | doesn't meet `maximum: 9007199254740992`
        {"$schema":"draft-04","minimum":1,"exclusiveMinimum":true,"const":7} | 2 | 1 | doesn't meet `exclusiveMinimum: 1`
        {"multipleOf":0.01} | 19.99 | 19.995 | doesn't meet `multipleOf: 0.01`
        {"maxLength":1,"format":"uuid"} | "😀" | "ab" | doesn't meet `maxLength: 1`
        {"maxLength":2} | "\ud83d\ude00\ud83d" | "ab\ude00" | doesn't meet `maxLength: 2`
        {"uniqueItems":true} | [[1],[[1]],"1"] | [1,1.0] | doesn't meet `uniqueItems`
        {"prefixItems":[true],"items":false} | [1] | [1,2] | [1]: isn't allowed by the schema
        {"$schema":"draft-07","items":[true],"additionalItems":false} | [1] | [1,2] | [1]: isn't allowed by the schema
        {"contains":{"const":1},"maxContains":1} | [2,1] | [1,1] | doesn't meet `contains`
        {"contains":{"const":1},"unevaluatedItems":false} | [1] | [1,2] | [1]: isn't allowed by the schema
        {"properties":{"a":{"items":{"required":["b"]}}}} | {} | {"a":[1,{}]} | a[1].b: is required, but missing
        {"additionalProperties":false} | {} | {"colour":1} | colour: isn't allowed by the schema
        {"additionalProperties":false} | {} | {"ann@example.com":1} | *: isn't allowed by the schema
        {"patternProperties":{"^a":{"type":"null"}}} | {"b":1} | {"ann":1} | *: expected null, found integer
        {"propertyNames":{"maxLength":1}} | {"a":1} | {"ab":1} | doesn't meet `propertyNames`
        {"dependentRequired":{"a":["b"]}} | {"b":1} | {"a":1} | b: is required, but missing
        {"anyOf":[{"required":["a"]},{"type":"null"}]} | null | {} | a: is required, but missing
        {"oneOf":[{"minimum":1},{"maximum":2}]} | 3 | 2 | doesn't meet `oneOf`
        {"if":{"minimum":5},"else":{"not":{"type":"integer"}}} | 5 | 4 | doesn't meet `not`
        {"if":{"properties":{"a":{"const":1}}},"unevaluatedProperties":false} | {"a":1} | {"a":2} | a: isn't allowed by the schema
        {"$ref":"#/$defs/a~1%20","$defs":{"a/ ":{}},"minimum":1} | 1 | 0 | doesn't meet `minimum: 1`
        {"$schema":"draft-07","$ref":"#a","x":{"$id":"#a","minimum":1},"maximum":0} | 1 | 0 | doesn't meet `minimum: 1`
        {"$dynamicAnchor":"n","maxItems":1,"items":{"$id":"b","$dynamicAnchor":"n","$dynamicRef":"#n"}} | [[]] | [[1,2]] | [0]: doesn't meet `maxItems: 1`
    "##;
    for [text, good, bad, reason] in rows(table) {
        assert_eq!(
            [good, bad].map(|record| misfit(&latest(text), record)),
            ["", reason],
            "{text}"
        );
    }
}

#[test]
fn patterns_have_the_meaning_of_ecma_262() {
    let table = r"
        ^\d{2,}$ | 123 | ١٢
        ^[\w-.]+\/$ | a-b.c/ | é/
        ^{[[\]+--]}$ | {,} | {a}
        \bb\s\S | a b c | ab c
        ^\p{Lu}\P{L}[^]$ | É1x | é1x
        ^\ud83d\ude00\x41[\u0000-\ud800]$ | 😀Aa | 😀A😀
        ^\p{Alnum}+@.{1,1000}$ | ann@a-rather-long-name.example.com | é@a
        (?i)^(?<x>ab|c)+?[^d]\z | aBCe | abD
        ^(?=.*\d)(?!.*x).{3}$ | ab1 | ax1
    ";
    for [pattern, good, bad] in rows(table) {
        let schema = schema(&json!({"pattern": pattern}));
        assert_eq!(
            [good, bad].map(|text| misfit(&schema, json!(text))),
            ["", "doesn't meet `pattern`"],
            "{pattern}"
        );
    }
}

/// SCH-5
#[test]
fn a_pattern_that_cannot_be_matched_is_named_and_refuses_nothing() {
    let duration = r"^P(?!$)(\d+D)?(T(?=\d)(\d+H)?(\d+M)?)?$";
    for pattern in [duration, r"(?<!a)b", r"^(?=a)a|b", r"(a)\1", &"(".repeat(10_000)] {
        let schema = schema(&json!({"properties": {"a": {"type": "string", "pattern": pattern}}}));
        assert_eq!(misfit(&schema, r#"{"a":"PT5M"}"#), "");
        assert_eq!(misfit(&schema, r#"{"a":[]}"#), "a: expected string, found array");
        assert_eq!(schema.unchecked()[0].field, "a");
        let verdict = schema.can_read(&schema);
        assert_eq!((verdict.breaks.len(), verdict.warnings[0].kind), (0, "NOT_CHECKABLE"));
    }
}

/// SCH-5. `@` is the rule that isn't evaluated. The last record fails whatever that rule would say.
#[test]
fn an_unevaluated_rule_refuses_nothing_wherever_it_stands() {
    let table = r#"
        {"not":{@},"maxLength":1} | "a" | "ab"
        {"not":{"not":{@,"maxLength":1}}} | "a" | "ab"
        {"oneOf":[{@},{@},{"minLength":2},{"minLength":3}]} | "ab" | "abc"
        {"if":{@},"then":{"const":"a"},"else":{"const":"b"}} | "a" | "c"
        {"if":{@},"then":{"const":"a"},"else":{"const":"b"}} | "b" | "c"
        {"contains":{@},"maxContains":1} | ["a","b"] | []
        {"not":{"propertyNames":{@}}} | {"a":1} | {}
        {"if":{"properties":{"a":{@}}},"unevaluatedProperties":false} | {"a":"x"} | {"b":"x"}
        {"patternProperties":{"a(?=b)":false},"additionalProperties":false,"required":["c"]} | {"c":1} | {}
        {"$ref":"https://json-schema.org/schema","unevaluatedProperties":false,"type":"object"} | {"title":""} | 1
    "#;
    for rule in [
        r#""pattern":"a(?=b)""#,
        r#""format":"date""#,
        r#""$ref":"https://json-schema.org/schema""#,
    ] {
        for [text, good, bad] in rows(table) {
            let schema = latest(&text.replace('@', rule));
            assert_eq!(misfit(&schema, good), "", "{text} {rule}");
            assert_ne!(misfit(&schema, bad), "", "{text} {rule}");
            assert_eq!(schema.unchecked().len(), 1, "{text} {rule}");
        }
    }
}

#[test]
fn texts_keep_their_order_and_digits() {
    let schema = JsonSchema::parse(
        r#"{ "title": "Caf\u00e9 \"", "maximum": 1.50, "a": [2,{"b":[],"a":{}}] }"#,
        &[],
        Origin::New,
    )
    .unwrap();
    assert_eq!(
        schema.text(),
        r#"{"title":"Café \"","maximum":1.50,"a":[2,{"b":[],"a":{}}]}"#
    );
    assert_eq!(
        schema.normalized(),
        r#"{"a":[2,{"a":{},"b":[]}],"maximum":1.50,"title":"Café \""}"#
    );
    assert_eq!(schema.record_names(Payload::after_prefix(b"")), ["Café \""]);
    let bytes = schema
        .encode("{\"b\": 123456789012345678901234567890,\n\"a\": 1}", None)
        .unwrap();
    assert_eq!(
        schema.decode(Payload::after_prefix(&bytes)).unwrap(),
        r#"{"b":123456789012345678901234567890,"a":1}"#
    );
    assert!(schema.encode("2", None).is_err());
    for bytes in [&b""[..], b"1 1", b"\"\xff\"", b"\"\\"].map(Payload::after_prefix) {
        assert!(schema.decode(bytes).is_err() && schema.check(bytes).is_err());
    }
}

#[test]
fn a_faulty_schema_is_refused_unless_it_is_stored() {
    let table = r##"
        {"properties":{"id":{"type":"int"}}} | property id: `type` must be null, boolean
        {"required":true} | `required` must be a list of names
        {"pattern":"(a"} | the pattern (a isn't a regular expression
        {"$ref":"#/missing"} | `$ref` names #/missing, which is neither
        {"$ref":"file:Cargo.toml"} | `$ref` names file:Cargo.toml, which is neither
    "##;
    for [text, reason] in rows(table) {
        let refusal = JsonSchema::parse(text, &[], Origin::New).unwrap_err().0;
        assert!(refusal.starts_with(reason), "{refusal}");
        assert!(JsonSchema::parse(text, &[], Origin::Stored).is_ok());
    }
}

#[test]
fn references_lead_into_the_imports() {
    let parse = |id: &str, price: &str| {
        let imports = [
            ("price.json", price),
            ("parts/item.json", r#"{"x":{"$ref":"../price.json"}}"#),
        ];
        let text = json!({"$id": id, "items": {"$ref": "./parts/item.json#/x"}}).to_string();
        JsonSchema::parse(&text, &imports.map(|(name, text)| Import { name, text }), Origin::New).unwrap()
    };
    for id in [
        "",
        "urn:order",
        "https://example.com",
        "https://example.com/a/order.json",
    ] {
        let schema = parse(id, r#"{"minimum":0}"#);
        assert_eq!(misfit(&schema, "[0,-1]"), "[1]: doesn't meet `minimum: 0`");
        assert_eq!(schema.can_read(&parse(id, "{}")).breaks[0].field, "[]");
    }
}
