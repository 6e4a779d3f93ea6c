//! A group's members with their partitions, and the tasks of a streams group.

use admin::groups::{GroupMember, Progress, Streams};
use admin::words::join_ids;
use maud::{Markup, html};

use super::answer::GroupAnswer;
use crate::ui::{Card, Column, Table, format};
use crate::visit::Visit;

/// A cell lists this many topics, partitions or tasks.
const LISTED_MAX: usize = 24;

/// The cards of members and tasks. A group without members has none.
pub(super) fn members(visit: &Visit, answer: &GroupAnswer) -> Markup {
    let mut rows: Vec<&GroupMember> = answer.description.members.iter().collect();
    if rows.is_empty() {
        return html! {};
    }
    rows.sort_unstable_by_key(|&it| (&it.client, &it.member));
    let columns = [
        Column::main("Client"),
        Column::text("Host").wide(),
        Column::main("Member id").wide(),
        Column::main("Assigned"),
    ];
    let table = Table::new(&visit.url, "Members of the group", "").prefixed("members-");
    let table = table.render(columns, &rows, |member| {
        let id = format::name(&member.member);
        [
            html! {
                (format::name(&member.client))
                @if let Some(instance) = &member.instance { span.muted { " static as " (format::name(instance)) } }
            },
            html! { (host(member)) },
            html! { span.mono.muted title=(id) { (id) } },
            assigned(member),
        ]
    });
    html! {
        (Card::new("Members").with(table))
        @if let Progress::Committed { streams: Some(streams), .. } = &answer.description.progress {
            (tasks(visit, streams))
        }
    }
}

/// A member in one cell: its client id and its host.
pub(super) fn short(member: &GroupMember) -> Markup {
    html! {
        span title=(format::name(&member.member)) { (format::name(&member.client)) " " span.muted { (host(member)) } }
    }
}

/// Kafka writes an address with a leading slash.
fn host(member: &GroupMember) -> String {
    format::name(member.host.trim_start_matches('/')).into_owned()
}

fn assigned(member: &GroupMember) -> Markup {
    let topics = member.partitions.iter().map(|(topic, partitions)| {
        let mut partitions = partitions.clone();
        partitions.sort_unstable();
        match partitions.len() {
            0..=LISTED_MAX => format!("{} {}", format::name(topic), join_ids(&partitions)),
            count => format!("{} ({})", format::name(topic), format::plural(count, "partition")),
        }
    });
    listed(&Vec::from_iter(topics), " · ")
}

fn tasks(visit: &Visit, streams: &Streams) -> Markup {
    let columns = [
        Column::main("Member id"),
        Column::text("Process").wide(),
        Column::text("Endpoint").wide(),
        Column::main("Active"),
        Column::main("Standby").wide(),
    ];
    let table = Table::new(&visit.url, "Tasks of the members", "").prefixed("tasks-");
    let table = table.render(columns, &streams.members, |member| {
        [
            html! { span.mono { (format::name(&member.member)) } },
            html! { span.mono.muted { (format::name(&member.process)) } },
            format::or_dash(member.endpoint.as_deref().map(format::name)),
            listed(&member.active, " "),
            listed(&member.standby, " "),
        ]
    });
    let epochs = html! {
        "group epoch " (streams.group_epoch)
        @if let Some(epoch) = streams.topology_epoch { ", topology epoch " (epoch) }
    };
    Card::new("Tasks").aside(epochs).with(table)
}

/// The first of `items`. The tooltip repeats them, because the cell may cut them.
fn listed(items: &[String], separator: &str) -> Markup {
    let mut text = format::name(&items[..items.len().min(LISTED_MAX)].join(separator)).into_owned();
    if items.len() > LISTED_MAX {
        text = format!("{text} and {} more", format::exact(items.len() - LISTED_MAX));
    }
    format::or_dash((!items.is_empty()).then(|| html! { span title=(text) { (text) } }))
}
