//! The table of ACLs: all of them, or those that apply to one topic.

use std::sync::Arc;

use access::{Acl, AclFilter, PatternFilter, ResourceType, WILDCARD};
use maud::{Markup, Render, html};

use super::rules::{AGE_MAX, Acls, matching};
use super::words;
use crate::changes::acl_parameters;
use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::ui::{self, Card, Column, Icon, Table, format};
use crate::visit::Visit;

/// The card with the ACLs that apply to a topic: by its name, by a prefix, or by the wildcard.
pub(crate) async fn of_topic(visit: &Visit, topic: &str) -> Markup {
    let filter = AclFilter {
        resource_type: Some(ResourceType::Topic),
        resource_name: Some(topic.to_owned()),
        pattern: PatternFilter::Match,
        ..AclFilter::default()
    };
    let viewer = Arc::clone(&visit.viewer);
    let load = async move { matching(&mut viewer.any_broker().await?, filter).await };
    let card = Card::new("ACLs that apply");
    match at_hand(&visit.viewer, &format!("acls {topic}"), AGE_MAX, load).await {
        None => card.with(ui::loading()),
        Some(Err(problem)) => card.with(problem),
        Some(Ok(acls)) => {
            let add = ui::action(visit, "add-acl", &[("topic", topic)], Icon::Plus, "Add ACLs");
            let card = card.aside(html! { @if acls.is_some() { (add) } });
            card.with(content(visit, &acls, topic))
        }
    }
}

/// The table of all ACLs.
pub(super) fn all(visit: &Visit, acls: &Answer<Acls>) -> Markup {
    acls.as_ref()
        .map_or_else(Render::render, |acls| content(visit, acls, "orders"))
}

/// What stands in place of ACLs in a cluster without an authorizer.
pub(super) fn no_authorizer() -> Markup {
    let setting = "`authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer`";
    let text = html! {
        p { (format::prose(&format!("The cluster has no authorizer. ACLs apply when the nodes have {setting}."))) }
        p { "To try them on this machine:" }
        (ui::command("klamm dev --secure"))
    };
    ui::empty(Icon::Access, "Every client may do everything", text)
}

/// `topic` is for the example in an empty table.
fn content(visit: &Visit, acls: &Acls, topic: &str) -> Markup {
    let Some(acls) = acls else { return no_authorizer() };
    if acls.is_empty() {
        let line = CommandLine::new(&visit.viewer, ["acl", "allow"]).name("alice");
        let text = html! {
            p { "Only super users have access, unless " code { "allow.everyone.if.no.acl.found" } " is on." }
            (ui::command(line.flag("--producer").option("--topic", topic)))
        };
        return ui::empty(Icon::Access, "No ACLs", text);
    }
    let table = Table::new(&visit.url, "ACLs", "user");
    let mut rows = Vec::from_iter(acls.iter().filter(|acl| {
        let fields = admin::acls::cells(acl);
        fields.iter().any(|field| table.matches(field)) || table.matches(&words::operation(acl.operation))
    }));
    match table.sort_key() {
        "resource" => table.sort(&mut rows, |acl| (acl.resource_type, &acl.resource_name)),
        "permission" => table.sort(&mut rows, |acl| acl.permission),
        "operation" => table.sort(&mut rows, |acl| acl.operation.name()),
        _ => table.sort(&mut rows, |acl| &acl.principal),
    }
    if rows.is_empty() {
        return super::page::no_match("ACL");
    }
    let columns = [
        Column::text("User").by("user").wide(),
        Column::text("Permission").by("permission").wide(),
        Column::text("Operation").by("operation").wide(),
        Column::main("Resource").by("resource"),
        Column::text("From").wide(),
        Column::text("Actions").unlabelled(),
    ];
    html! {
        (table.render(columns, &rows, |acl| cells(visit, acl)))
        p.muted { "ACLs don't apply to the users in " code { "super.users" } ". Brokers don't show who they are." }
    }
}

fn cells(visit: &Visit, acl: &Acl) -> [Markup; 6] {
    [
        html! { span.principal { (words::user(acl)) } },
        words::permission(acl),
        html! { (words::operation(acl.operation)) },
        html! { span.wide { (words::resource(acl)) } span.on-phone { (words::rule(acl)) } },
        html! { @if acl.host == WILDCARD { span.muted { "anywhere" } } @else { code { (format::name(&acl.host)) } } },
        ui::action_icon(
            visit,
            "delete-acl",
            &acl_parameters(acl),
            Icon::Trash,
            "Delete this ACL",
        ),
    ]
}

#[cfg(test)]
pub(super) mod tests {
    use access::{Operation, PatternType, Permission};

    use super::*;
    use crate::problem::Problem;

    /// An ACL for reading the topics with the prefix `or`.
    pub(in crate::pages::access) fn acl(user: &str, permission: Permission) -> Acl {
        Acl {
            resource_name: "or".to_owned(),
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            principal: format!("User:{user}"),
            host: WILDCARD.to_owned(),
            operation: Operation::Read,
            permission,
        }
    }

    #[tokio::test]
    async fn each_state_has_its_words() {
        let two = || Ok(Some(vec![acl("<b>", Permission::Allow), acl("eve", Permission::Deny)]));
        for (url, acls, present, absent) in [
            ("/access", two(), "&lt;b&gt;", "<b>"),
            ("/access?q=deny", two(), "topics with the prefix", "&lt;b&gt;"),
            ("/access", two(), "super.users", "No ACLs"),
            ("/access?q=zed", two(), "No ACL matches", "eve"),
            ("/access", Ok(Some(Vec::new())), "klamm acl allow", "<table"),
            ("/access", Ok(None), "no authorizer", "No ACLs"),
            (
                "/access",
                Err(Problem::denied("Describe on the cluster")),
                "Describe on the cluster",
                "No ACLs",
            ),
        ] {
            let shown = all(&Visit::of(url), &acls).into_string();
            assert!(shown.contains(present) && !shown.contains(absent), "{url}: {shown}");
        }
    }
}
