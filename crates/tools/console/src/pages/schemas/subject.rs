//! The page `/schema?subject=S&version=N`. `against=M` marks the differences to version M, and `id=I` instead of a
//! subject shows the schema that records name by this id.

use std::sync::Arc;
use std::time::Duration;

use admin::printable::printable_lines;
use admin::schemas::{Change, Definition, Level, difference, lines_of};
use anyhow::Context as _;
use maud::{Markup, html};
use schema::framing::SchemaId;

use super::lines::{all_lines, counts};
use super::list::type_name;
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::{Answer, Problem};
use crate::shares::Work;
use crate::ui::{self, Card, Icon, Page, Section, format};
use crate::url::{self, Url};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// How soon a new version shows.
const MAX_AGE: Duration = Duration::from_secs(3);
/// The most links to versions or subjects in one line.
const LINKS_MAX: usize = 20;

/// A schema with its place in the registry.
#[derive(Debug)]
struct Shown {
    id: i32,
    definition: Definition,
    /// The subject's version, unless the URL names an id.
    number: Option<i32>,
    versions: Vec<i32>,
    level: Option<Level>,
    /// The subjects and versions with this id, if the URL names it.
    users: Vec<(String, i32)>,
    lines: Vec<(Change, String)>,
}

/// A version of a subject, or a schema by its id.
pub(crate) async fn page(visit: &Visit) -> Page {
    let (viewer, asked) = (Arc::clone(&visit.viewer), visit.url.page());
    let key = asked.to_string();
    let loading = async move { load(&viewer, &asked).await };
    let content = match at_hand(&visit.viewer, &key, MAX_AGE, loading).await {
        None => Card::default().with(html! { div.empty { (ui::loading()) } }),
        Some(Err(problem)) => Card::default().with(problem),
        Some(Ok(shown)) => html! { (Card::default().with(facts(&visit.url, &shown))) (text(visit, &shown)) },
    };
    let by_id = || format!("Schema {}", visit.url.get("id").unwrap_or_default());
    let mut page = Page::new(
        Section::Schemas,
        visit.url.get("subject").map_or_else(by_id, str::to_owned),
    );
    let body = page.live("schema", content);
    let edit = |subject| {
        ui::action(
            visit,
            "register-schema",
            &[("to", subject)],
            Icon::Pencil,
            "New version",
        )
    };
    page.actions(visit.url.get("subject").map(edit).unwrap_or_default())
        .body(body)
}

async fn load(viewer: &Viewer, asked: &Url) -> Answer<Shown> {
    let registry = &viewer.registry;
    let plain = |id: i32, definition: Definition| Shown {
        id,
        lines: lines_of(&definition)
            .into_iter()
            .map(|line| (Change::Kept, line))
            .collect(),
        definition,
        number: None,
        versions: Vec::new(),
        level: None,
        users: Vec::new(),
    };
    let Some(subject) = asked.get("subject") else {
        let id = asked
            .parsed("id")
            .ok_or_else(|| Problem::missing("This link names neither a subject nor an id."))?;
        let mut shown = plain(id, registry.definition(SchemaId::Number(id)).await?);
        shown.users = registry.users_of(id).await?;
        return Ok(shown);
    };
    let version = registry.version(subject, asked.parsed("version")).await?;
    let mut shown = plain(version.id, version.definition);
    shown.number = Some(version.version);
    shown.versions = registry.versions(subject).await?;
    shown.level = registry.level(Some(subject)).await.ok();
    if let Some(against) = asked.parsed("against") {
        let (old, new) = (
            registry.version(subject, Some(against)).await?,
            shown.definition.clone(),
        );
        let place = viewer.share.take(Work::Scan).await;
        let compared = tokio::task::spawn_blocking(move || (difference(&old.definition, &new), drop(place)).0);
        shown.lines = compared.await.context("comparing schemas")?;
    }
    Ok(shown)
}

