//! The table of groups: of the cluster, or of one topic.

use std::sync::Arc;

use maud::{Markup, html};

use super::{cells, deleted};
use crate::command_line::CommandLine;
use crate::problem::Answer;
use crate::sampler::groups::{Group, GroupsSample, Lag, Trend};
use crate::ui::{self, Card, Column, Icon, Page, Section, Stat, Table, Tone, form, format};
use crate::url;
use crate::visit::Visit;

const TYPES: [(&str, &str); 5] = [
    ("", "All types"),
    ("classic", "Classic"),
    ("consumer", "Consumer"),
    ("share", "Share"),
    ("streams", "Streams"),
];

/// The page `/groups`.
pub(crate) async fn page(visit: &Visit) -> Page {
    let sample = sample(visit).await;
    let deleted = deleted::card(visit).await;
    let mut page = Page::new(Section::Groups, "Groups");
    let figures = match &sample {
        Ok(sample) => figures(sample.as_deref()),
        Err(_) => html! {},
    };
    let fields = html! {
        (form::search(&visit.url, "Search groups or topics"))
        (form::select("type", "Type", &TYPES, visit.url.get("type").unwrap_or_default()))
    };
    let body = html! {
        (page.live("group-figures", figures))
        (form::filter(&visit.url, &["sort"], fields))
        (page.live("groups", card(visit, &sample, None)))
        (page.live("deleted-groups", deleted))
    };
    page.body(body)
}

/// The card with the groups that read `topic`, and their lag in it.
pub(crate) async fn of_topic(visit: &Visit, topic: &str) -> Markup {
    card(visit, &sample(visit).await, Some(topic))
}

/// `None` while the list is on its way.
async fn sample(visit: &Visit) -> Answer<Option<Arc<GroupsSample>>> {
    let snapshot = visit.viewer.sampler.latest_with_groups().await?;
    snapshot.groups.clone().transpose()
}

fn figures(sample: Option<&GroupsSample>) -> Markup {
    if sample.is_some_and(|sample| sample.all.is_empty()) {
        return html! {};
    }
    let count = |sample: Option<&GroupsSample>, counts: fn(&Group) -> bool| {
        let count = sample.map(|sample| sample.all.iter().filter(|group| counts(group)).count());
        count.map_or_else(ui::loading, |count| html! { (format::exact(count)) })
    };
    let described = sample.filter(|sample| sample.is_described);
    let worst = match described.map(GroupsSample::worst) {
        None => Stat::new("Furthest behind", ui::loading()).remark("the oldest unread record"),
        Some(None) => Stat::new("Furthest behind", cells::lag_time(Lag::default())).remark("no record is unread"),
        Some(Some((group, lag))) => Stat::new("Furthest behind", cells::lag_time(lag)).remark(link(group, "")),
    };
    let is_held = |group: &Group| matches!(group.trend, Trend::Stalled { .. } | Trend::Held(_)) && !group.is_stopped();
    let active = count(sample, |group| !group.listed.is_empty());
    ui::stats([
        Stat::new("Groups", count(sample, |_| true)).remark(html! { (active) " with members" }),
        worst,
        Stat::new("Falling behind", count(described, |it| it.trend == Trend::FallsBehind)).remark("read too slowly"),
        Stat::new("Held up", count(described, is_held)).remark("by another cause"),
    ])
}

fn card(visit: &Visit, sample: &Answer<Option<Arc<GroupsSample>>>, topic: Option<&str>) -> Markup {
    match sample {
        Err(problem) => Card::default().with(problem),
        Ok(Some(sample)) if topic.is_none() || sample.is_described => html! {
            @if let Some(problem) = &sample.problem {
                (ui::note(Tone::Warning, format::prose(&format!("Some groups aren't up to date: {problem}"))))
            }
            (Card::default().with(table(visit, sample, topic)))
        },
        Ok(_) => Card::default().with(html! { div.empty { (ui::loading()) } }),
    }
}

/// A group with its lag in the table's topic, or in all. The lag is `None` until the group is described.
type Row<'a> = (&'a Group, Option<Lag>);

