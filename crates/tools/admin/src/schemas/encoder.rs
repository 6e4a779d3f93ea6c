//! Turns JSON into the bytes that a serializer would write.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use schema::framing::with_prefix;
use schema::{Origin, Schema};
use serde_json::Value;

use super::registry::Registry;

/// Writes keys or values with one version of a subject. `message` names a Protobuf message other than the first.
#[derive(Debug, Clone)]
pub struct Encoder {
    /// The version and the subject, for people.
    pub title: String,
    /// The schema's id.
    pub id: i32,
    schema: Arc<dyn Schema>,
}

impl Encoder {
    /// Fetches the version with this number, or the latest.
    pub async fn fetch(registry: &Registry, subject: &str, version: Option<i32>) -> Result<Self> {
        let found = registry.version(subject, version).await?;
        let title = format!("version {} of {subject}", found.version);
        let parsed = registry.parse(&found.definition, Origin::Stored).await;
        let (schema, _) = parsed.with_context(|| title.clone())?;
        Ok(Self {
            title,
            id: found.id,
            schema,
        })
    }

    /// The value with the id as its prefix. The error's cause is a [`schema::Misfit`].
    pub fn value(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>> {
        self.encode("value", json, message)
    }

    /// The same for a key, where a string needs no quotes.
    pub fn key(&self, text: &str, message: Option<&str>) -> Result<Vec<u8>> {
        match self.encode("key", text, message) {
            Err(error) if !text.starts_with(['{', '[', '"']) => self
                .encode("key", &Value::from(text).to_string(), message)
                .map_err(|_| error),
            encoded => encoded,
        }
    }

    /// A record to start from, as indented JSON.
    pub fn example(&self, message: Option<&str>) -> Option<String> {
        self.schema.example(message)
    }

    /// Why some consumers can't read this message.
    pub fn caution(&self, message: Option<&str>) -> Option<String> {
        self.schema.caution(message)
    }

    fn encode(&self, part: &str, json: &str, message: Option<&str>) -> Result<Vec<u8>> {
        let encoded = self.schema.encode(json, message);
        let encoded = encoded.with_context(|| format!("the {part} doesn't fit {}", self.title))?;
        Ok(with_prefix(self.id, &encoded))
    }
}