fn version_link(subject: &str, number: i32) -> Markup {
    html! { a href=(url::subject(subject).with("version", number)) { (format::name(subject)) ", version " (number) } }
}

fn facts(asked: &Url, shown: &Shown) -> Markup {
    let mut facts = vec![
        ("Type", type_name(&shown.definition.schema_type)),
        ("Schema id", html! { (shown.id) }),
    ];
    if let Some(level) = &shown.level {
        let source = if level.global {
            "as the whole registry"
        } else {
            "set for this subject"
        };
        facts.push((
            "Compatibility",
            html! { (format::name(&level.compatibility)) " " span.muted { (source) } },
        ));
    }
    for it in &shown.definition.references {
        let link = version_link(&it.subject, it.version);
        facts.push((
            "Reference",
            html! { p { code { (format::name(&it.name)) } " is " (link) } },
        ));
    }
    for (subject, number) in shown.users.iter().take(LINKS_MAX) {
        facts.push(("Subject", version_link(subject, *number)));
    }
    if shown.users.len() > LINKS_MAX {
        facts.push(("More subjects", html! { (shown.users.len() - LINKS_MAX) }));
    }
    if let Some(number) = shown.number {
        let this = asked.page().without("against").with("version", number);
        facts.push((
            "Version",
            choice(&this, "version", &shown.versions, Some(number), number),
        ));
        let others = Vec::from_iter(shown.versions.iter().copied().filter(|other| *other != number));
        if !others.is_empty() {
            facts.push((
                "Compare with",
                choice(&this, "against", &others, asked.parsed("against"), number),
            ));
        }
    }
    html! { div.schema-facts { (ui::facts(facts)) } }
}

/// Links that set `key` to the first and the last version, and to those around the chosen one or `near`.
fn choice(this: &Url, key: &str, versions: &[i32], chosen: Option<i32>, near: i32) -> Markup {
    let middle = versions.partition_point(|number| *number < chosen.unwrap_or(near));
    let is_listed = |at: usize| at == 0 || at + 1 == versions.len() || at.abs_diff(middle) <= LINKS_MAX / 2;
    html! {
        div.versions id=(key) {
            @for (at, number) in versions.iter().enumerate() {
                @if chosen == Some(*number) { a.button href=(this) aria-current="true" { (number) } }
                @else if is_listed(at) { a.button href=(this.with(key, number)) { (number) } }
                @else if is_listed(at - 1) { "…" }
            }
        }
    }
}

fn text(visit: &Visit, shown: &Shown) -> Markup {
    let (viewer, subject) = (&visit.viewer, visit.url.get("subject").unwrap_or_default());
    let describe = CommandLine::new(viewer, ["schema", "describe"]);
    let plain = || {
        Card::new("Schema").aside(ui::copy(
            Icon::Copy,
            "Copy the schema",
            &printable_lines(&shown.definition.schema),
        ))
    };
    let (card, command) = match (shown.number, visit.url.parsed::<i32>("against")) {
        (Some(number), Some(against)) => (
            Card::new(format!("From version {against} to {number}")).aside(counts(&shown.lines)),
            CommandLine::new(viewer, ["schema", "diff"])
                .name(subject)
                .name(against)
                .name(number),
        ),
        (Some(number), None) => (plain(), describe.name(subject).option("--version", number)),
        (None, _) => (plain(), describe.option("--id", shown.id)),
    };
    card.with(html! {
        (all_lines(&shown.lines))
        (ui::command(command))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_versions_the_ends_and_the_neighbours_are_linked() {
        let versions = Vec::from_iter(1..=1000);
        let links = choice(&url::subject("a/b"), "against", &versions, None, 500).into_string();
        assert_eq!(
            (links.matches("<a ").count(), links.matches('…').count()),
            (LINKS_MAX + 3, 2)
        );
        assert!(links.contains("subject=a%2Fb&amp;against=1000"), "{links}");
    }
}
