//! The requests of the registry's API.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema::framing::SchemaId;
use schema::limits::{IMPORT_BYTES_MAX, IMPORTS_MAX};
use schema::{Format, Import, Origin, Schema};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::registry::{Registry, RegistryError};

/// The compatibility levels.
pub const LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];

/// A schema's reference to a version of another subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// The name under which the schema's text uses it.
    pub name: String,
    /// The other subject.
    pub subject: String,
    /// Its version.
    pub version: i32,
}

/// A schema as the API has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Definition {
    /// The name of the format.
    #[serde(default = "avro")]
    pub schema_type: String,
    /// The direct references.
    #[serde(default, deserialize_with = "none_if_null")]
    pub references: Vec<Reference>,
    /// The text.
    pub schema: String,
}

/// A version of a subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The subject.
    pub subject: String,
    /// The version's number.
    pub version: i32,
    /// The schema's id.
    pub id: i32,
    /// The schema.
    #[serde(flatten)]
    pub definition: Definition,
}

/// A subject in a list, with its latest version if the registry has listed that.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// The subject.
    pub subject: String,
    /// The latest version.
    pub version: Option<i32>,
    /// Its id.
    pub id: Option<i32>,
    /// The name of its format.
    pub schema_type: Option<String>,
    /// Whether all versions are soft-deleted.
    #[serde(skip_deserializing)]
    pub deleted: bool,
}

/// The compatibility level in force.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Level {
    /// One of [`LEVELS`].
    #[serde(alias = "compatibilityLevel")]
    pub compatibility: String,
    /// Whether it is the level of the whole registry.
    #[serde(skip_deserializing)]
    pub global: bool,
}

/// Whether a subject would accept a schema.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Checked {
    /// The verdict.
    #[serde(alias = "is_compatible")]
    pub compatible: bool,
    /// Why it is incompatible.
    #[serde(default, deserialize_with = "none_if_null")]
    pub messages: Vec<String>,
    /// Compatible changes that give values another meaning.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Whether the subject has no version to compare with.
    #[serde(skip_deserializing)]
    pub first: bool,
}

/// The result of a registration.
#[derive(Debug, Deserialize)]
pub struct Registered {
    /// The schema's id.
    pub id: i32,
    /// Its version, if the registry tells that.
    pub version: Option<i32>,
    /// The rules of a new version that Klamm's brokers don't check.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Registry {
    /// The subjects that the user may see, sorted.
    pub async fn subjects(&self, with_deleted: bool) -> Result<Vec<Summary>> {
        let live: BTreeSet<String> = self.get("/subjects").await?;
        let mut all = live.clone();
        if with_deleted {
            all.extend(self.get::<BTreeSet<String>>("/subjects?deleted=true").await?);
        }
        // Some registries lack this list, or cut it short. The names are complete anyway.
        let mut latest: Vec<Summary> = self.get("/schemas?latestOnly=true").await.unwrap_or_default();
        latest.sort_by_key(|it| it.version);
        let mut latest = BTreeMap::from_iter(latest.into_iter().map(|it| (it.subject.clone(), it)));
        let summary = |subject: String| {
            let found = latest.remove(&subject).unwrap_or_default();
            Summary {
                schema_type: found.schema_type.or(found.id.map(|_| avro())),
                version: found.version,
                id: found.id,
                deleted: !live.contains(&subject),
                subject,
            }
        };
        Ok(all.into_iter().map(summary).collect())
    }

    /// The numbers of a subject's versions, in ascending order.
    pub async fn versions(&self, subject: &str) -> Result<Vec<i32>> {
        let mut versions: Vec<i32> = self.get(&format!("/subjects/{}/versions", segment(subject)?)).await?;
        versions.sort_unstable();
        Ok(versions)
    }

    /// The latest version, or the one with this number even if it is soft-deleted.
    pub async fn version(&self, subject: &str, number: Option<i32>) -> Result<Version> {
        let number = number.filter(|number| *number != -1);
        let which = number.map_or("latest".to_owned(), |number| format!("{number}?deleted=true"));
        self.get(&format!("/subjects/{}/versions/{which}", segment(subject)?))
            .await
    }

    /// The subject's version that has this schema.
    pub async fn find(&self, subject: &str, schema: &Definition) -> Result<Option<Version>> {
        let path = format!("/subjects/{}", segment(subject)?);
        unless_missing(self.call("POST", &path, Some(body_of(schema))).await)
    }

