//! The reads below `/schemas`. A schema is readable through any of its subjects, and the others stay hidden.

use std::collections::BTreeSet;

use schema::framing::SchemaId;
use serde::Serialize;
use serde_json::json;

use super::answer::{Answer, Outcome};
use super::clients::Client;
use super::refusal::Refusal;
use super::request::{Call, without_context};
use crate::store::definition::Definition;
use crate::store::record::SubjectVersion;
use crate::store::versions::Version;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ShownSchema<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<String>,
    #[serde(flatten)]
    definition: &'a Definition,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_id: Option<i32>,
}

impl Call<'_> {
    pub(super) fn list_schemas(&self) -> Outcome {
        let latest_only = self.flag("latestOnly");
        let versions = self.listed_subjects()?.flat_map(|subject| {
            let older = if latest_only {
                self.visible(subject).count().saturating_sub(1)
            } else {
                0
            };
            self.visible(subject).skip(older)
        });
        let rule_type = self.parameter("ruleType");
        let versions = versions
            .filter(|version| rule_type.is_none_or(|name| version.definition.rules().any(|rule| rule["type"] == name)));
        self.page(versions.map(|version| self.shown(version, version.guid())))
    }

    pub(super) fn schema(&self, id: SchemaId) -> Outcome {
        let version = self.holder(id)?;
        Ok(Answer::json(&ShownSchema {
            guid: match id {
                SchemaId::Number(_) => (!self.is_from(Client::OldJava)).then(|| version.guid().to_string()),
                SchemaId::Guid(_) => Some(id.to_string()),
            },
            definition: &*self.formatted(version)?,
            max_id: self.flag("fetchMaxId").then_some(self.state.highest_id),
        }))
    }

    pub(super) fn subjects_of(&self, id: SchemaId) -> Outcome {
        self.page(self.uses(id)?.map(|version| &version.subject).collect::<BTreeSet<_>>())
    }

    pub(super) fn versions_of(&self, id: SchemaId) -> Outcome {
        let uses = self.uses(id)?.map(|version| SubjectVersion {
            subject: version.subject.clone(),
            version: version.version,
        });
        self.page(uses.collect::<BTreeSet<_>>())
    }

    pub(super) fn ids_of(&self, guid: SchemaId) -> Outcome {
        let ids: BTreeSet<_> = self.uses(guid)?.map(|version| version.id).collect();
        self.page(ids.iter().map(|id| json!({"context": ".", "id": id})))
    }

    /// A readable version with this id. A soft-deleted one counts, because records still name its id.
    pub(super) fn holder(&self, id: SchemaId) -> Result<&Version, Refusal> {
        // Deserializers send their topic's subject, even if the record comes from elsewhere. Only its context matters.
        let subject = self.parameter("subject").unwrap_or_default();
        without_context(subject)?;
        if self.state.is_only_in_context(subject, id) {
            return Err(Refusal::Unsupported("contexts"));
        }
        let mut versions = self.state.versions.with(id.into()).peekable();
        versions.peek().ok_or(Refusal::UnknownId(id))?;
        let readable = versions.find(|version| self.may_read(&version.subject) || self.is_open_by_id(&version.subject));
        readable.ok_or_else(|| Refusal::Denied(format!("Describe on a topic that has the schema {id}")))
    }

    fn uses(&self, id: SchemaId) -> Result<impl Iterator<Item = &Version>, Refusal> {
        self.holder(id)?;
        Ok(self.visible_with(id.into()))
    }
}
