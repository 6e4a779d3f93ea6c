//! The figures and the charts at the top of a group's page.

use maud::{Markup, html};

use super::answer::{GroupAnswer, total};
use crate::pages::groups::cells;
use crate::sampler::groups::{Lag, Trend};
use crate::ui::chart::{Chart, Unit};
use crate::ui::{self, Card, Icon, Stat, format};
use crate::url;

/// A chart covers the sampled time, and at least this.
const SPAN_MIN_MS: i64 = 4_000;
const POINTS: i64 = 121;
const LABELS: [&str; 4] = ["Behind", "Lag in records", "Members", "Coordinator"];

/// Holds the place of the figures.
pub(super) fn loading() -> Markup {
    ui::stats(LABELS.map(|label| Stat::new(label, ui::loading()).remark(ui::loading())))
}

/// The lag with its trend, the members and the coordinator.
pub(super) fn figures(answer: &GroupAnswer) -> Markup {
    let [time, records, members, coordinator] = LABELS;
    let read = answer.read_partitions();
    let (group, lag) = (&answer.description, total(read.iter().copied()));
    let behind = read
        .iter()
        .filter(|it| it.lag.records > 0 && !it.lag.is_fresh())
        .count();
    let mut hosts: Vec<_> = group.members.iter().map(|member| &member.host).collect();
    hosts.sort_unstable();
    hosts.dedup();
    let trend = match answer.sampled.trend {
        Trend::Unknown if lag == Lag::UNKNOWN => html! { "no offset yet" },
        Trend::Unknown => html! { "a trend needs a few commits" },
        trend => cells::trend(trend),
    };
    let spread = match behind {
        0 if lag.records > 0 => "all of them recent".to_owned(),
        _ => format!(
            "in {} of {}",
            format::exact(behind),
            format::plural(read.len(), "partition")
        ),
    };
    ui::stats([
        Stat::new(time, cells::lag_time(lag)).remark(trend),
        Stat::new(records, cells::lag_records(lag)).remark(spread),
        Stat::new(members, format::exact(group.members.len())).remark(match hosts.len() {
            0 => "none has joined".to_owned(),
            hosts => format!("on {}", format::plural(hosts, "host")),
        }),
        Stat::new(coordinator, format!("Node {}", group.coordinator))
            .remark(html! { a href=(url::node(group.coordinator)) { "show the node" } }),
    ])
}

/// The lag in time and in records, since a tab was first open.
pub(super) fn charts(answer: &GroupAnswer) -> Markup {
    let history = &answer.sampled.history;
    let span_ms = history.sampled_ms().max(SPAN_MIN_MS);
    let chart = |title, unit, value| {
        let points = history.series(span_ms, POINTS, value);
        Card::new(title).with(Chart::new(title, unit, &points))
    };
    let lag = total(answer.read_partitions());
    let has_ages = || {
        history
            .series(span_ms, POINTS, Lag::known_age_ms)
            .iter()
            .any(|it| it.1.is_some())
    };
    let why = "The next unread record is older than the samples. Its time needs Read on the topic, and a leader.";
    html! {
        @if lag != Lag::UNKNOWN {
            div.columns {
                @if lag.known_age_ms().is_some() || has_ages() {
                    (chart("Time behind", Unit::Milliseconds, Lag::known_age_ms))
                } @else {
                    (Card::new("Time behind").with(ui::empty(Icon::Info, "Only a lower bound", html! { p { (why) } })))
                }
                (chart("Lag in records", Unit::Records, Lag::known_records))
            }
        }
    }
}
