//! The page `/audit`, with the search of `klamm audit`.

use std::sync::Arc;
use std::time::Duration;

use admin::audit::{AuditQuery, AuditTrail, KINDS, NEEDED_ACL, NO_TRAIL, OcsfRecord, author, earlier_start};
use maud::{Markup, html};
use metadata::proto::AuditKind;

use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand_within;
use crate::ui::zone::{self, ZONE};
use crate::ui::{self, Card, Icon, Page, Section, Tone, form, format};
use crate::url::Url;
use crate::visit::Visit;

/// A search reads all records of its time, so an open page repeats it seldom.
const MAX_AGE: Duration = Duration::from_secs(30);
const WAIT: Duration = Duration::from_millis(500);
const SHOWN_MAX: usize = 200;
const DEFAULT_SINCE: &str = "1d";

/// The newest records that match the page's fields.
pub(super) async fn page(visit: &Visit) -> Page {
    let url = &visit.url;
    let since = given(url, "since").unwrap_or(DEFAULT_SINCE);
    let spelled = zone::spelled(since, url.get(ZONE));
    let kind = given(url, "kind").filter(|kind| KINDS.iter().any(|(name, _)| name == kind));
    let [user, topic, group] = ["user", "topic", "group"].map(|key| given(url, key));
    let content = match zone::parse_start(since, url.get(ZONE)) {
        Err(error) => ui::note(Tone::Warning, format::prose(&format!("Since: {error}."))),
        Ok(since_ms) => {
            let query = AuditQuery {
                since_ms,
                user: user.map(str::to_owned),
                topic: topic.map(str::to_owned),
                group: group.map(str::to_owned),
                kinds: Vec::from_iter(kind.map(str::to_owned)),
                limit: SHOWN_MAX,
            };
            let key = format!("audit {:?}", (&spelled, user, topic, group, kind));
            Card::default().with(search(visit, &key, query).await)
        }
    };
    let mut kinds = vec![("", "All kinds")];
    kinds.extend(KINDS.map(|(name, _)| (name, name)));
    let typed = given(url, "since").map(|_| &spelled);
    let fields = html! {
        @for (name, label, value) in [("user", "User", user), ("topic", "Topic", topic), ("group", "Group", group)] {
            input name=(name) value=[value] aria-label=(label) placeholder=(label) autocomplete="off" autocapitalize="off"
                spellcheck="false" data-on-enter;
        }
        (form::select("kind", "Kind", &kinds, kind.unwrap_or_default()))
        input name="since" value=[typed] aria-label="Since" placeholder="Since: 1d, or 22:00" autocomplete="off" data-on-enter;
        small { (zone::label()) }
        button { "Show" }
    };
    let command = CommandLine::new(&visit.viewer, ["audit"])
        .option("--since", &spelled)
        .options("--user", user)
        .options("--topic", topic)
        .options("--group", group)
        .options("--kind", kind);
    let mut page = Page::new(Section::Audit, "Audit");
    let body = html! {
        (form::filter(url, &[], fields))
        (page.live("audit", html! { (content) (ui::command(command)) }))
    };
    page.body(body)
}

fn given<'a>(url: &'a Url, key: &str) -> Option<&'a str> {
    url.get(key).map(str::trim).filter(|value| !value.is_empty())
}

async fn search(visit: &Visit, key: &str, query: AuditQuery) -> Markup {
    let viewer = Arc::clone(&visit.viewer);
    let load = async move { Ok(query.search(&mut *viewer.brokers().await?).await?) };
    match at_hand_within(WAIT, &visit.viewer, key, MAX_AGE, load).await {
        None => html! { div.empty { (ui::loading()) } },
        Some(Err(problem)) => html! { (problem.needing(NEEDED_ACL)) },
        Some(Ok(trail)) => match &*trail {
            Some(trail) => list(trail),
            None => ui::empty(Icon::Audit, "No audit trail", html! { p { (NO_TRAIL) "." } }),
        },
    }
}

/// The records, the newest first. What they may lack stands above them.
fn list(trail: &AuditTrail) -> Markup {
    html! {
        div.stack {
            @if trail.gaps > 0 {
                (ui::note(Tone::Warning, format!("The trail has {} in this time.", format::plural(trail.gaps, "gap"))))
            }
            small {
                @if let Some(ms) = trail.kept_since_ms { "The oldest record of the trail is from " (format::time(ms)) "." }
                @if trail.omitted > 0 { " Not shown: " (format::plural(trail.omitted, "older record")) "." }
                @for caution in &trail.cautions { " " (caution) }
            }
            @if trail.records.is_empty() {
                p { "No records match." }
            } @else {
                ol.events { @for record in trail.records.iter().rev() { (line(record)) } }
            }
        }
    }
}

fn line(record: &OcsfRecord) -> Markup {
    let tone = match record.kind() {
        Some(AuditKind::Denial | AuditKind::FailedLogin | AuditKind::Gap) => Tone::Warning,
        _ => Tone::Plain,
    };
    html! {
        li {
            span class=(tone.class()) { (tone.icon()) }
            div {
                p { (format::name(&record.message)) }
                small {
                    @if let Some(start_ms) = earlier_start(record) { (format::time(start_ms)) " to " }
                    (format::time(record.time)) " · " (record.metadata.event_code)
                    @if let Some(author) = author(record) { " · " (format::name(&author)) }
                    @if record.count > 1 { " · " (format::plural(record.count, "time")) }
                    @if let Some(unmapped) = record.unmapped { " · " (format::bytes(unmapped.bytes)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::AuditRecord;

    use super::*;

    #[test]
    fn names_stay_text_and_a_gap_is_announced() {
        let denial = AuditRecord {
            principal: "User:<i>".to_owned(),
            client_id: "<u>".to_owned(),
            count: 3,
            ..AuditRecord::new(AuditKind::Denial, "Fetch", "<b>")
        };
        let trail = AuditTrail {
            records: [OcsfRecord::from(&denial)].into(),
            gaps: 1,
            ..AuditTrail::default()
        };
        let page = list(&trail).0;
        for part in ["&lt;b&gt;", "User:&lt;i&gt; (&lt;u&gt;)", "3 times", "has 1 gap"] {
            assert!(page.contains(part), "{page}");
        }
    }
}
