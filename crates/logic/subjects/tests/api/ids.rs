//! An id names one schema for ever (SCH-1).

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use schema::framing::SchemaId;
use serde_json::json;

use crate::registry::*;

#[test]
fn a_hard_deleted_id_is_not_used_again_after_compaction() {
    let mut registry = Registry::new();
    registry.register("a", &primitive("int"));
    registry.hard_delete("/subjects/a");
    registry.compact(0);
    assert_eq!(code(&registry.ask("GET /schemas/ids/1")), 40403);
    // Clients may write the NOOPs of other registries, but not this one.
    assert!(subjects::is_noop(br#"{"keytype":"NOOP","magic":0}"#));
    assert!(!registry.log.iter().any(|record| subjects::is_noop(&record.key)));
    assert_eq!(registry.register("a", &primitive("long"))["id"], 2);
}

#[test]
fn an_import_gets_a_used_or_retired_id_only_for_the_same_schema() {
    let mut registry = Registry::new();
    let import = |kind, id| with(primitive(kind), json!({"id": id, "version": 5}));
    assert_refused(registry.register("a", &import("int", 40)), 42205, "not in import mode");
    registry.put("/mode", json!({"mode": "IMPORT"}));
    assert_refused(registry.register("a", &primitive("int")), 42205, "needs an id");
    assert_eq!(registry.register("a", &import("int", 40))["version"], 5);
    assert_refused(registry.register("b", &import("long", 40)), 42205, "Overwrite");
    assert_refused(registry.register("a", &import("long", 41)), 42205, "has another id");
    registry.hard_delete("/subjects/a");
    registry.compact(0);
    assert_refused(registry.register("b", &import("long", 40)), 42205, "Overwrite");
    for subject in ["b", "c"] {
        assert_eq!(registry.register(subject, &import("int", 40))["id"], 40);
    }
    registry.put("/mode", json!({"mode": "READWRITE"}));
    assert_eq!(registry.register("d", &primitive("long"))["id"], 41);
    assert_refused(
        registry.send("PUT /mode", &json!({"mode": "IMPORT"})),
        42205,
        "force=true",
    );
}

#[test]
fn a_schema_with_two_ids_gets_the_same_one_after_compaction() {
    let mut registry = Registry::new();
    registry.register("a", &primitive("int"));
    registry.put("/mode/b", json!({"mode": "IMPORT"}));
    registry.register("b", &with(primitive("int"), json!({"id": 7})));
    // This writes the first record again, so compaction leaves it behind the second.
    registry.ask("DELETE /subjects/a/versions/1");
    registry.compact(0);
    assert_eq!(registry.register("c", &primitive("int"))["id"], 1);
}

#[test]
fn an_import_keeps_its_guid_unless_another_schema_has_it() {
    let mut registry = Registry::new();
    let guid = SchemaId::Guid([7; 16]);
    let import = |kind, id| with(primitive(kind), json!({"id": id, "guid": guid.to_string()}));
    registry.put("/mode", json!({"mode": "IMPORT"}));
    registry.register("a", &import("int", 3));
    assert_refused(registry.register("b", &import("long", 4)), 42205, "GUID");
    assert_eq!(registry.state.find(guid).unwrap().id, 3);
}

#[test]
fn an_id_keeps_its_imports_while_it_is_readable() {
    let mut registry = Registry::new();
    registry.register("price", &record("Price", "cents", "long"));
    registry.register("item", &referrer("Item", "Price", "price"));
    registry.register("order", &referrer("Order", "Item", "item"));
    assert_eq!(registry.ask("GET /subjects/item/versions/1/referencedby"), json!([3]));
    assert_eq!(registry.state.find(SchemaId::Number(3)).unwrap().subjects, ["order"]);
    assert_eq!(code(&registry.ask("DELETE /subjects/item")), 42206);
    registry.ask("DELETE /subjects/order");
    assert_eq!(registry.ask("DELETE /subjects/item"), json!([1]));
    assert_refused(
        registry.ask("DELETE /subjects/item?permanent=true"),
        42206,
        "soft-deleted",
    );
    assert_refused(
        registry.register("cart", &referrer("Cart", "Item", "item")),
        42201,
        "deleted",
    );
    let found = registry.state.find(SchemaId::Number(3)).unwrap();
    assert!(found.imports.iter().map(|(name, _)| name).eq(["Price", "Item"]));
    assert!(found.subjects.is_empty() && found.parse(&|_| true).is_ok());
}

#[test]
fn a_retired_id_does_not_return_with_other_imports() {
    let mut registry = Registry::new();
    registry.put("/mode", json!({"mode": "IMPORT"}));
    let whole = with(referrer("Whole", "Part", "a"), json!({"id": 9}));
    for (id, kind, expected) in [(1, "int", 200), (2, "string", 42205), (1, "int", 200)] {
        registry.register("a", &with(record("Part", "a", kind), json!({"id": id})));
        assert_eq!(code(&registry.register("a", &whole)), expected);
        registry.hard_delete("/subjects/a");
        registry.compact(0);
    }
}

#[test]
fn other_imports_give_another_guid() {
    let [first, second] = ["int", "string"].map(|kind| {
        let mut registry = Registry::new();
        registry.register("a", &record("Part", "a", kind));
        registry.register("b", &referrer("Whole", "Part", "a"))["guid"].clone()
    });
    assert_ne!(first, second);
}

#[test]
fn a_direct_reference_wins_over_an_indirect_one() {
    let mut registry = Registry::new();
    registry.register("part", &record("Part", "a", "int"));
    let newer = registry.register("part", &record("Part", "a", "long"));
    registry.register("item", &referrer("Item", "Part", "part"));
    let mut order = referrer("Order", "Item", "item");
    order["references"] = json!([order["references"][0], {"name": "Part", "subject": "part", "version": 2}]);
    registry.register("order", &order);
    assert_eq!(
        registry.state.find(SchemaId::Number(4)).unwrap().imports[0].1,
        newer["schema"]
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Two registries get the same requests, and one of them is compacted and restarted in between.
    #[test]
    fn compaction_changes_no_answer_and_no_id(steps in prop::collection::vec((0..12, 0..2, 1..4usize, 1..8), 60)) {
        let (mut steady, mut compacted, mut meanings) = (Registry::new(), Registry::new(), BTreeMap::new());
        for (kind, subject, number, id) in steps {
            let (path, schema) = (format!("/subjects/{subject}"), record("Part", "a", ["int", "long", "float"][number - 1]));
            let (line, body) = match kind {
                0 | 1 => (format!("POST {path}/versions"), schema),
                2 => (format!("POST {path}/versions"), with(schema, json!({"id": id}))),
                3 => (format!("POST {path}/versions"), referrer("Whole", "Part", "0")),
                4 | 5 => (format!("DELETE {path}?permanent={}", kind == 5), json!({})),
                6 | 7 => (format!("DELETE {path}/versions/{number}?permanent={}", kind == 7), json!({})),
                8 => (format!("PUT /mode/{subject}?force=true"), json!({"mode": if id > 3 { "IMPORT" } else { "READWRITE" }})),
                9 => (format!("PUT /config/{subject}"), json!({"compatibility": "NONE"})),
                _ => {
                    compacted.compact(number - 1);
                    ("GET /schemas?deleted=true".to_owned(), json!({}))
                }
            };
            prop_assert_eq!(steady.send(&line, &body), compacted.send(&line, &body), "{}", line);
            let schemas: Vec<_> = (1..30).filter_map(|id| compacted.state.find(SchemaId::Number(id))).collect();
            prop_assert_eq!(schemas.len(), steady.state.schema_count());
            for found in schemas {
                let meaning = (found.text, found.imports);
                prop_assert_eq!(&*meanings.entry(found.id).or_insert(meaning.clone()), &meaning);
            }
        }
    }
}
