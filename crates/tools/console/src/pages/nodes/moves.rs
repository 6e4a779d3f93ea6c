//! The running reassignments, with their bytes and their time left.

use admin::balance::BalanceStatus;
use admin::partitions::Reassignment;
use admin::words::join_ids;
use maud::{Markup, Render as _, html};

use super::cells::CLUSTER_ACL;
use crate::sampler::{Progress, Snapshot};
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Column, Icon, Table, Tone, chart};
use crate::url::{self, Url};

/// The card with all moves.
pub(super) fn card(at: &Url, snapshot: &Snapshot, status: Option<&BalanceStatus>) -> Markup {
    let card = Card::new("Running moves");
    let moves = match snapshot.moves() {
        None => return card.with(html! { div.empty { (ui::loading()) } }),
        Some(Err(problem)) => return card.with(problem.needing(CLUSTER_ACL)),
        Some(Ok(moves)) => moves,
    };
    if moves.is_empty() {
        let text = html! { p { "A drain, a balance or " (format::prose("`klamm cluster reassign`")) " shows its progress here." } };
        return card.with(ui::empty(Icon::Transactions, "No partition is moving", text));
    }
    let rows: Vec<_> = moves
        .iter()
        .map(|(place, one)| (one, snapshot.progress(place)))
        .collect();
    let missing = rows
        .iter()
        .filter_map(|(_, progress)| progress.map(|it| it.total - it.copied));
    let missing = missing.reduce(u64::saturating_add);
    let columns = [
        Column::main("Partition"),
        Column::text("Brokers").wide(),
        Column::text("Reason").wide(),
        Column::text("Copied").wide(),
        Column::number("To copy"),
        Column::number("Time left"),
    ];
    let table = Table::new(at, "Running moves", "").prefixed("moves-");
    let aside = html! {
        (plural(rows.len(), "partition"))
        @if let Some(bytes) = missing { ", " (format::short_bytes(bytes as f64)) " to copy" }
    };
    card.aside(aside)
        .with(table.render(columns, &rows, |(one, progress)| cells(one, *progress, status)))
}

fn cells(one: &Reassignment, progress: Option<Progress>, status: Option<&BalanceStatus>) -> [Markup; 6] {
    let mut running = status.iter().flat_map(|status| &status.running);
    let known = running.find(|it| it.topic == one.topic && it.partition == one.partition);
    let bar = |progress: Progress| {
        let [copied, total] = [progress.copied, progress.total].map(|bytes| bytes as f64);
        let label = format!("{} of {}", format::short_bytes(copied), format::short_bytes(total));
        chart::bar(&label, &[(copied / total.max(1.0), Tone::Accent)])
    };
    let left = progress
        .and_then(|it| it.left_ms)
        .map(|ms| i64::try_from(ms).unwrap_or(i64::MAX).max(1_000));
    let link = url::topic(&one.topic).with("tab", "partitions");
    [
        html! { a.row-link href=(link) { (format::name(&one.topic)) "-" (one.partition) } },
        format!("{} → {}", join_ids(&one.origin()), join_ids(&one.target())).render(),
        format::or_dash(known.map(|it| it.reason)),
        format::or_dash(progress.map(bar)),
        format::or_dash(progress.map(|it| format::bytes(it.total - it.copied))),
        format::or_dash(left.map(|ms| format!("≈ {}", format::duration(ms)))),
    ]
}
