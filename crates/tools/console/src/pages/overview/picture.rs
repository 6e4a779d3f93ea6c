//! The cluster picture: a card for each node, by rack, with a square for each replica.

use std::collections::BTreeMap;

use admin::cluster::NodeDescription;
use maud::{Markup, html};

use super::replicas::{Held, Kind, Replicas, Square};
use crate::command_line::CommandLine;
use crate::pages::nodes::{Volume, fault, quorum_role, title};
use crate::sampler::Snapshot;
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Icon, Tone, chart};
use crate::url;
use crate::visit::Visit;

/// Squares are large up to the first number of replicas on one broker, and small above the second.
const LARGE_MAX: usize = 96;
const MEDIUM_MAX: usize = 300;

/// The card with the picture.
pub(super) fn picture(visit: &Visit, snapshot: &Snapshot) -> Markup {
    let replicas = Replicas::of(snapshot);
    let (mut racks, mut controllers) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for node in &snapshot.description().nodes {
        match node.fenced {
            Some(_) => racks.entry(node.rack.as_deref()).or_default().push(node),
            None => controllers.push(node),
        }
    }
    let most = replicas
        .by_broker
        .values()
        .map(|held| held.squares.len())
        .max()
        .unwrap_or(0);
    let size = match most {
        _ if replicas.is_merged || most > MEDIUM_MAX => "small",
        0..=LARGE_MAX => "large",
        _ => "medium",
    };
    let legend = html! {
        @for (class, words) in Kind::ALL.map(Kind::names) { span.legend { i class=(class) {} (words) } }
    };
    Card::new("Cluster").aside(legend).with(html! {
        div.racks.(size) {
            @for (rack, nodes) in &racks {
                div.rack {
                    @match rack {
                        Some(rack) => h3.cut { "Rack " (format::name(rack)) },
                        None if racks.len() > 1 => h3 { "No rack" },
                        None => {},
                    }
                    div.nodes { @for node in nodes { (card(node, &replicas)) } }
                }
            }
        }
        @if snapshot.topics().is_empty() {
            (ui::empty(Icon::Topics, "No topics yet", html! {
                p { "Each replica of a topic appears as a square on its broker." }
                (ui::command(CommandLine::new(&visit.viewer, ["topic", "create"]).name("orders")))
            }))
        }
        @if !controllers.is_empty() {
            div.nodes { @for node in controllers { (card(node, &replicas)) } }
        }
    })
}

fn card(node: &NodeDescription, replicas: &Replicas<'_>) -> Markup {
    let none = Held::default();
    let held = replicas.by_broker.get(&node.id).unwrap_or(&none);
    html! {
        div.node.down[node.fenced == Some(true)] id={ "node-" (node.id) } {
            div.node-head {
                a href=(url::node(node.id)) title=[node.address.as_deref().map(format::name)] { (title(node)) }
                @match fault(node) {
                    Some((tone, words)) => (ui::badge(tone, words)),
                    None => (quorum_role(node)),
                }
            }
            @if node.fenced.is_some() {
                small { (summary(held)) }
                (squares(held, replicas.is_merged))
                @if let Some(volume) = Volume::fullest(node) {
                    div.disk {
                        small { span { "Disk " (volume.percent()) } span { (volume.free()) " free" } }
                        (volume.bar())
                    }
                }
            }
        }
    }
}

fn summary(held: &Held<'_>) -> String {
    let all: usize = held.counts.values().sum();
    match held.count(Kind::Offline) {
        _ if all == 0 => "No replicas".to_owned(),
        offline if offline == all => format!("{} offline", plural(all, "replica")),
        _ => format!(
            "{} · {}",
            plural(held.count(Kind::Leader), "leader"),
            plural(all, "replica")
        ),
    }
}

fn squares(held: &Held<'_>, is_merged: bool) -> Markup {
    let states = held
        .counts
        .iter()
        .map(|(kind, count)| format!("{count} {}", kind.names().1));
    let label = format!("Replicas: {}", states.collect::<Vec<_>>().join(", "));
    let share = |kind| held.count(kind) as f64 / held.counts.values().sum::<usize>().max(1) as f64;
    let healthy = [(share(Kind::Leader), Tone::Accent), (share(Kind::InSync), Tone::Plain)];
    html! {
        @if is_merged && held.count(Kind::Leader) + held.count(Kind::InSync) > 0 {
            div.merged { (chart::bar(&label, &healthy)) }
        }
        @if !held.squares.is_empty() {
            div.squares role="img" aria-label=(label) { @for one in &held.squares { (square(one)) } }
        }
        @if held.left_out > 0 { small { "and " (format::exact(held.left_out)) " more" } }
        @if !held.internal.is_empty() {
            small.caption { "Internal topics" }
            div.squares.internal aria-hidden="true" { @for one in &held.internal { (square(one)) } }
        }
    }
}

fn square(square: &Square<'_>) -> Markup {
    let (class, words) = square.kind.names();
    html! {
        i.(class).new[square.is_new_leader] data-link=(square.link)
            title={ (format::name(square.topic)) "-" (square.partition) ": " (words) } {}
    }
}

#[cfg(test)]
mod tests {
    use super::super::replicas::SQUARES_MAX;
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    #[test]
    fn after_a_failover_the_dead_card_stays_and_the_new_leader_pulses() {
        let before = snapshot(&[1, 2, 3], vec![topic("t", &[(2, &[2, 1, 3], &[2, 1, 3])])]);
        let page = picture(&Visit::of("/"), &before).0;
        assert_eq!(page.matches("data-link=\"0\"").count(), 3);
        assert!(!page.contains(" new") && !page.contains("down"), "{page}");
        let page = picture(
            &Visit::of("/"),
            &before.then(&[1, 3], vec![topic("t", &[(1, &[2, 1, 3], &[1])])]),
        )
        .0;
        let in_order = ["lead new", "node down", "t-0: offline", "t-0: out of sync"];
        assert!(in_order.map(|text| page.find(text).unwrap()).is_sorted(), "{page}");
    }

    #[test]
    fn a_large_cluster_has_bars_and_a_limited_number_of_faulty_squares() {
        let partitions = vec![(1, &[1, 2][..], &[1][..]); 50_000];
        let page = picture(&Visit::of("/"), &snapshot(&[1], vec![topic("t", &partitions)])).0;
        assert!((1..=SQUARES_MAX).contains(&page.matches("data-link").count()));
        assert!(!page.contains(": leader") && page.contains("Replicas: 50000 leader"));
        assert!(page.contains("and 49,700 more"));
    }
}
