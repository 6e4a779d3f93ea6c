//! The seven compatibility levels: which versions a new schema is compared with, and in which direction.

use schema::{Finding, Format, Origin, Schema};
use serde_json::{Value, json};

use super::answer::{Answer, Outcome};
use super::candidate::{Match, Search};
use super::clients::Client;
use super::config::LEVEL;
use super::contract::property;
use super::refusal::Refusal;
use super::request::Call;
use crate::limits::{FINDINGS_MAX, NUMBERED_BYTES_MAX, SEARCHED_VERSIONS_MAX};
use crate::store::definition::Definition;
use crate::store::numbering::Arrivals;
use crate::store::versions::Version;

/// One of [`Level::NAMES`].
#[derive(Clone, Copy)]
pub(super) struct Level(&'static str);

impl Level {
    pub(super) const DEFAULT: Self = Self("BACKWARD");
    const NAMES: [&str; 7] = [
        "NONE",
        "BACKWARD",
        "BACKWARD_TRANSITIVE",
        "FORWARD",
        "FORWARD_TRANSITIVE",
        "FULL",
        "FULL_TRANSITIVE",
    ];

    pub(super) fn named(name: &Value) -> Option<Self> {
        let name = name.as_str()?;
        Self::NAMES
            .into_iter()
            .find(|known| known.eq_ignore_ascii_case(name))
            .map(Self)
    }

    pub(super) fn name(self) -> &'static str {
        self.0
    }

    fn includes(self, direction: &str) -> bool {
        self.0.starts_with(direction) || self.0.starts_with("FULL")
    }

    /// The number of earlier versions to compare with.
    fn reach(self) -> usize {
        match self.0 {
            "NONE" => 0,
            "BACKWARD" | "FORWARD" | "FULL" => 1,
            _ => usize::MAX,
        }
    }
}

#[derive(Default)]
struct Report {
    breaks: Vec<String>,
    warnings: Vec<String>,
}

impl<'a> Call<'a> {
    /// Gives the verdict that a registration would get.
    pub(super) fn test_subject(&self, subject: &str) -> Outcome {
        let candidate = self.candidate(subject)?;
        let report = match self.search(&candidate, subject, |version| !version.deleted, Search::SameSpelling)? {
            Match::Known(_) => Report::default(),
            // Some warnings are about the schema alone.
            Match::New(schema)
                if self.level(subject).reach() == 0 || self.state.versions.live(subject).next().is_none() =>
            {
                Report {
                    breaks: Vec::new(),
                    warnings: schema
                        .can_read(&*schema)
                        .warnings
                        .iter()
                        .take(FINDINGS_MAX)
                        .map(Finding::to_string)
                        .collect(),
                }
            }
            Match::New(schema) => self.judge(subject, &candidate.definition, &*schema)?,
        };
        Ok(self.verdict(report))
    }

    pub(super) fn test_version(&self, subject: &str, number: Option<i32>) -> Outcome {
        // Confluent's Maven plugin asks this before a subject's first registration.
        if number.is_none() && self.visible(subject).next().is_none() {
            return self.test_subject(subject);
        }
        let version = number.map_or_else(|| self.version(subject, None), |number| self.numbered(subject, number))?;
        let report = match self.match_with(&self.candidate(subject)?, version, Search::SameSpelling)? {
            Match::Known(_) => Report::default(),
            Match::New(schema) => self.compare(subject, &*schema, [version].into_iter())?,
        };
        Ok(self.verdict(report))
    }

    pub(super) fn need_compatible(
        &self,
        subject: &str,
        definition: &Definition,
        schema: &dyn Schema,
    ) -> Result<(), Refusal> {
        let Report { breaks, .. } = self.judge(subject, definition, schema)?;
        if breaks.is_empty() {
            return Ok(());
        }
        let details = format!(
            "{}. The compatibility level is {}.",
            breaks.join(". "),
            self.level(subject).name()
        );
        Err(Refusal::Incompatible(subject.to_owned(), details))
    }

    fn judge(&self, subject: &str, definition: &Definition, new: &dyn Schema) -> Result<Report, Refusal> {
        let mut report = self.compare(subject, new, self.predecessors(subject, definition))?;
        if report.breaks.is_empty() && self.level(subject).reach() > 0 && new.format() == Format::Protobuf {
            report
                .breaks
                .extend(self.reused_number(new, self.predecessors(subject, definition))?);
        }
        Ok(report)
    }

