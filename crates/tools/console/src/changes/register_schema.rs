//! Registers a version of a subject, after the user has seen its difference and the registry's verdict.

use std::sync::Arc;

use admin::schemas::{
    Checked, Definition, Reference, Registry, RegistryError, Version, difference, lines_of, subject_and_version,
};
use anyhow::Context as _;
use maud::{Markup, html};
use schema::{Format, Origin};
use tokio::task::spawn_blocking;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::pages::schemas::{TYPES, changed_lines};
use crate::problem::{Answer, Problem};
use crate::rights::Rights;
use crate::ui::form::Field;
use crate::ui::{self, Tone, format};
use crate::url;
use crate::viewer::Viewer;
use crate::visit::Visit;

/// A schema that the subject doesn't have yet, with all that the preview says about it.
struct Candidate {
    subject: String,
    definition: Definition,
    /// The number of the subject's latest version.
    latest: Option<i32>,
    level: String,
    checked: Checked,
    difference: Markup,
}

/// `register-schema`. The form begins with the latest version of the subject `to`.
pub(super) async fn register_schema(visit: &Visit, form: &Form<'_>) -> Draft {
    let subject = form.text_or("subject", form.subject("to"));
    let latest = latest_of(&visit.viewer.registry, subject).await;
    let start = latest.iter().flatten().next().map(|it| &it.definition);
    let text = start.map(lines_of).unwrap_or_default().join("\n");
    let references = Vec::from_iter(start.iter().flat_map(|it| &it.references).map(reference_text)).join("\n");
    let references = form.text_or("references", &references);
    let fields = html! {
        div.fields {
            (Field::new("subject", "Subject").placeholder("TOPIC-value").required().text(subject))
            (Field::new("type", "Type").select(&TYPES, form.text_or("type", start.map_or("", |it| &it.schema_type))))
        }
        div.schema-editor { (Field::new("schema", "Schema").required().area(form.text_or("schema", &text), 12)) }
        details.options open[!references.is_empty()] {
            summary { "References" }
            (Field::new("references", "Registered schemas that this one uses")
                .hint("One NAME=SUBJECT@VERSION in each line. NAME is a type, an import or a $ref.").area(references, 2))
        }
    };
    let candidate = Candidate::of(&visit.viewer, form, subject, latest).await;
    let context = candidate.as_ref().map(|it| it.difference.clone()).unwrap_or_default();
    let plan = candidate.and_then(|it| it.plan(Arc::clone(&visit.viewer)));
    Draft::new("Register a schema", "Register", fields, plan).with_context(context)
}

async fn latest_of(registry: &Registry, subject: &str) -> Answer<Option<Version>> {
    if subject.is_empty() {
        return Ok(None);
    }
    match registry.version(subject, None).await {
        Err(error) if RegistryError::is_missing(&error) => Ok(None),
        found => Ok(Some(found?)),
    }
}

impl Candidate {
    async fn of(
        viewer: &Arc<Viewer>,
        form: &Form<'_>,
        subject: &str,
        latest: Answer<Option<Version>>,
    ) -> Result<Self, Hold> {
        let (registry, latest) = (&viewer.registry, latest?);
        if subject.is_empty() || form.text("schema").is_empty() {
            return Err(Hold::Incomplete(match latest {
                Some(it) => format!(
                    "Edit the schema to see how it differs from version {}, and whether it is compatible.",
                    it.version
                ),
                None => "Enter a subject and its schema.".to_owned(),
            }));
        }
        // A registry that can't tell the visitors apart would let a mere reader change any subject.
        if !Rights::may_register(Arc::clone(viewer), topic_of(subject)).await?
            && !registry.demands_cluster_login().await?
        {
            let acl = format!(
                "Write on the existing topic {}, or AlterConfigs on the cluster",
                topic_of(subject)
            );
            return Err(Problem::denied(acl).into());
        }
        let definition = entered(registry, form).await?;
        let mut checked = registry.check(subject, &definition, false).await?;
        if let Some(known) = registry.find(subject, &definition).await? {
            return Err(Hold::Incomplete(format!(
                "The subject already has this schema, as version {}.",
                known.version
            )));
        }
        let mut printed = definition.clone();
        // Another registry may accept a schema that can't be parsed here.
        if let Ok((parsed, _)) = registry.parse(&definition, Origin::Stored).await {
            printed.schema = parsed.text();
            let rules = Vec::from_iter(
                parsed
                    .unchecked()
                    .iter()
                    .map(ToString::to_string)
                    .filter(|it| !checked.warnings.contains(it)),
            );
            checked.warnings.extend(rules);
        }
        let level = registry.level(Some(subject)).await;
        Ok(Self {
            subject: subject.to_owned(),
            definition,
            latest: latest.as_ref().map(|it| it.version),
            level: level.map_or_else(|_| "unknown".to_owned(), |it| it.compatibility),
            checked,
            difference: match latest {
                Some(latest) => compared(registry, latest, printed).await?,
                None => html! {},
            },
        })
    }

