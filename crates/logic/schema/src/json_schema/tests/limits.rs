//! SCH-4. A test's thread has 2 MiB of stack.

use serde_json::{Value, json};

use super::helpers::{LATEST, latest, misfit, schema};
use crate::json_schema::JsonSchema;
use crate::json_schema::proof::compare;
use crate::json_schema::work::Stop;
use crate::{Origin, Schema};

/// Each link names the next one with `@`.
fn chain(links: usize, link: &str, end: &str) -> JsonSchema {
    let links = (1..=links).map(|next| link.replace('@', &format!(r##"{{"$ref":"#/links/{next}"}}"##)) + ",");
    latest(&format!(
        r##"{{"$ref":"#/links/0","links":[{}{end}]}}"##,
        String::from_iter(links)
    ))
}

#[track_caller]
fn assert_stopped(reason: impl ToString, stop: Stop) {
    assert!(reason.to_string().contains(&stop.to_string()), "{}", reason.to_string());
}

#[test]
fn loops_and_long_chains_end_at_the_limit_of_stack() {
    let record = format!("{}1{}", r#"{"a":"#.repeat(100), "}".repeat(100));
    for link in [
        "@",
        r#"{"not":@}"#,
        r#"{"anyOf":[@,@]}"#,
        r#"{"if":@}"#,
        r#"{"dependencies":{"a":@}}"#,
    ] {
        for schema in [chain(900, link, "{}"), chain(1, link, r##"{"$ref":"#"}"##)] {
            assert_stopped(misfit(&schema, &record), Stop::Nesting);
            schema
                .can_read(&schema)
                .breaks
                .iter()
                .for_each(|found| assert_stopped(found, Stop::Nesting));
        }
    }
    let deep = chain(
        200,
        r#"{"unevaluatedProperties":{"oneOf":[{"anyOf":[{"oneOf":[{"anyOf":[{"oneOf":[{"not":{"not":@}}]}]}]}]}]}}"#,
        "{}",
    );
    assert_stopped(misfit(&deep, &record), Stop::Nesting);
    let deep = chain(
        200,
        r#"{"allOf":[{"additionalProperties":{}},{"additionalProperties":@}]}"#,
        "{}",
    );
    assert_stopped(
        &deep
            .can_read(&chain(
                200,
                r#"{"allOf":[{"additionalProperties":@},{"additionalProperties":@}]}"#,
                "{}",
            ))
            .breaks[0],
        Stop::Nesting,
    );
}

#[test]
fn exponential_schemas_end_at_the_limit_of_steps() {
    for (link, end) in [(r#"{"allOf":[@,@]}"#, "true"), (r#"{"anyOf":[@,@]}"#, "false")] {
        let schema = chain(60, link, end);
        assert_stopped(misfit(&schema, 1), Stop::Steps);
    }
    let writer = chain(
        60,
        r#"{"anyOf":[{"allOf":[@],"minimum":1},{"allOf":[@],"minimum":2}]}"#,
        "false",
    );
    assert_stopped(
        &compare(&schema(&json!(false)).graph, &writer.graph, 100_000)[0],
        Stop::Steps,
    );
}

#[test]
fn patterns_have_limits() {
    let checked = |pattern: &str| misfit(&schema(&json!({"pattern": pattern})), json!("a".repeat(1000)));
    assert_eq!(checked("^(a+)+b"), "doesn't meet `pattern`");
    assert_eq!(checked("^.{1,1000}$"), "");
    assert_eq!(checked(&format!("{}a{}", "(b|c".repeat(24), ")*".repeat(24))), "");
    for skipped in ["(a?){2000}b", "((a{1000}){1000}){1000}"] {
        assert_eq!(checked(skipped), "");
        assert_eq!(schema(&json!({"pattern": skipped})).unchecked().len(), 1);
    }
    let long = json!({"pattern": "a".repeat(300_000)}).to_string();
    assert_stopped(JsonSchema::parse(&long, &[], Origin::New).unwrap_err(), Stop::Steps);
}

#[test]
fn deep_and_large_texts_are_refused() {
    let nested = |levels| format!("{}true{}", r#"{"items":"#.repeat(levels), "}".repeat(levels));
    let deepest = JsonSchema::parse(&nested(127), &[], Origin::New).unwrap();
    assert_eq!(deepest.normalized(), nested(127));
    assert_eq!(
        JsonSchema::parse(&nested(128), &[], Origin::New).unwrap_err().0,
        "the JSON has 128 levels, and the limit is 127"
    );
    assert_eq!(
        misfit(&deepest, nested(101)),
        "the JSON has 101 levels, and the limit is 100"
    );
    assert_eq!(
        misfit(&deepest, "{}".repeat(200_001)),
        "the JSON has 200001 objects, and the limit is 200000"
    );
}

#[test]
fn a_tree_with_many_kinds_of_nodes_is_within_the_limits() {
    let tree = |kinds: std::ops::Range<u32>| {
        let child = json!({"anyOf": [{"type": "null"}, {"$ref": "#"}]});
        let kinds =
            kinds.map(|kind| json!({"type": "object", "properties": {"child": child, "kind": {"const": kind}}}));
        schema(&json!({"$schema": LATEST, "oneOf": Value::from_iter(kinds)}))
    };
    let (old, new) = (tree(1..200), tree(0..200));
    let record = (1..=100).fold(Value::Null, |child, kind| json!({"child": child, "kind": kind}));
    assert_eq!(misfit(&old, record), "");
    assert_eq!(new.can_read(&old).breaks, []);
    assert_eq!(old.can_read(&new).breaks[0].field, "kind");
    let long = chain(
        500,
        r#"{"type":"object","properties":{"a":{"oneOf":[{"type":"null"},@]}}}"#,
        "false",
    );
    assert_eq!(long.can_read(&long).breaks, []);
}

#[test]
fn patterns_ask_for_their_memory_before_they_are_compiled() {
    let held = |pattern: &str, bytes_max: usize| {
        let (text, last) = (json!({"pattern": pattern}).to_string(), std::cell::Cell::new(0));
        let may_hold = |bytes| {
            last.set(bytes);
            bytes <= bytes_max
        };
        crate::parse_within(crate::Format::Json, &text, &[], Origin::New, &may_hold).map(|_| last.get())
    };
    assert!(held("^[a-z]+$", 1 << 20).unwrap() < 20_000);
    assert!(held("a{100000}", usize::MAX).unwrap() > 1 << 20);
    assert!(held("a{100000}", 1 << 20).unwrap_err().0.contains("memory limit"));
}
