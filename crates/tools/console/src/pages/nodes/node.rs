//! One node: its figures, whether it is safe to stop, its log directories, and its replicas by topic.

use admin::balance::{BalanceStatus, BrokerBalance};
use admin::cluster::{LogDirState, NodeDescription};
use admin::topics::TopicDescription;
use maud::{Markup, Render as _, html};

use super::cells::{self, CLUSTER_ACL, Volume, unknown_figure};
use super::{balancer, configs, stopping};
use crate::command_line::CommandLine;
use crate::problem::{Answer, Problem};
use crate::sampler::Snapshot;
use crate::ui::format::{self, or_dash};
use crate::ui::{self, Card, Column, Icon, Page, Section, Stat, Table, Tone};
use crate::url::{self, Url};
use crate::visit::Visit;

/// What a broker holds of one topic.
#[derive(Debug, Default)]
struct Share<'a> {
    topic: &'a str,
    replicas: usize,
    leaders: usize,
    behind: usize,
    size: Option<u64>,
}

/// The page of the node that the parameter `id` names.
pub(crate) async fn page(visit: &Visit) -> Page {
    let id = visit.url.parsed::<i32>("id");
    let latest = visit.viewer.sampler.latest().await;
    let status = balancer::status(visit).await;
    let status = status.as_deref();
    let found = latest
        .as_deref()
        .map_err(Clone::clone)
        .and_then(|snapshot| find(snapshot, id));
    let (badges, content) = match found {
        Ok((snapshot, node)) => {
            let content = if visit.url.get("tab") == Some("configs") {
                configs::card(visit, snapshot, node.id).await
            } else {
                state(visit, snapshot, node, status)
            };
            (
                html! { (cells::state(node)) (balancer::mode(status, node.id)) (cells::quorum_role(node)) },
                html! { @if node.fenced.is_some() { (figures(snapshot, node)) (tabs(&visit.url, node.id)) } (content) },
            )
        }
        Err(problem) => (html! {}, Card::default().with(problem)),
    };
    let title = id.map_or_else(|| "Node".to_owned(), |id| format!("Node {id}"));
    let broker = status.and_then(|status| status.broker(id?));
    let actions = html! { @if let Some(broker) = broker { (balancer::broker_actions(visit, broker)) } };
    let mut page = Page::new(Section::Nodes, title).beside_title(badges).actions(actions);
    let body = page.live("node", content);
    page.body(body)
}

fn find(snapshot: &Snapshot, id: Option<i32>) -> Answer<(&Snapshot, &NodeDescription)> {
    let node = snapshot.description().nodes.iter().find(|node| Some(node.id) == id);
    Ok((
        snapshot,
        node.ok_or_else(|| Problem::missing("The cluster has no such node."))?,
    ))
}

fn tabs(at: &Url, id: i32) -> Markup {
    let is_configs = at.get("tab") == Some("configs");
    ui::tabs([
        ("State", url::node(id), !is_configs),
        ("Configs", url::node(id).with("tab", "configs"), is_configs),
    ])
}

fn figures(snapshot: &Snapshot, node: &NodeDescription) -> Markup {
    let load = snapshot.load(node.id);
    let brokers = snapshot
        .brokers()
        .iter()
        .map(|broker| snapshot.load(broker.id).replicas);
    let mean = brokers.sum::<usize>() as f64 / snapshot.brokers().len().max(1) as f64;
    let on_disk = |label, known: Option<Stat>| match (known, snapshot.sizes()) {
        (Some(figure), _) => figure,
        (None, None) => Stat::new(label, ui::loading()),
        (None, Some(Err(problem))) => unknown_figure(label, problem.needing(CLUSTER_ACL)),
        (None, Some(Ok(()))) => Stat::new(label, html! { span.muted { "–" } }),
    };
    let stored = cells::stored(node).map(|bytes| Stat::new("Stored", format::bytes(bytes)).remark("in all replicas"));
    let free = Volume::fullest(node).map(|it| Stat::new("Free", it.free()).remark(format!("{} used", it.percent())));
    ui::stats([
        Stat::new("Leaders", format::exact(load.leaders))
            .remark(format!("preferred for {}", format::exact(load.preferred))),
        Stat::new("Replicas", format::exact(load.replicas))
            .remark(format!("the mean is {}", format::exact(mean.round()))),
        on_disk("Stored", stored),
        on_disk("Free", free),
    ])
}

fn state(visit: &Visit, snapshot: &Snapshot, node: &NodeDescription, status: Option<&BalanceStatus>) -> Markup {
    let draining = status.filter(|status| status.broker(node.id).is_some_and(BrokerBalance::is_draining));
    let details = html! { (facts(snapshot, node)) @if draining.is_none() { (drain(visit, snapshot, node.id)) } };
    html! {
        @if let Some(status) = draining { (balancer::card(&visit.url, status)) }
        div.columns {
            (Card::new("Details").with(details))
            @if node.fenced != Some(true) { (stopping::card(visit, snapshot, node.id)) }
        }
        @if !node.log_dirs.is_empty() { (Card::new("Log directories").with(directories(&visit.url, node))) }
        @if node.fenced.is_some() { (Card::new("Replicas by topic").with(shares(&visit.url, snapshot, node.id))) }
    }
}

