//! The page with the cluster's own list of events.

use std::sync::Arc;
use std::time::Duration;

use admin::cluster::events::{KINDS, NO_LIST, NOT_LISTED, RecentEvent, RecentEvents, events_call, events_in};
use admin::words::utc_text;
use maud::{Markup, html};
use wire::OwnCall as _;

use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::zone::{self, ZONE};
use crate::ui::{self, Card, Icon, Page, Section, Tone, form, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// `/events` is the stream of updates.
pub(super) const PATH: &str = "/history";
const MAX_AGE: Duration = Duration::from_secs(2);
/// The most events on the page. They are enough for all events of one kind.
const SHOWN_MAX: usize = 500;

/// The events that the user may see, with a filter.
pub(super) async fn page(visit: &Visit) -> Page {
    let url = &visit.url;
    let since = url
        .get("since")
        .map(|text| zone::parse_start(text, url.get(ZONE)))
        .transpose();
    let asked = at_hand(&visit.viewer, "events", MAX_AGE, load(Arc::clone(&visit.viewer))).await;
    let content = match (since, asked) {
        (Err(error), _) => ui::note(Tone::Warning, format::prose(&format!("Since: {error}."))),
        (_, None) => Card::default().with(html! { div.empty { (ui::loading()) } }),
        (_, Some(Err(problem))) => Card::default().with(problem),
        (Ok(since_ms), Some(Ok(all))) => Card::default().with(match &*all {
            Some(all) => selection(visit, all, since_ms),
            None => {
                let why = format::prose(&format!("See the logs of its nodes: {NO_LIST}."));
                ui::empty(Icon::Live, "This cluster keeps no events", html! { p { (why) } })
            }
        }),
    };
    let mut kinds = vec![("", "All kinds")];
    kinds.extend(KINDS.map(|(name, _)| (name, name)));
    let typed = url.get("since").map(|text| zone::spelled(text, url.get(ZONE)));
    let fields = html! {
        (form::search(url, "Filter by text or user"))
        (form::select("kind", "Kind", &kinds, chosen_kind(visit).unwrap_or_default()))
        input name="since" value=[typed] aria-label="Since" placeholder="Since: 12h, or 22:00" autocomplete="off"
            data-on-enter;
        small { (zone::label()) }
        button { "Show" }
    };
    let mut page = Page::new(Section::Overview, "Events");
    let body = html! { (form::filter(url, &[], fields)) (page.live("history", content)) };
    page.body(body)
}

async fn load(viewer: Arc<Viewer>) -> Answer<Option<RecentEvents>> {
    let request = events_call(0, &[], 0).request();
    let mut brokers = viewer.brokers().await?;
    let response = brokers.call_any(&request).await?;
    Ok(events_in(&response)?)
}

fn chosen_kind(visit: &Visit) -> Option<&str> {
    visit
        .url
        .get("kind")
        .filter(|kind| KINDS.iter().any(|(name, _)| name == kind))
}

fn selection(visit: &Visit, all: &RecentEvents, since_ms: Option<i64>) -> Markup {
    let (kind, wanted) = (
        chosen_kind(visit),
        visit.url.get("q").unwrap_or_default().trim().to_lowercase(),
    );
    let is_asked = |name: &str, time_ms: i64| kind.is_none_or(|kind| kind == name) && time_ms >= since_ms.unwrap_or(0);
    let has_text = |event: &RecentEvent| {
        format!("{} {}", event.text, details(event))
            .to_lowercase()
            .contains(&wanted)
    };
    let mut found = all.clone();
    found
        .complete_after_ms
        .retain(|name, after_ms| is_asked(name, *after_ms));
    found
        .events
        .retain(|event| is_asked(event.kind, event.time_ms) && (wanted.is_empty() || has_text(event)));
    // Whole minutes, so that an age doesn't change the page at each update.
    let minute = since_ms.map(|ms| utc_text(ms - ms.rem_euclid(60_000)));
    let command = CommandLine::new(&visit.viewer, ["cluster", "events"])
        .options("--since", minute)
        .options("--kind", kind);
    html! {
        div.stack {
            (list(&found))
            @if found.events.len() > SHOWN_MAX {
                p { "Not shown: " (format::plural(found.events.len() - SHOWN_MAX, "older event")) ". Choose a kind." }
            }
            (coverage(&found))
            small { (NOT_LISTED) }
            (ui::command(command))
        }
    }
}

/// The events, the newest first.
pub(super) fn list(recent: &RecentEvents) -> Markup {
    html! {
        @if recent.events.is_empty() {
            p { "No events to show." }
        } @else {
            ol.events { @for event in recent.events.iter().rev().take(SHOWN_MAX) { (line(event)) } }
        }
    }
}

fn line(event: &RecentEvent) -> Markup {
    let tone = if event.warning { Tone::Warning } else { Tone::Plain };
    html! {
        li {
            span class=(tone.class()) { (tone.icon()) }
            div {
                p { (format::name(&event.text)) }
                small { (format::time(event.time_ms)) (format::name(&details(event))) }
            }
        }
    }
}

fn details(event: &RecentEvent) -> String {
    let author = event.author().map(|author| format!(" · {author}")).unwrap_or_default();
    match event.partitions.as_slice() {
        [] => author,
        names => format!("{author} · e.g. {}", names.join(", ")),
    }
}

/// Says since when the list is complete.
pub(super) fn coverage(recent: &RecentEvents) -> Markup {
    html! {
        small {
            "The cluster has kept events since " (format::time(recent.kept_since_ms)) "."
            @for (kind, after_ms) in &recent.complete_after_ms {
                " The kind " code { (kind) } " is complete only after " (format::time(*after_ms)) "."
            }
            @for caution in recent.cautions() { " " (caution) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_filter_takes_time_kind_and_user_and_names_stay_text() {
        let event = |time_ms: i64, kind: &'static str, user: &str| RecentEvent {
            time_ms,
            kind,
            text: format!("<b>{time_ms}"),
            principal: Some(user.to_owned()),
            ..RecentEvent::default()
        };
        let all = RecentEvents {
            events: vec![
                event(1, "group", "Ann"),
                event(2, "group", "Ann"),
                event(3, "topic", "Ann"),
                event(4, "group", "Bob"),
            ],
            ..RecentEvents::default()
        };
        let page = selection(&Visit::of("/history?kind=group&q=ann"), &all, Some(2)).0;
        assert!(
            page.matches("<li>").count() == 1 && page.contains("&lt;b&gt;2"),
            "{page}"
        );
    }
}
