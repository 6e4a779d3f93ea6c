//! Registers a version, and chooses its id (SCH-1).

use schema::Schema;
use uuid::Uuid;

use super::answer::Outcome;
use super::candidate::{Candidate, Match, Search};
use super::mode::Mode;
use super::permissions::Permission;
use super::refusal::Refusal;
use super::request::Call;
use crate::store::definition::{Definition, Object, to_json};
use crate::store::record::SchemaValue;
use crate::store::versions::{Term, Version};

/// A schema with its names.
struct Identified {
    id: i32,
    guid: Uuid,
    definition: Definition,
}

impl From<&Version> for Identified {
    fn from(version: &Version) -> Self {
        Self {
            id: version.id,
            guid: version.guid(),
            definition: version.definition.clone(),
        }
    }
}

impl Call<'_> {
    pub(super) fn register(&self, subject: &str) -> Outcome {
        // The answer can show earlier versions. Write implies Describe, so a caller without both is told of Write.
        self.need_read(subject)
            .or_else(|denial| self.need_write(subject).and(Err(denial)))?;
        let candidate = self.candidate(subject)?;
        let is_eligible = |version: &Version| {
            !version.deleted
                && candidate.id.is_none_or(|id| id == version.id)
                && candidate.version.is_none_or(|number| number == version.version)
        };
        // Serializers register at each start, so a known schema gets its id in every mode, and for every reader.
        let schema = match self.search(&candidate, subject, is_eligible, Search::SameSpelling)? {
            Match::Known(version) => {
                return Ok(self.registered(self.shown_in_format(version)?, &candidate.definition, &[]));
            }
            Match::New(schema) => schema,
        };
        self.need_write(subject)?;
        self.need_writable_mode(Some(subject))?;
        let last = self
            .state
            .versions
            .all(subject)
            .next_back()
            .map_or(0, |last| last.version.max(0));
        let version = candidate.version.map_or_else(|| successor(last, "version"), Ok)?;
        let Identified { id, guid, definition } = match (self.mode(Some(subject)), candidate.id) {
            (Mode::Import, Some(id)) => {
                self.need(Permission::AlterClusterConfigs)?;
                if self
                    .state
                    .versions
                    .get(subject, version)
                    .is_some_and(|old| old.id != id)
                {
                    return not_permitted(format!(
                        "Version {version} of subject {subject} has another id. Delete it permanently first."
                    ));
                }
                self.import(&candidate, &*schema, id)?
            }
            (Mode::Import, None) => {
                return not_permitted(format!("Subject {subject} is in import mode, which needs an id"));
            }
            (_, Some(_)) => return not_permitted(format!("Subject {subject} is not in import mode")),
            (_, None) if version - 1 != last => {
                return Err(Refusal::InvalidSchema(format!(
                    "version {version} doesn't follow version {last}"
                )));
            }
            (_, None) => {
                self.need_live_references(&candidate.definition)?;
                self.need_compatible(subject, &candidate.definition, &*schema)?;
                self.identify(Definition {
                    schema: candidate.printed(&*schema),
                    ..candidate.definition.clone()
                })?
            }
        };
        let value = SchemaValue {
            subject: subject.to_owned(),
            version,
            id,
            guid: Some(guid.to_string()),
            definition,
            deleted: false,
            unknown: Object::new(),
        };
        let answer = self.registered(self.shown(&value, guid), &candidate.definition, schema.unchecked());
        Ok(answer.after([(value.key(), Some(to_json(&value)))]))
    }

    fn need_live_references(&self, definition: &Definition) -> Result<(), Refusal> {
        for reference in &definition.references {
            let (subject, number) = (&reference.subject, reference.version);
            if self
                .state
                .versions
                .get(subject, number)
                .is_none_or(|target| target.deleted)
            {
                return Err(Refusal::InvalidSchema(format!(
                    "it refers to the deleted version {number} of subject {subject}"
                )));
            }
        }
        Ok(())
    }

    /// The lowest id that the schema has in any subject, or a new one.
    fn identify(&self, definition: Definition) -> Result<Identified, Refusal> {
        let (versions, guid) = (&self.state.versions, self.state.fingerprint_with_imports(&definition));
        let mut holders = versions
            .with_fingerprint(definition.fingerprint())
            .filter_map(|version| versions.holder(version.id));
        match holders.find(|holder| holder.definition == definition) {
            Some(holder) => Ok(holder.into()),
            None => Ok(Identified {
                id: successor(self.state.highest_id, "id")?,
                guid,
                definition,
            }),
        }
    }

    /// Accepts the caller's id and GUID, unless they belong to another schema.
    fn import(&self, candidate: &Candidate, schema: &dyn Schema, id: i32) -> Result<Identified, Refusal> {
        let taken = || not_permitted(format!("Overwrite new schema with id {id} is not permitted."));
        if let Some(holder) = self.state.versions.holder(id) {
            return match self.match_with(candidate, holder, Search::AnySpelling)? {
                Match::Known(holder) => Ok(holder.into()),
                Match::New(_) => taken(),
            };
        }
        let sent = candidate.definition.clone();
        let printed = Definition {
            schema: candidate.printed(schema),
            ..sent.clone()
        };
        let retired = self.state.retired.get(&id);
        let fits = |definition: &Definition| {
            retired.is_none_or(|retired| *retired == self.state.fingerprint_with_imports(definition).to_string())
        };
        let Some(definition) = [printed, sent].into_iter().find(fits) else {
            return taken();
        };
        let guid = candidate
            .guid
            .as_deref()
            .map_or(Ok(self.state.fingerprint_with_imports(&definition)), Uuid::try_parse);
        let guid = guid.map_err(|_| Refusal::InvalidRequest("guid must be a UUID".to_owned()))?;
        if self
            .state
            .versions
            .with(Term::Guid(guid))
            .any(|other| other.definition != definition)
        {
            return not_permitted(format!("The GUID {guid} belongs to another schema"));
        }
        Ok(Identified { id, guid, definition })
    }
}

fn successor(number: i32, kind: &str) -> Result<i32, Refusal> {
    number
        .checked_add(1)
        .ok_or_else(|| Refusal::NotPermitted(format!("No {kind} is left after {number}")))
}

fn not_permitted<T>(message: String) -> Result<T, Refusal> {
    Err(Refusal::NotPermitted(message))
}
