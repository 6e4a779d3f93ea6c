//! The page `/clients`, with the table of `klamm top`.

use std::sync::Arc;
use std::time::Duration;

use admin::usage::{By, LOAD_RULE, NO_USAGE, Order, Row, UsageReport};
use maud::{Markup, html};
use terminal::choices::Choice as _;

use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::ui::{self, Card, Column, Icon, Page, Section, Table, Tone, form, format};
use crate::visit::Visit;

pub(super) const PATH: &str = "/clients";
const MAX_AGE: Duration = Duration::from_secs(2);
/// The values of `klamm top --by`, with their labels.
const TABS: [(&str, &str); 6] = [
    ("client", "Clients"),
    ("user", "Users"),
    ("client-id", "Client ids"),
    ("address", "Addresses"),
    ("topic", "Topics"),
    ("client-topic", "Clients by topic"),
];

/// The recent usage on all brokers, or on the one in the parameter `node`.
pub(super) async fn page(visit: &Visit) -> Page {
    let url = &visit.url;
    let (tab, _) = TABS
        .into_iter()
        .find(|(tab, _)| url.get("by") == Some(tab))
        .unwrap_or(TABS[0]);
    let (by, node) = (By::named(tab).unwrap_or(By::Client), url.parsed::<i32>("node"));
    let viewer = Arc::clone(&visit.viewer);
    let load = async move { Ok(UsageReport::ask(&mut *viewer.brokers().await?, by, node).await?) };
    let content = match at_hand(&visit.viewer, &format!("usage {tab} {node:?}"), MAX_AGE, load).await {
        None => Card::default().with(html! { div.empty { (ui::loading()) } }),
        Some(Err(problem)) => Card::default().with(problem.needing("Describe on the cluster")),
        Some(Ok(report)) => match &*report {
            Some(report) => content(visit, by, report),
            None => Card::default().with(ui::empty(
                Icon::Clients,
                "No usage data",
                html! { p { (NO_USAGE) "." } },
            )),
        },
    };
    let fields = html! {
        (form::search(url, "Filter by name"))
        @if let Some(node) = node { span { "Only broker " (node) } a.button href=(url.without("node")) { "Show all" } }
    };
    let mut page = Page::new(Section::Clients, "Clients");
    let body = html! {
        (ui::tabs(TABS.map(|(key, label)| (label, url.without("page").with("by", key), key == tab))))
        (form::filter(url, &["by", "node", "sort"], fields))
        (page.live("usage", content))
        (ui::command(CommandLine::new(&visit.viewer, ["top"]).option("--by", tab).options("--node", node)))
    };
    page.body(body)
}

fn content(visit: &Visit, by: By, report: &UsageReport) -> Markup {
    let table = Table::new(&visit.url, "Usage", "-load");
    let order = Order::named(table.sort_key()).unwrap_or(Order::Load);
    let mut rows = Vec::from_iter(
        report
            .rows
            .iter()
            .filter(|row| table.matches(&row.names.cells().join(" "))),
    );
    // The bits of floats that aren't negative are in the order of their values.
    table.sort(&mut rows, |row| row.rank(order).to_bits());
    let advice = table
        .visible(&rows)
        .first()
        .and_then(|first| report.advice(first, order));
    let others = Row {
        per_second: report.others_per_second,
        ..Row::default()
    };
    rows.extend((!others.per_second.is_none()).then_some(&others));
    let heading = by.headings().join(" · ");
    let columns = [
        Column::main(&heading),
        Column::number("Load").by("load"),
        Column::number("In").by("in").wide(),
        Column::number("Out").by("out").wide(),
        Column::number("Requests").by("requests").wide(),
        Column::number("Connects").by("connects").wide(),
        Column::number("Throttle").by("throttle").wide(),
    ];
    let shown = if rows.is_empty() {
        ui::empty(Icon::Clients, "No traffic to show", "")
    } else {
        table.render(columns, &rows, |row| cells(row))
    };
    html! {
        @for part in report.check.unchecked() {
            (ui::note(Tone::Warning, format::prose(&format!("The usage data lacks {}: {}", part.what, part.why))))
        }
        (Card::new("Usage per second").aside(format::plural(report.brokers.len(), "broker")).with(shown))
        p.muted { "Load is " (LOAD_RULE) "." }
        @if let Some(advice) = advice {
            @let line = CommandLine::new(&visit.viewer, ["quota", "set"]).name(&advice.quota);
            @let line = advice.options.iter().fold(line, |line, (option, name)| line.option(option, name));
            (Card::new("Set a quota").with(html! { div.stack { p { (advice.effect) ":" } (ui::command(line)) } }))
        }
    }
}

fn cells(row: &Row) -> [Markup; 7] {
    let (names, usage) = (row.names.cells(), &row.per_second);
    let throttle = format!("{:.0} ms", usage.throttle_ms);
    [
        html! {
            @if let Some((first, rest)) = names.split_first() {
                span title=(names.join(" · ")) { (first) span.muted { @for name in rest { " · " (name) } } }
            } @else { span.muted { "All others" } }
        },
        format::bytes(row.rank(Order::Load) as u64),
        format::bytes(usage.bytes_in as u64),
        format::bytes(usage.bytes_out as u64),
        html! { (format::short(usage.requests)) },
        html! { (format::short(usage.connections)) },
        html! { @if usage.throttle_ms >= 1.0 { (ui::badge(Tone::Warning, throttle)) } @else { (throttle) } },
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn rows_follow_the_chosen_order_and_names_stay_text() {
        let mut report = UsageReport::default();
        for (client_id, requests) in [("calm", 0.5), ("<b>\n", 20.0)] {
            let mut row = Row::default();
            row.names.client_id = Some(client_id.to_owned());
            row.per_second.requests = requests;
            report.rows.push(row);
        }
        report.check.miss("broker 2", "no answer");
        let page = content(&Visit::of("/clients?sort=-requests"), By::ClientId, &report).into_string();
        assert!(
            page.find("&lt;b&gt;\\n").unwrap() < page.find("calm").unwrap(),
            "{page}"
        );
        assert!(page.contains("The usage data lacks broker 2: no answer") && !page.contains("<b>"));
        assert!(TABS.iter().all(|(tab, _)| By::named(tab).is_some()));
    }

    #[tokio::test]
    async fn the_load_is_shown_and_the_polling_of_the_console_adds_none() {
        let visit = Visit::of("/clients");
        let mut report = UsageReport::default();
        for (client_id, requests) in [(admin::connection::CONSOLE_CLIENT_ID, 50.0), ("billing", 2.0)] {
            let mut row = Row::default();
            row.names.client_id = Some(client_id.to_owned());
            row.per_second.requests = requests;
            report.rows.push(row);
        }
        let page = content(&visit, By::ClientId, &report).into_string();
        assert!(page.find("billing").unwrap() < page.find("klamm-console").unwrap());
        assert!(page.contains(&format::bytes(8_192_u64).0) && page.contains("4 KiB for each request"));
    }
}
