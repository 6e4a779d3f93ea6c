//! The deleted topics that can still be undeleted, and those that an undelete has set aside.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::cluster::AsideLog;
use admin::rescue::aside_logs;
use admin::topics::{KeptLogs, kept_logs};
use maud::{Markup, Render as _, html};

use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::{self, Card, Column, Icon, Table, Tone, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// Each load asks all brokers.
const AGE_MAX: Duration = Duration::from_secs(3);

struct Deleted {
    kept: Vec<KeptLogs>,
    /// The names of the topics that are set aside, by id.
    aside: BTreeMap<String, String>,
}

pub(super) async fn card(visit: &Visit) -> Markup {
    let load = Box::pin(load(Arc::clone(&visit.viewer)));
    Card::new("Deleted topics").with(match at_hand(&visit.viewer, "deleted topics", AGE_MAX, load).await {
        None => ui::loading(),
        Some(Err(problem)) => problem.render(),
        Some(Ok(all)) if all.kept.is_empty() && !all.aside.is_empty() => set_aside(visit, &all.aside),
        Some(Ok(all)) => html! { (list(visit, &all.kept)) (set_aside(visit, &all.aside)) },
    })
}

async fn load(viewer: Arc<Viewer>) -> Answer<Deleted> {
    let mut brokers = viewer.brokers().await?;
    brokers.refresh(Some(&[])).await?;
    let kept = kept_logs(&mut brokers, true).await?.unwrap_or_default();
    // A user without Describe on the cluster can't list these logs.
    let logs = aside_logs(&mut brokers).await.unwrap_or_default();
    let aside = logs
        .into_iter()
        .filter(AsideLog::is_of_replaced_topic)
        .filter_map(|log| Some((log.topic_id?, log.topic)));
    Ok(Deleted {
        kept,
        aside: aside.collect(),
    })
}

/// An undelete doesn't delete the topic that it replaces, but users look for it here.
fn set_aside(visit: &Visit, names: &BTreeMap<String, String>) -> Markup {
    html! {
        @for (id, name) in names {
            @let rescue = CommandLine::new(&visit.viewer, ["log", "rescue"]).name(name).option("--id", id);
            div.stack {
                p { "A replaced topic " strong { (format::name(name)) } " is set aside. This takes its records back:" }
                (ui::command(rescue.option("--as", format!("{name}-new"))))
            }
        }
    }
}

fn list(visit: &Visit, all: &[KeptLogs]) -> Markup {
    let table = Table::new(&visit.url, "Deleted topics", "");
    let rows = Vec::from_iter(all.iter().rev().filter(|kept| table.matches(&kept.deleted.topic)));
    if rows.is_empty() {
        let text = html! { p { "Klamm keeps a deleted topic for " code { "klamm.undo.keep.ms" } ". Apache Kafka keeps none." } };
        return ui::empty(Icon::Trash, "No deleted topic was found", text);
    }
    let columns = [
        Column::main("Topic"),
        Column::text("Deleted").wide(),
        Column::text("Kept until").wide(),
        Column::number("Partitions").wide(),
        Column::number("Size").wide(),
        Column::text("Actions").unlabelled(),
    ];
    table.render(columns, &rows, |kept| {
        let (deleted, id) = (&kept.deleted, kept.deleted.topic_id.to_string());
        let lacks_logs = usize::try_from(deleted.partitions) != Ok(kept.partitions_with_logs);
        [
            html! {
                span title=(id) { (format::name(&deleted.topic)) }
                @if lacks_logs { " " (ui::badge(Tone::Warning, "logs missing")) }
            },
            format::time(deleted.deleted_ms),
            format::time(deleted.kept_until_ms),
            format::exact(deleted.partitions).render(),
            format::bytes(kept.size_bytes),
            ui::action(
                visit,
                "undelete-topic",
                &[("topic", &deleted.topic), ("id", &id)],
                Icon::Reset,
                "Undelete",
            ),
        ]
    })
}
