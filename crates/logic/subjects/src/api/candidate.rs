//! The schema in a request, and the search for it among stored versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use schema::limits::{IMPORTS_MAX, SCHEMA_BYTES_MAX};
use schema::{Format, Origin, Schema};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::contract::{merged, with_version};
use super::mode::Mode;
use super::refusal::Refusal;
use super::request::{Call, without_context};
use crate::limits::SEARCHED_VERSIONS_MAX;
use crate::store::definition::{Definition, Object, Reference};
use crate::store::normal_form::matching_hashes;
use crate::store::versions::{Term, Version};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with the member \"schema\"")]
struct Body {
    #[serde(flatten)]
    definition: Definition,
    id: Option<i32>,
    version: Option<i32>,
    guid: Option<String>,
    schema_tags_to_add: Option<Vec<IgnoredAny>>,
    schema_tags_to_remove: Option<Vec<IgnoredAny>>,
}

pub(super) struct Candidate {
    /// It has the text as it was sent.
    pub(super) definition: Definition,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) guid: Option<String>,
    /// In an import, another registry has accepted the schema.
    pub(super) origin: Origin,
    normalize: bool,
    /// Serializers send neither metadata nor rules, and must find a version that has them.
    matches_any_metadata: bool,
    matches_any_rules: bool,
}

/// Which texts count as the same schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    /// All with the same normal form.
    AnySpelling,
    /// Those that are printed alike. The normal form still decides where the spelling is lost: Karapace sorts JSON, and
    /// a Protobuf descriptor has only full names.
    SameSpelling,
}

pub(super) enum Match<'a> {
    Known(&'a Version),
    New(Arc<dyn Schema>),
}

impl Candidate {
    /// The text to store.
    pub(super) fn printed(&self, schema: &dyn Schema) -> String {
        if self.normalize {
            schema.normalized()
        } else {
            schema.text()
        }
    }

    fn has_references_of(&self, version: &Version) -> bool {
        let (own, stored) = (&self.definition.references, &version.definition.references);
        own.len() == stored.len() && (own == stored || BTreeSet::from_iter(own) == BTreeSet::from_iter(stored))
    }

    fn has_type_and_contract_of(&self, version: &Version) -> bool {
        let (own, stored) = (&self.definition, &version.definition);
        let same = |own: &Option<Object>, stored: &Option<Object>| *own == merged([stored.as_ref()]);
        own.schema_type == stored.schema_type
            && (self.matches_any_metadata
                || same(&own.metadata, &stored.metadata)
                || (self.origin == Origin::New && same(&own.metadata, &with_version(stored, None))))
            && (self.matches_any_rules || same(&own.rule_set, &stored.rule_set))
    }
}

impl<'a> Call<'a> {
    pub(super) fn candidate(&self, subject: &str) -> Result<Candidate, Refusal> {
        let Body {
            mut definition,
            id,
            version,
            guid,
            schema_tags_to_add,
            schema_tags_to_remove,
        } = self.body()?;
        // Rules mask or encrypt fields by their tags, so a dropped tag could expose values.
        if [schema_tags_to_add, schema_tags_to_remove]
            .iter()
            .flatten()
            .any(|tags| !tags.is_empty())
        {
            return Err(Refusal::Unsupported(
                "schemaTagsToAdd and schemaTagsToRemove; write the tags into the schema or its metadata",
            ));
        }
        if definition.format().is_none() {
            return Err(Refusal::InvalidRequest(
                "schemaType must be AVRO, PROTOBUF or JSON".to_owned(),
            ));
        }
        let (has_metadata, has_rules) = (definition.metadata.is_some(), definition.rule_set.is_some());
        if definition.schema.trim().is_empty() {
            // The request gives new metadata or rules to the latest schema.
            let latest = self
                .state
                .versions
                .live(subject)
                .next_back()
                .filter(|_| has_metadata || has_rules);
            definition = Definition {
                metadata: definition.metadata,
                rule_set: definition.rule_set,
                ..latest.ok_or(Refusal::EmptySchema)?.definition.clone()
            };
        }
        check_size(&definition)?;
        definition
            .references
            .iter_mut()
            .try_for_each(|reference| self.resolve(reference))?;
        self.need_imports(&definition)?;
        let normalize = self.flag("normalize") || self.setting(subject, "normalize") == Some(&Value::Bool(true));
        if normalize {
            definition.references.sort();
            definition.references.dedup();
        }
        // Some clients send 0 or -1 for "not set".
        let (id, version) = (id.filter(|id| *id > 0), version.filter(|version| *version > 0));
        let is_import = id.is_some() && self.mode(Some(subject)) == Mode::Import;
        if is_import {
            definition.metadata = merged([definition.metadata.as_ref()]);
            definition.rule_set = merged([definition.rule_set.as_ref()]);
        } else {
            self.complete_contract(subject, &mut definition);
        }
        Ok(Candidate {
            definition,
            id,
            version,
            guid: guid.filter(|guid| is_import && !guid.is_empty()),
            origin: if is_import { Origin::Stored } else { Origin::New },
            normalize,
            matches_any_metadata: !has_metadata && !is_import,
            matches_any_rules: !has_rules && !is_import,
        })
    }

