//! The page of a topic that is missing or denied. A topic may also appear or vanish while its page is open.

use std::sync::Arc;
use std::time::Duration;

use admin::error_advice::{accepted, is_refused_with};
use maud::{Markup, Render as _, html};
use types::ErrorCode;

use crate::command_line::CommandLine;
use crate::problem::{Answer, Problem};
use crate::sampler::Snapshot;
use crate::ui::{self, Card, Icon, Page, format};
use crate::visit::Visit;

/// The part that is empty while the page shows its topic. Once it is filled, the CSS hides the rest of the page.
const GONE: &str = "topic-gone";
/// The only part of a page that was opened without its topic.
const AWAITED: &str = "topic-awaited";
/// How often the cluster is asked about a topic that it doesn't list.
const ASKED_EVERY: Duration = Duration::from_secs(2);

/// The newest snapshot. If it lacks the topic, a broker is asked why: the list also leaves out the denied topics.
pub(super) async fn snapshot_with(visit: &Visit, name: &str) -> Answer<Arc<Snapshot>> {
    let viewer = &visit.viewer;
    let snapshot = viewer.sampler.latest().await?;
    if name.is_empty() || snapshot.topic(name).is_some() {
        return Ok(snapshot);
    }
    if let Some(outage) = &snapshot.outage {
        return Err(outage.problem.clone());
    }
    let exists = async {
        let metadata = viewer.brokers().await?.refresh(Some(&[name])).await?;
        let code = metadata.topics.first().map_or(0, |topic| topic.error_code);
        match accepted("describing the topic", code, None) {
            Ok(()) => {
                viewer.sampler.refresh();
                Ok(true)
            }
            Err(error) if MISSING.iter().any(|code| is_refused_with(&error, *code)) => Ok(false),
            Err(error) => Err(Problem::from(error).needing(format!("Describe on topic {}", format::name(name)))),
        }
    };
    match *viewer
        .recent(&format!("topic exists {name}"), ASKED_EVERY, exists)
        .await?
    {
        true => viewer.sampler.latest().await,
        false => Ok(snapshot),
    }
}

/// The errors for a name that no topic has.
const MISSING: [ErrorCode; 2] = [ErrorCode::UnknownTopicOrPartition, ErrorCode::InvalidTopicException];

/// The page without its topic. Without a `problem`, the topic doesn't exist.
pub(super) fn page(page: Page, visit: &Visit, name: &str, problem: Option<&Problem>) -> Page {
    let card = Card::default().with(problem.map_or_else(|| missing(visit, name), Problem::render));
    let mut page = page.beside_title(html! {}).actions(html! {});
    page.live(GONE, card.clone());
    let body = page.live(AWAITED, card);
    page.body(body)
}

/// The place on a topic's page for the news that the topic is gone. Also tells a page that awaits the topic.
pub(super) fn place(page: &mut Page, name: &str) -> Markup {
    let open = html! {
        form method="get" action="/topic" {
            input type="hidden" name="name" value=(name);
            button.primary { "Open the topic" }
        }
    };
    page.live(
        AWAITED,
        Card::default().with(ui::empty(Icon::Good, "The topic is there now", open)),
    );
    page.live(GONE, html! {})
}

fn missing(visit: &Visit, name: &str) -> Markup {
    let text = html! {
        p {
            "It may have been " a href="/topics?deleted=1" { "deleted" } ". " a href="/topics" { "See all topics" }
            @if !name.is_empty() { ", or create it:" }
        }
        @if !name.is_empty() { (ui::command(CommandLine::new(&visit.viewer, ["topic", "create"]).name(name))) }
    };
    ui::empty(Icon::Search, "No such topic", text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_the_url_stays_text() {
        let page = missing(&Visit::of("/topic"), "<b>; rm").0;
        assert!(page.contains("klamm topic create '&lt;b&gt;; rm'"), "{page}");
        assert!(!missing(&Visit::of("/topic"), "").0.contains("klamm"));
    }
}
