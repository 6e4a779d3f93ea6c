//! The versions of all subjects, with the indexes that find them.

use std::ops::Deref;
use std::sync::Arc;

use imbl::OrdMap;
use schema::framing::SchemaId;
use uuid::Uuid;

use super::definition::hash;
use super::normal_form::NormalForm;
use super::numbering::Numbering;
use super::record::SchemaValue;

/// A version of a subject. It may be soft-deleted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) value: SchemaValue,
    pub(crate) fingerprint: Uuid,
    pub(super) normal_form: NormalForm,
    pub(super) numbering: Numbering,
    /// The version's place in the order of the log.
    arrival: u64,
}

impl Deref for Version {
    type Target = SchemaValue;

    fn deref(&self) -> &SchemaValue {
        &self.value
    }
}

impl Version {
    pub(crate) fn guid(&self) -> Uuid {
        self.stored_guid().unwrap_or(self.fingerprint)
    }

    /// Whether the text comes from Klamm's printer. Other registries store no GUID, or another kind of UUID.
    pub(crate) fn is_printed_here(&self) -> bool {
        self.stored_guid()
            .is_some_and(|guid| guid.get_version() == self.fingerprint.get_version())
    }

    fn stored_guid(&self) -> Option<Uuid> {
        self.value.guid.as_ref()?.parse().ok()
    }

    fn terms(&self) -> impl Iterator<Item = Term> {
        let references = self.definition.references.iter();
        let references = references.map(|reference| Term::RefersTo(reference.subject.clone(), reference.version));
        let foreign = self
            .stored_guid()
            .is_none()
            .then(|| Term::Guid(self.definition.confluent_guid()));
        let is_plain = self.is_printed_here() && self.definition.references.is_empty();
        let elsewhere = (!is_plain).then(|| Term::SpelledOtherwise(self.subject.clone()));
        references.chain(foreign).chain(elsewhere).chain([
            Term::text(&self.subject, &self.definition.schema),
            Term::Id(self.id),
            Term::Guid(self.guid()),
            Term::Fingerprint(self.fingerprint, self.id),
        ])
    }
}

/// A property by which versions are found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Term {
    Id(i32),
    Guid(Uuid),
    /// A fingerprint, and the id of the version.
    Fingerprint(Uuid, i32),
    RefersTo(String, i32),
    /// A hash of the subject and the schema's text.
    Text(Uuid),
    /// A version of this subject that its printed text may not find: it is from another registry, or has references.
    SpelledOtherwise(String),
}

impl Term {
    pub(crate) fn text(subject: &str, text: &str) -> Self {
        Self::Text(hash(hash(subject, ""), text))
    }
}

impl From<SchemaId> for Term {
    fn from(id: SchemaId) -> Self {
        match id {
            SchemaId::Number(number) => Self::Id(number),
            SchemaId::Guid(bytes) => Self::Guid(Uuid::from_bytes(bytes)),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Versions {
    by_subject: OrdMap<String, OrdMap<i32, Arc<Version>>>,
    by_term: OrdMap<(Term, u64), Arc<Version>>,
    arrivals: u64,
    id_count: usize,
}

impl Versions {
    pub(crate) fn subjects(&self) -> impl ExactSizeIterator<Item = &str> {
        self.by_subject.keys().map(String::as_str)
    }

    pub(crate) fn id_count(&self) -> usize {
        self.id_count
    }

    pub(crate) fn get(&self, subject: &str, version: i32) -> Option<&Version> {
        self.by_subject.get(subject)?.get(&version).map(Arc::as_ref)
    }

    /// A subject's versions in ascending order, also the soft-deleted ones.
    pub(crate) fn all<'a>(&'a self, subject: &str) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.by_subject
            .get(subject)
            .into_iter()
            .flat_map(OrdMap::values)
            .map(Arc::as_ref)
    }

    /// A subject's versions in ascending order, without the soft-deleted ones.
    pub(crate) fn live<'a>(&'a self, subject: &str) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.all(subject).filter(|version| !version.deleted)
    }

    /// The versions with a property, in the order of the log.
    pub(crate) fn with(&self, term: Term) -> impl Iterator<Item = &Version> {
        self.by_term
            .range((term.clone(), 0)..=(term, u64::MAX))
            .map(|(_, version)| version.as_ref())
    }

    /// The versions with a fingerprint, by ascending id. An import can give a schema a second id, and compaction changes the
    /// order of the log.
    pub(crate) fn with_fingerprint(&self, fingerprint: Uuid) -> impl Iterator<Item = &Version> {
        let term = |id| Term::Fingerprint(fingerprint, id);
        self.by_term
            .range((term(i32::MIN), 0)..=(term(i32::MAX), u64::MAX))
            .map(|(_, version)| version.as_ref())
    }

    /// The version that defines an id. If two writers have given the id to two schemas, it is the earlier one.
    pub(crate) fn holder(&self, id: i32) -> Option<&Version> {
        self.with(Term::Id(id)).next()
    }

    /// Adds a version, and returns the one that it replaces.
    pub(super) fn insert(&mut self, value: SchemaValue) -> Option<Arc<Version>> {
        let replaced = self.remove(&value.subject, value.version);
        let with_same_id = replaced.as_ref().filter(|old| old.id == value.id);
        self.arrivals += 1;
        self.id_count += usize::from(self.holder(value.id).is_none());
        let version = Arc::new(Version {
            fingerprint: value.definition.fingerprint(),
            normal_form: NormalForm::default(),
            numbering: Numbering::default(),
            arrival: with_same_id.map_or(self.arrivals, |old| old.arrival),
            value,
        });
        for term in version.terms() {
            self.by_term.insert((term, version.arrival), version.clone());
        }
        self.by_subject
            .entry(version.subject.clone())
            .or_default()
            .insert(version.version, version);
        replaced
    }

    pub(super) fn remove(&mut self, subject: &str, version: i32) -> Option<Arc<Version>> {
        let versions = self.by_subject.get_mut(subject)?;
        let removed = versions.remove(&version)?;
        if versions.is_empty() {
            self.by_subject.remove(subject);
        }
        for term in removed.terms() {
            self.by_term.remove(&(term, removed.arrival));
        }
        self.id_count -= usize::from(self.holder(removed.id).is_none());
        Some(removed)
    }
}
