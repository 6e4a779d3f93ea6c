//! What a user sees of the subjects of other topics.

use serde_json::json;
use subjects::Permission::{AlterClusterConfigs, AlterConfigs, Describe, ReadAnyTopic, Write};

use crate::registry::*;

/// The caller may read and write the topic `own`.
fn with_a_hidden_topic() -> Registry {
    let mut registry = Registry::new();
    registry.register("shared", &record("Shared", "a", "int"));
    registry.register("hidden-value", &record("Hidden", "salary", "int"));
    registry.register("hidden-key", &referrer("Key", "Shared", "shared"));
    registry.register("own-value", &referrer("Own", "Hidden", "hidden-value"));
    registry.register("other-value", &record("Shared", "a", "int"));
    registry.context.allows = &|permission| matches!(permission, Describe("own" | "shared") | Write("own"));
    registry
}

#[test]
fn lists_have_only_readable_subjects() {
    let mut registry = with_a_hidden_topic();
    assert_eq!(registry.ask("GET /subjects"), json!(["own-value", "shared"]));
    assert_eq!(registry.ask("GET /schemas").as_array().unwrap().len(), 2);
    assert_eq!(registry.ask("GET /schemas/ids/1/subjects"), json!(["shared"]));
    assert_eq!(
        registry.ask("GET /schemas/ids/1/versions"),
        json!([{"subject": "shared", "version": 1}])
    );
    assert_eq!(registry.ask("GET /subjects/shared/versions/1/referencedby"), json!([]));
}

#[test]
fn no_path_reads_a_hidden_subject() {
    let mut registry = with_a_hidden_topic();
    let body = record("Hidden", "salary", "int");
    let guid = Registry::new().register("a", &body)["guid"].clone();
    for line in [
        "GET /schemas/ids/2?subject=own-value",
        "GET /schemas/ids/2/schema",
        "GET /schemas/ids/2/subjects",
        &format!("GET /schemas/guids/{}", guid.as_str().unwrap()),
        "GET /subjects/absent-value/versions",
        "GET /subjects/hidden%2Dvalue/versions/1",
        "GET /subjects/:.:hidden-value/versions/1/schema",
        "GET /subjects/hidden-value/metadata",
        "GET /config/hidden-value",
        "GET /mode/hidden-value",
        "POST /subjects/hidden-value",
        "POST /compatibility/subjects/hidden-value/versions",
        "POST /compatibility/subjects/hidden-value/versions/1",
    ] {
        assert_eq!(code(&registry.send(line, &body)), 40301, "{line}");
    }
}

#[test]
fn references_and_reasons_show_no_hidden_schema() {
    let mut registry = with_a_hidden_topic();
    for (kind, subject) in [
        ("Hidden", "hidden-value"),
        ("Own", "own-value"),
        ("Absent", "absent-value"),
    ] {
        assert_eq!(
            code(&registry.register("own-key", &referrer("A", kind, subject))),
            40301
        );
    }
    let answer = registry.register("own-value", &record("Own", "part", "int"));
    assert!(!answer.to_string().contains("Hidden"));
    assert_refused(answer, 409, "reasons are hidden");
}

#[test]
fn each_change_needs_its_permission() {
    for (line, mode, needed) in [
        ("POST /subjects/t-key/versions", "", Write("t")),
        ("POST /subjects/a%2Fb.proto/versions", "", Write("a/b.proto")),
        ("DELETE /subjects/t-value", "", AlterConfigs("t")),
        ("DELETE /subjects/t-value/versions/1", "", AlterConfigs("t")),
        ("DELETE /config/t-value", "", AlterConfigs("t")),
        ("PUT /mode/t-value", "READONLY", AlterConfigs("t")),
        ("PUT /mode/t-key", "IMPORT", AlterClusterConfigs),
        ("PUT /mode", "READONLY", AlterClusterConfigs),
        ("DELETE /config", "", AlterClusterConfigs),
    ] {
        let mut registry = Registry::new();
        registry.register("t-value", &primitive("int"));
        registry.put("/config/t-value", json!({"compatibility": "NONE"}));
        let (body, all) = (with(primitive("int"), json!({"mode": mode})), registry.context);
        registry.context.allows = Box::leak(Box::new(move |asked: subjects::Permission<'_>| asked != needed));
        assert_eq!(code(&registry.send(line, &body)), 40301, "{line}");
        registry.context = all;
        assert_eq!(code(&registry.send(line, &body)), 200, "{line}");
    }
}

#[test]
fn a_reader_may_register_only_a_known_schema() {
    let mut registry = with_a_hidden_topic();
    assert_eq!(registry.register("shared", &record("Shared", "a", "int"))["id"], 1);
    assert_refused(
        registry.register("shared", &record("Shared", "a", "long")),
        40301,
        "Write",
    );
    assert_refused(
        registry.register("other-value", &record("Shared", "a", "int")),
        40301,
        "Write",
    );
}

fn with_record_names() -> Registry {
    let mut registry = Registry::new();
    registry.register("hr.Part", &record("Part", "a", "int"));
    registry.register("hr.Whole", &referrer("Whole", "Part", "hr.Part"));
    registry.register("layoffs-hr.Dismissal", &record("Dismissal", "severance", "int"));
    registry.register("import", &record("Import", "a", "int"));
    registry.register("orders-value", &referrer("Order", "Import", "import"));
    registry
}

#[test]
fn a_user_without_acls_reads_no_subject_of_any_name() {
    let mut registry = with_record_names();
    registry.context.allows = &|_| false;
    assert_eq!(registry.ask("GET /subjects"), json!([]));
    for id in 1..=5 {
        assert_eq!(code(&registry.ask(&format!("GET /schemas/ids/{id}"))), 40301, "{id}");
    }
    assert_eq!(code(&registry.ask("GET /subjects/import/versions/1")), 40301);
}

#[test]
fn a_subject_is_readable_through_its_topic_or_a_referrer() {
    let mut registry = with_record_names();
    registry.context.allows = &|permission| permission == Describe("layoffs");
    assert_eq!(registry.ask("GET /subjects"), json!(["layoffs-hr.Dismissal"]));
    registry.context.allows = &|permission| permission == Describe("orders");
    assert_eq!(registry.ask("GET /subjects"), json!(["import", "orders-value"]));
}

#[test]
fn a_consumer_finds_a_schema_that_is_named_after_its_record() {
    let mut registry = with_record_names();
    registry.context.allows = &|permission| matches!(permission, Describe("events") | ReadAnyTopic);
    for (path, expected) in [
        ("schemas/ids/2", 200),
        ("subjects/hr.Part/versions/1", 200),
        ("subjects/hr.Whole/versions", 40301),
        ("schemas/ids/3", 40301),
    ] {
        assert_eq!(code(&registry.ask(&format!("GET /{path}"))), expected, "{path}");
    }
}
