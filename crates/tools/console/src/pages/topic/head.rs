//! The figures and the chart above a topic's tabs. They are low, so that the records stay in sight.

use admin::configs::ConfigEntry;
use admin::topics::{Survival, TopicDescription};
use maud::{Markup, Render as _, html};

use super::config_value::readable;
use super::configs::Entries;
use super::traffic::Traffic;
use crate::pages::groups::lag_time;
use crate::pages::topics::{Summary, figure};
use crate::problem::Problem;
use crate::ui::chart::{Chart, Unit};
use crate::ui::{self, Stat, Tone, format};
use crate::url;

/// The chart's height in pixels, with its labels.
const CHART_HEIGHT: u16 = 96;

/// The figures. `stored` is the size of all replicas, and `configs` is `None` while they load.
pub(super) fn figures(topic: &Summary<'_>, stored: Option<u64>, configs: Option<&Entries>) -> Markup {
    let loading = topic.loading;
    let entries = configs.and_then(|answer| answer.as_deref().ok());
    let is_compacted = entries.is_some_and(|entries| has_policy(entries, "compact"));
    let records = topic
        .records
        .map(|count| html! { @if is_compacted && count > 0 { "≤ " } (format::count(count)) });
    let (kept, kept_remark) = match configs {
        None => (ui::loading(), String::new()),
        Some(Ok(entries)) => retention(entries),
        Some(Err(Problem::Denied(_))) => (figure(None, false), "not allowed".to_owned()),
        Some(Err(_)) => (figure(None, false), "unknown".to_owned()),
    };
    let reader = html! {
        @match topic.readers {
            Some(readers) if readers.worst.records > 0 => {
                a href=(url::group(&readers.worst_group)) { (format::name(&readers.worst_group)) }
            }
            Some(readers) => { "in " (format::plural(readers.groups, "group")) }
            None => { @if !loading.groups { "no groups" } }
        }
    };
    let lag = topic.readers.map(|readers| lag_time(readers.worst));
    ui::stats([
        Stat::new("Records", figure(records, loading.offsets))
            .remark(html! { "in " (format::plural(topic.partitions, "partition")) }),
        Stat::new("Size", figure(topic.size.map(format::bytes), loading.sizes)).remark(html! {
            @if let Some(stored) = stored { (format::bytes(stored)) " on disks" }
        }),
        Stat::new("Retention", kept).remark(kept_remark),
        Stat::new("Furthest behind", figure(lag, loading.groups)).remark(reader),
    ])
}

/// The badges that say which faults the acknowledged records survive. There are none while the settings are unknown.
pub(super) fn survival(topic: &TopicDescription, configs: Option<&Entries>) -> Markup {
    let entries = configs.and_then(|answer| answer.as_deref().ok());
    let survival = Survival::of(topic, |key| Some(value(entries?, key)).filter(|it| !it.is_empty()));
    html! {
        @if let Some(survival) = survival {
            (ui::badge(Tone::Plain, format!("Survives {survival}")))
            @if !survival.synced { (ui::badge(Tone::Warning, "Not synced")) }
        }
    }
}

/// The rate now and in the past hour.
pub(super) fn chart(topic: &Summary<'_>, traffic: &Traffic) -> Markup {
    let mut chart = Chart::new("Records a second", Unit::RecordsPerSecond, &traffic.points).height(CHART_HEIGHT);
    if let Some(until) = traffic.by_record_time_until {
        chart = chart.earlier(until, "by record time");
    }
    let rate = topic.rate_figure();
    html! { div.traffic { (ui::stats([Stat::new("Records/s", rate).remark("now")])) div { (chart) } } }
}

fn value<'a>(entries: &'a [ConfigEntry], key: &str) -> &'a str {
    let entry = entries.iter().find(|entry| entry.key == key);
    entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default()
}

fn has_policy(entries: &[ConfigEntry], policy: &str) -> bool {
    value(entries, "cleanup.policy")
        .split(',')
        .any(|one| one.trim() == policy)
}

/// How long records stay, and a remark. Without the policy `delete`, the limits have no effect.
fn retention(entries: &[ConfigEntry]) -> (Markup, String) {
    let deletes = has_policy(entries, "delete");
    let limit = |key| {
        let value = value(entries, key);
        let is_limit = deletes && value.parse().is_ok_and(|limit: i64| (0..i64::MAX).contains(&limit));
        readable(key, value).filter(|_| is_limit)
    };
    let (shown, remark) = match (
        limit("retention.ms"),
        limit("retention.bytes"),
        has_policy(entries, "compact"),
    ) {
        (Some(time), Some(size), _) => (time, format!("or {size} a partition")),
        (None, Some(size), _) => (size, "a partition".to_owned()),
        (Some(time), None, true) => (time, "and compacted".to_owned()),
        (Some(time), None, false) => (time, "no size limit".to_owned()),
        (None, None, true) => ("Compact".to_owned(), "last of each key".to_owned()),
        (None, None, false) => ("For ever".to_owned(), "no size limit".to_owned()),
    };
    (shown.render(), remark)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::topic::configs::tests::entry;

    fn kept(policy: &str, ms: &str, bytes: &str) -> String {
        let entries = [
            ("cleanup.policy", policy),
            ("retention.ms", ms),
            ("retention.bytes", bytes),
        ];
        let (shown, remark) = retention(&entries.map(|(key, value)| entry(key, value, "DEFAULT_CONFIG")));
        format!("{}, {remark}", shown.0)
    }

    #[test]
    fn retention_names_only_the_limits_that_have_an_effect() {
        assert_eq!(kept("delete", "604800000", "-1"), "7 d, no size limit");
        assert_eq!(kept("delete", "3600000", "1073741824"), "1 h, or 1 GiB a partition");
        assert_eq!(kept("delete", "-1", "1048576"), "1 MiB, a partition");
        assert_eq!(kept("compact", "604800000", "1048576"), "Compact, last of each key");
        assert_eq!(kept("compact, delete", "604800000", "-1"), "7 d, and compacted");
        assert_eq!(kept("", "604800000", "-1"), "For ever, no size limit");
    }
}
