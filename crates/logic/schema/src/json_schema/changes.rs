//! The incompatible changes, and what to do about each.

use serde_json::Value;

use super::graph::Rule;
use super::values::{Types, type_names};
use super::work::Stop;
use crate::Finding;

#[derive(Clone, Copy)]
pub(super) enum Change<'a> {
    /// The writer allows these types, and the reader doesn't.
    Types(Types),
    /// The writer lists this value, and the reader refuses it.
    Value(&'a Value),
    /// This rule of the reader doesn't follow from the writer's.
    Stricter(&'a Rule),
    /// This keyword of the writer is missing in the reader, or has another form there.
    Form(&'a Rule),
    Required,
    AddedToOpen,
    RemovedFromClosed,
    Closed,
    Unknown(Stop),
}

impl Change<'_> {
    pub(super) fn at(self, field: String) -> Finding {
        let (kind, problem, advice) = match self {
            Self::Types(types) => (
                "TYPE_CHANGED",
                format!("the writer allows {}, and the reader doesn't", type_names(types)),
                "keep the type, or add a property with another name",
            ),
            Self::Value(value) => (
                "ENUM_ARRAY_NARROWED",
                format!(
                    "the writer allows the value {:.100}, and the reader doesn't",
                    value.to_string()
                ),
                "allow it in both schemas",
            ),
            Self::Stricter(rule) => (
                "CONSTRAINT_NARROWED",
                format!(
                    "the reader's `{}` can refuse values that the writer allows",
                    rule.keyword()
                ),
                "leave this keyword as it was, or add a property with another name",
            ),
            Self::Form(rule) => (
                "COMBINED_TYPE_CHANGED",
                format!(
                    "the writer's `{}` is missing in the reader, or has another form",
                    rule.keyword()
                ),
                "use the same keyword and form in both schemas",
            ),
            Self::Required => (
                "REQUIRED_ATTRIBUTE_ADDED",
                "the reader requires this property, and the writer doesn't".to_owned(),
                "give it a `default`, or leave `required` as it was",
            ),
            Self::AddedToOpen => (
                "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                "only the reader has this property, and the writer's open object allows any value under its name"
                    .to_owned(),
                "to add properties, register one version with \"additionalProperties\": false at the compatibility level NONE, or use \
                 the level FORWARD; to remove them, use BACKWARD",
            ),
            Self::RemovedFromClosed => (
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                "the writer has this property, and the reader's closed object doesn't allow it".to_owned(),
                "keep it as an optional property; to add properties to a closed object, use the compatibility level BACKWARD",
            ),
            Self::Closed => (
                "ADDITIONAL_PROPERTIES_REMOVED",
                "the writer allows further properties, and the reader doesn't".to_owned(),
                "leave `additionalProperties` as it was, or register this one version at the compatibility level NONE",
            ),
            Self::Unknown(stop) => (
                "NOT_COMPARABLE",
                format!("the schemas can't be compared: {stop}"),
                "simplify the schema, or use the compatibility level NONE",
            ),
        };
        Finding {
            kind,
            field,
            problem,
            advice: advice.to_owned(),
        }
    }
}
