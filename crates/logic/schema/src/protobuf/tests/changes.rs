//! Compatibility.

use super::support::{schema, with_imports};
use crate::Schema;

/// The kind and the field of each finding. A warning begins with `?`.
fn findings(reader: &dyn Schema, writer: &dyn Schema) -> String {
    let verdict = reader.can_read(writer);
    let breaks = verdict
        .breaks
        .iter()
        .map(|finding| format!("{} {}", finding.kind, finding.field));
    Vec::from_iter(breaks.chain(verdict.warnings.iter().map(|finding| format!("?{}", finding.kind)))).join(", ")
}

/// Each line has the reader's fields, the writer's, and the findings.
fn assert_changes(syntax: &str, table: &str) {
    let order = |fields| {
        schema(&format!(
            "syntax = '{syntax}'; message O {{ {fields} }} message P {{}} enum E {{ X = 0; }}"
        ))
    };
    for line in table.lines() {
        let cells = Vec::from_iter(line.split('|').map(str::trim));
        assert_eq!(findings(&*order(cells[0]), &*order(cells[1])), cells[2], "{line}");
    }
}

#[test]
fn a_type_may_change_within_its_encoding() {
    assert_changes(
        "proto3",
        "int64 b = 1; O c = 3;     | uint32 a = 1; map<bool, P> m = 2; |
         bytes a = 1;              | string a = 1;           |
         map<int64, O> b = 1;      | map<int32, O> a = 1;    |
         E a = 1;                  | uint64 a = 1;           | ?FIELD_VALUES_MAY_CHANGE
         fixed64 a = 1;            | sfixed64 a = 1;         | ?FIELD_VALUES_MAY_CHANGE
         bool a = 2;               | bool a = 1;             | ?FIELD_NUMBER_CHANGED
         sint64 a = 1;             | int64 a = 1;            | FIELD_SCALAR_KIND_CHANGED O.a
         map<bool, double> a = 1;  | map<bool, float> a = 1; | FIELD_SCALAR_KIND_CHANGED O.a
         bytes a = 1;              | P a = 1;                | FIELD_KIND_CHANGED O.a
         O a = 1;                  | P a = 1;                | FIELD_NAMED_TYPE_CHANGED O.a
         message New {}            | message Old {}          | MESSAGE_REMOVED O.Old",
    );
}

#[test]
fn labels_matter_for_numbers_and_required_fields() {
    assert_changes(
        "proto3",
        "optional bool a = 1; | bool a = 1;          |
         repeated bool a = 1; | bool a = 1;          |
         repeated P a = 1;    | optional P a = 1;    |
         bool a = 1;          | repeated bool a = 1; | ?FIELD_LABEL_CHANGED
         repeated bool a = 1; | optional bool a = 1; | FIELD_NUMERIC_LABEL_CHANGED O.a",
    );
    assert_changes(
        "proto2",
        "optional P a = 1; | required P a = 1; |
         required P a = 1; | optional P a = 1; | REQUIRED_FIELD_ADDED O.a
         required P a = 1; | required P b = 2; | REQUIRED_FIELD_ADDED O.a, REQUIRED_FIELD_REMOVED O.b
         optional group G = 1 {} | optional G g = 1; message G {} | FIELD_KIND_CHANGED O.g",
    );
}

#[test]
fn a_oneof_must_not_lose_values() {
    assert_changes(
        "proto3",
        "oneof k { P a = 1; P b = 2; } | P a = 1;                      |
         oneof k { P a = 1; P b = 2; } | oneof l { P a = 1; P b = 2; } |
         P a = 1;                      | oneof k { P a = 1; P b = 2; } |
         oneof k { P a = 1; P b = 2; } | P a = 1; P b = 2;             | MULTIPLE_FIELDS_MOVED_TO_ONEOF O.b
         oneof k { P a = 1; P b = 2; } | oneof k { P a = 1; } P b = 2; | MULTIPLE_FIELDS_MOVED_TO_ONEOF O.b
         oneof k { P b = 2; }          | oneof k { P a = 1; P b = 2; } | ONEOF_FIELD_REMOVED O.a",
    );
}

#[test]
fn another_package_is_a_warning() {
    let [old, new] = ["v1", "v2"].map(|package| schema(&format!("package {package}; message O {{ O next = 1; }}")));
    assert_eq!(findings(&*new, &*old), "?PACKAGE_CHANGED");
}

#[test]
fn a_change_in_an_import_names_the_field_and_says_what_to_do() {
    let [old, new] = ["int64", "double"].map(|kind| {
        let price = format!("message Price {{ optional {kind} net = 1; }}");
        with_imports("import 'p'; message O { Price p = 1; }", &[("p", &price)]).unwrap()
    });
    assert_eq!(
        new.can_read(&*old).breaks[0].to_string(),
        "Price.net: the type is double for the reader, and int64 for the writer; keep the field as it was, and add \
         another with a new number (FIELD_SCALAR_KIND_CHANGED)"
    );
}

#[test]
fn another_first_message_or_number_of_a_value_is_a_warning() {
    let old = schema("message O {} enum E { X = 0; Y = 1; }");
    let new = schema("message N {} message O {} enum E { X = 0; Y = 2; }");
    assert_eq!(findings(&*new, &*old), "?FIRST_MESSAGE_CHANGED, ?ENUM_NUMBER_CHANGED");
}

#[test]
fn a_name_may_not_take_the_number_of_another() {
    assert_changes(
        "proto3",
        "bool a = 2; bool b = 1; | bool a = 1; bool b = 2; | FIELD_NUMBER_REUSED O.b, FIELD_NUMBER_REUSED O.a
         bool a = 2;             | bool a = 1; bool b = 2; | FIELD_NUMBER_REUSED O.a
         bool c = 1; bool a = 2; | bool a = 1;             | FIELD_NUMBER_REUSED O.c, ?FIELD_NUMBER_CHANGED
         bool renamed = 1;       | bool a = 1;             |",
    );
    let old = schema("message O {} enum E { X = 0; Y = 1; }");
    let new = schema("message O {} enum E { X = 0; Z = 1; Y = 2; }");
    assert_eq!(findings(&*new, &*old), "ENUM_NUMBER_REUSED E.Y");
}
