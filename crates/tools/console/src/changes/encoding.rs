//! How the dialog Produce turns a typed key or value into bytes: with the topic's schema, another one, or none.
//!
//! ENCODING-1: plain text goes to a topic that has a schema, or may have one, only by the user's choice or after a warning.

use std::sync::Arc;
use std::time::Duration;

use admin::schemas::{Encoder, NoRegistry, RegistryError, subject_and_version};
use anyhow::Context as _;
use bytes::Bytes;
use maud::{Markup, html};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::draft::Hold;
use super::effect::warning;
use super::form::Form;
use crate::command_line::CommandLine;
use crate::pages::access::words::capitalized;
use crate::problem::{Answer, Problem};
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::url::Url;
use crate::viewer::Viewer;

/// How long a dialog waits to learn whether a topic has a schema. A topic without one must not depend on the registry.
const LOOKUP_WAIT: Duration = Duration::from_secs(3);

/// The key or the value, with the names of its fields. `schema` and `message` are also options of `klamm produce`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Part {
    name: &'static str,
    schema: &'static str,
    message: &'static str,
    plain: &'static str,
}

pub(super) const KEY: Part = Part {
    name: "key",
    schema: "key-schema",
    message: "key-message",
    plain: "key-plain",
};
pub(super) const VALUE: Part = Part {
    name: "value",
    schema: "schema",
    message: "message",
    plain: "plain",
};

/// What the registry says about a subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Presence {
    NoRegistry,
    Absent,
    Present { versions: usize },
    Unknown(Problem),
}

impl Presence {
    /// Asks the registry. A failure is kept like any answer, so that not every preview waits for it.
    pub(super) async fn of(viewer: &Viewer, form: &Form<'_>, subject: &str) -> Self {
        let load = async {
            Ok(match timeout(LOOKUP_WAIT, viewer.registry.versions(subject)).await {
                Ok(Ok(all)) => Self::Present { versions: all.len() },
                Ok(Err(error)) if error.is::<NoRegistry>() => Self::NoRegistry,
                Ok(Err(error)) if RegistryError::is_missing(&error) => Self::Absent,
                Ok(Err(error)) => Self::Unknown(error.into()),
                Err(_) => Self::Unknown(Problem::failed("The registry doesn't respond.")),
            })
        };
        let found = viewer.recent(subject, form.max_age(), load).await;
        found.map_or_else(Self::Unknown, Arc::unwrap_or_clone)
    }
}

/// The encoding of one part, as the form asks for it.
pub(super) struct Encoding<'a> {
    part: Part,
    form: &'a Form<'a>,
    /// `TOPIC-key` or `TOPIC-value`.
    usual_subject: String,
    pub(super) presence: Presence,
    /// `None` for plain text.
    chosen: Option<Answer<Arc<Chosen>>>,
}

/// A schema and, for Protobuf, one of its messages.
struct Chosen {
    encoder: Encoder,
    message: Option<String>,
    example: Option<String>,
}

impl<'a> Encoding<'a> {
    /// Fetches the schema that the form names, or else the topic's.
    pub(super) async fn of(viewer: &Viewer, form: &'a Form<'a>, part: Part) -> Self {
        let usual_subject = format!("{}-{}", form.subject("topic"), part.name);
        let presence = Presence::of(viewer, form, &usual_subject).await;
        let (choice, message) = (form.text(part.schema), form.text(part.message));
        let is_wanted = matches!(presence, Presence::Present { .. }) || !choice.is_empty() || !message.is_empty();
        let mut chosen = None;
        if is_wanted && !form.is_on(part.plain) {
            let (subject, version) = subject_and_version(choice);
            let subject = if subject.is_empty() { &usual_subject } else { subject };
            let load = Box::pin(Chosen::fetch(viewer, subject, version, message));
            let key = format!("{subject:?} {version:?} {message}");
            chosen = Some(viewer.recent(&key, form.max_age(), load).await);
        }
        Self {
            part,
            form,
            usual_subject,
            presence,
            chosen,
        }
    }

    fn chosen(&self) -> Option<&Chosen> {
        self.chosen.as_ref()?.as_deref().ok()
    }

    /// Whether the text is written as it is.
    pub(super) fn is_plain(&self) -> bool {
        self.chosen.is_none()
    }

