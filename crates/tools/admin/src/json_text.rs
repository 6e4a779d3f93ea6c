//! Builds JSON objects whose fields stay in insertion order, to match the output of Kafka's tools. serde_json's own
//! objects sort their fields.

use std::fmt;

use serde_json::Value;

/// A JSON object, stored as the serialized text of each field.
#[derive(Debug, Default, derive_more::Display)]
#[display("{{{}}}", _0.join(","))]
pub struct Object(Vec<String>);

/// Starts a JSON object with one field.
pub fn object(name: &str, value: impl Into<Value>) -> Object {
    Object::default().with(name, value)
}

impl Object {
    /// Adds a field.
    pub fn with(self, name: &str, value: impl Into<Value>) -> Self {
        self.with_json(name, value.into())
    }

    /// Adds a field if it is present.
    pub fn with_if(self, is_present: bool, name: &str, value: impl Into<Value>) -> Self {
        if is_present { self.with(name, value) } else { self }
    }

    /// Adds an array of objects.
    pub fn with_list(self, name: &str, objects: impl IntoIterator<Item = Self>) -> Self {
        let objects: Vec<String> = objects.into_iter().map(|object| object.to_string()).collect();
        self.with_json(name, format_args!("[{}]", objects.join(",")))
    }

    /// Adds a field whose value is already serialized as JSON.
    pub fn with_json(mut self, name: &str, json: impl fmt::Display) -> Self {
        self.0.push(format!("\"{name}\":{json}"));
        self
    }
}
