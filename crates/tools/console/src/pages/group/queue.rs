//! What only a share group has: its records in flight, its settings and its dead letters.

use admin::groups::{ACQUIRED, ARCHIVING, DELAYED, InFlight, Progress, Queue, QueuePartition, QueueSettings};
use maud::{Markup, html};

use super::answer::GroupAnswer;
use super::{members, partitions};
use crate::command_line::CommandLine;
use crate::pages::groups::cells::duration;
use crate::problem::Problem;
use crate::ui::{self, Card, Column, Table, Tone, format};
use crate::url;
use crate::visit::Visit;

/// The table shows this many unfinished ranges of a partition. The first ones hold the start offset back.
const RANGES_SHOWN: usize = 5;

/// The unfinished records, with their holders.
pub(super) fn in_flight(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let Progress::Queue(queue) = &answer.description.progress else {
        return html! {};
    };
    let card = Card::new("Records in flight");
    let is_started = queue.partitions.iter().any(|it| it.start.is_some());
    if is_started && queue.partitions.iter().all(|it| it.in_flight.is_none()) {
        return card
            .with(html! { p.muted { "No leader has reported its records in flight. Apache Kafka never does." } });
    }
    let mut rows: Vec<(&QueuePartition, &InFlight)> = Vec::new();
    for partition in &queue.partitions {
        rows.extend(
            partition
                .unfinished()
                .take(RANGES_SHOWN)
                .map(|range| (partition, range)),
        );
    }
    if rows.is_empty() {
        return card.with(html! { p.muted { "No member holds a record, and none waits for a retry." } });
    }
    let columns = [
        Column::main("Partition"),
        Column::number("Offsets"),
        Column::text("State"),
        Column::number("Deliveries").wide(),
        Column::number("Time left").wide(),
        Column::main("Held by").wide(),
    ];
    let table = Table::new(&visit.url, "Unfinished records", "").prefixed("flight-");
    let table = table.render(columns, &rows, |(partition, range)| {
        let mut holders = answer.description.members.iter();
        let holder = holders.find(|it| Some(&it.member) == range.member.as_ref());
        [
            html! { (partitions::name(&partition.topic, partition.partition)) },
            html! {
                a href=(partitions::record(&partition.topic, partition.partition, range.first_offset)) {
                    (format::exact(range.first_offset))
                    @if range.last_offset != range.first_offset { "–" (format::exact(range.last_offset)) }
                }
            },
            ui::badge(tone(range.state), range.state),
            html! {
                (range.delivery_count)
                @if let Some(limit) = queue.settings.delivery_limit { span.muted { " of " (limit) } }
            },
            format::or_dash(range.time_left_ms.map(duration)),
            format::or_dash(range.member.as_ref().map(|id| {
                html! {
                    @if let Some(holder) = holder { (members::short(holder)) " " }
                    span.mono.muted { (format::name(id)) }
                }
            })),
        ]
    });
    card.aside(counts(queue, rows.len())).with(table)
}

fn counts(queue: &Queue, shown: usize) -> String {
    let count = |state| queue.partitions.iter().filter_map(|it| it.count(state)).sum::<i64>();
    let [acquired, delayed] = [ACQUIRED, DELAYED].map(count).map(format::exact);
    let ranges: usize = queue.partitions.iter().map(|it| it.unfinished().count()).sum();
    let cut = (ranges > shown).then(|| format!(", the oldest {shown} of {} ranges", format::exact(ranges)));
    format!("{acquired} acquired, {delayed} delayed{}", cut.unwrap_or_default())
}

fn tone(state: &str) -> Tone {
    match state {
        ACQUIRED => Tone::Accent,
        ARCHIVING => Tone::Warning,
        _ => Tone::Plain,
    }
}

/// The cards of the settings and the dead letters.
pub(super) fn settings(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let Progress::Queue(Queue { settings, .. }) = &answer.description.progress else {
        return html! {};
    };
    let facts = [
        ("Lock", settings.lock_ms.map(duration)),
        ("Delivery limit", settings.delivery_limit.map(format::exact)),
        (
            "Window",
            settings.window.map(|records| format::plural(records, "record")),
        ),
        ("Retry delay", settings.retry_delay_ms.map(duration)),
    ];
    let known = facts
        .into_iter()
        .filter_map(|(label, value)| Some((label, html! { (value?) })));
    let known: Vec<_> = known.collect();
    let group = &answer.description.group;
    if known.is_empty() {
        let acl = format!("DescribeConfigs on group {}", format::name(group));
        return Card::new("Settings and dead letters").with(Problem::denied(acl));
    }
    html! {
        div.columns {
            (Card::new("Settings").with(ui::facts(known)))
            (Card::new("Dead letters").with(dead_letters(visit, group, settings)))
        }
    }
}

fn dead_letters(visit: &Visit, group: &str, settings: &QueueSettings) -> Markup {
    html! {
        div.stack {
            @if let Some(topic) = &settings.dead_letter_topic {
                p {
                    "Records that are rejected or reach the delivery limit go to "
                    a href=(url::topic(topic)) { (format::name(topic)) } ". This command sends them back:"
                }
                (ui::command(CommandLine::new(&visit.viewer, ["group", "redrive"]).name(group)))
            } @else {
                p {
                    "The group has no dead-letter topic, so it drops records that are rejected or reach the delivery "
                    "limit. The setting is " code { (admin::groups::DEAD_LETTER_TOPIC) } "."
                }
            }
        }
    }
}