    /// Checks that the version exists, and replaces -1 by the latest.
    fn resolve(&self, reference: &mut Reference) -> Result<(), Refusal> {
        let (subject, number) = (without_context(&reference.subject)?, reference.version);
        self.need_read(subject)?;
        let target = match number {
            -1 => self.state.versions.live(subject).next_back(),
            _ => self.state.versions.get(subject, number),
        };
        let target = target.ok_or_else(|| {
            Refusal::InvalidSchema(format!(
                "No schema reference found for subject \"{subject}\" and version {number}"
            ))
        })?;
        (reference.subject, reference.version) = (target.subject.clone(), target.version);
        Ok(())
    }

    /// Like [`Self::search`], for one version.
    pub(super) fn match_with(
        &self,
        candidate: &Candidate,
        version: &Version,
        search: Search,
    ) -> Result<Match<'a>, Refusal> {
        self.search(
            candidate,
            &version.subject,
            |other| other.version == version.version,
            search,
        )
    }

    /// Finds the candidate among the subject's eligible versions, and prefers the last. It must be valid only if it is
    /// new, because producers go on sending what another registry has accepted.
    pub(super) fn search(
        &self,
        candidate: &Candidate,
        subject: &str,
        is_eligible: impl Fn(&Version) -> bool,
        search: Search,
    ) -> Result<Match<'a>, Refusal> {
        let (sent, stored) = (&candidate.definition, &self.state.versions);
        let fits = |version: &&Version| is_eligible(version) && candidate.has_type_and_contract_of(version);
        let with_text = |text: &str| {
            stored
                .with(Term::text(subject, text))
                .filter(|version| fits(version) && candidate.has_references_of(version))
                .max_by_key(|version| version.version)
        };
        if let Some(version) = with_text(&sent.schema) {
            return Ok(Match::Known(version));
        }
        let (schema, flaw) = match self.parse(sent, candidate.origin)? {
            Ok(schema) => (schema, None),
            Err(flaw) => (self.parse(sent, Origin::Stored)?.map_err(|_| flaw.clone())?, Some(flaw)),
        };
        self.keep_parsed();
        if let Some(version) = with_text(&candidate.printed(&*schema)) {
            return Ok(Match::Known(version));
        }
        let any_spelling = search == Search::AnySpelling || candidate.normalize || schema.format() == Format::Protobuf;
        // Java's serializer for Avro sends the referenced types inside the schema.
        let is_whole = schema.format() == Format::Avro && sent.references.is_empty() && candidate.origin == Origin::New;
        let may_be_same = |version: &&Version| {
            if candidate.has_references_of(version) {
                any_spelling || !version.is_printed_here()
            } else {
                is_whole && self.need_imports(&version.definition).is_ok()
            }
        };
        let mut normalized = None;
        let has_others = any_spelling || stored.with(Term::SpelledOtherwise(subject.to_owned())).next().is_some();
        let newest_first = stored.all(subject).rev().take_while(|_| has_others);
        for version in newest_first
            .filter(fits)
            .filter(may_be_same)
            .take(SEARCHED_VERSIONS_MAX)
        {
            let own = normalized.get_or_insert_with(|| matching_hashes(&*schema));
            let found = self.state.normal_hash_of(version, || self.parse_in_time(version))?;
            if found.is_some_and(|found| own.contains(&found)) {
                return Ok(Match::Known(version));
            }
        }
        if let Some(flaw) = flaw {
            self.need_excuse(subject, sent, &*schema, flaw)?;
        }
        Ok(Match::New(schema))
    }
}

fn check_size(definition: &Definition) -> Result<(), Refusal> {
    for (count, limit, unit) in [
        (definition.schema.len(), SCHEMA_BYTES_MAX, "bytes"),
        (definition.references.len(), IMPORTS_MAX, "references"),
    ] {
        if count > limit {
            return Err(Refusal::InvalidSchema(format!(
                "it has {count} {unit}, and the limit is {limit}"
            )));
        }
    }
    Ok(())
}
