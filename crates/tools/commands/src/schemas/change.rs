//! `klamm schema register`, `check`, `compatibility` and `delete`.

use std::path::PathBuf;

use admin::printable::printable;
use admin::schemas::{Definition, LEVELS, Level, Reference, Registered, Registry, subject_and_version};
use admin::words::{join_ids, or_dash};
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use schema::Format;
use serde_json::json;
use terminal::output::{note, table};
use terminal::pair::parse_pair;

use super::arguments::{Common, format_of, read_schema};
use crate::question::confirm;

/// `klamm schema register` and `klamm schema check`.
#[derive(Debug, Args)]
pub struct NewSchemaArgs {
    /// The subject; TOPIC-value or TOPIC-key for a topic's records
    subject: String,
    /// The schema's file, or - for standard input
    file: PathBuf,
    /// The schema's format [default: by the file's extension: .avsc, .proto or .json]
    #[arg(short = 't', long = "type", value_name = "TYPE", ignore_case = true, value_parser = ["avro", "protobuf", "json"])]
    format: Option<String>,
    /// A registered schema that the file uses as NAME: a type, an import or a $ref; may be given more than once
    #[arg(short, long = "reference", value_name = "NAME=SUBJECT[@VERSION]", value_parser = parse_pair)]
    references: Vec<(String, String)>,
    /// Ignore differences in order and spelling that don't change the schema's meaning
    #[arg(long)]
    normalize: bool,
    #[command(flatten)]
    common: Common,
}

impl NewSchemaArgs {
    pub(super) async fn register(self) -> Result<()> {
        let (registry, subject) = (self.common.registry()?, &self.subject);
        let definition = self.definition(&registry).await?;
        let registered = registry.register(subject, &definition, self.normalize).await;
        let Registered { id, version, warnings } =
            registered.with_context(|| format!("registering {} failed", self.file.display()))?;
        for warning in warnings {
            note(&format!("warning: {}", printable(&warning)));
        }
        let result = json!({"subject": subject, "version": version, "id": id, "schemaType": definition.schema_type});
        let row = [
            subject.clone(),
            or_dash(version),
            id.to_string(),
            definition.schema_type,
        ];
        self.common
            .output
            .write(&result, |_| table(&["subject", "version", "id", "type"], [row]))
    }

    pub(super) async fn check(self) -> Result<()> {
        let (registry, subject, file) = (self.common.registry()?, &self.subject, self.file.display());
        let definition = self.definition(&registry).await?;
        let checked = registry.check(subject, &definition, self.normalize).await;
        let checked = checked.with_context(|| format!("checking {file} failed"))?;
        let level = registry.level(Some(subject)).await.ok().map(|it| it.compatibility);
        let verdict = match level {
            _ if checked.first => format!("{file} is valid, and would be the first version of {subject}"),
            Some(level) if checked.compatible && level == "NONE" => {
                format!("{file} would be accepted unchecked, because the compatibility level of {subject} is NONE")
            }
            level => format!(
                "{file} is {}compatible with {subject}{}",
                if checked.compatible { "" } else { "not " },
                level.map(|level| format!(" ({level})")).unwrap_or_default()
            ),
        };
        self.common.output.write(&checked, |checked| {
            let messages = checked.messages.iter().map(|it| printable(it).into_owned());
            let warnings = checked.warnings.iter().map(|it| format!("warning: {}", printable(it)));
            Vec::from_iter(
                messages
                    .chain(warnings)
                    .chain(checked.compatible.then(|| verdict.clone())),
            )
            .join("\n")
        })?;
        ensure!(checked.compatible, verdict);
        Ok(())
    }

    async fn definition(&self, registry: &Registry) -> Result<Definition> {
        let schema = read_schema(&self.file)?;
        let given = self
            .format
            .as_ref()
            .and_then(|name| Format::named(&name.to_uppercase()));
        let format = given.map_or_else(|| format_of(&self.file, &schema), Ok)?;
        let mut references = Vec::new();
        for (name, target) in &self.references {
            let (subject, version) = subject_and_version(target);
            let found = registry.version(subject, version).await;
            references.push(Reference {
                name: name.clone(),
                subject: subject.to_owned(),
                version: found.with_context(|| format!("--reference {name}={target}"))?.version,
            });
        }
        Ok(Definition {
            schema_type: format.name().to_owned(),
            references,
            schema,
        })
    }
}

/// `klamm schema compatibility`.
#[derive(Debug, Args)]
pub struct CompatibilityArgs {
    /// The subject [default: all subjects without a level of their own]
    subject: Option<String>,
    /// The new level. With BACKWARD, the new schema must read old records. With FORWARD, the old schema must read new
    /// records. FULL is both. TRANSITIVE compares with all versions, not only the latest
    #[arg(long, value_name = "LEVEL", ignore_case = true, value_parser = LEVELS)]
    set: Option<String>,
    /// Remove the subject's own configuration, so that the registry's level applies
    #[arg(long, requires = "subject", conflicts_with = "set")]
    reset: bool,
    #[command(flatten)]
    common: Common,
}

impl CompatibilityArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (registry, subject) = (self.common.registry()?, self.subject.as_deref());
        let level = if let Some(level) = &self.set {
            let compatibility = level.to_uppercase();
            registry.set_level(subject, Some(&compatibility)).await?;
            Level {
                compatibility,
                global: subject.is_none(),
            }
        } else if self.reset {
            registry.set_level(subject, None).await?;
            registry.level(None).await?
        } else {
            registry.level(subject).await?
        };
        self.common.output.write(&level, |level| {
            let source = if level.global { "registry" } else { "subject" };
            let row = [or_dash(subject), level.compatibility.clone(), source.to_owned()];
            table(&["subject", "compatibility", "source"], [row])
        })
    }
}

/// `klamm schema delete`.
#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
pub struct DeleteArgs {
    /// The subject
    subject: String,
    /// Delete only this version
    #[arg(id = "number", long = "version", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Also remove the schemas, so that records which name them can't be decoded any more
    #[arg(long)]
    permanent: bool,
    /// Don't ask before a permanent deletion
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    common: Common,
}

impl DeleteArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (registry, subject) = (self.common.registry()?, &self.subject);
        if self.permanent && !self.yes {
            let which = self
                .version
                .map_or("all versions".to_owned(), |number| format!("version {number}"));
            confirm(&format!(
                "Delete {which} of {subject} for good? Records with such a schema can't be decoded afterwards."
            ))?;
        }
        let versions = registry.delete(subject, self.version, self.permanent).await?;
        let result = json!({"subject": subject, "versions": versions, "permanent": self.permanent});
        let how = if self.permanent { "permanently" } else { "softly" };
        let row = [subject.clone(), join_ids(&versions), how.to_owned()];
        self.common
            .output
            .write(&result, |_| table(&["subject", "versions", "deleted"], [row]))
    }
}
