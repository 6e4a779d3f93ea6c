//! Which requests mean the same schema.

use serde_json::json;

use crate::registry::*;

#[test]
fn a_schema_has_one_id_in_all_subjects_and_is_stored_as_printed() {
    let mut registry = Registry::new();
    let first = registry.register("a", &json!({"schema": r#"{ "type": "string" }"#}));
    assert_eq!(first["schema"], "\"string\"");
    let padding = json!({"schemaType": "AVRO", "references": [], "metadata": {"tags": {}}, "ruleSet": null, "id": -1, "version": 0});
    assert_eq!(
        registry.register("b", &with(primitive("string"), padding)),
        with(first, json!({"subject": "b"}))
    );
}

#[test]
fn a_descriptor_finds_the_schema_that_was_registered_as_text() {
    let mut registry = Registry::new();
    let text = "syntax = \"proto3\"; package p; import \"google/protobuf/timestamp.proto\";
        message A { B b = 1; google.protobuf.Timestamp at = 2; } message B {}";
    let registered = registry.register("a", &json!({"schemaType": "PROTOBUF", "schema": text}));
    assert_eq!(registered["id"], 1);
    let descriptor = registry.ask("GET /schemas/ids/1?format=serialized");
    assert!(!descriptor["schema"].as_str().unwrap().contains(' '));
    assert_eq!(registry.send("POST /subjects/a", &descriptor), registered);
    assert_eq!(registry.register("a", &descriptor), registered);
}

#[test]
fn another_spelling_is_found_after_an_import_was_replaced() {
    let mut registry = Registry::new();
    registry.append_version("part", 1, 1, record("Wrong", "x", "int"));
    registry.append_version("a", 1, 2, referrer("A", "Part", "part"));
    let mut body = with(referrer("A", "Part", "part"), primitive("int"));
    assert_eq!(code(&registry.send("POST /subjects/a", &body)), 40403);
    registry.append_version("part", 1, 3, record("Part", "x", "int"));
    body["schema"] = r#"{ "type": "record", "name": "A", "fields": [{"name": "part", "type": "Part"}] }"#.into();
    assert_eq!(registry.send("POST /subjects/a", &body)["id"], 2);
}

#[test]
fn another_order_is_a_new_version_only_without_normalize() {
    let mut registry = Registry::new();
    let [first, second] = [r#"{"type":"string","title":"A"}"#, r#"{"title":"A","type":"string"}"#]
        .map(|text| json!({"schemaType": "JSON", "schema": text}));
    registry.register("a", &first);
    assert_eq!(
        registry.send("POST /subjects/a/versions?normalize=True", &second)["id"],
        1
    );
    assert_eq!(
        registry.send("POST /subjects/a/versions?normalize=False", &second)["id"],
        2
    );
    registry.put("/config", json!({"normalize": true}));
    assert_eq!(registry.register("b", &first)["id"], 2);
}

#[test]
fn metadata_and_rules_make_a_version_and_are_inherited() {
    let mut registry = Registry::new();
    let contract = json!({"metadata": {"properties": {"owner": "x"}}, "ruleSet": {"domainRules": [{"name": "r"}]}});
    registry.register("a", &primitive("int"));
    assert_eq!(registry.register("a", &contract)["id"], 2);
    assert_eq!(registry.register("a", &primitive("int"))["id"], 2);
    let third = registry.register("a", &primitive("long"));
    assert_eq!(third, with(third.clone(), contract));
    let defaults = json!({"properties": {"owner": "z", "tier": "1"}});
    registry.put(
        "/config/a",
        json!({"defaultMetadata": defaults, "overrideRuleSet": {"domainRules": [{"name": "r", "disabled": true}]}}),
    );
    let fourth = registry.register("a", &json!({"metadata": {"properties": {"owner": "y"}}}));
    assert_eq!(fourth["metadata"]["properties"], json!({"owner": "y", "tier": "1"}));
    assert_eq!(
        fourth["ruleSet"]["domainRules"],
        json!([{"name": "r", "disabled": true}])
    );
    assert_eq!(registry.ask("GET /subjects/a/metadata?key=owner&value=x"), third);
}

#[test]
fn a_whole_avro_schema_finds_the_version_with_references() {
    let mut registry = Registry::new();
    registry.register("part-value", &record("Part", "x", "int"));
    let registered = registry.register("a", &referrer("A", "Part", "part-value"));
    let part = r#"{"type":"record","name":"Part","fields":[{"name":"x","type":"int"}]}"#;
    let text = format!(r#"{{"type":"record","name":"A","fields":[{{"name":"part","type":{part}}}]}}"#);
    let whole = json!({"schema": text});
    assert_eq!(registry.ask("GET /schemas/ids/2?format=resolved")["schema"], text);
    assert_eq!(registry.send("POST /subjects/a", &whole), registered);
    assert_eq!(registry.register("a", &whole), registered);
    assert_eq!(
        registry.register("a", &json!({"schema": text.replace("int", "long")}))["version"],
        2
    );
    assert_eq!(
        code(&registry.register("a", &json!({"schema": registered["schema"]}))),
        42201
    );

    registry.context.allows = &|permission| permission == subjects::Permission::Describe("a");
    assert_eq!(code(&registry.send("POST /subjects/a", &whole)), 40403);
    assert_eq!(code(&registry.ask("GET /schemas/ids/2?format=resolved")), 40301);
}
