//! The list of what has happened in the cluster.

use maud::{Markup, html};

use crate::sampler::{Change, Event, Snapshot};
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Icon, Tone};
use crate::url;

/// How many events are shown.
const SHOWN: usize = 12;

/// The card with the recent events.
pub(super) fn events(snapshot: &Snapshot) -> Markup {
    Card::new("Events").with(html! {
        @if snapshot.events().next().is_none() {
            (ui::empty(Icon::Live, "Nothing has changed", html! {
                p { "Failovers, replicas that fall behind and new topics appear here as they happen." }
            }))
        } @else {
            ol.events { @for event in snapshot.events().take(SHOWN) { (line(event)) } }
        }
    })
}

fn line(event: &Event) -> Markup {
    let (tone, text) = words(event);
    html! {
        li {
            span class=(tone.class()) { (tone.icon()) }
            span { (text) }
            small { @if !event.was_watched { "before " } (format::time(event.at_ms)) }
        }
    }
}

fn words(event: &Event) -> (Tone, Markup) {
    let count = |noun| plural(event.count, noun);
    let topic = |name: &str| html! { a href=(url::topic(name)) { (format::name(name)) } };
    let (tone, text) = match &event.change {
        Change::BrokerJoined(id) => (Tone::Good, format!("broker {id} joined")),
        Change::BrokerLeft(id) if event.count == 0 => (Tone::Bad, format!("broker {id} left")),
        Change::BrokerLeft(id) => (Tone::Bad, format!("broker {id} left: {} moved", count("leader"))),
        Change::LeadersMoved(id) => (Tone::Plain, format!("{} moved from broker {id}", count("leader"))),
        Change::EpochsRaised => (Tone::Plain, format!("{} got a new leader epoch", count("partition"))),
        Change::Offline => (Tone::Bad, format!("{} went offline", count("partition"))),
        Change::Online => (Tone::Good, format!("{} came back online", count("partition"))),
        Change::LeftIsr(id) => (
            Tone::Warning,
            format!("{} on broker {id} fell behind", count("replica")),
        ),
        Change::JoinedIsr(id) => (Tone::Good, format!("{} on broker {id} caught up", count("replica"))),
        Change::Reassigned => (Tone::Plain, format!("{} ended", count("partition move"))),
        Change::TopicDeleted(Some(name)) => (Tone::Plain, format!("topic {} deleted", format::name(name))),
        Change::TopicDeleted(None) => (Tone::Plain, format!("{} deleted", count("more topic"))),
        Change::TopicCreated(None) => (Tone::Plain, format!("{} created", count("more topic"))),
        Change::PartitionsAdded(None) => (Tone::Plain, format!("{} added", count("more partition"))),
        Change::TopicCreated(Some(name)) => return (Tone::Plain, html! { "topic " (topic(name)) " created" }),
        Change::PartitionsAdded(Some(name)) => {
            return (Tone::Plain, html! { (count("partition")) " added to " (topic(name)) });
        }
    };
    (tone, html! { (text) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    #[test]
    fn a_failover_is_told_with_the_number_of_its_leaders() {
        let before = snapshot(&[1, 2], vec![topic("t", &[(2, &[2, 1][..], &[2, 1][..]); 84])]);
        assert!(events(&before).0.contains("Nothing has changed"));
        let after = before.then(&[1], vec![topic("t", &[(1, &[2, 1][..], &[1][..]); 84])]);
        assert!(events(&after).0.contains("broker 2 left: 84 leaders moved"));
    }
}