    /// Finds a field or an enum value that takes the number which another had before the latest version.
    fn reused_number(
        &self,
        new: &dyn Schema,
        versions: impl Iterator<Item = &'a Version>,
    ) -> Result<Option<String>, Refusal> {
        let numbers = |version| self.state.numbers_of(version, || self.parse_in_time(version));
        let mut versions = versions.take(SEARCHED_VERSIONS_MAX);
        let Some(latest) = versions.next() else {
            return Ok(None);
        };
        let (mut arrivals, mut bytes) = (Arrivals::new(new.numbers(), numbers(latest)?), 0);
        for version in versions {
            bytes += version.definition.schema.len();
            if arrivals.is_empty() || bytes > NUMBERED_BYTES_MAX {
                break;
            }
            if let Some(taken) = arrivals.mixed_up_with(numbers(version)?) {
                let finding = Finding {
                    kind: "FIELD_NUMBER_REUSED",
                    field: format!("{}.{}", taken.scope, taken.name),
                    problem: format!(
                        "another name has the number {} in version {}",
                        taken.number, version.version
                    ),
                    advice: "use a new number, or delete that version once no record has it".to_owned(),
                };
                return Ok(Some(finding.to_string()));
            }
        }
        Ok(None)
    }

    fn level(&self, subject: &str) -> Level {
        self.setting(subject, LEVEL)
            .and_then(Level::named)
            .unwrap_or(Level::DEFAULT)
    }

    /// The versions in the schema's compatibility group, newest first.
    fn predecessors(&self, subject: &str, new: &Definition) -> impl Iterator<Item = &'a Version> {
        let group = self.setting(subject, "compatibilityGroup").and_then(Value::as_str);
        let versions = self.state.versions.live(subject).rev();
        versions.filter(move |old| group.is_none_or(|name| property(&old.definition, name) == property(new, name)))
    }

    /// Compares up to the first version that is incompatible.
    fn compare(
        &self,
        subject: &str,
        new: &dyn Schema,
        versions: impl Iterator<Item = &'a Version>,
    ) -> Result<Report, Refusal> {
        let (level, mut warnings) = (self.level(subject), Vec::new());
        for version in versions.take(level.reach()) {
            self.need_time()?;
            let mut report = self.compare_with(level, new, version)?;
            if self.need_imports(&version.definition).is_err() {
                report.warnings.clear();
                report.breaks.truncate(1);
                report.breaks.fill(format!(
                    "Version {} is incompatible. The reasons are hidden, because you may not read all its references",
                    version.version
                ));
            }
            warnings.append(&mut report.warnings);
            warnings.truncate(FINDINGS_MAX);
            if !report.breaks.is_empty() {
                return Ok(Report { warnings, ..report });
            }
        }
        Ok(Report {
            breaks: Vec::new(),
            warnings,
        })
    }

    fn compare_with(&self, level: Level, new: &dyn Schema, version: &Version) -> Result<Report, Refusal> {
        let (number, mut report) = (version.version, Report::default());
        let old = match self.parse(&version.definition, Origin::Stored)? {
            Ok(old) => old,
            Err(error) => {
                report.breaks.push(format!(
                    "Version {number} can't be compared: {error}; delete it, or use the compatibility level NONE"
                ));
                return Ok(report);
            }
        };
        for (direction, reader, writer, roles) in [
            (
                "BACKWARD",
                new,
                &*old,
                format!("reader: the new schema, writer: version {number}"),
            ),
            (
                "FORWARD",
                &*old,
                new,
                format!("reader: version {number}, writer: the new schema"),
            ),
        ] {
            if level.includes(direction) {
                let verdict = reader.can_read(writer);
                let line = |finding: &Finding| format!("{finding} [{roles}]");
                report.breaks.extend(verdict.breaks.iter().map(line));
                report.warnings.extend(verdict.warnings.iter().map(line));
            }
        }
        report.breaks.truncate(FINDINGS_MAX);
        Ok(report)
    }

    fn verdict(&self, report: Report) -> Answer {
        let mut body = json!({"is_compatible": report.breaks.is_empty()});
        if self.flag("verbose") {
            body["messages"] = report.breaks.into();
            if !report.warnings.is_empty() && !self.is_from(Client::OldJava) {
                body["warnings"] = report.warnings.into();
            }
        }
        Answer::json(&body)
    }
}
