//! Short ways to write schemas and records. Their JSON has `'` in place of `"`.

use std::sync::Arc;

use schema::framing::Payload;
use schema::{Format, InvalidSchema, Origin, Schema};

pub(crate) fn json(text: &str) -> String {
    text.replace('\'', "\"")
}

pub(crate) fn parse(text: &str, origin: Origin) -> Result<Arc<dyn Schema>, InvalidSchema> {
    schema::parse(Format::Avro, &json(text), &[], origin)
}

pub(crate) fn avro(text: &str) -> Arc<dyn Schema> {
    parse(text, Origin::New).unwrap()
}

/// The type of a field can be followed by further members of the field.
pub(crate) fn record(name: &str, fields: &[(&str, &str)]) -> String {
    let fields = Vec::from_iter(
        fields
            .iter()
            .map(|(name, of)| format!("{{'name':'{name}','type':{of}}}")),
    );
    format!("{{'type':'record','name':'{name}','fields':[{}]}}", fields.join(","))
}

pub(crate) fn array(items: &str) -> String {
    format!("{{'type':'array','items':{items}}}")
}

pub(crate) fn logical(base: &str, name: &str) -> String {
    format!("{{'type':'{base}','logicalType':'{name}'}}")
}

pub(crate) fn decimal(precision: u32, scale: u32) -> String {
    format!("{{'type':'bytes','logicalType':'decimal','precision':{precision},'scale':{scale}}}")
}

/// Decodes, and asserts that the check agrees.
pub(crate) fn decode(schema: &dyn Schema, bytes: &[u8]) -> Result<String, String> {
    let decoded = schema.decode(Payload::after_prefix(bytes));
    assert_eq!(schema.check(Payload::after_prefix(bytes)).err(), decoded.clone().err());
    decoded.map_err(|misfit| misfit.to_string())
}

#[track_caller]
pub(crate) fn assert_refused<T>(result: Result<T, impl ToString>, words: &str) {
    let message = result.err().unwrap().to_string();
    assert!(message.contains(words), "{message}");
}
