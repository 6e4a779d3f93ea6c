//! The page Access, with its tabs.

use std::sync::Arc;

use maud::{Markup, Render, html};

use super::rules::{AGE_MAX, Rules};
use super::{acls, question, quotas, users};
use crate::pages::at_hand::at_hand;
use crate::ui::{self, Card, Icon, Page, Section, form};
use crate::url::Url;
use crate::visit::Visit;

/// The values of the parameter `tab`, with their labels. The first is the default.
const TABS: [(&str, &str); 4] = [
    ("acls", "ACLs"),
    ("check", "Check"),
    ("users", "Users"),
    ("quotas", "Quotas"),
];

/// `/access`.
pub(crate) async fn page(visit: &Visit) -> Page {
    let asked = TABS.into_iter().find(|(tab, _)| visit.url.get("tab") == Some(tab));
    let (tab, _) = asked.unwrap_or(TABS[0]);
    let noun = if tab == "acls" { "ACLs" } else { tab };
    let viewer = Arc::clone(&visit.viewer);
    let load = async move { Rules::load(&viewer).await };
    let rules = at_hand(&visit.viewer, "rules", AGE_MAX, load).await;
    let content = match &rules {
        Some(Ok(rules)) if tab == "check" => question::answer(visit, &rules.acls).await,
        Some(Ok(rules)) => content(visit, tab, rules),
        Some(Err(problem)) => problem.render(),
        None => ui::loading(),
    };
    let rules = rules.and_then(Result::ok);
    let has_acls = rules.as_ref().is_some_and(|rules| matches!(rules.acls, Ok(Some(_))));
    let actions = html! {
        @if rules.as_ref().is_some_and(|rules| rules.users.is_ok()) {
            (ui::action(visit, "create-user", &[], Icon::Plus, "Create user"))
        }
        @if has_acls { (ui::action(visit, "add-acl", &[], Icon::Plus, "Add ACLs")) }
    };
    let mut page = Page::new(Section::Access, "Access").actions(actions);
    let content = page.live("rules", content);
    page.body(html! {
        (ui::tabs(TABS.map(|(key, label)| (label, Url::parse("/access").with("tab", key), key == tab))))
        @if tab == "check" {
            (Card::new("May this user do that?").with(html! {
                div.stack { (question::fields(&visit.url)) div.stack aria-live="polite" { (content) } }
            }))
        } @else {
            @if tab != "acls" || has_acls || rules.is_none() {
                (form::filter(&visit.url, &["tab", "sort"], form::search(&visit.url, &format!("Search {noun}"))))
            }
            (Card::default().with(content))
        }
    })
}

fn content(visit: &Visit, tab: &str, rules: &Rules) -> Markup {
    let table = match tab {
        "users" => rules.users.as_ref().map(|all| users::table(visit, all, rules)),
        "quotas" => rules.quotas.as_ref().map(|all| quotas::table(visit, all)),
        _ => return acls::all(visit, &rules.acls),
    };
    table.unwrap_or_else(Render::render)
}

/// What a table shows if the search leaves no row.
pub(super) fn no_match(noun: &str) -> Markup {
    ui::empty(
        Icon::Search,
        &format!("No {noun} matches"),
        html! { p { "Change or clear the search." } },
    )
}
