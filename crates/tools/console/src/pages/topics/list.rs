//! The page `/topics`.

use admin::topics::TopicDescription;
use maud::{Markup, Render as _, html};

use super::{Health, Summary, deleted, figure};
use crate::command_line::CommandLine;
use crate::pages::groups::lag_time;
use crate::sampler::Snapshot;
use crate::ui::{self, Card, Column, Icon, Page, Section, Table, Tone, chart, form, format};
use crate::url;
use crate::visit::Visit;

/// The parameter that also lists the internal topics.
const INTERNAL: &str = "internal";
/// The parameter that lists the deleted topics instead.
const DELETED: &str = "deleted";

/// All topics that the user may describe.
pub(crate) async fn page(visit: &Visit) -> Page {
    let shows_deleted = visit.url.get(DELETED).is_some();
    let (count, list) = match visit.viewer.sampler.latest().await {
        Ok(_) if shows_deleted => (html! {}, deleted::card(visit).await),
        Ok(snapshot) => content(visit, &snapshot),
        Err(problem) => (html! {}, Card::default().with(problem)),
    };
    let mut page = Page::new(Section::Topics, "Topics")
        .beside_title(count)
        .actions(ui::action(visit, "create-topic", &[], Icon::Plus, "Create topic"));
    let fields = html! {
        (form::search(&visit.url, "Search topics"))
        (form::checkbox(INTERNAL, "Internal topics", visit.url.get(INTERNAL).is_some()))
        (form::checkbox(DELETED, "Deleted topics", shows_deleted))
    };
    let body = html! {
        (form::filter(&visit.url, &["sort"], fields))
        (page.live("topics", list))
    };
    page.body(body)
}

/// The count beside the title, and the list.
fn content(visit: &Visit, snapshot: &Snapshot) -> (Markup, Markup) {
    let with_internal = visit.url.get(INTERNAL).is_some();
    let topics = snapshot
        .topics()
        .iter()
        .filter(|topic| with_internal || !topic.internal);
    let topics: Vec<&TopicDescription> = topics.collect();
    let partitions: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
    let count = html! {
        @if !topics.is_empty() {
            span.muted { (format::plural(topics.len(), "topic")) " · " (format::plural(partitions, "partition")) }
        }
    };
    let list = html! {
        (Card::default().with(list(visit, snapshot, topics)))
        @if let Some(Err(problem)) = snapshot.sizes() {
            p.muted { "Sizes are unknown. " (problem.needing("Describe on the cluster").to_string()) }
        }
    };
    (count, list)
}

fn list(visit: &Visit, snapshot: &Snapshot, mut topics: Vec<&TopicDescription>) -> Markup {
    if topics.is_empty() {
        let text = html! {
            p { "The topics that you may describe appear here, with their size, their traffic and their groups." }
            (ui::command(CommandLine::new(&visit.viewer, ["topic", "create"]).name("orders")))
        };
        return ui::empty(Icon::Topics, "No topics yet", text);
    }
    let table = Table::new(&visit.url, "Topics", "name");
    topics.retain(|topic| table.matches(&topic.topic));
    if topics.is_empty() {
        return ui::empty(
            Icon::Search,
            "No topic has such a name",
            html! { p { "Try a shorter part of it." } },
        );
    }
    sort(&table, snapshot, &mut topics);
    let columns = [
        Column::main("Topic").by("name"),
        Column::text("Health").by("health"),
        Column::number("Partitions").by("partitions").wide(),
        Column::number("Replicas").by("replicas").wide(),
        Column::number("Records").by("records").wide(),
        Column::number("Size").by("size").wide(),
        Column::number("Records/s").by("rate"),
        Column::text("Recent traffic").unlabelled().wide(),
        Column::number("Groups").by("groups").wide(),
        Column::number("Furthest behind").by("lag").wide(),
    ];
    table.render(columns, &topics, |topic| {
        cells(&Summary::of(snapshot, topic), &snapshot.sparkline(&topic.topic))
    })
}