    fn plan(self, viewer: Arc<Viewer>) -> Result<Plan, Hold> {
        let level = format!("The subject's compatibility level is {}.", format::name(&self.level));
        if !self.checked.compatible {
            return Err(Hold::Invalid(format!(
                "Not compatible. {level}\n{}",
                self.checked.messages.join("\n")
            )));
        }
        let effect = html! {
            @if self.checked.first { (ui::note(Tone::Good, "The schema is valid, and becomes the subject's first version.")) }
            @else if self.level == "NONE" { (warning(format!("Not checked. {level}"))) }
            @else { (ui::note(Tone::Good, format!("Compatible. {level}"))) }
            @for text in &self.checked.warnings { (warning(html! { p { (format::prose(text)) } })) }
        };
        let file = match Format::named(&self.definition.schema_type) {
            Some(Format::Protobuf) => "schema.proto",
            Some(Format::Json) => "schema.json",
            Some(Format::Avro) | None => "schema.avsc",
        };
        let command = CommandLine::new(&viewer, ["schema", "register"])
            .name(&self.subject)
            .name(file);
        let command = command.options("--reference", self.definition.references.iter().map(reference_text));
        // Producers may use a version at once. So the user must have seen this text against this version (CHANGE-2).
        let premise = format!("{:?} {} {}", self.latest, self.level, self.definition.schema.trim());
        Ok(Plan::new(effect, command, self.register(viewer)).resting_on(premise))
    }

    async fn register(self, viewer: Arc<Viewer>) -> Answer<Done> {
        let subject = &self.subject;
        let registered = viewer.registry.register(subject, &self.definition, false).await;
        let registered = registered.map_err(|error| refused(error, format!("Write on topic {}", topic_of(subject))))?;
        let version = registered
            .version
            .map_or("a version".to_owned(), |it| format!("version {it}"));
        let notice = format!("Registered {version} of {subject}, with schema id {}", registered.id);
        Ok(Done::at(url::subject(subject), notice))
    }
}

async fn entered(registry: &Registry, form: &Form<'_>) -> Result<Definition, Hold> {
    let mut references = Vec::new();
    for line in form.lines("references") {
        let pair = line.split_once('=');
        let (name, target) = pair.context("Write each reference as NAME=SUBJECT@VERSION.")?;
        let (subject, version) = subject_and_version(target.trim());
        references.push(Reference {
            name: name.trim().to_owned(),
            subject: subject.to_owned(),
            version: registry.version(subject, version).await?.version,
        });
    }
    Ok(Definition {
        schema_type: form.text("type").to_owned(),
        references,
        schema: form.raw("schema").replace("\r\n", "\n"),
    })
}

/// Both texts come from one printer, so that their layout makes no difference.
async fn compared(registry: &Registry, mut old: Version, printed: Definition) -> Answer<Markup> {
    if let Ok((parsed, _)) = registry.parse(&old.definition, Origin::Stored).await {
        old.definition.schema = parsed.text();
    }
    let lines = spawn_blocking(move || changed_lines(old.version, &difference(&old.definition, &printed)));
    Ok(lines.await.context("comparing schemas")?)
}

fn reference_text(reference: &Reference) -> String {
    format!("{}={}@{}", reference.name, reference.subject, reference.version)
}

/// The topic whose ACLs apply to a subject.
fn topic_of(subject: &str) -> &str {
    subject
        .strip_suffix("-value")
        .or(subject.strip_suffix("-key"))
        .unwrap_or(subject)
}
