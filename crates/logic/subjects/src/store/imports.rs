//! Collects the schemas that a schema refers to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use schema::framing::SchemaId;
use schema::limits::{IMPORT_BYTES_MAX, IMPORTS_MAX};
use schema::memory::MayHold;
use schema::{Format, Import, InvalidSchema, Origin, Schema};
use uuid::Uuid;

use super::definition::{Definition, hash};
use super::state::State;
use super::versions::Version;

/// What the broker's check of records needs to know about an id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The schema's number, also if it was found by its GUID.
    pub id: i32,
    /// The schema's format.
    pub format: Format,
    /// The stored text.
    pub text: String,
    /// The name and text of each schema that it refers to, each after those that it needs.
    pub imports: Vec<(String, String)>,
    /// The sorted subjects in which it is a version that isn't deleted.
    pub subjects: Vec<String>,
}

impl Found {
    /// Parses the schema, which can be slow.
    pub fn parse(&self, may_hold: MayHold<'_>) -> Result<Arc<dyn Schema>, InvalidSchema> {
        let imports: Vec<_> = self.imports.iter().map(|(name, text)| Import { name, text }).collect();
        schema::parse_within(self.format, &self.text, &imports, Origin::Stored, may_hold)
    }
}

impl State {
    /// Finds a schema without parsing it, and without a check of permissions.
    pub fn find(&self, id: SchemaId) -> Option<Found> {
        let first = self.versions.with(id.into()).next()?;
        let live = self.versions.with(id.into()).filter(|version| !version.deleted);
        let subjects: BTreeSet<_> = live.map(|version| &version.subject).collect();
        let imports = self.imports(&first.definition).into_iter();
        Some(Found {
            id: first.id,
            format: first.definition.format()?,
            text: first.definition.schema.clone(),
            imports: imports
                .map(|(name, version)| (name.to_owned(), version.definition.schema.clone()))
                .collect(),
            subjects: subjects.into_iter().cloned().collect(),
        })
    }

    pub(crate) fn parse(
        &self,
        definition: &Definition,
        origin: Origin,
        may_hold: MayHold<'_>,
    ) -> Result<Arc<dyn Schema>, InvalidSchema> {
        let format = definition
            .format()
            .ok_or_else(|| InvalidSchema("its type is unknown".to_owned()))?;
        let imports = self.imports(definition).into_iter();
        let imports: Vec<_> = imports
            .map(|(name, version)| Import {
                name,
                text: &version.definition.schema,
            })
            .collect();
        schema::parse_within(format, &definition.schema, &imports, origin, may_hold)
    }

    /// The GUID of a new schema, and what a retired id stood for. After hard deletes, the same references can lead to
    /// other schemas.
    pub(crate) fn fingerprint_with_imports(&self, definition: &Definition) -> Uuid {
        let imports = self
            .imports(definition)
            .into_iter()
            .map(|(_, version)| version.fingerprint);
        imports.fold(definition.fingerprint(), hash)
    }

    /// The versions that a schema refers to, also indirectly, each after those that it needs. For a repeated name,
    /// the schema's own reference counts, or else the first.
    ///
    /// The walk skips a missing version, and stops just past a limit. The parser reports both.
    pub(crate) fn imports<'a>(&'a self, definition: &'a Definition) -> Vec<(&'a str, &'a Version)> {
        let (mut imports, mut names, mut bytes) = (Vec::new(), BTreeSet::new(), 0);
        let own: BTreeMap<_, _> = definition.references.iter().rev().map(|own| (&own.name, own)).collect();
        let mut path = vec![(None, definition.references.iter())];
        while let Some((import, references)) = path.last_mut() {
            let has_room = names.len() <= IMPORTS_MAX && bytes <= IMPORT_BYTES_MAX;
            let Some(reference) = references.next().filter(|_| has_room) else {
                imports.extend(*import);
                path.pop();
                continue;
            };
            let reference = own.get(&reference.name).copied().unwrap_or(reference);
            if let Some(version) = self.versions.get(&reference.subject, reference.version)
                && names.insert(&reference.name)
            {
                bytes += version.definition.schema.len();
                path.push((
                    Some((reference.name.as_str(), version)),
                    version.definition.references.iter(),
                ));
            }
        }
        imports
    }
}
