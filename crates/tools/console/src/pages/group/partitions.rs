//! How far a group is in each topic and in each partition.

use std::collections::HashMap;

use admin::groups::{GroupMember, Progress};
use maud::{Markup, html};

use super::answer::{GroupAnswer, Partition, total};
use super::members;
use crate::pages::groups::cells;
use crate::ui::{self, Card, Column, Icon, Table, Tone, chart, format};
use crate::url::{self, Url};
use crate::visit::Visit;

/// The lag by topic, for a group that reads several.
pub(super) fn topics(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let topics: Vec<_> = answer.partitions.chunk_by(|a, b| a.place.0 == b.place.0).collect();
    if topics.len() < 2 {
        return html! {};
    }
    let columns = [
        Column::main("Topic"),
        Column::main("Share of the unread records").wide(),
        Column::number("Partitions").wide(),
        Column::number("Behind"),
        Column::number("Lag").wide(),
        Column::number("Actions").unlabelled(),
    ];
    let table = Table::new(&visit.url, "Lag by topic", "").prefixed("topics-");
    let all = total(&answer.partitions).records.max(1) as f64;
    Card::new("Topics").with(table.render(columns, &topics, |partitions| {
        let (name, lag) = (partitions.first().map_or("", |it| &it.place.0), total(*partitions));
        let share = lag.records as f64 / all;
        let group = &answer.description;
        let is_read = group.members.iter().any(|member| member.partitions.contains_key(name));
        let parameters = [("group", group.group.as_str()), ("topic", name)];
        let label = format!("Delete the offsets in {}", format::name(name));
        [
            html! { a.row-link href=(url::topic(name)) { (format::name(name)) } },
            chart::bar(&format!("{:.0} %", share * 100.0), &[(share, Tone::Accent)]),
            html! { (format::exact(partitions.len())) },
            cells::lag_time(lag),
            cells::lag_records(lag),
            html! { @if !is_read { (ui::action_icon(visit, "delete-offsets", &parameters, Icon::Trash, &label)) } },
        ]
    }))
}

/// One row for each partition, with a bar from its log start to its end.
pub(super) fn partitions(visit: &Visit, answer: &GroupAnswer) -> Markup {
    if answer.partitions.is_empty() {
        let text = html! { p { "A partition appears here when it is assigned to a member, or has an offset." } };
        return Card::new("Partitions").with(ui::empty(Icon::Topics, "Nothing committed, nothing assigned", text));
    }
    let is_queue = matches!(answer.description.progress, Progress::Queue(_));
    let by_id = answer.description.members.iter().map(|it| (&it.member, it));
    let by_id: HashMap<&String, &GroupMember> = by_id.collect();
    let table = Table::new(&visit.url, "Lag by partition", "partition");
    let mut rows: Vec<&Partition> = answer.partitions.iter().collect();
    match table.sort_key() {
        "lag" => table.sort(&mut rows, |it| it.lag),
        "records" => table.sort(&mut rows, |it| it.lag.records),
        "member" => table.sort(&mut rows, |&it| (&it.member, it.members)),
        _ => table.sort(&mut rows, |&it| &it.place),
    }
    let columns = [
        Column::main("Partition").by("partition"),
        Column::main("From log start to end").wide(),
        Column::number(if is_queue { "Start" } else { "Committed" }).wide(),
        Column::number("End").wide(),
        Column::number("Behind").by("lag"),
        Column::number("Lag").by("records"),
        if is_queue {
            Column::number("Members")
        } else {
            Column::main("Member")
        }
        .by("member")
        .wide(),
    ];
    let table = table.render(columns, &rows, |partition| {
        let member = partition.member.as_ref().and_then(|id| by_id.get(id));
        let cause = answer.sampled.diagnosis.cause_in(&partition.place.0, partition.place.1);
        [
            html! {
                a href=(url::topic(&partition.place.0)) { (name(&partition.place.0, partition.place.1)) }
                @if let Some(cause) = cause { span.cause-mark { (ui::badge(Tone::Warning, cause.label())) } }
            },
            bar(partition),
            offset(partition),
            format::or_dash(partition.end.map(format::exact)),
            cells::lag_time(partition.lag),
            cells::lag_records(partition.lag),
            if is_queue {
                html! { (partition.members) }
            } else {
                format::or_dash(member.map(|it| members::short(it)))
            },
        ]
    });
    let legend = html! {
        span.swatch.plain { @if is_queue { "finished" } @else { "read" } }
        span.swatch.accent { @if is_queue { "unfinished" } @else { "unread" } }
    };
    Card::new("Partitions")
        .aside(html! { span.wide { (legend) } })
        .with(table)
}

/// A partition as Kafka names it: `orders-3`.
pub(super) fn name(topic: &str, partition: i32) -> String {
    format!("{}-{partition}", format::name(topic))
}

/// The topic's page with this record open.
pub(super) fn record(topic: &str, partition: i32, offset: i64) -> Url {
    url::topic(topic).with("record", format!("{partition}-{offset}"))
}

fn bar(partition: &Partition) -> Markup {
    let (Some(start), Some(offset), Some(end)) = (partition.log_start, partition.position.offset, partition.end) else {
        return html! {};
    };
    let held = end.saturating_sub(start).max(1) as f64;
    let unread = if partition.lag.records == 0 {
        0
    } else {
        end.saturating_sub(offset.max(start))
    };
    let label = format!(
        "Log start {}, group at {}, end {}",
        format::exact(start),
        format::exact(offset),
        format::exact(end)
    );
    let read = end.saturating_sub(start).saturating_sub(unread);
    chart::bar(
        &label,
        &[(read as f64 / held, Tone::Plain), (unread as f64 / held, Tone::Accent)],
    )
}

/// The group's offset. It leads to the next unread record.
fn offset(partition: &Partition) -> Markup {
    let Some(offset) = partition.position.offset else {
        return html! { span.muted { "–" } };
    };
    let next = partition.log_start.map_or(offset, |start| start.max(offset));
    html! {
        @if next > offset {
            span title={ (format::plural(next - offset, "unread record")) " left the log" } {
                (ui::badge(Tone::Warning, "deleted"))
            } " "
        }
        @if partition.lag.records > 0 {
            a href=(record(&partition.place.0, partition.place.1, next)) title="Show the next unread record" {
                (format::exact(offset))
            }
        } @else {
            (format::exact(offset))
        }
    }
}