fn table(visit: &Visit, sample: &GroupsSample, topic: Option<&str>) -> Markup {
    let mut rows: Vec<Row<'_>> = sample.all.iter().filter_map(|group| row(group, topic)).collect();
    if rows.is_empty() {
        return no_groups(visit, topic);
    }
    let table = Table::new(&visit.url, "Groups", "-lag");
    rows.retain(|(group, _)| {
        visit.url.get("type").is_none_or(|kind| kind == group.listed.kind)
            && (table.matches(&group.listed.group) || group.topics.iter().any(|(topic, _)| table.matches(topic)))
    });
    if rows.is_empty() {
        return ui::empty(
            Icon::Search,
            "No group matches",
            html! { p { "Try another name or type." } },
        );
    }
    match table.sort_key() {
        "lag" => table.sort(&mut rows, |(_, lag)| lag.unwrap_or_default().rank()),
        "records" => table.sort(&mut rows, |(_, lag)| lag.map(|lag| lag.records)),
        "members" => table.sort(&mut rows, |(group, _)| group.members),
        "trend" => table.sort(&mut rows, |&(group, _)| std::cmp::Reverse(group.trend)),
        "state" => table.sort(&mut rows, |&(group, _)| &group.listed.state),
        "type" => table.sort(&mut rows, |&(group, _)| &group.listed.kind),
        _ => table.sort(&mut rows, |&(group, _)| &group.listed.group),
    }
    for (group, _) in table.visible(&rows) {
        sample.show(&group.listed.group);
    }
    let columns = [
        Column::main("Group").by("name"),
        Column::text("Type").by("type").wide(),
        Column::text("State").by("state").wide(),
        Column::number("Members").by("members").wide(),
        Column::number("Behind").by("lag"),
        Column::number("Lag").by("records").wide(),
        Column::text("Lag over time").unlabelled().wide(),
        Column::text(if topic.is_some() {
            "Trend in all topics"
        } else {
            "Trend"
        })
        .by("trend")
        .wide(),
    ];
    table.render(columns, &rows, |&(group, lag)| {
        [
            html! {
                (link(group, "row-link")) @if topic.is_none() { (topics(group)) }
                div.group-brief { (cells::state(&group.listed)) (cells::trend(group.trend)) }
            },
            html! { (cells::kind(&group.listed)) },
            cells::state(&group.listed),
            format::or_dash(group.members),
            lag.map_or_else(ui::loading, cells::lag_time),
            lag.map_or_else(ui::loading, cells::lag_records),
            cells::sparkline(&group.history, group.trend),
            html! { div.trend-cell { (cells::trend(group.trend)) } },
        ]
    })
}

fn row<'a>(group: &'a Group, topic: Option<&str>) -> Option<Row<'a>> {
    let Some(topic) = topic else {
        return Some((group, group.lag));
    };
    let (_, lag) = group.topics.iter().find(|(name, _)| name == topic)?;
    Some((group, Some(*lag)))
}

pub(super) fn link(group: &Group, class: &str) -> Markup {
    let name = &group.listed.group;
    let shown = if name.is_empty() {
        "(no name)".into()
    } else {
        format::name(name)
    };
    html! { a class=[Some(class).filter(|it| !it.is_empty())] href=(url::group(name)) { (shown) } }
}

fn topics(group: &Group) -> Markup {
    html! {
        @if let [(first, _), more @ ..] = group.topics.as_slice() {
            " "
            span.group-topics.muted.wide { (format::name(first)) @if !more.is_empty() { " +" (more.len()) } }
        }
    }
}

fn no_groups(visit: &Visit, topic: Option<&str>) -> Markup {
    let line = CommandLine::new(&visit.viewer, ["consume"]).name(topic.unwrap_or("TOPIC"));
    let title = if topic.is_some() {
        "No group reads this topic"
    } else {
        "No groups yet"
    };
    let text = html! {
        p { "A group appears when a consumer joins it, if you may describe it." }
        (ui::command(line.option("--group", "my-group")))
    };
    ui::empty(Icon::Groups, title, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> GroupsSample {
        let groups = [
            ("<b>", "classic", "users", 2_000),
            ("audit", "share", "orders", 9_000),
            ("billing", "consumer", "orders", 60_000),
        ];
        let group = |(name, kind, topic, age_ms): (&str, &str, &str, u64)| {
            let lag = Lag {
                age_ms,
                records: 5,
                ..Lag::default()
            };
            let mut group = Group {
                lag: Some(lag),
                topics: vec![(topic.to_owned(), lag)],
                ..Group::default()
            };
            (group.listed.group, group.listed.kind) = (name.to_owned(), kind.to_owned());
            group
        };
        GroupsSample::of(groups.map(group).into())
    }

    fn names(url: &str, topic: Option<&str>) -> Vec<String> {
        let shown = table(&Visit::of(url), &sample(), topic).0;
        let links = shown.split("class=\"row-link\"").skip(1);
        links
            .map(|rest| rest.split(['<', '>']).nth(1).unwrap().to_owned())
            .collect()
    }

    #[tokio::test]
    async fn the_worst_lag_comes_first_and_groups_that_keep_up_stay_in_place() {
        assert_eq!(names("/groups", None), ["billing", "&lt;b&gt;", "audit"]);
        assert_eq!(names("/groups?sort=-name", None), ["billing", "audit", "&lt;b&gt;"]);
    }

    #[tokio::test]
    async fn groups_are_found_by_name_topic_and_type() {
        assert_eq!(names("/groups?q=BILL", None), ["billing"]);
        assert_eq!(names("/groups?q=ord&type=share", None), ["audit"]);
        assert_eq!(names("/topic?name=orders", Some("orders")), ["billing", "audit"]);
        let unread = table(&Visit::of("/topic"), &sample(), Some("order")).0;
        assert!(unread.contains("klamm consume order --group my-group"), "{unread}");
    }
}