    /// The schema that records name by this id.
    pub async fn definition(&self, id: SchemaId) -> Result<Definition> {
        let kind = if matches!(id, SchemaId::Guid(_)) {
            "guids"
        } else {
            "ids"
        };
        self.get(&format!("/schemas/{kind}/{id}")).await
    }

    /// The subjects and versions that have the schema with this id.
    pub async fn users_of(&self, id: i32) -> Result<Vec<(String, i32)>> {
        let users: Vec<Summary> = self.get(&format!("/schemas/ids/{id}/versions")).await?;
        Ok(users
            .into_iter()
            .filter_map(|it| Some((it.subject, it.version?)))
            .collect())
    }

    /// Registers a schema, or finds it.
    pub async fn register(&self, subject: &str, schema: &Definition, normalize: bool) -> Result<Registered> {
        let path = format!("/subjects/{}/versions?normalize={normalize}", segment(subject)?);
        let Registered {
            id,
            mut version,
            warnings,
        } = self.call("POST", &path, Some(body_of(schema))).await?;
        if version.is_none() {
            let users = self.users_of(id).await.unwrap_or_default().into_iter();
            version = users
                .filter(|(user, _)| user == subject)
                .map(|(_, number)| number)
                .max();
        }
        Ok(Registered { id, version, warnings })
    }

    /// Checks a schema by the subject's compatibility level, and registers nothing.
    pub async fn check(&self, subject: &str, schema: &Definition, normalize: bool) -> Result<Checked> {
        let name = segment(subject)?;
        let path =
            |which: &str| format!("/compatibility/subjects/{name}/versions{which}?verbose=true&normalize={normalize}");
        let Some(latest) = unless_missing(self.version(subject, None).await)? else {
            let (parsed, _) = match self.parse(schema, Origin::New).await {
                Ok(parsed) => parsed,
                // The registry may accept a schema with flaws.
                Err(flaw) => match self.call("POST", &path(""), Some(body_of(schema))).await {
                    Ok(Checked { compatible: true, .. }) => self.parse(schema, Origin::Stored).await?,
                    _ => return Err(flaw),
                },
            };
            return Ok(Checked {
                compatible: true,
                first: true,
                warnings: parsed
                    .can_read(&*parsed)
                    .warnings
                    .iter()
                    .map(ToString::to_string)
                    .collect(),
                ..Checked::default()
            });
        };
        let mut checked: Checked = match self.call("POST", &path(""), Some(body_of(schema))).await {
            // Karapace has only the form with a version.
            Err(error) if matches!(RegistryError::status_of(&error), Some(404 | 405)) => {
                self.call("POST", &path("/latest"), Some(body_of(schema))).await?
            }
            answer => answer?,
        };
        // Only Klamm's registry sends warnings.
        if checked.warnings.is_empty()
            && let Ok((new, _)) = self.parse(schema, Origin::Stored).await
            && let Ok((old, _)) = self.parse(&latest.definition, Origin::Stored).await
        {
            checked.warnings = new.can_read(&*old).warnings.iter().map(ToString::to_string).collect();
        }
        Ok(checked)
    }

    /// Deletes a subject or one version, and returns the deleted versions.
    pub async fn delete(&self, subject: &str, version: Option<i32>, is_permanent: bool) -> Result<Vec<i32>> {
        let name = segment(subject)?;
        // This finds an address that answers, because a deletion is sent only once.
        self.get::<Value>(&format!("/subjects/{name}/versions?deleted=true"))
            .await?;
        let which = version.map(|number| format!("/versions/{number}")).unwrap_or_default();
        let path = format!("/subjects/{name}{which}");
        let mut answer: Result<Value> = self.call("DELETE", &path, None).await;
        if is_permanent {
            // The soft deletion must come first, and may have been made earlier.
            unless_missing(answer)?;
            answer = self.call("DELETE", &format!("{path}?permanent=true"), None).await;
        }
        Ok(serde_json::from_value(answer?).unwrap_or_else(|_| Vec::from_iter(version)))
    }

    /// The compatibility level of a subject, or of the registry.
    pub async fn level(&self, subject: Option<&str>) -> Result<Level> {
        if subject.is_some() {
            // A subject's configuration may lack a level.
            let own: Option<Value> = unless_missing(self.get(&config_path(subject)?).await)?;
            if let Some(level) = own.and_then(|own| serde_json::from_value::<Level>(own).ok()) {
                return Ok(level);
            }
        }
        let level: Level = self.get("/config").await?;
        Ok(Level { global: true, ..level })
    }

