//! The result of a request, and the forms that several answers share.

use std::borrow::Cow;

use schema::{Finding, Format, Origin};
use serde::Serialize;
use serde_json::json;
use uuid::Uuid;

use super::clients::Client;
use super::refusal::Refusal;
use super::request::Call;
use crate::limits::ANSWER_BYTES_MAX;
use crate::store::definition::{Definition, to_json};
use crate::store::record::{Change, Record, SchemaValue};
use crate::store::versions::Version;

/// The records to append as one batch, and the answer to send when they are committed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Decision {
    /// Empty if the request changes nothing.
    pub records: Vec<Record>,
    /// The HTTP status.
    pub status: u16,
    /// JSON, or a schema's text.
    pub body: String,
}

impl Decision {
    /// An error in the API's form. The code has three or five digits, and starts with the HTTP status.
    pub fn error(code: u32, message: &str) -> Self {
        Self {
            records: Vec::new(),
            status: u16::try_from(if code < 1000 { code } else { code / 100 }).unwrap_or(500),
            body: json!({"error_code": code, "message": message}).to_string(),
        }
    }
}

/// A successful answer.
pub(super) struct Answer {
    pub(super) changes: Vec<Change>,
    pub(super) body: String,
}

pub(super) type Outcome = Result<Answer, Refusal>;

impl Answer {
    pub(super) fn text(body: String) -> Self {
        Self {
            changes: Vec::new(),
            body,
        }
    }

    pub(super) fn json(body: &impl Serialize) -> Self {
        Self::text(to_json(body))
    }

    pub(super) fn after(mut self, changes: impl IntoIterator<Item = Change>) -> Self {
        self.changes.extend(changes);
        self
    }
}

/// A version as the API shows it.
#[derive(Serialize)]
pub(super) struct Shown<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<String>,
    #[serde(flatten)]
    definition: Cow<'a, Definition>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Call<'_> {
    pub(super) fn shown<'v>(&self, value: &'v SchemaValue, guid: Uuid) -> Shown<'v> {
        let is_recent = !self.is_from(Client::OldJava);
        Shown {
            subject: &value.subject,
            version: value.version,
            id: value.id,
            guid: is_recent.then(|| guid.to_string()),
            definition: Cow::Borrowed(&value.definition),
            deleted: is_recent && value.deleted,
            warnings: Vec::new(),
        }
    }

    pub(super) fn shown_in_format<'v>(&self, version: &'v Version) -> Result<Shown<'v>, Refusal> {
        Ok(Shown {
            definition: self.formatted(version)?,
            ..self.shown(version, version.guid())
        })
    }

    pub(super) fn show(&self, version: &Version) -> Outcome {
        Ok(Answer::json(&self.shown_in_format(version)?))
    }

    /// The answer to a registration.
    pub(super) fn registered(&self, mut shown: Shown<'_>, sent: &Definition, unchecked: &[Finding]) -> Answer {
        if self.is_from(Client::OldJava) && shown.definition.metadata.is_none() && shown.definition.rule_set.is_none() {
            return Answer::json(&json!({"id": shown.id}));
        }
        let is_descriptor = sent.format() == Some(Format::Protobuf) && !sent.schema.contains([';', '{']);
        if is_descriptor && self.is_from(Client::Caching) {
            shown.definition.to_mut().schema.clone_from(&sent.schema);
        }
        shown.warnings = unchecked.iter().map(Finding::to_string).collect();
        Answer::json(&shown)
    }

    /// The definition, with its text in the form that the parameter `format` asks for.
    pub(super) fn formatted<'v>(&self, version: &'v Version) -> Result<Cow<'v, Definition>, Refusal> {
        let mut definition = Cow::Borrowed(&version.definition);
        match (self.parameter("format"), definition.format()) {
            (Some("serialized"), Some(Format::Protobuf)) => {
                self.need_imports(&definition)?;
                if let Some(serialized) = self.parse(&definition, Origin::Stored)??.serialized() {
                    definition.to_mut().schema = serialized;
                }
            }
            (Some("resolved"), Some(Format::Avro)) if !definition.references.is_empty() => {
                self.need_imports(&definition)?;
                let whole = self.parse(&definition, Origin::Stored)??.resolved(false);
                definition.to_mut().schema =
                    whole.ok_or(Refusal::Unsupported("format=resolved for a schema of this size"))?;
            }
            _ => {}
        }
        Ok(definition)
    }

    /// The part of a list that the parameters `offset` and `limit` select.
    pub(super) fn page(&self, items: impl IntoIterator<Item = impl Serialize>) -> Outcome {
        let (offset, limit) = (
            self.count("offset")?.unwrap_or(0),
            self.count("limit")?.unwrap_or(usize::MAX),
        );
        let (mut listed, mut bytes) = (Vec::new(), "[]".len());
        for item in items.into_iter().skip(offset).take(limit) {
            bytes += to_json(&item).len() + ",".len();
            listed.push(item);
            if bytes >= ANSWER_BYTES_MAX {
                return Err(Refusal::TooLarge {
                    what: "The list",
                    limit: ANSWER_BYTES_MAX,
                    advice: "ask for a part with offset and limit",
                });
            }
        }
        // The list is measured first, so that it takes its memory only once.
        self.need_memory(bytes)?;
        let mut body = Vec::with_capacity(bytes);
        // Writing to memory doesn't fail.
        let _ = serde_json::to_writer(&mut body, &listed);
        Ok(Answer::text(String::from_utf8(body).unwrap_or_default()))
    }
}
