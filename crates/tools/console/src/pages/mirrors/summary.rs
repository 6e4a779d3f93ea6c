//! A mirror's figures, and its source.

use admin::mirrors::{MirrorStatus, State, Totals};
use maud::{Markup, Render as _, html};

use super::verdict::topics_in;
use crate::ui::format::{self, plural, short_bytes};
use crate::ui::{self, Card, Stat, Tone, chart};

/// Bytes and time left, then the lag. A stopped mirror has neither.
pub(super) fn figures(mirror: &MirrorStatus) -> Markup {
    let partitions: u64 = mirror.topics.iter().map(|topic| u64::from(topic.partition_count)).sum();
    let stopped = topics_in(mirror, State::Stopped);
    let topics = Stat::new("Topics", format::exact(mirror.topics.len())).remark(html! {
        @if stopped > 0 { (format::exact(stopped)) " stopped" } @else { (plural(partitions, "partition")) }
    });
    let late = Stat::new("Left behind", count(mirror.totals.records_after_stop)).remark("records on the source");
    match mirror.state {
        State::Empty => html! {},
        State::Stopped if mirror.totals.records_after_stop == 0 && !mirror.check.is_yes() => ui::stats([
            topics,
            Stat::new("Left behind", format::or_dash(None::<String>)).remark("not checked"),
        ]),
        State::Stopped => ui::stats([topics, late]),
        _ => {
            let late = (mirror.totals.records_after_stop > 0).then_some(late);
            ui::stats(
                [copied(&mirror.totals), pace(mirror), lag(&mirror.totals), topics]
                    .into_iter()
                    .chain(late),
            )
        }
    }
}

fn copied(totals: &Totals) -> Stat {
    let figure = Stat::new("Copied", format::bytes(totals.bytes_copied));
    match progress(totals) {
        Some(bar) if !totals.is_caught_up => figure.remark(html! {
            span.mirror-progress { "of ≈ " (short_bytes(totals.bytes_copied as f64 + totals.bytes_left as f64)) (bar) }
        }),
        Some(_) => figure.remark("all of the source"),
        None => figure.remark("so far"),
    }
}

fn pace(mirror: &MirrorStatus) -> Stat {
    let rate = format!("{}/s", short_bytes(mirror.bytes_per_second as f64));
    if mirror.totals.is_caught_up || mirror.totals.bytes_left == 0 {
        return Stat::new("Rate", rate).remark("in the last seconds");
    }
    let left = mirror.seconds_left.map(|left| format!("≈ {}", seconds(left.max(1.0))));
    Stat::new("Time left", format::or_dash(left)).remark(format!("at {rate}"))
}

fn lag(totals: &Totals) -> Stat {
    let records = records_behind(totals).map(|records| plural(records, "record"));
    Stat::new("Behind", seconds(totals.lag_seconds)).remark(records.as_deref().unwrap_or("records unknown"))
}

/// The records to copy. A 0 is only the source's last word while a partition doesn't follow, so it counts as unknown.
pub(super) fn records_behind(totals: &Totals) -> Option<u64> {
    totals.lag_records.filter(|records| *records > 0 || totals.is_caught_up)
}

/// The copied share as a bar. `None` while the size of the rest is unknown.
pub(super) fn progress(totals: &Totals) -> Option<Markup> {
    let tone = if totals.is_caught_up { Tone::Good } else { Tone::Accent };
    let label = format!("{:.0} % copied", totals.fraction() * 100.0);
    (totals.is_caught_up || totals.bytes_left > 0).then(|| chart::bar(&label, &[(totals.fraction(), tone)]))
}

pub(super) fn seconds(seconds: f64) -> String {
    format::duration((seconds * 1e3) as i64)
}

pub(super) fn count(records: u64) -> Markup {
    format::count(records.try_into().unwrap_or(i64::MAX))
}

/// The source and the settings. The broker has hidden the secrets.
pub(super) fn source(mirror: &MirrorStatus) -> Markup {
    let settings = mirror.settings.iter().filter(|(key, _)| *key != "bootstrap.servers");
    let facts = [("Address", &mirror.source), ("Cluster id", &mirror.source_cluster_id)];
    Card::new("Source").with(html! {
        (ui::facts(facts.map(|(label, value)| (label, format::name(value).render()))))
        @if settings.clone().next().is_some() {
            details.mirror-settings {
                summary.muted { (plural(settings.clone().count(), "setting")) }
                @for (key, value) in settings { div.mono { (format::name(key)) "=" (format::name(value)) } }
            }
        }
    })
}
