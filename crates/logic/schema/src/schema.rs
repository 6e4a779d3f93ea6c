//! What a parsed schema of any format can do.

use std::any::Any;
use std::fmt::Debug;

use crate::framing::Payload;
use crate::{Finding, Format, Misfit, Verdict};

/// A parsed schema, with all that it refers to.
pub trait Schema: Any + Debug + Send + Sync {
    /// The schema's format.
    fn format(&self) -> Format;

    /// The text as the format's printer writes it. The registry stores it, and it is part of the schema's identity.
    fn text(&self) -> String;

    /// The text for `normalize=true`. Orders and spellings that have no meaning don't change it.
    fn normalized(&self) -> String;

    /// The schema for `format=serialized`, if the format has such a form: Protobuf's descriptor in base64.
    fn serialized(&self) -> Option<String> {
        None
    }

    /// About how much memory it holds that the length of its texts doesn't show, such as compiled patterns.
    fn extra_bytes(&self) -> usize {
        0
    }

    /// The rules that [`Schema::check`] doesn't evaluate. They make no record fail.
    fn unchecked(&self) -> &[Finding] {
        &[]
    }

    /// Whether a consumer with this schema can read records that were written with `writer`.
    fn can_read(&self, writer: &dyn Schema) -> Verdict;

    /// The full name of the record's type, for the strategies that name a subject after it.
    fn record_name(&self, payload: Payload<'_>) -> Option<String>;

    /// Checks that the bytes decode in full, as Java's deserializer needs them.
    fn check(&self, payload: Payload<'_>) -> Result<(), Misfit>;

    /// The record as plain, compact JSON.
    fn decode(&self, payload: Payload<'_>) -> Result<String, Misfit>;

    /// Turns plain JSON into the bytes that follow the id. `message` names a Protobuf message other than the first.
    fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, Misfit>;
}

/// Calls `compare` with the writer's schema if that has the reader's format.
pub(crate) fn in_same_format<S: Schema>(writer: &dyn Schema, compare: impl FnOnce(&S) -> Verdict) -> Verdict {
    let other_format = || Verdict {
        breaks: vec![Finding {
            kind: "SCHEMA_TYPE_CHANGED",
            field: String::new(),
            problem: "the schemas have different types".to_owned(),
            advice: "use a new subject, or the compatibility level NONE".to_owned(),
        }],
        warnings: Vec::new(),
    };
    (writer as &dyn Any).downcast_ref().map_or_else(other_format, compare)
}