fn facts(snapshot: &Snapshot, node: &NodeDescription) -> Markup {
    let text = |text: Option<&str>| text.map(|text| format::name(text).render());
    let lag = node
        .quorum
        .as_ref()
        .and_then(|place| Some((place.log_end_offset, place.lag?)));
    let lag = lag.map(|(end, lag)| html! { "at offset " (format::exact(end)) ", " (format::exact(lag)) " behind" });
    let facts = [
        (
            "Roles",
            text(Some(node.roles.join(", ").as_str()).filter(|roles| !roles.is_empty())),
        ),
        (
            "Address",
            text(node.address.as_deref()).map(|address| html! { span.mono { (address) } }),
        ),
        ("Unreachable", text(node.unreachable.as_deref())),
        ("Rack", text(node.rack.as_deref())),
        ("Release", text(cells::release(snapshot, node.id))),
        ("Metadata log", lag),
    ];
    ui::facts(facts.into_iter().filter_map(|(label, value)| Some((label, value?))))
}

fn drain(visit: &Visit, snapshot: &Snapshot, id: i32) -> Markup {
    let command = CommandLine::new(&visit.viewer, ["cluster", "drain"]).name(id);
    html! {
        @if snapshot.load(id).replicas > 0 && snapshot.brokers().iter().any(|broker| broker.id != id) {
            p.muted { "To move all its replicas to other brokers:" }
            (ui::command(command))
        }
    }
}

fn directories(at: &Url, node: &NodeDescription) -> Markup {
    let columns = [
        Column::main("Directory"),
        Column::text("State"),
        Column::number("Stored").wide(),
        Column::text("Disk").wide(),
        Column::number("Free"),
    ];
    let table = Table::new(at, "Log directories", "").prefixed("dirs-");
    table.render(columns, &node.log_dirs, |directory| {
        let path = format::name(&directory.path);
        [
            html! { span.mono title=(path) { (path) } },
            match directory.state {
                LogDirState::Online => ui::badge(Tone::Good, "Online"),
                LogDirState::Full => ui::badge(Tone::Bad, "Full"),
                LogDirState::Offline => ui::badge(Tone::Bad, "Offline"),
            },
            format::bytes(directory.stored_bytes),
            or_dash(Volume::of(directory).map(Volume::cell)),
            or_dash(directory.usable_bytes.map(format::bytes)),
        ]
    })
}

fn shares(at: &Url, snapshot: &Snapshot, id: i32) -> Markup {
    let all = snapshot.topics().iter().map(|topic| Share::of(snapshot, topic, id));
    let mut rows: Vec<Share<'_>> = all.filter(|share| share.replicas > 0).collect();
    if rows.is_empty() {
        let text = html! { p { "New topics and " (format::prose("`klamm cluster balance`")) " place replicas here." } };
        return ui::empty(Icon::Inbox, "This broker holds no replicas", text);
    }
    let table = Table::new(at, "Replicas by topic", "-size");
    match table.sort_key() {
        "topic" => table.sort(&mut rows, |share| share.topic),
        "replicas" => table.sort(&mut rows, |share| share.replicas),
        "leaders" => table.sort(&mut rows, |share| share.leaders),
        "behind" => table.sort(&mut rows, |share| share.behind),
        _ => table.sort(&mut rows, |share| share.size),
    }
    let columns = [
        Column::main("Topic").by("topic"),
        Column::number("Replicas").by("replicas").wide(),
        Column::number("Leaders").by("leaders").wide(),
        Column::number("Out of sync").by("behind"),
        Column::number("Size").by("size"),
    ];
    table.render(columns, &rows, |share| {
        let link = url::topic(share.topic).with("tab", "partitions");
        [
            html! { a.row-link href=(link) { (format::name(share.topic)) } },
            format::exact(share.replicas).render(),
            format::exact(share.leaders).render(),
            or_dash((share.behind > 0).then(|| ui::badge(Tone::Warning, format::exact(share.behind)))),
            or_dash(share.size.map(format::bytes)),
        ]
    })
}

impl<'a> Share<'a> {
    fn of(snapshot: &Snapshot, topic: &'a TopicDescription, id: i32) -> Self {
        let mut share = Self {
            topic: &topic.topic,
            ..Self::default()
        };
        for partition in topic
            .partitions
            .iter()
            .filter(|partition| partition.replicas.contains(&id))
        {
            share.replicas += 1;
            share.leaders += usize::from(partition.leader == Some(id));
            share.behind += usize::from(partition.leader.is_none() || !partition.isr.contains(&id));
            let size = snapshot.replica_size(id, &topic.topic, partition.partition);
            share.size = share.size.into_iter().chain(size).reduce(u64::saturating_add);
        }
        share
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    #[test]
    fn a_brokers_share_counts_only_its_own_replicas() {
        let partitions = [(1, &[1, 2][..], &[1, 2][..]), (2, &[2, 1], &[2]), (2, &[2], &[2])];
        let cluster = snapshot(&[1, 2], vec![topic("t", &partitions)]);
        let share = Share::of(&cluster, &cluster.topics()[0], 1);
        assert_eq!(
            (share.replicas, share.leaders, share.behind, share.size),
            (2, 1, 1, None)
        );
        assert!(find(&cluster, Some(2)).is_ok());
        assert!(matches!(find(&cluster, Some(3)), Err(Problem::Missing(_))));
    }
}
