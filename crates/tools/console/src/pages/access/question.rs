//! "May this user do that?" The answer is that of `klamm acl check`.

use std::sync::Arc;

use access::{Acl, Action, Operation, Resource, ResourceType};
use admin::acls::{Membership, Question, membership};
use maud::{Markup, Render, html};

use super::acls::no_authorizer;
use super::rules::{AGE_MAX, Acls};
use super::words::{self, named};
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::{Answer, Problem};
use crate::ui::form::{self, Field};
use crate::ui::{self, Tone, format};
use crate::url::Url;
use crate::visit::Visit;

/// The fields of the question. Their values are the page's parameters.
pub(super) fn fields(url: &Url) -> Markup {
    let text = |key| url.get(key).unwrap_or_default();
    let operations = Operation::VALUES.iter().filter(|it| **it != Operation::All);
    let labels = Vec::from_iter(operations.map(|it| (it.name(), words::operation(*it))));
    let options = Vec::from_iter(labels.iter().map(|(name, label)| (*name, label.as_str())));
    let fields = html! {
        (Field::new("who", "User").placeholder("alice").text(text("who")))
        (Field::new("may", "Operation").select(&options, text("may")))
        (Field::new("kind", "Resource").select(&words::kind_options(), text("kind")))
        div.unless-cluster { (Field::new("on", "Name").placeholder("orders").text(text("on"))) }
        (Field::new("from", "From the address").placeholder("Any").text(text("from")))
    };
    html! { div.question { (form::filter(url, &["tab"], fields)) } }
}

/// The answer to the question in the URL.
pub(super) async fn answer(visit: &Visit, acls: &Answer<Acls>) -> Markup {
    let acls = match acls {
        Ok(Some(acls)) => acls,
        Ok(None) => return no_authorizer(),
        Err(problem) => return problem.render(),
    };
    let shown =
        |groups: &Membership| decide(visit, acls, groups).unwrap_or_else(|error| ui::note(Tone::Warning, error));
    let (viewer, who) = (
        Arc::clone(&visit.viewer),
        visit.url.get("who").unwrap_or_default().trim().to_owned(),
    );
    if who.is_empty() || acls.iter().all(|acl| acl.group().is_none()) {
        return shown(&Membership::default());
    }
    let key = format!("groups of user {who}");
    let load = async move {
        membership(&mut viewer.any_broker().await?, &who)
            .await
            .map_err(Problem::from)
    };
    match at_hand(&visit.viewer, &key, AGE_MAX, load).await {
        Some(Ok(groups)) => shown(&groups),
        Some(Err(problem)) => problem.render(),
        None => ui::loading(),
    }
}

fn decide(visit: &Visit, acls: &[Acl], groups: &Membership) -> Result<Markup, String> {
    let text = |key| visit.url.get(key).unwrap_or_default().trim();
    let resource_type = named(ResourceType::VALUES, ResourceType::name, text("kind")).unwrap_or(ResourceType::Topic);
    let operation = named(Operation::VALUES, Operation::name, text("may")).unwrap_or(Operation::Read);
    let (user, name) = (text("who"), words::resource_name(resource_type, text("on")));
    if user.is_empty() || name.is_empty() {
        return Ok(html! { p.muted { "Enter a user and a resource. The answer names the ACL that decides." } });
    }
    if name.ends_with('*') {
        return Err("Enter the whole name of one resource, not a prefix.".to_owned());
    }
    let host = Some(text("from")).filter(|host| !host.is_empty()).map(str::parse);
    let host = host.transpose().map_err(|_| "The address isn't an IP address.")?;
    let resource = Resource {
        resource_type,
        name: &name,
    };
    let question = Question::new(user, host, Action { operation, resource });
    let decision = question
        .map_err(|error| words::sentence_of(&error))?
        .decide(acls, groups);
    let line = CommandLine::new(&visit.viewer, ["acl", "check"]).name(user);
    let line = words::with_resource(line.name(words::argument(operation)), resource_type, &name);
    let (tone, verdict) = match decision.check.answer() {
        types::Answer::Yes => (Tone::Good, "Yes"),
        types::Answer::Unchecked if decision.unless.iter().any(|it| it.contains("give --member-of")) => {
            (Tone::Warning, "With some tokens")
        }
        types::Answer::Unchecked => (Tone::Warning, "From some addresses"),
        // Brokers don't show their super users, so only the ACLs' answer is known.
        types::Answer::No if decision.acl.is_some() => (Tone::Bad, "Denied"),
        types::Answer::No => (Tone::Warning, "No ACL allows it"),
    };
    let reasons = html! {
        p {
            strong { (verdict) }
            @if decision.acl.is_some() { ", by this ACL:" } @else { "." }
        }
        @if let Some(acl) = &decision.acl { p { (words::rule(acl)) } }
        @for condition in &decision.unless {
            p { "The answer differs if " (format::name(&condition.replace("give --host", "enter an address").replace("give --member-of", "through a group of the token"))) "." }
        }
    };
    Ok(html! { (ui::note(tone, html! { div.verdict { (reasons) } })) (ui::command(line.options("--host", host))) })
}

#[cfg(test)]
mod tests {
    use access::Permission;

    use super::super::acls::tests::acl;
    use super::*;

    #[tokio::test]
    async fn the_answer_names_the_deciding_acl() {
        let acls = Ok(Some(vec![acl("*", Permission::Allow), acl("eve", Permission::Deny)]));
        for (query, expected) in [
            (
                "who=bob&on=orders",
                ["Yes", "every user", "klamm acl check bob read --topic orders"],
            ),
            ("who=User:eve&on=orders&from=::1", ["Denied", "Deny", "--host ::1"]),
            (
                "who=bob&on=orders&may=WRITE",
                ["No ACL allows it", "The answer differs", "super.users"],
            ),
            (
                "who=bob&kind=CLUSTER&may=ALTER",
                ["No", "allow.everyone", "alter --cluster"],
            ),
            (
                "who=bob&kind=GROUP&on=g&may=WRITE",
                ["warning", "GROUP", "only supports"],
            ),
        ] {
            let shown = answer(&Visit::of(&format!("/access?{query}")), &acls)
                .await
                .into_string();
            assert!(expected.iter().all(|text| shown.contains(text)), "{query}: {shown}");
        }
    }
}
