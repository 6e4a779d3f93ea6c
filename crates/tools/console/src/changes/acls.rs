//! Adds ACLs by role or by operation, and deletes exactly one ACL.

use std::sync::Arc;

use access::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD};
use admin::acls::{Grant, Roles, create_acls, delete_acls, pattern_of, principal};
use maud::{Markup, html};

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::pages::access::Rules;
use crate::pages::access::words::{self, KINDS, named};
use crate::problem::Problem;
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::visit::Visit;

/// What the new ACLs are for, with the labels.
const PURPOSES: [(&str, &str); 5] = [
    ("consumer", "Consumer"),
    ("producer", "Producer"),
    ("both", "Producer and consumer"),
    ("allow", "Allow operations"),
    ("deny", "Deny operations"),
];
/// The parameters that name an ACL, in the order of its fields. No page uses them.
const PARAMETERS: [&str; 7] = [
    "resource",
    "type",
    "pattern",
    "principal",
    "host",
    "operation",
    "permission",
];
/// The most existing names that a field suggests.
const SUGGESTIONS_MAX: usize = 200;
const GONE: &str = "This ACL doesn't exist any more.";
const NO_AUTHORIZER: &str = "The cluster has no authorizer, so it has no ACLs.";

/// `add-acl`. The parameters `user` and `topic` fill in their fields.
pub(super) async fn add(visit: &Visit, form: &Form<'_>) -> Draft {
    let rules = Rules::recent(&visit.viewer, form.max_age()).await;
    let sample = visit.viewer.sampler.latest().await.ok();
    let topics = sample.iter().flat_map(|sample| sample.topics());
    let users = rules.iter().flat_map(|rules| rules.users.iter().flatten());
    let suggestions = html! {
        (suggestions("known-users", users.map(|(name, _)| name)))
        (suggestions("known-topics", topics.filter(|topic| !topic.internal).map(|topic| &topic.topic)))
    };
    let plan = rules
        .map_err(Hold::from)
        .and_then(|rules| plan_addition(visit, form, &rules));
    Draft::new("Add ACLs", "Add", html! { (fields(form)) (suggestions) }, plan)
}

/// The names that a field offers.
pub(super) fn suggestions<'a>(id: &str, names: impl Iterator<Item = &'a String>) -> Markup {
    html! { datalist id=(id) { @for name in names.take(SUGGESTIONS_MAX) { option value=(name) {} } } }
}

/// The style sheet hides the fields that the chosen purpose or type of resource doesn't use.
fn fields(form: &Form<'_>) -> Markup {
    let text = |name: &str| form.text_or(name, form.subject(name));
    let prefix = "orders-* is a prefix, and * is every name.";
    html! {
        div.fields {
            (Field::new("user", "User").required().suggests("known-users").text(text("user")))
            (Field::new("purpose", "Access").select(&PURPOSES, form.text("purpose")))
        }
        div.fields.for-role {
            (Field::new("topic", "Topic").hint(prefix).suggests("known-topics").text(text("topic")))
            div.for-consumer { (Field::new("group", "Group").text(form.text("group"))) }
            div.for-producer { (Field::new("id", "Transactional id").placeholder("None").text(form.text("id"))) }
        }
        div.stack.for-operations {
            div.fields {
                (Field::new("kind", "Resource").select(&words::kind_options(), form.text("kind")))
                div.unless-cluster {
                    (Field::new("resource", "Name").hint(prefix).text(form.text_or("resource", form.subject("topic"))))
                }
            }
            fieldset.operations {
                legend { "Operations" }
                @for operation in Operation::VALUES {
                    @let kinds = KINDS.iter().filter(|kind| applies(*operation, kind.resource_type));
                    div data-kinds=(Vec::from_iter(kinds.map(|kind| kind.resource_type.name())).join(" ")) {
                        (checkbox(operation.name(), &words::operation(*operation), form.is_on(operation.name())))
                    }
                }
            }
        }
        (Field::new("host", "From the address").placeholder("Any").hint("An IP address or a CIDR range.")
            .text(form.text("host")))
    }
}

fn applies(operation: Operation, kind: ResourceType) -> bool {
    operation == Operation::All || kind.operations().contains(&operation)
}

