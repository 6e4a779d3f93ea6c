//! Describes a request that has records, for the events and the audit trail.
//!
//! A description never has a schema's text, metadata or rules, which may hold secrets.

use serde::Deserialize;

use super::answer::Decision;
use super::permissions::topic_of;
use super::request::{Request, subject_in};
use crate::store::record::Key;

/// What a request changes in the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaChange {
    /// Such as `RegisterSchema`.
    pub operation: &'static str,
    /// Such as "deleted subject orders-value".
    pub text: String,
    /// `None` for a setting of the whole registry.
    pub subject: Option<String>,
    /// The topic whose ACLs the subject has.
    pub topic: Option<String>,
}

#[derive(Default, Deserialize)]
struct Setting {
    compatibility: Option<String>,
    mode: Option<String>,
}

impl Request<'_> {
    /// The change that `decision` makes. `None` if it has no records.
    pub fn change(&self, decision: &Decision) -> Option<SchemaChange> {
        decision.records.first()?;
        let segments = self.segments();
        let subject = segments.get(1).and_then(|segment| subject_in(segment).ok());
        let of = subject
            .as_ref()
            .map_or_else(|| "the registry".to_owned(), |name| format!("subject {name}"));
        let deleted = match decision
            .records
            .iter()
            .any(|it| it.value.is_none() && version_in(&it.key).is_some())
        {
            true => "permanently deleted",
            false => "deleted",
        };
        let version = decision.records.iter().rev().find_map(|record| version_in(&record.key));
        let version = version.map_or_else(|| "a version".to_owned(), |number| format!("version {number}"));
        let setting = || serde_json::from_slice::<Setting>(self.body).unwrap_or_default();
        let (operation, text) = match (self.method, &segments[..]) {
            ("POST", ["subjects", _, "versions"]) => {
                let id = self.registered_id(decision).unwrap_or_default();
                ("RegisterSchema", format!("registered schema {id} as {version} of {of}"))
            }
            ("DELETE", ["subjects", _]) => ("DeleteSubject", format!("{deleted} {of}")),
            ("DELETE", ["subjects", _, "versions", _]) => {
                ("DeleteSchemaVersion", format!("{deleted} {version} of {of}"))
            }
            ("PUT", ["config", ..]) => match setting().compatibility {
                Some(level) => ("SetSchemaConfig", format!("set the compatibility of {of} to {level}")),
                None => ("SetSchemaConfig", format!("changed the settings of {of}")),
            },
            ("DELETE", ["config", ..]) => ("DeleteSchemaConfig", format!("removed the settings of {of}")),
            ("PUT", ["mode", ..]) => {
                let mode = setting().mode.unwrap_or_default();
                ("SetSchemaMode", format!("set the mode of {of} to {mode}"))
            }
            ("DELETE", ["mode", ..]) => ("DeleteSchemaMode", format!("removed the mode of {of}")),
            _ => (
                "ChangeSchemas",
                format!("changed {of} with {} {}", self.method, self.path),
            ),
        };
        let topic = subject.as_deref().map(|name| topic_of(name).unwrap_or(name).to_owned());
        Some(SchemaChange {
            operation,
            text,
            subject,
            topic,
        })
    }
}

fn version_in(key: &[u8]) -> Option<i32> {
    match serde_json::from_slice(key).ok()? {
        Key::Schema { version, .. } => Some(version),
        _ => None,
    }
}
