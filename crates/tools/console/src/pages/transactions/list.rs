//! The page `/transactions`.

use std::sync::Arc;
use std::time::Duration;

use admin::transactions::{BlockedPartition, DescribedTransaction, OpenTransactions, open_transactions};
use maud::{Markup, Render as _, html};

use super::selected;
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::ui::{self, Card, Column, Icon, Page, Section, Stat, Table, Tone, chart, format};
use crate::url;
use crate::visit::Visit;

/// How often the coordinators are asked.
const MAX_AGE: Duration = Duration::from_secs(1);
/// A transaction that is open for longer than Kafka's default timeout is marked.
const LONG_MS: i64 = 60_000;

/// The open transactions that the user may describe.
pub(crate) async fn page(visit: &Visit) -> Page {
    let viewer = Arc::clone(&visit.viewer);
    let load = async move { Ok(open_transactions(&mut *viewer.brokers().await?).await?) };
    let content = match at_hand(&visit.viewer, "open transactions", MAX_AGE, load).await {
        None => Card::new("Open transactions").with(html! { div.empty { (ui::loading()) } }),
        Some(Err(problem)) => Card::default().with(problem),
        Some(Ok(open)) => content(visit, &open),
    };
    let hanging = html! {
        p.muted {
            "A transaction hangs if it is open in a partition, but no coordinator knows it. It isn't listed above, "
            "and no timeout ends it. If " code { "read_committed" } " consumers don't advance, search the partitions:"
        }
        (ui::command(CommandLine::new(&visit.viewer, ["transaction", "find-hanging"])))
    };
    let mut page = Page::new(Section::Transactions, "Transactions");
    let body = html! {
        (page.live("transactions", content))
        (Card::new("Hanging transactions").with(html! { div.stack { (hanging) } }))
    };
    page.body(body)
}

fn content(visit: &Visit, open: &OpenTransactions) -> Markup {
    let none = html! {
        p { "A transaction appears here until it is committed or aborted, if you may describe its transactional id." }
        (ui::command(CommandLine::new(&visit.viewer, ["transaction", "list"])))
    };
    html! {
        @for note in &open.notes { (ui::note(Tone::Warning, format::prose(note))) }
        @if open.transactions.is_empty() {
            (Card::default().with(ui::empty(Icon::Transactions, "No open transactions", none)))
        } @else {
            (figures(open))
            (Card::new("Open transactions").with(transactions(visit, &open.transactions)))
            @if !open.blocked.is_empty() {
                (Card::new("Blocked partitions")
                    .aside(html! { code { "read_committed" } " consumers wait at the last stable offset" })
                    .with(blocked(visit, &open.blocked)))
            }
            (selected::card(visit, &open.transactions))
        }
    }
}

fn figures(open: &OpenTransactions) -> Markup {
    let oldest = open.transactions.first().and_then(|oldest| oldest.open_for_ms);
    let held_back = open.blocked.iter().map(BlockedPartition::held_back);
    ui::stats([
        Stat::new("Open", format::exact(open.transactions.len())),
        Stat::new("Oldest", age(oldest)),
        Stat::new("Blocked partitions", format::exact(open.blocked.len())),
        Stat::new(
            "Records held back",
            format::count(held_back.fold(0, i64::saturating_add)),
        ),
    ])
}

fn age(ms: Option<i64>) -> Markup {
    format::or_dash(ms.map(format::duration))
}

