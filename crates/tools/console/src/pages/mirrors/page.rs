//! The page `/mirrors`. It shows one mirror, and has a tab for each if there are several.

use std::sync::Arc;
use std::time::Duration;

use admin::mirrors::{MirrorError, MirrorStatus, describe_mirrors};
use maud::{Markup, Render, html};
use types::ErrorCode;

use super::verdict::Verdict;
use super::{problems, summary, topics};
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::{Answer, Problem};
use crate::ui::{self, Card, Icon, Page, Section, form, format};
use crate::url::Url;
use crate::visit::Visit;

/// How often the brokers are asked.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The cluster's mirrors. `None` if it can't mirror.
type Mirrors = Option<Vec<MirrorStatus>>;

/// The mirror that the URL names, or else the first.
pub(crate) async fn page(visit: &Visit) -> Page {
    let viewer = Arc::clone(&visit.viewer);
    let load = async move {
        describe_mirrors(&mut *viewer.brokers().await?)
            .await
            .map_err(problem_of)
    };
    let (above, below) = content(visit, at_hand(&visit.viewer, "mirrors", MAX_AGE, load).await);
    let mut page = Page::new(Section::Mirrors, "Mirrors");
    let body = html! {
        (page.live("mirror", above))
        (form::filter(&visit.url, &["name", "sort"], form::search(&visit.url, "Search topics")))
        (page.live("mirror-topics", below))
    };
    page.body(body)
}

pub(super) fn problem_of(error: anyhow::Error) -> Problem {
    match error.downcast_ref() {
        Some(MirrorError::Refused(ErrorCode::ClusterAuthorizationFailed, _)) => {
            Problem::denied("Describe on the cluster")
        }
        _ => error.into(),
    }
}

/// What stands above the search field, and what stands below it.
pub(super) fn content(visit: &Visit, answer: Option<Answer<Arc<Mirrors>>>) -> (Markup, Markup) {
    let alone = |content: Markup| (Card::default().with(content), html! {});
    match answer {
        None => alone(html! { div.empty { (ui::loading()) } }),
        Some(Err(problem)) => alone(problem.render()),
        Some(Ok(mirrors)) => match mirrors.as_deref() {
            None => alone(unsupported(visit)),
            Some([]) => alone(no_mirrors(visit)),
            Some(all @ [first, ..]) => chosen(visit, all, visit.url.get("name").unwrap_or(&first.name)),
        },
    }
}

fn chosen(visit: &Visit, all: &[MirrorStatus], name: &str) -> (Markup, Markup) {
    let tabs = ui::tabs(all.iter().map(|mirror| {
        let tone = Verdict::of(mirror).tone();
        let label = html! { span class=(tone.class()) { (tone.icon()) } " " (format::name(&mirror.name)) };
        (
            label,
            Url::parse("/mirrors").with("name", &mirror.name),
            mirror.name == name,
        )
    }));
    let Some(mirror) = all.iter().find(|mirror| mirror.name == name) else {
        let missing = Problem::missing(format!("This cluster has no mirror {name}."));
        return (html! { (tabs) (Card::default().with(missing)) }, html! {});
    };
    let verdict = Verdict::of(mirror);
    let above = html! {
        @if all.len() > 1 { (tabs) }
        (verdict.headline(mirror))
        (summary::figures(mirror))
        (problems::card(visit, &mirror.findings))
        div.columns { (verdict.next_step(visit, mirror)) (summary::source(mirror)) }
    };
    (above, topics::card(&visit.url, mirror))
}

fn no_mirrors(visit: &Visit) -> Markup {
    let create = CommandLine::new(&visit.viewer, ["mirror", "create"]).name("old");
    let text = html! {
        p {
            "A mirror follows a running Kafka or Klamm cluster with the same offsets, for a move or as a standby. "
            "Its progress and its lag appear here."
        }
        (ui::command(create.option("--from", "SOURCE:9092")))
    };
    ui::empty(Icon::Mirrors, "No mirrors", text)
}

fn unsupported(visit: &Visit) -> Markup {
    let text = html! {
        p {
            "It runs Apache Kafka. It can be a mirror's source: create the mirror "
            "in the Klamm cluster that gets the records, and open the console there."
        }
        (ui::command(CommandLine::new(&visit.viewer, ["mirror", "create"]).name("old")
            .option("--from", visit.viewer.connection.bootstrap()).option("-b", "KLAMM:9092")))
    };
    ui::empty(Icon::Mirrors, "This cluster can't mirror", text)
}
