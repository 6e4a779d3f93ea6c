//! What a parsed schema of any format can do.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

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

    /// [`Schema::normalized`] of the text that another registry stores for this schema, if that may lose a meaning.
    /// Those print Protobuf's maps before the nested messages.
    fn normalized_elsewhere(&self) -> Option<String> {
        None
    }

    /// The schema for `format=serialized`, if the format has such a form: Protobuf's descriptor in base64.
    fn serialized(&self) -> Option<String> {
        None
    }

    /// The text with the referenced types in place of their names, if the format has such a form.
    fn resolved(&self, _is_normalized: bool) -> Option<String> {
        None
    }

    /// About how much memory [`Schema::check`] takes for this record.
    fn check_bytes(&self, _payload: Payload<'_>) -> usize {
        0
    }

    /// The rules that [`Schema::check`] doesn't evaluate. They make no record fail.
    fn unchecked(&self) -> &[Finding] {
        &[]
    }

    /// Whether a consumer with this schema can read records that were written with `writer`.
    fn can_read(&self, writer: &dyn Schema) -> Verdict;

    /// The file's own fields and enum values, if records hold their numbers in place of their names.
    fn numbers(&self) -> Vec<Numbered> {
        Vec::new()
    }

    /// The full name of the record's type, for the strategies that name a subject after it. There are two if a
    /// message index has two meanings.
    fn record_names(&self, payload: Payload<'_>) -> Vec<String>;

    /// Checks that the bytes decode in full, as Java's deserializer needs them.
    fn check(&self, payload: Payload<'_>) -> Result<(), Misfit>;

    /// The record as plain, compact JSON.
    fn decode(&self, payload: Payload<'_>) -> Result<String, Misfit> {
        self.decode_within(payload, crate::limits::DECODED_BYTES_MAX)
    }

    /// The same, unless the JSON exceeds `bytes_max`.
    fn decode_within(&self, payload: Payload<'_>, bytes_max: usize) -> Result<String, Misfit>;

    /// Turns plain JSON into the bytes that follow the id. `message` names a Protobuf message other than the first.
    fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, Misfit>;

    /// A record to start from, as indented JSON for [`Schema::encode`]. It can miss intricate rules of a JSON Schema.
    fn example(&self, message: Option<&str>) -> Option<String>;

    /// Why some consumers can't read what [`Schema::encode`] writes for this message.
    fn caution(&self, _message: Option<&str>) -> Option<String> {
        None
    }

    /// The same schema with one meaning for each message index, if the format has such indexes.
    fn with_map_entries(&self, _entries: MapEntries) -> Option<Arc<dyn Schema>> {
        None
    }
}

/// A field or an enum value of Protobuf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Numbered {
    /// Its message or enum, without the package.
    pub scope: String,
    /// Its name.
    pub name: String,
    /// Its number.
    pub number: i32,
}

/// Whether the hidden messages of Protobuf's maps count in a record's message index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MapEntries {
    /// As in Confluent's serializer for Python.
    Counted,
    /// As in that for Java.
    Skipped,
}

impl MapEntries {
    /// The client property with which the user chooses.
    pub const PROPERTY: &str = "schema.registry.protobuf.map.entries";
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