fn transactions(visit: &Visit, all: &[DescribedTransaction]) -> Markup {
    let table = Table::new(&visit.url, "Open transactions", "-age");
    let mut rows: Vec<&DescribedTransaction> = all.iter().collect();
    match table.sort_key() {
        "id" => table.sort(&mut rows, |one| one.transactional_id.clone()),
        "partitions" => table.sort(&mut rows, |one| one.partitions.len()),
        _ => table.sort(&mut rows, |one| one.open_for_ms),
    }
    let columns = [
        Column::main("Transactional id").by("id"),
        Column::text("State").wide(),
        Column::number("Open for").by("age"),
        Column::text("Timeout").wide(),
        Column::number("Partitions").by("partitions").wide(),
        Column::number("Producer id").wide(),
        Column::number("Coordinator").wide(),
    ];
    table.render(columns, &rows, |one| {
        let (open_ms, timeout_ms) = (one.open_for_ms.unwrap_or(0), i64::from(one.timeout_ms));
        let tone = if open_ms > LONG_MS { Tone::Warning } else { Tone::Accent };
        let left = format!("{} until the timeout", format::duration(timeout_ms - open_ms));
        let used = open_ms as f64 / timeout_ms.max(1) as f64;
        let link = selected::link(visit, &one.transactional_id);
        [
            html! { a.row-link href=(link) { (format::name(&one.transactional_id)) } },
            ui::badge(tone, format::name(&one.state)),
            age(one.open_for_ms),
            html! { span.timeout { (chart::bar(&left, &[(used, tone)])) (format::duration(timeout_ms)) } },
            format::exact(one.partitions.len()).render(),
            one.producer_id.render(),
            html! { a href=(url::node(one.coordinator)) { "Node " (one.coordinator) } },
        ]
    })
}

fn blocked(visit: &Visit, all: &[BlockedPartition]) -> Markup {
    let table = Table::new(&visit.url, "Blocked partitions", "-age").prefixed("blocked-");
    let mut rows: Vec<&BlockedPartition> = all.iter().collect();
    match table.sort_key() {
        "topic" => table.sort(&mut rows, |one| (one.topic.clone(), one.partition)),
        "held" => table.sort(&mut rows, |one| one.held_back()),
        _ => table.sort(&mut rows, |one| one.open_for_ms),
    }
    let columns = [
        Column::main("Partition").by("topic"),
        Column::main("Oldest transaction").wide(),
        Column::number("Open for").by("age").wide(),
        Column::number("Last stable offset").wide(),
        Column::number("End offset").wide(),
        Column::number("Held back").by("held"),
    ];
    table.render(columns, &rows, |one| {
        let messages = url::topic(&one.topic).with("q", format!("partition:{}", one.partition));
        [
            html! { a.row-link href=(messages) { (format::name(&one.topic)) "-" (one.partition) } },
            html! { a href=(selected::link(visit, &one.oldest)) { (format::name(&one.oldest)) } },
            age(one.open_for_ms),
            format::exact(one.last_stable_offset).render(),
            format::exact(one.end_offset).render(),
            format::count(one.held_back()),
        ]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(url: &str) -> String {
        let transaction = |id: &str, state: &str, open_for_ms| DescribedTransaction {
            transactional_id: id.to_owned(),
            state: state.to_owned(),
            producer_id: 7,
            producer_epoch: 0,
            coordinator: 1,
            timeout_ms: 900_000,
            open_for_ms: Some(open_for_ms),
            partitions: Vec::new(),
        };
        let open = OpenTransactions {
            transactions: vec![
                transaction("<old>", "Ongoing", 240_000),
                transaction("new", "PrepareCommit", 20),
            ],
            blocked: vec![BlockedPartition {
                topic: "invoices".to_owned(),
                partition: 2,
                last_stable_offset: 1_000,
                end_offset: 1_042,
                oldest: "<old>".to_owned(),
                open_for_ms: Some(240_000),
            }],
            notes: vec!["The transactions of broker 3 are missing".to_owned()],
        };
        content(&Visit::of(url), &open).0
    }

    #[test]
    fn the_oldest_transaction_has_its_commands_and_its_blocked_partitions() {
        let page = shown("/transactions");
        for text in [
            "klamm transaction abort '&lt;old&gt;'",
            "invoices-2",
            ">42<",
            "4 min",
            "broker 3 are missing",
        ] {
            assert!(page.contains(text), "{text} in {page}");
        }
        assert!(!page.contains("<old>"));
    }

    #[test]
    fn only_an_ongoing_transaction_can_be_aborted() {
        let ending = shown("/transactions?id=new");
        assert!(ending.contains("klamm transaction describe new") && !ending.contains("transaction abort"));
        let ended = shown("/transactions?id=gone");
        assert!(ended.contains("no open transaction") && !ended.contains("transaction abort"));
    }
}