/// The ACLs that the form describes, and the command that adds them.
fn entered(visit: &Visit, form: &Form<'_>) -> Result<(Vec<Acl>, CommandLine), Hold> {
    let text = |name: &str| form.text_or(name, form.subject(name));
    let (user, host, purpose) = (text("user"), form.text("host"), form.text_or("purpose", "consumer"));
    let roles = Roles {
        producer: matches!(purpose, "producer" | "both"),
        consumer: matches!(purpose, "consumer" | "both"),
    };
    let (mut operations, mut resources) = (Vec::new(), Vec::new());
    if roles.any() {
        resources.push((ResourceType::Topic, text("topic").to_owned()));
        resources.extend(
            roles
                .consumer
                .then(|| (ResourceType::Group, form.text("group").to_owned())),
        );
        resources.extend(
            roles
                .producer
                .then(|| (ResourceType::TransactionalId, form.text("id").to_owned())),
        );
    } else {
        let kind = named(ResourceType::VALUES, ResourceType::name, form.text("kind")).unwrap_or(ResourceType::Topic);
        resources.push((kind, words::resource_name(kind, form.text("resource"))));
        let checked = Operation::VALUES.iter().filter(|it| form.is_on(it.name()));
        operations.extend(checked.filter(|it| applies(**it, kind)));
    }
    let lacks_resource = resources.first().is_none_or(|(_, name)| name.is_empty());
    if user.is_empty() || lacks_resource || (operations.is_empty() && !roles.any()) {
        let rest = if roles.any() {
            " and a topic"
        } else {
            ", a resource and operations"
        };
        return Err(Hold::Incomplete(format!("Enter a user{rest} to see the ACLs.")));
    }
    resources.retain(|(_, name)| !name.is_empty());
    let is_denial = purpose == "deny";
    let grant = Grant {
        user,
        host: if host.is_empty() { WILDCARD } else { host },
        permission: if is_denial { Permission::Deny } else { Permission::Allow },
        operations: &operations,
        roles,
    };
    let mut command = CommandLine::new(&visit.viewer, ["acl", if is_denial { "deny" } else { "allow" }]).name(user);
    if !roles.any() {
        command = command.name(Vec::from_iter(operations.iter().map(|it| words::argument(*it))).join(","));
    }
    command = command
        .flag_if("--producer", roles.producer)
        .flag_if("--consumer", roles.consumer);
    let mut patterns = Vec::new();
    for (kind, name) in &resources {
        command = words::with_resource(command, *kind, name);
        let (name, pattern_type) = pattern_of(name);
        patterns.push((*kind, name.to_owned(), pattern_type));
    }
    let acls = grant
        .acls(&patterns)
        .map_err(|error| Hold::Invalid(words::sentence_of(&error)))?;
    Ok((
        acls,
        command.options("--host", Some(host).filter(|host| !host.is_empty())),
    ))
}

fn plan_addition(visit: &Visit, form: &Form<'_>, rules: &Rules) -> Result<Plan, Hold> {
    if matches!(rules.acls, Ok(None)) {
        return Err(Hold::Invalid(NO_AUTHORIZER.to_owned()));
    }
    let (acls, command) = entered(visit, form)?;
    let present = rules.acls.iter().flatten().flatten();
    let present = Vec::from_iter(present.filter(|acl| acls.contains(acl)));
    let is_consumer = matches!(form.text_or("purpose", "consumer"), "consumer" | "both");
    let effect = html! {
        ul.rules {
            @for acl in &acls {
                li { (words::rule(acl)) @if present.contains(&acl) { " " span.muted { "(exists)" } } }
            }
        }
        @if is_consumer && form.text("group").is_empty() {
            p.muted { "Without a group, the user can't join one or commit offsets." }
        }
        @if acls.iter().any(|acl| acl.permission == Permission::Deny) {
            (warning("A denial wins over every ACL that allows. It also applies to clients that are running."))
        }
    };
    let (viewer, added) = (Arc::clone(&visit.viewer), acls.len() - present.len());
    Ok(Plan::new(effect, command, async move {
        let created = create_acls(&mut viewer.any_broker().await?, &acls).await;
        created.map_err(|error| refused(error, "Alter on the cluster"))?;
        Ok(Done::here(format!("Added {}", format::plural(added, "ACL"))))
    }))
}

/// The parameters with which `delete-acl` names this ACL.
pub(crate) fn parameters_of(acl: &Acl) -> Vec<(&str, &str)> {
    let values = [
        &acl.resource_name,
        acl.resource_type.name(),
        acl.pattern_type.name(),
        &acl.principal,
        &acl.host,
        acl.operation.name(),
        acl.permission.name(),
    ];
    PARAMETERS.into_iter().zip(values).collect()
}

fn acl_in(form: &Form<'_>) -> Option<Acl> {
    let [resource, kind, pattern, principal, host, operation, permission] = PARAMETERS.map(|key| form.subject(key));
    Some(Acl {
        resource_name: resource.to_owned(),
        resource_type: named(ResourceType::VALUES, ResourceType::name, kind)?,
        pattern_type: named(PatternType::VALUES, PatternType::name, pattern)?,
        principal: principal.to_owned(),
        host: host.to_owned(),
        operation: named(Operation::VALUES, Operation::name, operation)?,
        permission: named(Permission::VALUES, Permission::name, permission)?,
    })
}