    /// Sets the compatibility level of a subject or of the registry. `None` removes its configuration.
    pub async fn set_level(&self, subject: Option<&str>, level: Option<&str>) -> Result<()> {
        let path = config_path(subject)?;
        match level {
            Some(level) => {
                let body = json!({ "compatibility": level });
                self.call::<Value>("PUT", &path, Some(body)).await.map(drop)
            }
            None => unless_missing(self.call::<Value>("DELETE", &path, None).await).map(drop),
        }
    }

    /// Parses a schema with all that it refers to. Also returns about how much memory it takes.
    pub async fn parse(&self, definition: &Definition, origin: Origin) -> Result<(Arc<dyn Schema>, usize)> {
        let format = Format::named(&definition.schema_type);
        let format = format.with_context(|| format!("the schema type {} isn't supported", definition.schema_type))?;
        let (mut imports, mut seen, mut bytes) = (Vec::new(), BTreeSet::new(), 0);
        // A reference returns to the stack with its text, below the references that it needs.
        let mut stack: Vec<(Reference, Option<String>)> = Vec::new();
        stack.extend(definition.references.iter().rev().map(|it| (it.clone(), None)));
        while let Some((reference, text)) = stack.pop() {
            if let Some(text) = text {
                imports.push((reference.name, text));
            } else if seen.insert(reference.name.clone()) {
                let found = self.version(&reference.subject, Some(reference.version)).await;
                let found = found
                    .with_context(|| format!("the reference {}", reference.name))?
                    .definition;
                bytes += found.schema.len();
                stack.push((reference, Some(found.schema)));
                stack.extend(found.references.into_iter().rev().map(|it| (it, None)));
                ensure!(
                    seen.len() <= IMPORTS_MAX && bytes <= IMPORT_BYTES_MAX,
                    "the schema's references exceed {IMPORTS_MAX} schemas or {IMPORT_BYTES_MAX} bytes"
                );
            }
        }
        let (text, entries, memory_bytes) = (definition.schema.clone(), self.map_entries()?, self.memory_bytes);
        let parse = move || {
            let imports = Vec::from_iter(
                imports
                    .iter()
                    .map(|(name, text): &(String, String)| Import { name, text }),
            );
            let held = Cell::new(0);
            let parsed = schema::parse_within(format, &text, &imports, origin, &|bytes| {
                held.set(bytes);
                bytes <= memory_bytes
            });
            parsed.map(|schema| {
                (
                    entries.and_then(|it| schema.with_map_entries(it)).unwrap_or(schema),
                    held.get(),
                )
            })
        };
        Ok(tokio::task::spawn_blocking(parse).await??)
    }
}

/// Splits `SUBJECT[@VERSION]`. `None` is the latest version.
pub fn subject_and_version(text: &str) -> (&str, Option<i32>) {
    match text.rsplit_once('@') {
        Some((subject, "latest")) => (subject, None),
        Some((subject, number)) => number.parse().map_or((text, None), |number| (subject, Some(number))),
        None => (text, None),
    }
}

/// `None` if the registry lacks the subject, version or configuration.
fn unless_missing<T>(answer: Result<T>) -> Result<Option<T>> {
    match answer {
        Err(error) if RegistryError::is_missing(&error) => Ok(None),
        answer => answer.map(Some),
    }
}

/// Leaves out an empty list of references, which some registries refuse for a format that has none there.
fn body_of(definition: &Definition) -> Value {
    let mut body = json!({ "schemaType": definition.schema_type, "schema": definition.schema });
    if !definition.references.is_empty() {
        body["references"] = json!(definition.references);
    }
    body
}

fn config_path(subject: Option<&str>) -> Result<String> {
    Ok(match subject {
        Some(subject) => format!("/config/{}", segment(subject)?),
        None => "/config".to_owned(),
    })
}

/// A subject as one segment of a path. The refused names would turn a request about a subject into one about all.
fn segment(subject: &str) -> Result<String> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    ensure!(!matches!(subject, "" | "." | ".."), "{subject:?} can't name a subject");
    Ok(utf8_percent_encode(subject, ESCAPED).to_string())
}

fn avro() -> String {
    Format::Avro.name().to_owned()
}

fn none_if_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(input: D) -> Result<Vec<T>, D::Error> {
    Ok(Option::<Vec<T>>::deserialize(input)?.unwrap_or_default())
}
