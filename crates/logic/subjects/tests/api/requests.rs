//! Paths, parameters and error codes, as clients use them.

use serde_json::json;

use crate::registry::*;

#[test]
fn each_error_has_a_code_and_a_message() {
    for (line, expected, words) in [
        (
            "GET /associations/resources/-/orders?resourceType=topic",
            404,
            "Not Found",
        ),
        ("GET /schemas/ids/x", 404, "Not Found"),
        ("PUT /subjects/a", 405, "Method"),
        ("GET /subjects/:.other:a/versions", 422, "contexts"),
        ("GET /schemas/ids/1?subject=:.other:", 422, "contexts"),
        ("GET /exporters", 422, "exporters"),
        ("POST /dek-registry/v1/keks", 422, "encryption"),
        ("PUT /config/a", 422, "alias"),
        ("POST /subjects/a/versions", 42201, "Empty"),
        ("GET /subjects/a/versions/0", 42202, "'0'"),
        ("PUT /mode", 42204, "IMPORT"),
        ("DELETE /subjects//versions/1", 42208, "subject"),
        ("GET /config/a", 40408, "'a'"),
        ("GET /mode/a", 40409, "'a'"),
    ] {
        assert_refused(Registry::new().send(line, &json!({"alias": "b"})), expected, words);
    }
}

#[test]
fn lists_accept_the_parameters_of_clients() {
    let mut registry = Registry::new();
    for subject in ["a%2Fb.proto", "b+c", "c"] {
        registry.register(subject, &primitive("int"));
    }
    registry.register("b+c", &primitive("long"));
    registry.ask("DELETE /subjects/c");
    for (line, expected) in [
        (
            "GET /subjects/?deleted=False&offset=0&limit=-1&subjectPrefix=:*:",
            json!(["a/b.proto", "b+c"]),
        ),
        ("GET /subjects?deleted=True&offset=1&limit=2", json!(["b+c", "c"])),
        ("GET /subjects?subjectPrefix=a%2F", json!(["a/b.proto"])),
        ("GET /subjects?deletedOnly=true", json!(["c"])),
        ("GET /subjects/b+c/versions?limit=1", json!([1])),
        ("GET /subjects/b+c/versions/-1/schema", json!("long")),
    ] {
        assert_eq!(registry.ask(line), expected, "{line}");
    }
    assert_eq!(registry.ask("GET /schemas?latestOnly=true")[1]["version"], 2);
    assert_eq!(registry.ask("GET /schemas/ids/1?subject=&fetchMaxId=true")["maxId"], 2);
}

#[test]
fn a_hard_delete_follows_a_soft_one() {
    let mut registry = Registry::new();
    registry.register("a", &primitive("int"));
    registry.register("a", &primitive("long"));
    for (line, expected) in [
        ("DELETE /subjects/a/versions/1?permanent=true", 40407),
        ("DELETE /subjects/a/versions/1", 200),
        ("DELETE /subjects/a/versions/1", 40406),
        ("GET /subjects/a/versions/1", 40402),
        ("GET /subjects/a/versions/1?deleted=true", 200),
        ("DELETE /subjects/a?permanent=true", 40405),
        ("DELETE /subjects/a", 200),
        ("DELETE /subjects/a", 40404),
        ("GET /subjects/a/versions", 40401),
        ("GET /schemas/ids/2", 200),
    ] {
        assert_eq!(code(&registry.ask(line)), expected, "{line}");
    }
    assert_eq!(registry.register("a", &primitive("int"))["id"], 1);
    assert_eq!(registry.ask("DELETE /subjects/a"), json!([3]));
    assert_eq!(registry.ask("DELETE /subjects/a?permanent=true"), json!([1, 2, 3]));
}

#[test]
fn the_mode_of_a_subject_wins_unless_the_global_one_overrides_it() {
    let mut registry = Registry::new();
    registry.put("/mode", json!({"mode": "READONLY"}));
    assert_refused(registry.register("a", &primitive("int")), 42205, "read-only");
    registry.put("/mode/a", json!({"mode": "READWRITE"}));
    assert_eq!(registry.register("a", &primitive("int"))["id"], 1);
    registry.put("/mode", json!({"mode": "READONLY_OVERRIDE"}));
    assert_eq!(registry.register("a", &primitive("int"))["id"], 1);
    for line in ["DELETE /subjects/a", "DELETE /subjects/a/versions/1", "PUT /config/a"] {
        assert_refused(
            registry.send(line, &json!({"compatibility": "NONE"})),
            42205,
            "read-only",
        );
    }
}
