//! The keys and values of `_schemas`.
//!
//! SCH-3: the records have Confluent's format, so other registries read what Klamm wrote, and the reverse, with the
//! same ids. Unknown kinds stay in the log. A record that replaces another one keeps its unknown members and its text.

use serde::{Deserialize, Serialize};

use super::definition::{Definition, Object, to_json};

/// The start of the subject of a NOOP with a [`RetiredId`]. Other registries skip each NOOP.
pub(crate) const RETIRED_PREFIX: &str = "__klamm_retired_id_";

/// A record of `_schemas`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Compact JSON.
    pub key: Vec<u8>,
    /// Compact JSON, or `None` for a tombstone.
    pub value: Option<Vec<u8>>,
}

/// What is wrong with a record that another writer has left in `_schemas`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(pub(crate) String);

impl From<serde_json::Error> for Unreadable {
    fn from(error: serde_json::Error) -> Self {
        Self(format!("the record isn't in the registry's format: {error}"))
    }
}

/// The meaning of a key. A subject of `None` stands for the whole registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(tag = "keytype", rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Key {
    Schema {
        subject: String,
        version: i32,
    },
    Config {
        subject: Option<String>,
    },
    Mode {
        subject: Option<String>,
    },
    /// Soft-deletes the subject's versions up to a number.
    DeleteSubject {
        subject: String,
    },
    /// Removes soft-deleted versions. Confluent's registry writes it before an import.
    ClearSubject {
        subject: Option<String>,
    },
    Noop {
        subject: Option<String>,
    },
    #[serde(other)]
    Unknown,
}

impl Key {
    pub(crate) fn config(subject: Option<&str>) -> Self {
        Self::Config {
            subject: subject.map(str::to_owned),
        }
    }

    pub(crate) fn mode(subject: Option<&str>) -> Self {
        Self::Mode {
            subject: subject.map(str::to_owned),
        }
    }

    /// The bytes as Confluent's registry writes them. Compaction compares bytes, so the order of the members matters.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        #[derive(Serialize)]
        struct WithMagic<'a> {
            #[serde(flatten)]
            key: &'a Key,
            magic: u8,
        }
        let magic = u8::from(matches!(self, Self::Schema { .. }));
        to_json(&WithMagic { key: self, magic }).into_bytes()
    }
}

/// The value of a SCHEMA record.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct SchemaValue {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) guid: Option<String>,
    #[serde(flatten)]
    pub(crate) definition: Definition,
    #[serde(default)]
    pub(crate) deleted: bool,
    #[serde(flatten)]
    pub(crate) unknown: Object,
}

impl SchemaValue {
    pub(crate) fn key(&self) -> Key {
        Key::Schema {
            subject: self.subject.clone(),
            version: self.version,
        }
    }
}

/// The value of a DELETE_SUBJECT record, and an entry of some lists in the API.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct SubjectVersion {
    pub(crate) subject: String,
    pub(crate) version: i32,
}

/// The value of a NOOP that outlasts the last version with an id.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RetiredId {
    pub(crate) id: i32,
    #[serde(default)]
    pub(crate) fingerprint: String,
}

/// A key with its new value, or with `None` for a tombstone.
pub(crate) type Change = (Key, Option<String>);

/// Whether this is the key of a NOOP that changes nothing. That of a retired id is not one of them.
pub fn is_noop(key: &[u8]) -> bool {
    match serde_json::from_slice(key) {
        Ok(Key::Noop { subject }) => !subject.is_some_and(|subject| subject.starts_with(RETIRED_PREFIX)),
        _ => false,
    }
}