/// Gathers only the figure that it sorts by. All figures of 10,000 topics would take several times as long.
fn sort(table: &Table, snapshot: &Snapshot, topics: &mut [&TopicDescription]) {
    let groups = snapshot.groups.as_ref().and_then(|groups| groups.as_ref().ok());
    let readers = |topic: &TopicDescription| groups?.of_topic(&topic.topic);
    match table.sort_key() {
        // The first click on a column of text sorts upwards, and should bring the faults to the top.
        "health" => table.sort(topics, |topic| std::cmp::Reverse(Health::of(snapshot, topic))),
        "partitions" => table.sort(topics, |topic| topic.partitions.len()),
        "replicas" => table.sort(topics, |topic| topic.replication_factor),
        "records" => table.sort(topics, |topic| snapshot.records(&topic.topic)),
        "size" => table.sort(topics, |topic| snapshot.size(&topic.topic)),
        // Floats without a sign have the order of their bits.
        "rate" => table.sort(topics, |topic| {
            snapshot.rate(&topic.topic).map(|rate| rate.abs().to_bits())
        }),
        "groups" => table.sort(topics, |topic| readers(topic).map(|readers| readers.groups)),
        "lag" => table.sort(topics, |topic| readers(topic).map(|readers| readers.worst)),
        _ => table.sort(topics, |&topic| (topic.internal, topic.topic.as_str())),
    }
}

fn cells(topic: &Summary<'_>, traffic: &[Option<f64>]) -> [Markup; 10] {
    let (page, name, loading) = (url::topic(topic.name), format::name(topic.name), topic.loading);
    // The samples fill the whole width, also in the first seconds of a visit.
    let traffic = &traffic[traffic.iter().take_while(|rate| rate.is_none()).count()..];
    let groups = topic.readers.map(|readers| {
        let label = format!("{} of {name}", format::plural(readers.groups, "group"));
        html! { a href=(page.with("tab", "groups")) aria-label=(label) { (format::exact(readers.groups)) } }
    });
    [
        html! {
            a.row-link href=(page) title=(name) { (name) }
            @if topic.is_internal { " " (ui::badge(Tone::Plain, "internal")) }
        },
        topic.health.render(),
        format::exact(topic.partitions).render(),
        topic.replication_factor.render(),
        figure(topic.records.map(format::count), loading.offsets),
        figure(topic.size.map(format::bytes), loading.sizes),
        topic.rate_figure(),
        chart::sparkline(traffic, Tone::Accent),
        figure(groups, loading.groups),
        figure(topic.readers.map(|readers| lag_time(readers.worst)), loading.groups),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    fn shown(url: &str) -> String {
        let mut topics = vec![
            topic("__consumer_offsets", &[(1, &[1], &[1])]),
            topic("orders", &[(1, &[1, 2], &[1])]),
            topic("payments", &[(-1, &[2], &[])]),
            topic("web.orders", &[(1, &[1], &[1])]),
        ];
        topics[0].internal = true;
        let snapshot = snapshot(&[1], topics)
            .with_ends(1_000, &[("orders", &[500]), ("web.orders", &[0])])
            .with_ends(2_000, &[("orders", &[509]), ("web.orders", &[120])]);
        content(&Visit::of(url), &snapshot).1.0
    }

    fn names(url: &str) -> Vec<String> {
        let page = shown(url);
        let links = page.split("href=\"/topic?name=").skip(1);
        links.map(|link| link.split('"').next().unwrap().to_owned()).collect()
    }

    #[test]
    fn the_url_sets_the_order_and_the_filter() {
        assert_eq!(names("/topics"), ["orders", "payments", "web.orders"]);
        assert_eq!(names("/topics?internal=1")[3], "__consumer_offsets");
        assert_eq!(names("/topics?sort=-rate"), ["web.orders", "orders", "payments"]);
        assert_eq!(names("/topics?sort=-records"), ["orders", "web.orders", "payments"]);
        assert_eq!(names("/topics?sort=health")[..2], ["payments", "orders"]);
        assert_eq!(names("/topics?q=ORD"), ["orders", "web.orders"]);
        assert!(shown("/topics?q=nothing").contains("No topic has such a name"));
    }

    #[test]
    fn a_cluster_without_topics_gets_the_command() {
        let page = content(&Visit::of("/topics"), &snapshot(&[1], Vec::new())).1.0;
        assert!(page.contains("klamm topic create orders -b 127.0.0.1:1"), "{page}");
    }
}
