//! The deleted groups that an undo can bring back.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use admin::groups::deleted_groups;
use maud::{Markup, html};

use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::{self, Card, Column, Icon, Table, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

const AGE_MAX: Duration = Duration::from_secs(5);

/// Empty if there are none, or if the cluster doesn't tell.
pub(super) async fn card(visit: &Visit) -> Markup {
    let load = Box::pin(load(Arc::clone(&visit.viewer)));
    let Some(Ok(groups)) = at_hand(&visit.viewer, "deleted groups", AGE_MAX, load).await else {
        return html! {};
    };
    let search = Table::new(&visit.url, "Groups", "");
    let rows = Vec::from_iter(groups.iter().filter(|(group, _)| search.matches(group)));
    let columns = [
        Column::main("Group"),
        Column::text("Deleted"),
        Column::text("Action").unlabelled(),
    ];
    let table = Table::new(&visit.url, "Deleted groups", "").prefixed("deleted-");
    let table = table.render(columns, &rows, |(group, deleted_ms)| {
        let undo = ui::action(visit, "undo-offsets", &[("group", group.as_str())], Icon::Left, "Undo");
        [html! { (format::name(group)) }, format::time(*deleted_ms), undo]
    });
    html! { @if !rows.is_empty() { (Card::new("Deleted groups").with(table)) } }
}

async fn load(viewer: Arc<Viewer>) -> Answer<Vec<(String, i64)>> {
    let mut brokers = viewer.brokers().await?;
    let mut groups = Vec::from_iter(deleted_groups(&mut brokers).await?);
    groups.sort_by_key(|(_, deleted_ms)| Reverse(*deleted_ms));
    Ok(groups)
}
