//! The replay of `_schemas`. It parses no schema, so it is fast, and it loads whatever another registry has accepted.
//!
//! SCH-1: an id names one schema for ever, across failovers, hard deletes and compaction. The batch that removes the
//! last version with an id also retires the id, in a NOOP with a hash of the schema and its references. A new id is
//! above all others. Only an import chooses an id, and a used or retired one only for the same schema.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde_json::from_slice;

use super::definition::Object;
use super::record::{Key, RETIRED_PREFIX, RetiredId, SchemaValue, SubjectVersion, Unreadable};
use super::versions::{Version, Versions};

/// The content of `_schemas`. A clone shares its memory, and takes constant time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub(crate) versions: Versions,
    /// The values of CONFIG and MODE records.
    pub(crate) settings: OrdMap<Key, Arc<Object>>,
    /// The version in each subject's last DELETE_SUBJECT record.
    pub(crate) deleted_up_to: OrdMap<String, i32>,
    pub(crate) highest_id: i32,
    /// The fingerprints of the ids that have lost their last version.
    pub(crate) retired: OrdMap<i32, String>,
    /// The retired ids that have no NOOP yet.
    pub(super) unrecorded: OrdSet<i32>,
    /// The subjects of the NOOPs that leave a gap.
    pub(super) gaps: OrdSet<String>,
    /// The keys whose last record couldn't be applied.
    pub(crate) unloaded: OrdMap<Key, Unloaded>,
    /// The records that compaction keeps. Registries spell a key in different ways, so there can be several.
    pub(super) kept: OrdMap<Key, Vec<Kept>>,
    /// An estimate of the memory for those records.
    pub(crate) kept_bytes: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Kept {
    pub(super) key: Vec<u8>,
    bytes: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unloaded {
    pub(crate) id: Option<i32>,
    pub(crate) error: Unreadable,
}

impl State {
    /// Applies the next record of the log. After an error the state is valid, and the replay goes on.
    pub fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), Unreadable> {
        let meaning: Key = from_slice(key)?;
        // Karapace's tombstone is an empty value.
        let value = value.filter(|value| !value.is_empty());
        self.keep(&meaning, key, value);
        self.unloaded.remove(&meaning);
        self.apply(&meaning, value).inspect_err(|error| {
            // The record's writer may have given the id to a client.
            let id = value
                .and_then(|value| from_slice(value).ok())
                .map(|RetiredId { id, .. }| id);
            self.highest_id = self.highest_id.max(id.unwrap_or(0));
            let error = error.clone();
            self.unloaded.insert(meaning, Unloaded { id, error });
        })
    }

    fn apply(&mut self, meaning: &Key, value: Option<&[u8]>) -> Result<(), Unreadable> {
        match (meaning, value) {
            (Key::Schema { subject, version }, Some(value)) => self.put_version(subject, *version, value)?,
            (Key::Schema { subject, version }, None) => self.remove_version(subject, *version),
            (Key::Config { .. } | Key::Mode { .. }, Some(value)) => {
                self.settings.insert(meaning.clone(), Arc::new(from_slice(value)?));
            }
            (Key::Config { .. } | Key::Mode { .. }, None) => {
                self.settings.remove(meaning);
            }
            (Key::DeleteSubject { subject }, Some(value)) => {
                self.soft_delete(subject, from_slice::<SubjectVersion>(value)?.version);
            }
            (Key::ClearSubject { subject }, Some(_)) => self.clear(subject.as_deref()),
            (Key::Noop { subject: Some(subject) }, Some(value)) if subject.starts_with(RETIRED_PREFIX) => {
                if bugs::is_planted(bugs::Bug::SchemaIdFromLiveSchemas) {
                    return Ok(());
                }
                let RetiredId { id, fingerprint } = from_slice(value)?;
                if *subject == format!("{RETIRED_PREFIX}{id}") {
                    self.retire(id, fingerprint);
                    self.unrecorded.remove(&id);
                } else {
                    self.gaps.insert(subject.clone());
                    self.highest_id = self.highest_id.max(id);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The id above which the next one is given.
    pub fn highest_id(&self) -> i32 {
        self.highest_id
    }

    /// The number of subjects, with the soft-deleted ones.
    pub fn subject_count(&self) -> usize {
        self.versions.subjects().len()
    }

    /// The number of ids that have a schema.
    pub fn schema_count(&self) -> usize {
        self.versions.id_count()
    }

    fn keep(&mut self, meaning: &Key, key: &[u8], value: Option<&[u8]>) {
        if matches!(meaning, Key::Unknown | Key::Noop { .. }) {
            return;
        }
        let kept = self
            .kept
            .entry(meaning.clone())
            .or_insert_with(|| Vec::with_capacity(1));
        if let Some(at) = kept.iter().position(|kept| kept.key == key) {
            self.kept_bytes -= kept.remove(at).bytes;
        }
        if let Some(value) = value {
            let bytes = key.len() + schema::memory::json_tree_bytes(value);
            self.kept_bytes += bytes;
            kept.push(Kept {
                key: key.to_vec(),
                bytes,
            });
        } else if kept.is_empty() {
            self.kept.remove(meaning);
        }
    }

    fn put_version(&mut self, subject: &str, version: i32, bytes: &[u8]) -> Result<(), Unreadable> {
        // Each context counts its own ids, which would collide with those of the default context.
        if subject.starts_with(":.") {
            return Err(in_context(subject));
        }
        let value: SchemaValue = from_slice(bytes).inspect_err(|_| {
            // The record's writer may have given the id to a client.
            if let Ok(RetiredId { id, fingerprint }) = from_slice(bytes) {
                self.retire(id, fingerprint);
            }
        })?;
        let id = value.id;
        self.highest_id = self.highest_id.max(id);
        let replaced = self.versions.insert(SchemaValue {
            subject: subject.to_owned(),
            version,
            ..value
        });
        self.retire_if_last(replaced);
        match (self.versions.holder(id), self.versions.get(subject, version)) {
            (Some(holder), Some(new)) if holder.fingerprint != new.fingerprint => Err(Unreadable(format!(
                "id {id} has different schemas in the subjects {:?} and {subject:?}; the first one keeps the id",
                holder.subject
            ))),
            _ => Ok(()),
        }
    }

    fn remove_version(&mut self, subject: &str, version: i32) {
        let removed = self.versions.remove(subject, version);
        self.retire_if_last(removed);
    }

    fn retire_if_last(&mut self, removed: Option<Arc<Version>>) {
        if let Some(removed) = removed.filter(|removed| self.versions.holder(removed.id).is_none()) {
            self.retire(
                removed.id,
                self.fingerprint_with_imports(&removed.definition).to_string(),
            );
        }
    }

    fn retire(&mut self, id: i32, fingerprint: String) {
        self.highest_id = self.highest_id.max(id);
        if self.retired.get(&id) != Some(&fingerprint) {
            self.retired.insert(id, fingerprint);
            self.unrecorded.insert(id);
        }
    }

    fn soft_delete(&mut self, subject: &str, up_to: i32) {
        self.deleted_up_to.insert(subject.to_owned(), up_to);
        let before = self.versions.clone();
        for version in before.live(subject).filter(|version| version.version <= up_to) {
            self.versions.insert(SchemaValue {
                deleted: true,
                ..version.value.clone()
            });
        }
    }

    fn clear(&mut self, subject: Option<&str>) {
        let before = self.versions.clone();
        for subject in subject.map_or_else(|| before.subjects().collect(), |subject| vec![subject]) {
            for version in before.all(subject).filter(|version| version.deleted) {
                self.remove_version(subject, version.version);
            }
        }
    }
}

pub(crate) fn in_context(subject: &str) -> Unreadable {
    Unreadable(format!(
        "subject {subject:?} is in a context, and contexts aren't supported"
    ))
}