    /// Whether the user has set one of [`Self::fields`].
    pub(super) fn is_customized(&self) -> bool {
        [self.part.schema, self.part.message, self.part.plain]
            .iter()
            .any(|field| self.form.is_on(field))
    }

    /// Why plain text is only a guess.
    pub(super) fn doubt(&self) -> Option<&Problem> {
        match &self.presence {
            Presence::Unknown(problem) if !self.form.is_on(self.part.plain) && self.is_plain() => Some(problem),
            _ => None,
        }
    }

    /// The fields that choose another schema, or none.
    pub(super) fn fields(&self) -> Markup {
        let (
            Part {
                name,
                schema,
                message,
                plain,
            },
            form,
        ) = (self.part, self.form);
        let usual = if self.presence == Presence::Absent {
            "None"
        } else {
            &self.usual_subject
        };
        html! {
            div.fields {
                (Field::new(schema, &format!("Subject of the {name}")).placeholder(usual).text(form.text(schema)))
                (Field::new(message, &format!("Protobuf message of the {name}")).placeholder("The first").text(form.text(message)))
            }
            (checkbox(plain, &format!("Write the {name} as plain text"), form.is_on(plain)))
        }
    }

    /// Names the schema, and offers its example while that would replace nothing.
    pub(super) fn description(&self) -> Markup {
        let name = self.part.name;
        let Some(chosen) = self.chosen() else { return html! {} };
        let page = Url::parse("/schema").with("id", chosen.encoder.id);
        html! {
            div.row.encoding {
                p { "The " (name) " is encoded with " a href=(page) target="_blank" { (format::name(&chosen.encoder.title)) } "." }
                @if let Some(example) = chosen.example.as_ref().filter(|_| !self.form.is_on(name)) {
                    button type="button" data-fill=(name) value=(example) { "Example " (name) }
                    noscript { pre.lines { (example) } }
                }
            }
        }
    }

    /// Why the part may not have the effect that the user expects.
    pub(super) fn warnings(&self) -> Markup {
        html! {
            @if let Presence::Present { versions } = self.presence {
                @if self.is_plain() { (unreadable(&self.usual_subject)) }
                @else if self.part == KEY && versions > 1 && !self.is_customized() {
                    (warning("The key's schema has several versions. A key written with another version counts as a different key."))
                }
            }
            @if let Some(caution) = self.chosen().and_then(|it| it.encoder.caution(it.message.as_deref())) {
                (warning(format::prose(&caution)))
            }
        }
    }

    /// The bytes for a typed text, or what doesn't fit.
    pub(super) async fn encode(&self, text: Option<String>) -> Result<Option<Bytes>, Hold> {
        let Some(text) = text else { return Ok(None) };
        let Some(chosen) = self.chosen.clone().transpose()? else {
            return Ok(Some(text.into()));
        };
        let encode = if self.part == KEY { Encoder::key } else { Encoder::value };
        let encoded = spawn_blocking(move || encode(&chosen.encoder, &text, chosen.message.as_deref()));
        match encoded.await.context("encoding the record")? {
            Ok(bytes) => Ok(Some(bytes.into())),
            Err(misfit) => Err(Hold::Invalid(capitalized(&format!("{misfit:#}")))),
        }
    }

    /// Adds the options with which `klamm produce` writes the same bytes.
    pub(super) fn options(&self, line: CommandLine) -> CommandLine {
        let Some(chosen) = self.chosen() else { return line };
        let schema = match self.form.text(self.part.schema) {
            "" => format!("--{}", self.part.schema),
            choice => format!("--{}={choice}", self.part.schema),
        };
        line.flag(&schema)
            .options(&format!("--{}", self.part.message), &chosen.message)
            .registry()
    }
}

impl Chosen {
    async fn fetch(viewer: &Viewer, subject: &str, version: Option<i32>, message: &str) -> Answer<Self> {
        let encoder = Encoder::fetch(&viewer.registry, subject, version).await?;
        let message = (!message.is_empty()).then(|| message.to_owned());
        let chosen = spawn_blocking(move || Self {
            example: encoder.example(message.as_deref()),
            encoder,
            message,
        });
        Ok(chosen.await.context("making an example")?)
    }
}

/// The warning for bytes without a schema in a topic that has one.
pub(super) fn unreadable(subject: &str) -> Markup {
    warning(html! { "Consumers that expect the schema of " (format::name(subject)) " can't read this record." })
}