/// `delete-acl`.
pub(super) async fn delete(visit: &Visit, form: &Form<'_>) -> Draft {
    let rules = Rules::recent(&visit.viewer, form.max_age()).await;
    let listed = rules.as_ref().ok().and_then(|rules| rules.acls.as_ref().ok()?.as_ref());
    let plan = match acl_in(form) {
        None => Err(Hold::Invalid("The link names no ACL.".to_owned())),
        Some(acl) if listed.is_some_and(|all| !all.contains(&acl)) => Err(Hold::Invalid(GONE.to_owned())),
        Some(acl) => Ok(plan_deletion(visit, acl)),
    };
    Draft::new("Delete an ACL", "Delete", html! {}, plan).dangerous()
}

fn plan_deletion(visit: &Visit, acl: Acl) -> Plan {
    let (viewer, command) = (Arc::clone(&visit.viewer), removal(visit, &acl));
    let effect = html! {
        p { (words::rule(&acl)) }
        (warning(match acl.permission {
            Permission::Allow => "Clients that depend on this ACL are refused from then on.",
            Permission::Deny => "The ACLs that this denial has overruled apply again.",
        }))
        @if command.is_none() { p.muted { (format::prose("`klamm acl remove` can't name this ACL.")) } }
    };
    let filter = AclFilter {
        resource_type: Some(acl.resource_type),
        resource_name: Some(acl.resource_name),
        pattern: PatternFilter::Only(acl.pattern_type),
        principal: Some(acl.principal),
        host: Some(acl.host),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    };
    Plan::new(effect, command, async move {
        let deleted = delete_acls(&mut viewer.any_broker().await?, &[filter]).await;
        if deleted
            .map_err(|error| refused(error, "Alter on the cluster"))?
            .is_empty()
        {
            return Err(Problem::missing(GONE));
        }
        Ok(Done::here("Deleted the ACL"))
    })
}

/// The command that removes exactly this ACL. `None` if it would read the names as those of another ACL.
fn removal(visit: &Visit, acl: &Acl) -> Option<CommandLine> {
    let is_prefix = acl.pattern_type == PatternType::Prefixed;
    let name = format!("{}{}", acl.resource_name, if is_prefix { "*" } else { "" });
    let is_exact = principal(&acl.principal) == acl.principal
        && pattern_of(&name) == (acl.resource_name.as_str(), acl.pattern_type)
        && words::resource_name(acl.resource_type, &name) == name;
    let line = CommandLine::new(&visit.viewer, ["acl", "remove"]).name(&acl.principal);
    let line = words::with_resource(line.name(words::argument(acl.operation)), acl.resource_type, &name);
    let permission = if acl.permission == Permission::Allow {
        "--allow"
    } else {
        "--deny"
    };
    is_exact.then(|| line.option("--host", &acl.host).flag(permission))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::Query;

    fn acls_of(fields: &str) -> Result<Vec<Acl>, Hold> {
        let visit = Visit::of("/access?do=add-acl");
        entered(&visit, &Form::new(&visit.url, Some(&Query::parse(fields)))).map(|(acls, _)| acls)
    }

    #[tokio::test]
    async fn hidden_fields_add_no_acl() {
        let hidden = "user=a&topic=t&group=g&id=x&kind=GROUP&resource=r&WRITE=1&READ=1";
        let added = |purpose| {
            let acls = acls_of(&format!("{hidden}&purpose={purpose}")).unwrap();
            Vec::from_iter(
                acls.iter()
                    .map(|acl| format!("{} {}", acl.operation.name(), acl.resource_name)),
            )
        };
        assert_eq!(added("consumer"), ["READ t", "DESCRIBE t", "READ g"]);
        assert_eq!(added("deny"), ["READ r"]);
        assert!(matches!(
            acls_of("user=a&purpose=allow&resource=t"),
            Err(Hold::Incomplete(_))
        ));
        for wrong in ["topic=t&host=web", "topic=public,+bulk"] {
            let acls = acls_of(&format!("user=a&purpose=both&{wrong}"));
            assert!(matches!(acls, Err(Hold::Invalid(_))), "{wrong}");
        }
    }

    #[tokio::test]
    async fn a_link_and_a_command_name_exactly_their_acl() {
        let acl = acls_of("user=a&purpose=deny&resource=or*&READ=1").unwrap().remove(0);
        let visit = Visit::of("/access?do=delete-acl");
        let pairs = parameters_of(&acl).into_iter();
        let url = pairs.fold(visit.url.clone(), |url, (key, value)| url.with(key, value));
        assert_eq!(acl_in(&Form::new(&url, None)).as_ref(), Some(&acl));
        let line = removal(&visit, &acl).unwrap().to_string();
        assert!(
            line.starts_with("klamm acl remove User:a read --topic 'or*' --host '*' --deny "),
            "{line}"
        );
        let literal = Acl {
            resource_name: "or*".to_owned(),
            pattern_type: PatternType::Literal,
            ..acl.clone()
        };
        let of_role = Acl {
            principal: "Role:a".to_owned(),
            ..acl
        };
        assert!(removal(&visit, &literal).is_none() && removal(&visit, &of_role).is_none());
    }
}
