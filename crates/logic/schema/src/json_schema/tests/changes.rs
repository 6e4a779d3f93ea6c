use super::helpers::{latest, misfit, rows};
use crate::Schema;

fn breaks(reader: &str, writer: &str) -> String {
    let breaks = latest(reader).can_read(&latest(writer)).breaks;
    Vec::from_iter(breaks.iter().map(|found| format!("{} {}", found.kind, found.field)))
        .join(", ")
        .trim()
        .to_owned()
}

#[test]
fn a_wider_schema_reads_a_narrower_one_and_not_the_reverse() {
    let table = r##"
        {"items":{"type":"number"}} | {"items":{"type":"integer"}} | TYPE_CHANGED []
        {"anyOf":[{"type":"null"},{"type":"number"}]} | {"type":["null","integer"]} | TYPE_CHANGED
        {"enum":[1,2]} | {"const":2} | ENUM_ARRAY_NARROWED
        {"minimum":0} | {"exclusiveMinimum":0} | CONSTRAINT_NARROWED
        {"multipleOf":0.01} | {"multipleOf":0.1} | CONSTRAINT_NARROWED
        {"not":{"const":1}} | {"not":{"enum":[1,2]}} | CONSTRAINT_NARROWED
        {"contains":{"minimum":1}} | {"contains":{"minimum":2}} | CONSTRAINT_NARROWED
        {"dependentRequired":{"a":["b"]}} | {"dependencies":{"a":["b","c"]}} | CONSTRAINT_NARROWED
        {"required":["a","b"]} | {"allOf":[{"required":["a"]},{"required":["b","c"]}]} | REQUIRED_ATTRIBUTE_ADDED c
        {} | {"additionalProperties":false} | ADDITIONAL_PROPERTIES_REMOVED *
        {"properties":{"a":{}},"additionalProperties":false} | {"additionalProperties":false} | PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL a
        {"allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":false} | {"unevaluatedProperties":false} | PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL a
        {"properties":{"a":{"minimum":1}}} | {"patternProperties":{"^a":{"minimum":1}}} | CONSTRAINT_NARROWED *
        {"items":{"$ref":"#"}} | {"items":{"items":{"$ref":"#"},"maxItems":1}} | CONSTRAINT_NARROWED []
        {"anyOf":[{"required":["a"]},{"required":["b"]}]} | {"oneOf":[{"required":["a"]},{"required":["b"]}]} | COMBINED_TYPE_CHANGED
    "##;
    for [wider, narrower, expected] in rows(table) {
        assert_eq!(
            [breaks(wider, narrower), breaks(narrower, wider)],
            ["", expected],
            "{wider}"
        );
    }
}

#[test]
fn a_new_optional_property_of_an_open_object_is_refused_with_advice() {
    let old = latest(r#"{"properties":{"to":{"oneOf":[{"type":"null"},{"type":"object"}]}}}"#);
    let new = latest(
        r#"{"properties":{"to":{"oneOf":[{"type":"null"},{"type":"object","properties":{"zip":{"type":"string"}}}]}}}"#,
    );
    let [found] = new.can_read(&old).breaks.try_into().unwrap();
    assert_eq!(
        (found.kind, &*found.field),
        ("PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "to.zip")
    );
    assert!(found.advice.contains(r#""additionalProperties": false"#));
    assert_eq!(old.can_read(&new).breaks, []);
}

#[test]
fn a_dropped_condition_and_a_new_tuple_are_refused() {
    assert_eq!(
        breaks(r#"{"minimum":1}"#, r#"{"minimum":1,"if":{}}"#),
        "COMBINED_TYPE_CHANGED"
    );
    assert_eq!(
        breaks(r#"{"prefixItems":[{}]}"#, r#"{"items":{}}"#),
        "COMBINED_TYPE_CHANGED"
    );
}

/// The exceptions to the property in `generated`.
#[test]
fn four_changes_are_compatible_although_an_old_record_can_fail() {
    let table = r#"
        {"properties":{"a":{"default":1}},"required":["a"]} | {} | {}
        {"oneOf":[{"required":["a"]},{"required":["b"]}]} | {"required":["a"]} | {"a":1,"b":1}
        {"if":false,"then":{"items":true},"unevaluatedItems":false} | {"if":false} | [1]
        {"patternProperties":{"(a)\\1":false}} | {"properties":{"aa":{}},"additionalProperties":false} | {"aa":1}
    "#;
    for [new, old, record] in rows(table) {
        assert_eq!([breaks(new, old), misfit(&latest(old), record)], ["", ""], "{new}");
        // Only a validator with back-references refuses the last record.
        assert_eq!(misfit(&latest(new), record).is_empty(), new.contains("pattern"));
    }
}
