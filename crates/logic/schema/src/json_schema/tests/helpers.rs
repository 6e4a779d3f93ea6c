use serde_json::Value;

use crate::framing::Payload;
use crate::json_schema::JsonSchema;
use crate::{Origin, Schema};

pub(super) const LATEST: &str = "https://json-schema.org/draft/2020-12/schema";

pub(super) fn schema(value: &Value) -> JsonSchema {
    JsonSchema::parse(&value.to_string(), &[], Origin::New).unwrap()
}

/// The reason for a refusal, or nothing.
pub(super) fn misfit(schema: &JsonSchema, record: impl ToString) -> String {
    let checked = schema.check(Payload::after_prefix(record.to_string().as_bytes()));
    checked.err().map(|misfit| misfit.to_string()).unwrap_or_default()
}

/// The cells of each line, with ` | ` between them.
pub(super) fn rows<const N: usize>(table: &str) -> impl Iterator<Item = [&str; N]> {
    table
        .trim()
        .lines()
        .map(|line| Vec::from_iter(line.split(" | ").map(str::trim)).try_into().unwrap())
}

/// A schema of the latest draft, unless it names one.
pub(super) fn latest(text: &str) -> JsonSchema {
    let mut value: Value = text.parse().unwrap();
    value.as_object_mut().unwrap().entry("$schema").or_insert(LATEST.into());
    schema(&value)
}
