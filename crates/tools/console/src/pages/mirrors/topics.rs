//! The table of a mirror's topics.

use admin::mirrors::{MirrorStatus, State, TopicStatus};
use maud::{Markup, Render as _, html};

use super::summary::{count, progress, records_behind, seconds};
use crate::ui::{self, Card, Column, Icon, Table, Tone, format};
use crate::url::{self, Url};

/// The topics that match the search. At first, those that need care lead, and the others keep their places.
pub(super) fn card(at: &Url, mirror: &MirrorStatus) -> Markup {
    if mirror.topics.is_empty() {
        return html! {};
    }
    let table = Table::new(at, "Mirrored topics", "");
    let mut rows: Vec<&TopicStatus> = mirror
        .topics
        .iter()
        .filter(|topic| table.matches(&topic.name))
        .collect();
    if rows.is_empty() {
        return Card::default().with(ui::empty(Icon::Search, "No topic of this mirror matches", ""));
    }
    match table.sort_key() {
        "name" => table.sort(&mut rows, |topic| topic.name.clone()),
        "state" => table.sort(&mut rows, |topic| state(topic).1),
        "size" => table.sort(&mut rows, |topic| topic.totals.bytes_copied),
        "left" => table.sort(&mut rows, |topic| topic.totals.bytes_left),
        "records" => table.sort(&mut rows, |topic| missing_records(topic)),
        "lag" => table.sort(&mut rows, |topic| (topic.totals.lag_seconds * 1e3) as i64),
        _ => rows.sort_by_cached_key(|topic| std::cmp::Reverse(state(topic).0.max(Tone::Good))),
    }
    let columns = [
        Column::main("Topic").by("name"),
        Column::text("State").by("state"),
        Column::text("Progress").wide(),
        Column::number("Partitions").wide(),
        Column::number("Size").by("size").wide(),
        Column::number("To copy").by("left").wide(),
        Column::number("Lag").by("records").wide(),
        Column::number("Behind").by("lag"),
    ];
    Card::default().with(table.render(columns, &rows, |topic| cells(topic)))
}

fn cells(topic: &TopicStatus) -> [Markup; 8] {
    let (tone, word) = state(topic);
    let running = (topic.state != State::Stopped).then_some(&topic.totals);
    let left = running.filter(|totals| totals.is_caught_up || totals.bytes_left > 0);
    [
        html! { a.row-link href=(url::topic(&topic.name)) { (format::name(&topic.name)) } },
        ui::badge(tone, word),
        format::or_dash(running.and_then(progress)),
        format::exact(topic.partition_count).render(),
        format::bytes(topic.totals.bytes_copied),
        format::or_dash(left.map(|totals| format::bytes(totals.bytes_left))),
        format::or_dash(missing_records(topic).map(count)),
        format::or_dash(running.map(|totals| seconds(totals.lag_seconds))),
    ]
}

fn missing_records(topic: &TopicStatus) -> Option<u64> {
    match topic.state {
        State::Stopped => Some(topic.totals.records_after_stop),
        _ => records_behind(&topic.totals),
    }
}

fn state(topic: &TopicStatus) -> (Tone, &'static str) {
    let healthy = topic.partitions.iter().filter(|partition| partition.problem.is_none());
    match topic.state {
        State::Failed => (Tone::Bad, "Failed"),
        State::Stopped if topic.totals.records_after_stop > 0 => (Tone::Bad, "Lacks records"),
        State::Stopped => (Tone::Plain, "Stopped"),
        State::Stopping => (Tone::Warning, "Stopping"),
        State::Paused => (Tone::Warning, "Paused"),
        _ if topic.totals.is_caught_up => (Tone::Good, "Caught up"),
        _ if healthy.count() < topic.partition_count as usize => (Tone::Warning, "Held up"),
        _ => (Tone::Accent, "Catching up"),
    }
}
