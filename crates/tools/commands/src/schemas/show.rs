//! `klamm schema list`, `describe` and `diff`.

use std::path::PathBuf;

use admin::advice::completed;
use admin::schemas::{Change, Definition, difference, lines_of};
use admin::words::{join_ids, or_dash};
use anyhow::{Context as _, Result};
use clap::Args;
use schema::Origin;
use schema::framing::SchemaId;
use serde_json::{Value, json};
use terminal::output::{table, write_line};

use super::arguments::{Common, read_schema};

/// The unchanged lines before and after a change.
const CONTEXT_LINES: usize = 5;

/// `klamm schema list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Also list subjects that are deleted, but not permanently
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    common: Common,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<()> {
        let subjects = self.common.registry()?.subjects(self.deleted).await?;
        self.common.output.write(&subjects, |subjects| {
            if subjects.is_empty() {
                return completed("no subjects yet; create one with `klamm schema register TOPIC-value FILE`");
            }
            let rows = subjects.iter().map(|it| {
                let version = if it.deleted {
                    "deleted".to_owned()
                } else {
                    or_dash(it.version)
                };
                [
                    it.subject.clone(),
                    version,
                    or_dash(it.id),
                    or_dash(it.schema_type.as_ref()),
                ]
            });
            table(&["subject", "version", "id", "type"], rows)
        })
    }
}

/// `klamm schema describe`.
#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
pub struct DescribeArgs {
    /// The subject
    #[arg(required_unless_present = "id")]
    subject: Option<String>,
    /// The version [default: the latest]
    #[arg(id = "number", long = "version", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Show the schema with this id, and the subjects that have it
    #[arg(long, conflicts_with_all = ["subject", "number"])]
    id: Option<i32>,
    /// Print only the schema, as for a file
    #[arg(long, conflicts_with = "output")]
    text: bool,
    #[command(flatten)]
    common: Common,
}

impl DescribeArgs {
    pub(super) async fn run(self) -> Result<()> {
        let registry = self.common.registry()?;
        if let Some(id) = self.id {
            let definition = registry.definition(SchemaId::Number(id)).await?;
            let users = registry.users_of(id).await?;
            let mut result = json!(definition);
            result["id"] = json!(id);
            result["subjects"] = Value::from_iter(
                users
                    .iter()
                    .map(|(subject, version)| json!({"subject": subject, "version": version})),
            );
            let row = |(subject, version): (String, i32)| {
                [
                    subject,
                    version.to_string(),
                    id.to_string(),
                    definition.schema_type.clone(),
                ]
            };
            let head = table(&["subject", "version", "id", "type"], users.into_iter().map(row));
            return self.write(&result, head, &definition);
        }
        let subject = self.subject.as_deref().unwrap_or_default();
        let versions = registry.versions(subject).await?;
        let found = registry.version(subject, self.version).await?;
        let level = registry.level(Some(subject)).await.ok().map(|it| it.compatibility);
        let mut result = json!(found);
        result["versions"] = json!(versions);
        result["compatibility"] = json!(level);
        let row = [
            found.subject,
            found.version.to_string(),
            found.id.to_string(),
            found.definition.schema_type.clone(),
            or_dash(level),
            join_ids(&versions),
        ];
        let head = table(
            &["subject", "version", "id", "type", "compatibility", "versions"],
            [row],
        );
        self.write(&result, head, &found.definition)
    }

    fn write(&self, result: &Value, head: String, definition: &Definition) -> Result<()> {
        let text = lines_of(definition).join("\n");
        if self.text {
            return write_line(&text);
        }
        let mut parts = vec![head];
        if !definition.references.is_empty() {
            let references = definition.references.iter();
            let rows = references.map(|it| [it.name.clone(), it.subject.clone(), it.version.to_string()]);
            parts.push(table(&["reference", "subject", "version"], rows));
        }
        parts.push(text);
        self.common.output.write(result, |_| parts.join("\n\n"))
    }
}

/// `klamm schema diff`.
#[derive(Debug, Args)]
pub struct DiffArgs {
    /// The subject
    subject: String,
    /// The old version [default: the one before the latest, or the latest with --file]
    old: Option<i32>,
    /// The new version [default: the latest]
    new: Option<i32>,
    /// Compare with this file, which has the format and the references of the old version
    #[arg(short, long, conflicts_with = "new")]
    file: Option<PathBuf>,
    #[command(flatten)]
    common: Common,
}

impl DiffArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (registry, subject) = (self.common.registry()?, &self.subject);
        let mut number = self.old;
        if number.is_none() && self.file.is_none() {
            let previous = registry.versions(subject).await?.into_iter().nth_back(1);
            number = Some(
                previous.with_context(|| format!("{subject} has only one version: --file compares it with a file"))?,
            );
        }
        let mut old = registry.version(subject, number).await?;
        let (new_name, new) = if let Some(file) = &self.file {
            let mut new = Definition {
                schema: read_schema(file)?,
                ..old.definition.clone()
            };
            // One printer removes the differences of layout. A file with further references is compared as it is.
            for definition in [&mut old.definition, &mut new] {
                if let Ok((parsed, _)) = registry.parse(definition, Origin::Stored).await {
                    definition.schema = parsed.text();
                }
            }
            (file.display().to_string(), new)
        } else {
            let new = registry.version(subject, self.new).await?;
            (format!("{subject}@{}", new.version), new.definition)
        };
        let (old_name, lines) = (format!("{subject}@{}", old.version), difference(&old.definition, &new));
        let is_equal = !has_change(&lines);
        let all = Value::from_iter(
            lines
                .iter()
                .map(|(change, text)| json!({"change": change, "text": text})),
        );
        let result = json!({"old": old_name, "new": new_name, "equal": is_equal, "lines": all});
        self.common.output.write(&result, |_| {
            if is_equal {
                format!("{old_name} and {new_name} have the same text")
            } else {
                format!("--- {old_name}\n+++ {new_name}\n{}", near_changes(&lines))
            }
        })
    }
}

fn has_change(lines: &[(Change, String)]) -> bool {
    lines.iter().any(|(change, _)| *change != Change::Kept)
}

/// The changes with their context. `...` stands for the other lines.
fn near_changes(lines: &[(Change, String)]) -> String {
    let mut shown = Vec::new();
    for (at, (change, text)) in lines.iter().enumerate() {
        if has_change(&lines[at.saturating_sub(CONTEXT_LINES)..lines.len().min(at + CONTEXT_LINES + 1)]) {
            shown.push(format!("{}{text}", change.sign()));
        } else if shown.last().is_none_or(|last| last != "...") {
            shown.push("...".to_owned());
        }
    }
    shown.join("\n")
}
