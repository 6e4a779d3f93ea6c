//! The table of SCRAM users.

use std::collections::{BTreeMap, HashMap};

use admin::users::Credentials;
use maud::{Markup, html};

use super::page::no_match;
use super::rules::Rules;
use crate::command_line::CommandLine;
use crate::ui::{self, Column, Icon, Table, Tone, format};
use crate::url::Url;
use crate::visit::Visit;

/// The users, each with the number of ACLs that name it.
pub(super) fn table(visit: &Visit, users: &BTreeMap<String, Credentials>, rules: &Rules) -> Markup {
    if users.is_empty() {
        let text = html! {
            p { "Users with a password in the cluster appear here. Certificates and OAuth tokens need no entry." }
            (ui::command(CommandLine::new(&visit.viewer, ["user", "create"]).name("alice")))
        };
        return ui::empty(Icon::Groups, "No SCRAM users", text);
    }
    let acls = rules.acls.as_ref().ok().and_then(Option::as_ref);
    let mut counts = HashMap::<&str, usize>::new();
    for name in acls
        .into_iter()
        .flatten()
        .filter_map(|acl| acl.principal.strip_prefix("User:"))
    {
        *counts.entry(name).or_default() += 1;
    }
    let count = |name: &str| counts.get(name).copied().unwrap_or(0);
    let table = Table::new(&visit.url, "Users", "name");
    let mut rows = Vec::from_iter(users.iter().filter(|(name, _)| table.matches(name)));
    match table.sort_key() {
        "acls" => table.sort(&mut rows, |(name, _)| count(name)),
        _ => table.sort(&mut rows, |(name, _)| *name),
    }
    if rows.is_empty() {
        return no_match("user");
    }
    let columns = [
        Column::main("User").by("name"),
        Column::text("Logs in with").wide(),
        Column::number("ACLs").by("acls"),
        Column::text("Actions").unlabelled(),
    ];
    table.render(columns, &rows, |(name, credentials)| {
        let (shown, user) = (format::name(name), [("user", name.as_str())]);
        let own_acls = Url::parse("/access").with("q", format!("User:{name}"));
        let mechanisms = Vec::from_iter(credentials.keys().map(|mechanism| mechanism.name()));
        [
            html! {
                span.user { (shown) }
                @if visit.viewer.user.as_ref() == Some(*name) { " " (ui::badge(Tone::Accent, "you")) }
            },
            html! { span.muted { (mechanisms.join(", ")) } },
            format::or_dash(acls.map(|_| html! { a href=(own_acls) { (format::exact(count(name))) } })),
            html! {
                @if acls.is_some() {
                    (ui::action_icon(visit, "add-acl", &user, Icon::Plus, &format!("Add ACLs for {shown}")))
                }
                (ui::action_icon(visit, "delete-user", &user, Icon::Trash, &format!("Delete user {shown}")))
            },
        ]
    })
}
