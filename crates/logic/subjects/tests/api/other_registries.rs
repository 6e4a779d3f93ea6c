//! Records for and from other registries (SCH-3).

use schema::framing::SchemaId;
use serde_json::json;
use subjects::ReadOnly;

use crate::registry::*;

#[test]
fn the_records_have_these_bytes() {
    let mut registry = Registry::new();
    registry.put("/config", json!({"compatibility": "FULL"}));
    registry.put("/mode/a", json!({"mode": "READWRITE"}));
    registry.register("a", &primitive("int"));
    registry.hard_delete("/subjects/a");
    let mut log = String::new();
    for record in &registry.log {
        let line = [b"\n", &record.key[..], b" ", record.value.as_deref().unwrap_or(b"null")].concat();
        log += &String::from_utf8(line).unwrap();
    }
    let expected = r#"
{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}
{"keytype":"MODE","subject":"a","magic":0} {"mode":"READWRITE","subject":"a"}
{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":1,"guid":"GUID","schema":"\"int\"","deleted":false}
{"keytype":"MODE","subject":"a","magic":0} null
{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}
{"keytype":"NOOP","subject":"__klamm_retired_id_1","magic":0} {"id":1,"fingerprint":"GUID"}
{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} null"#;
    assert_eq!(log, expected.replace("GUID", "2348959e-36b7-8c90-832e-9c271dca532b"));
}

