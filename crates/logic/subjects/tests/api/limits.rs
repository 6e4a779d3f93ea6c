//! Requests at the limits.

use std::sync::atomic::{AtomicUsize, Ordering};

use schema::framing::SchemaId;
use serde_json::json;

use crate::registry::*;

#[test]
fn a_refusal_names_the_limit() {
    let mut registry = Registry::new();
    let metadata = json!({"metadata": {"properties": {"a": "x".repeat(subjects::BATCH_BYTES_MAX)}}});
    assert_refused(
        registry.register("a", &with(primitive("int"), metadata)),
        413,
        "1000000",
    );
    assert_refused(
        registry.register("a", &primitive(&"x".repeat(1 << 20))),
        42201,
        "1048576",
    );
    assert_refused(registry.register(&"a".repeat(1025), &primitive("int")), 42208, "1024");
    let rules = json!({"ruleSet": {"domainRules": vec![json!({"a": 0}); 12_000]}});
    assert_refused(registry.register("a", &with(primitive("int"), rules)), 413, "memory");
    registry.append_version("a", i32::MAX, i32::MAX, primitive("int"));
    assert_refused(registry.register("a", &primitive("long")), 42205, "No version is left");
    assert_refused(registry.register("b", &primitive("long")), 42205, "No id is left");
}

#[test]
fn an_overdue_request_compares_no_further_version() {
    let mut registry = Registry::new();
    registry.register("a", &primitive("int"));
    registry.context.is_overdue = &|| true;
    assert_refused(registry.register("a", &primitive("long")), 50002, "time limit");
    assert_refused(
        registry.send("POST /subjects/a", &primitive("long")),
        50002,
        "time limit",
    );
}

#[test]
fn a_new_version_parses_only_its_predecessor() {
    static PARSED: AtomicUsize = AtomicUsize::new(0);
    let mut registry = Registry::new();
    registry.context.is_overdue = &|| {
        PARSED.fetch_add(1, Ordering::Relaxed);
        false
    };
    for number in 1..=10 {
        let text = format!("message A {{ optional int32 f{number} = {number}; }}");
        let body = json!({"schemaType": "PROTOBUF", "schema": text});
        assert_eq!(registry.register("a", &body)["version"], number);
        // Once for its normal form, and once for the compatibility check.
        assert!(PARSED.swap(0, Ordering::Relaxed) <= 2, "version {number}");
    }
}

#[test]
fn cycles_and_long_chains_of_stored_references_end() {
    let mut registry = Registry::new();
    for id in 1..=1100 {
        let (name, previous) = (format!("T{id}"), format!("T{}", (id - 1).max(1)));
        registry.append_version(&name, 1, id, referrer(&name, &previous, &previous));
    }
    assert_eq!(registry.state.find(SchemaId::Number(1)).unwrap().imports.len(), 1);
    assert_refused(
        registry.register("a", &referrer("A", "T1100", "T1100")),
        42201,
        "the limit is 1000",
    );
}

#[test]
fn a_leader_without_memory_refuses_only_new_schemas() {
    let mut registry = Registry::new();
    let first = registry.register("a", &primitive("int"));
    registry.context.memory_bytes = 1;
    assert_refused(registry.register("b", &primitive("long")), 413, "The registry");
    assert_eq!(registry.register("a", &primitive("int")), first);
}

#[test]
fn a_decision_without_memory_gives_no_verdict_and_remembers_none() {
    let message = |fields: usize, space: &str| {
        let fields = String::from_iter((1..=fields).map(|number| format!("int32 f{number} ={space}{number};")));
        json!({"schemaType": "PROTOBUF", "schema": format!("syntax = \"proto3\"; message A {{ {fields} }}")})
    };
    let mut registry = Registry::new();
    registry.append_version("a", 1, 1, message(1000, " "));
    registry.context.may_hold = &|bytes| bytes < 15_000;
    assert_refused(registry.ask("GET /schemas"), 429, "memory");
    assert_eq!(registry.ask("GET /subjects"), json!(["a"]));
    // The small schema fits, and the stored one doesn't.
    registry.context.may_hold = &|bytes| bytes < 100_000;
    assert_refused(registry.register("a", &message(1, " ")), 429, "memory");
    registry.context.may_hold = &|_| true;
    assert_eq!(registry.register("a", &message(1000, "  "))["id"], 1);
}
