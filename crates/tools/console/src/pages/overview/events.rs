//! The list of what has happened in the cluster.

use maud::{Markup, html};

use crate::pages::events::{PATH, coverage, list};
use crate::sampler::{Change, Event, Snapshot};
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Tone};
use crate::url;

/// How many events are shown.
const SHOWN: usize = 12;

/// The card with the recent events.
pub(super) fn events(snapshot: &Snapshot) -> Markup {
    let card = Card::new("Events");
    match &snapshot.kept_events {
        None => card.with(ui::loading()),
        Some(Ok(Some(recent))) => card.aside(html! { a href=(PATH) { "All events" } }).with(html! {
            div.stack { (list(recent)) (coverage(recent)) }
        }),
        Some(Ok(None)) => card.with(watched(snapshot, "This cluster keeps no events.")),
        Some(Err(_)) => card.with(watched(snapshot, "The cluster's own events can't be read now.")),
    }
}

/// The changes that the console has seen between its polls.
fn watched(snapshot: &Snapshot, reason: &str) -> Markup {
    html! {
        div.stack {
            @if snapshot.events().next().is_some() {
                ol.events { @for event in snapshot.events().take(SHOWN) { (line(event)) } }
            } @else {
                p { "No change of brokers, leaders or topics seen yet." }
            }
            small {
                (reason) " The console has watched since " (format::time(snapshot.watched_since_ms))
                ", and misses what happens while none of your tabs is open."
            }
        }
    }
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
        Change::TopicDeleted(Some(name)) => (
            Tone::Plain,
            format!("topic {} is no longer visible", format::name(name)),
        ),
        Change::TopicDeleted(None) => (Tone::Plain, format!("{} no longer visible", count("more topic"))),
        Change::TopicCreated(None) => (Tone::Plain, format!("{} became visible", count("more topic"))),
        Change::PartitionsAdded(None) => (Tone::Plain, format!("{} added", count("more partition"))),
        Change::TopicCreated(Some(name)) => return (Tone::Plain, html! { "topic " (topic(name)) " became visible" }),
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
        assert!(watched(&before, "").0.contains("The console has watched since"));
        let mut after = before.then(&[1], vec![topic("t", &[(1, &[2, 1][..], &[1][..]); 84])]);
        after.kept_events = Some(Ok(None));
        assert!(events(&after).0.contains("broker 2 left: 84 leaders moved"));
    }

    #[test]
    fn a_topic_that_an_acl_may_hide_is_not_called_deleted() {
        let mut after = snapshot(&[1], vec![topic("t", &[])]).then(&[1], Vec::new());
        after.kept_events = Some(Ok(None));
        assert!(events(&after).0.contains("topic t is no longer visible"));
        after.kept_events = Some(Ok(Some(std::sync::Arc::default())));
        assert!(!events(&after).0.contains("topic t"));
    }
}