#[test]
fn a_soft_delete_keeps_the_text_the_guid_and_unknown_members() {
    let mut registry = Registry::new();
    let guid = SchemaId::Guid([9; 16]).to_string();
    let stored = json!({"schema": "{ \"type\": \"int\" }", "guid": guid, "future": [1]});
    assert!(registry.append_version("a", 3, 7, stored.clone()));
    assert!(registry.append(r#"{"keytype":"FUTURE","tenant":1,"magic":0}"#, Some("?")));
    assert!(registry.append(r#"{"keytype":"NOOP","magic":0}"#, None));
    registry.ask("DELETE /subjects/a/versions/3");
    let written: serde_json::Value = serde_json::from_slice(registry.log[3].value.as_ref().unwrap()).unwrap();
    assert_eq!(
        registry.ask(&format!("GET /schemas/guids/{guid}"))["schema"],
        stored["schema"]
    );
    assert_eq!(
        written,
        with(stored, json!({"subject": "a", "version": 3, "id": 7, "deleted": true}))
    );
}

#[test]
fn a_delete_reaches_each_spelling_of_its_key() {
    let mut registry = Registry::new();
    let value = with(primitive("int"), json!({"subject": "a", "version": 1, "id": 1})).to_string();
    registry.append(
        r#"{"subject": "a", "version": 1, "magic": 0, "keytype": "SCHEMA"}"#,
        Some(&value),
    );
    registry.append(&key("a", 1), Some(&value));
    registry.append(
        r#"{"keytype":"CONFIG","magic":0}"#,
        Some(r#"{"compatibilityLevel":"NONE"}"#),
    );
    registry.hard_delete("/subjects/a/versions/1");
    assert_eq!(registry.ask("DELETE /config")["compatibilityLevel"], "NONE");
    registry.compact(0);
    assert_eq!(registry.log.len(), 1, "only the retired id is left");
}

#[test]
fn a_hard_delete_needs_no_soft_delete_and_the_next_write_retires_its_id() {
    for tombstone in [None, Some("")] {
        let mut registry = Registry::new();
        assert!(registry.append(&key("unknown", 1), tombstone));
        registry.append_version("a", 1, 7, primitive("int"));
        assert!(registry.append(&key("a", 1), tombstone));
        assert_eq!(registry.state.subject_count(), 0);
        registry.put("/config", json!({"compatibility": "FULL"}));
        registry.compact(0);
        assert_eq!(registry.register("a", &primitive("long"))["id"], 8);
    }
}

#[test]
fn a_cleared_version_does_not_come_back_to_life() {
    let mut registry = Registry::new();
    registry.append_version("a", 5, 1, primitive("int"));
    registry.register("b", &primitive("int"));
    registry.ask("DELETE /subjects/a");
    registry.append(r#"{"keytype":"CLEAR_SUBJECT","subject":null,"magic":0}"#, Some("{}"));
    assert_eq!(registry.register("a", &primitive("long"))["version"], 1);
    registry.ask("DELETE /subjects/a");
    registry.compact(0);
    assert_eq!(registry.ask("GET /subjects"), json!(["b"]));
}

#[test]
fn a_producer_keeps_its_id_although_the_stored_text_is_sorted_or_invalid() {
    let mut registry = Registry::new();
    let avro = json!({"schema": r#"{"type":"record","name":"a-b","fields":[{"name":"c","type":"int"}]}"#});
    registry.append_version("a", 1, 7, record("a-b", "c", "int"));
    assert_eq!(registry.register("a", &avro)["id"], 7);
    assert_eq!(code(&registry.register("new", &avro)), 42201);
    let json = |text| json!({"schemaType": "JSON", "schema": text});
    registry.append_version("b", 1, 8, json(r#"{"title":"B","type":"string"}"#));
    assert_eq!(
        registry.register("b", &json(r#"{"type":"string","title":"B"}"#))["id"],
        8
    );
}

#[test]
fn a_wrong_record_is_reported_and_changes_no_id() {
    let mut registry = Registry::new();
    assert!(!registry.append("not JSON", None));
    assert!(!registry.append_version(":.other:a", 1, 1, primitive("string")));
    assert!(registry.append_version("b", 1, 1, primitive("int")));
    assert!(!registry.append_version("a", 1, 1, primitive("long")));
    assert!(!registry.append_version("c", 1, 9, json!({"schema": 0})));
    assert_eq!(registry.ask("GET /schemas/ids/1")["schema"], "\"int\"");
    assert_eq!(registry.register("d", &primitive("long"))["id"], 10);
}

#[test]
fn beside_another_writer_only_known_schemas_can_be_registered() {
    for (reason, words) in [
        (ReadOnly::Mirrored, "mirror stop"),
        (ReadOnly::OtherRegistry, "another registry"),
    ] {
        let mut registry = Registry::new();
        registry.register("a", &primitive("int"));
        registry.context.read_only = Some(reason);
        assert_eq!(registry.register("a", &primitive("int"))["id"], 1);
        assert_refused(registry.register("a", &primitive("long")), 42205, words);
        assert_refused(registry.ask("DELETE /subjects/a"), 42205, words);
        assert_eq!(registry.ask("GET /mode")["mode"], "READONLY");
    }
}

#[test]
fn many_schemas_load_without_being_parsed() {
    let mut registry = Registry::new();
    for id in 1..=2_000 {
        let (subject, version) = (format!("s{}", id % 100), id / 100 + 1);
        let value = format!(r#"{{"subject":"{subject}","version":{version},"id":{id},"schema":"unparsed {id}"}}"#);
        assert!(registry.append(&key(&subject, version), Some(&value)));
    }
    assert_eq!(
        (registry.state.subject_count(), registry.state.schema_count()),
        (100, 2_000)
    );
    registry.hard_delete("/subjects/s0");
    for id in 1..=2_000 {
        let text = registry.state.find(SchemaId::Number(id)).map(|found| found.text);
        assert_eq!(text, (id % 100 != 0).then(|| format!("unparsed {id}")));
    }
    assert_eq!(registry.ask("GET /subjects/s1/versions/latest")["version"], 20);
}

#[test]
fn a_schema_without_a_stored_guid_is_also_found_by_confluents() {
    let mut registry = Registry::new();
    let contract = json!({
        "references": [{"name": "n", "subject": "a", "version": 1}],
        "metadata": {"tags": {"f": ["PII"]}, "properties": {"k": "v"}},
        "ruleSet": {"domainRules": [{"name": "r", "kind": "CONDITION", "mode": "WRITE", "disabled": true}]},
    });
    registry.append_version("a", 1, 1, primitive("int"));
    registry.append_version("b", 1, 2, with(primitive("int"), contract));
    for (id, guid) in [
        (1, "ef524ea1-b91e-7317-3d93-8ade36c1db32"),
        (2, "82dcd96c-a61f-a4d4-32c7-7558ff7a9410"),
    ] {
        assert_eq!(registry.ask(&format!("GET /schemas/guids/{guid}"))["guid"], guid);
        assert_eq!(registry.ask(&format!("GET /schemas/guids/{guid}/ids"))[0]["id"], id);
    }
}

#[test]
fn what_can_not_be_served_is_named_until_it_is_deleted() {
    let mut registry = Registry::new();
    let names = |registry: &Registry| Vec::from_iter(registry.state.unserved().into_iter().map(|it| it.name));
    registry.register("pay", &primitive("int"));
    registry.put("/mode/pay", json!({"mode": "READONLY"}));
    registry.append_version(":.lab:heat", 1, 1, primitive("long"));
    registry.append_version(":.lab:heat", 2, 9, primitive("double"));
    for (subject, value) in [
        (
            None,
            json!({"compatibilityLevel": "FULL", "compatibilityPolicy": "LENIENT"}),
        ),
        (Some("old"), json!({"alias": "pay"})),
        (
            Some("pay"),
            json!({"alias": null, "validateFields": false, "compatibilityPolicy": "STRICT"}),
        ),
    ] {
        let key = json!({"keytype": "CONFIG", "subject": subject});
        registry.append(&key.to_string(), Some(&value.to_string()));
    }
    assert_eq!(names(&registry), [":.lab:heat", "compatibilityPolicy", "old"]);
    assert_refused(registry.ask("GET /schemas/ids/1?subject=heat"), 422, "contexts");
    assert_eq!(code(&registry.ask("GET /schemas/ids/1?subject=other")), 200);
    assert_eq!(registry.register("wind", &primitive("float"))["id"], 10);

    registry.append(&key(":.lab:heat", 1), None);
    registry.append(&key(":.lab:heat", 2), None);
    assert_eq!(names(&registry), ["compatibilityPolicy", "old"]);
}

#[test]
fn a_moved_schema_evolves_with_its_kinds_of_flaws() {
    let row = |space: &str, defaults: &[serde_json::Value]| {
        let field = |(at, default)| json!({"name": format!("f{at}"), "type": "int", "default": default});
        let fields = Vec::from_iter(defaults.iter().enumerate().map(field));
        json!({"schema": json!({"type": "record", "name": "Row", "namespace": space, "fields": fields}).to_string()})
    };
    let proto =
        |fields| json!({"schemaType": "PROTOBUF", "schema": format!("package my-db; message Row {{{fields}}}")});
    let mut registry = Registry::new();
    registry.append_version("names", 1, 1, row("my-db", &[]));
    registry.append_version("defaults", 1, 2, row("db", &[json!(null)]));
    registry.append_version("proto", 1, 3, proto(""));
    assert_eq!(registry.register("names", &row("my-db", &[json!(0)]))["version"], 2);
    assert_eq!(
        registry.register("defaults", &row("db", &[json!(null), json!("")]))["version"],
        2
    );
    assert_eq!(registry.register("proto", &proto("optional bool a = 1;"))["version"], 2);
    assert_eq!(registry.register("copy", &row("my-db", &[]))["version"], 1);

    let both = row("my-db", &[json!(null)]);
    assert_refused(registry.register("names", &both), 42201, "the default is null");
    assert_refused(registry.register("defaults", &both), 42201, "valid name");
    assert_refused(registry.register("new", &both), 42201, "validateNewSchemas");
    registry.put("/config/new", json!({"validateNewSchemas": false}));
    assert_eq!(registry.register("new", &both)["version"], 1);
    assert_eq!(code(&registry.register("new", &primitive("Unknown"))), 42201);
    assert!(registry.state.unserved().is_empty());
}
