//! What Confluent's clients need.

use serde_json::{Value, json};
use subjects::Client;

use crate::registry::*;

fn members(answer: &Value) -> String {
    Vec::from_iter(answer.as_object().unwrap().keys().cloned()).join(" ")
}

#[test]
fn only_java_without_confluents_headers_counts_as_old() {
    let with_agent = |agent| Client::of(|name| (name == "user-agent").then_some(agent));
    assert_eq!(
        ["Java/1.8.0", "shop Java/17"].map(with_agent),
        [Some(Client::OldJava); 2]
    );
    assert_eq!(
        ["curl/8", "Java-http-client/17", "Apache-HttpClient/5 (Java/17)"].map(with_agent),
        [None; 3]
    );
    assert_eq!(Client::of(|_| Some("Java/17")), Some(Client::Caching));
}

#[test]
fn old_java_gets_only_the_members_that_it_knows() {
    let mut registry = Registry::new();
    let body = json!({"schemaType": "JSON", "schema": r#"{"pattern":"(a)\\1"}"#});
    let version = "id schema schemaType subject version";
    for (line, expected) in [
        (
            "POST /compatibility/subjects/a/versions/latest?verbose=true",
            "is_compatible messages",
        ),
        ("POST /subjects/a/versions", "id"),
        ("POST /subjects/a/versions", "id"),
        ("POST /subjects/a?deleted=false", version),
        ("GET /subjects/a/versions/latest", version),
        ("GET /schemas/ids/1?fetchMaxId=false", "schema schemaType"),
    ] {
        assert_eq!(
            members(&registry.send(&Client::OldJava.add_to(line), &body)),
            expected,
            "{line}"
        );
    }
    registry.ask("DELETE /subjects/a");
    assert_eq!(
        members(&registry.ask(&Client::OldJava.add_to("GET /schemas?deleted=true"))[0]),
        version
    );
    assert_eq!(
        members(&registry.register("b", &body)),
        format!("guid {version} warnings")
    );

    let with_rules = with(body, json!({"ruleSet": {"domainRules": [{"name": "r"}]}}));
    for line in ["POST /subjects/c/versions", "GET /schemas/ids/2"] {
        assert_eq!(
            registry.send(&Client::OldJava.add_to(line), &with_rules)["ruleSet"],
            with_rules["ruleSet"]
        );
    }
}

#[test]
fn a_caching_client_gets_its_descriptor_back() {
    let mut registry = Registry::new();
    registry.register("a", &json!({"schemaType": "PROTOBUF", "schema": "message A {}"}));
    let descriptor = registry.ask("GET /schemas/ids/1?format=serialized");
    for line in ["POST /subjects/a/versions", "POST /subjects/b/versions"] {
        assert_eq!(
            registry.send(&Client::Caching.add_to(line), &descriptor)["schema"],
            descriptor["schema"]
        );
    }
}

#[test]
fn a_valid_first_schema_is_compatible_with_the_latest_version() {
    let test = |version, kind| {
        Registry::new().send(
            &format!("POST /compatibility/subjects/a/versions/{version}"),
            &primitive(kind),
        )
    };
    assert_eq!(test("latest", "int"), json!({"is_compatible": true}));
    assert_eq!(
        [code(&test("latest", "Unknown")), code(&test("1", "int"))],
        [42201, 40402]
    );
}

#[test]
fn javas_other_requests_are_served_or_refused() {
    let mut registry = Registry::new();
    assert_eq!(
        registry.ask("GET /v1/metadata/id")["scope"]["clusters"]["kafka-cluster"],
        "cluster"
    );
    assert_eq!(members(&registry.ask("GET /v1/metadata/version")), "commitId version");
    assert_eq!(members(&registry.ask("GET /v1/metadata/deployment")), "attributes");
    registry.put("/config", json!({"compatibilityPolicy": "STRICT"}));
    assert_eq!(
        code(&registry.send("PUT /config", &json!({"compatibilityPolicy": "LENIENT"}))),
        422
    );
    let text = "import 'confluent/type/variant.proto'; message A { optional confluent.type.Variant v = 1; }";
    assert_eq!(
        registry.register("a", &json!({"schemaType": "PROTOBUF", "schema": text}))["id"],
        1
    );
    let rules = json!({"ruleSet": {"domainRules": [{"name": "r", "type": "CEL"}]}, "schemaTagsToAdd": []});
    let second = registry.register("a", &rules);
    assert_eq!(registry.ask("GET /schemas?ruleType=CEL"), json!([second]));
    assert_refused(
        registry.register("a", &json!({"schemaTagsToAdd": [{"tags": ["PII"]}]})),
        422,
        "schemaTagsToAdd",
    );
}

#[test]
fn the_version_in_the_metadata_counts_up_and_hinders_no_lookup() {
    let mut registry = Registry::new();
    let of = |properties| with(primitive("int"), json!({"metadata": {"properties": properties}}));
    let first = registry.register("a", &of(json!({"owner": "x", "confluent:version": "1"})));
    assert_eq!(registry.send("POST /subjects/a", &of(json!({"owner": "x"}))), first);
    assert_eq!(
        registry.register("a", &primitive("long"))["metadata"]["properties"],
        json!({"owner": "x", "confluent:version": "2"})
    );
}
