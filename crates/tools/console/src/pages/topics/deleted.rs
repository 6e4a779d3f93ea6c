//! The deleted topics that can still be undeleted.

use std::sync::Arc;
use std::time::Duration;

use admin::topics::{KeptLogs, kept_logs};
use maud::{Markup, Render as _, html};

use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::{self, Card, Column, Icon, Table, Tone, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// Each load asks all brokers.
const AGE_MAX: Duration = Duration::from_secs(3);

pub(super) async fn card(visit: &Visit) -> Markup {
    let load = Box::pin(load(Arc::clone(&visit.viewer)));
    Card::new("Deleted topics").with(match at_hand(&visit.viewer, "deleted topics", AGE_MAX, load).await {
        None => ui::loading(),
        Some(Err(problem)) => problem.render(),
        Some(Ok(all)) => list(visit, &all),
    })
}

async fn load(viewer: Arc<Viewer>) -> Answer<Vec<KeptLogs>> {
    let mut brokers = viewer.brokers().await?;
    brokers.refresh(Some(&[])).await?;
    Ok(kept_logs(&mut brokers, true).await?.unwrap_or_default())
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
