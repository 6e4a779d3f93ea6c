//! A topic's tab: its subjects, and the records that brokers have refused or warned about.

use std::sync::Arc;
use std::time::Duration;

use admin::schemas::{NoRegistry, RecentMisfit, Registry, RegistryError, Summary, recent_misfits};
use admin::words::join_ids;
use maud::{Markup, Render as _, html};

use super::list::{no_registry, no_subjects, subjects_table};
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::{self, Card, Tone, format};
use crate::visit::Visit;

/// How often the registry and the brokers are asked.
const MAX_AGE: Duration = Duration::from_secs(2);
/// The most misfits on the page.
const MISFITS_MAX: usize = 50;

/// The cards of the tab.
pub(crate) async fn tab(visit: &Visit, topic: &str) -> Markup {
    let key = format!("schemas of {topic}");
    let (viewer, name) = (Arc::clone(&visit.viewer), topic.to_owned());
    let subjects = async move { subjects_of(&viewer.registry, &name).await };
    let (viewer, name) = (Arc::clone(&visit.viewer), topic.to_owned());
    let misfits = async move { Ok(recent_misfits(&mut *viewer.brokers().await?, &name).await?) };
    let (subjects, misfits) = tokio::join!(
        at_hand(&visit.viewer, &key, MAX_AGE, subjects),
        at_hand(&visit.viewer, &key, MAX_AGE, misfits)
    );
    let subjects = match subjects {
        None => html! { div.empty { (ui::loading()) } },
        Some(Err(problem)) => problem.render(),
        Some(Ok(subjects)) => match &*subjects {
            None => return Card::default().with(no_registry()),
            Some(all) if all.is_empty() => no_subjects(visit, Some(topic)),
            Some(all) => subjects_table(visit, all),
        },
    };
    let misfits = match misfits {
        None => html! { div.empty { (ui::loading()) } },
        Some(Err(problem)) => problem.render(),
        Some(Ok(found)) => misfit_list(visit, topic, &found.0, &found.1),
    };
    html! {
        (Card::default().with(subjects))
        (Card::new("Records that didn't fit").aside("The latest of each broker, since its start").with(misfits))
    }
}

/// `None` without a registry.
async fn subjects_of(registry: &Registry, topic: &str) -> Answer<Option<Vec<Summary>>> {
    let mut subjects = Vec::new();
    for subject in [format!("{topic}-key"), format!("{topic}-value")] {
        match registry.version(&subject, None).await {
            Ok(latest) => subjects.push(Summary {
                subject: latest.subject,
                version: Some(latest.version),
                id: Some(latest.id),
                schema_type: Some(latest.definition.schema_type),
                deleted: false,
            }),
            Err(error) if error.is::<NoRegistry>() => return Ok(None),
            Err(error) if RegistryError::is_missing(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(Some(subjects))
}

fn misfit_list(visit: &Visit, topic: &str, misfits: &[RecentMisfit], silent: &[i32]) -> Markup {
    let settings = ["klamm.schema.value=content", "klamm.schema.action=warn"];
    let alter = CommandLine::new(&visit.viewer, ["topic", "alter"])
        .name(topic)
        .options("--config", settings);
    html! {
        @if !silent.is_empty() { (ui::note(Tone::Warning, format!("These brokers haven't responded: {}.", join_ids(silent)))) }
        @if misfits.is_empty() {
            p.muted { "None are reported. Klamm's brokers check records only if the topic asks for it. To check without refusing:" }
            (ui::command(alter))
        }
        @for misfit in misfits.iter().take(MISFITS_MAX) {
            div.misfit {
                p.lines { (format::name(&misfit.reason)) }
                div.row.muted {
                    @if misfit.is_refused { (ui::badge(Tone::Bad, "Refused")) } @else { (ui::badge(Tone::Warning, "Accepted")) }
                    span.lines {
                        (format::plural(misfit.records, "record")) " of client " (format::name(&misfit.client_id))
                        @if !misfit.principal.is_empty() { " (" (format::name(&misfit.principal)) " at " (format::name(&misfit.host)) ")" }
                        ", last at " (format::time(misfit.last_ms))
                    }
                }
            }
        }
    }
}
