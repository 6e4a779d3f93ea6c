//! What only a share group has: its records in flight, its settings and its dead letters.

use std::cmp::Reverse;

use admin::groups::{ACQUIRED, ARCHIVING, Blocker, DELAYED, InFlight, Progress, Queue, QueuePartition, QueueSettings};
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
        cells(answer, queue, partition, range)
    });
    card.aside(counts(queue, rows.len())).with(table)
}

/// The records that hold up later ones of their keys. Only a group with the order has this card.
pub(super) fn blockers(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let Progress::Queue(queue) = &answer.description.progress else {
        return html! {};
    };
    if queue.partitions.iter().all(|it| it.order.is_none()) {
        return html! {};
    }
    let card = Card::new("Records that hold others up");
    let mut rows: Vec<(&QueuePartition, &Blocker)> = Vec::new();
    for partition in &queue.partitions {
        rows.extend(partition.blockers().map(|blocker| (partition, blocker)));
    }
    if rows.is_empty() {
        return card.with(html! { p.muted { "No leader reports a record that waits for another one of its key." } });
    }
    rows.sort_by_key(|(_, blocker)| Reverse(blocker.waited_ms));
    let columns = [
        Column::main("Partition"),
        Column::number("Offset"),
        Column::number("Holds up"),
        Column::number("For"),
        Column::text("State").wide(),
        Column::number("Deliveries").wide(),
        Column::main("Held by").wide(),
    ];
    let table = Table::new(&visit.url, "Blocking records", "").prefixed("blockers-");
    let table = table.render(columns, &rows, |(partition, blocker)| {
        let [name, offset, state, deliveries, _, holder] = cells(answer, queue, partition, &blocker.record);
        let waiting = html! { (format::plural(blocker.waiting, "record")) };
        let waited = html! { (duration(blocker.waited_ms)) };
        [name, offset, waiting, waited, state, deliveries, holder]
    });
    card.aside("the oldest of each partition").with(table)
}

/// A range's partition, offsets, state, deliveries, time left and holder.
fn cells(answer: &GroupAnswer, queue: &Queue, partition: &QueuePartition, range: &InFlight) -> [Markup; 6] {
    let limit = queue
        .settings
        .delivery_limit
        .filter(|_| !queue.settings.retries_without_limit());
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
            @if let Some(limit) = limit { span.muted { " of " (limit) } }
        },
        format::or_dash(range.time_left_ms.map(duration)),
        format::or_dash(range.member.as_ref().map(|id| {
            html! {
                @if let Some(holder) = holder { (members::short(holder)) " " }
                span.mono.muted { (format::name(id)) }
            }
        })),
    ]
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
        ("Order", (settings.ordered == Some(true)).then(|| "by key".to_owned())),
        ("Lock", settings.lock_ms.map(duration)),
        (
            "Delivery limit",
            settings
                .delivery_limit
                .filter(|_| !settings.retries_without_limit())
                .map(format::exact),
        ),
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
            } @else if settings.retries_without_limit() {
                p {
                    "The group has no dead-letter topic. So it drops rejected records, and a failing record holds up "
                    (if settings.ordered == Some(true) { "its key" } else { "its partition" })
                    " without a limit. The setting is " code { (admin::groups::DEAD_LETTER_TOPIC) } "."
                }
            } @else {
                p {
                    "The group has no dead-letter topic, so it drops records that are rejected or reach the delivery "
                    "limit. The setting is " code { (admin::groups::DEAD_LETTER_TOPIC) } "."
                }
            }
        }
    }
}
