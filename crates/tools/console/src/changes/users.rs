//! Creates and deletes SCRAM users.

use std::sync::Arc;

use access::Permission;
use admin::acls::{principal, removable_grants, removable_groups, remove_grants};
use admin::node_users::harm_to_brokers;
use admin::users::{Change, DEFAULT_ITERATIONS, alter_user};
use maud::html;
use sasl::Secret;
use sasl::scram::ScramMechanism;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{consent, refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::pages::access::Rules;
use crate::problem::{Answer, Problem};
use crate::ui::form::Field;
use crate::ui::format;
use crate::viewer::Viewer;
use crate::visit::Visit;

/// `create-user`.
pub(super) async fn create(visit: &Visit, form: &Form<'_>) -> Draft {
    let mut grants = 0;
    let plan = plan_creation(visit, form, &mut grants).await;
    let fields = html! {
        (Field::new("user", "Name").required().text(form.text("user")))
        div.fields {
            (Field::new("password", "Password").required().password("new-password"))
            (Field::new("repeated", "The password again").required().password("new-password"))
        }
    };
    let keeping = html! { @if grants > 0 { (consent(form, "keep-acls", "Give the user the ACLs of its name")) } };
    Draft::new("Create a user", "Create", fields, plan).with_context(keeping)
}

async fn plan_creation(visit: &Visit, form: &Form<'_>, grants: &mut usize) -> Result<Plan, Hold> {
    let (viewer, name) = (Arc::clone(&visit.viewer), form.text("user").to_owned());
    if name.is_empty() {
        return Err(Hold::Incomplete("Enter a name to see what will be created.".to_owned()));
    }
    if name.starts_with("User:") {
        return Err(Hold::Invalid("Enter the name without `User:`.".to_owned()));
    }
    let rules = Rules::recent(&viewer, form.max_age()).await?;
    if rules.users.as_ref().map_err(Problem::clone)?.contains_key(&name) {
        let text = "This user exists already. `klamm user passwd` changes a password.";
        return Err(Hold::Invalid(text.to_owned()));
    }
    *grants = grants_of(&rules, &name).unwrap_or(0);
    if *grants > 0 && !form.is_on("keep-acls") {
        let text = "This name already has ACLs, perhaps from a deleted user. Remove them, or give them to this user.";
        return Err(Hold::Invalid(text.to_owned()));
    }
    let effect = html! {
        p {
            "Lets " strong { (format::name(&name)) } " log in with SCRAM-SHA-256 or SCRAM-SHA-512."
            @if *grants > 0 { " The name already has " (format::plural(*grants, "ACL")) "." }
            " The command asks for the password."
        }
    };
    let command = CommandLine::new(&viewer, ["user", "create"])
        .name(&name)
        .flag_if("--keep-acls", *grants > 0);
    let password = (form.raw("password") == form.raw("repeated")).then(|| Secret::new(form.raw("password").to_owned()));
    Ok(Plan::new(effect, command, async move {
        let change = Change::Set {
            password: password.ok_or_else(|| Problem::failed("The passwords differ."))?,
            iterations: DEFAULT_ITERATIONS,
        };
        let changes = ScramMechanism::ALL.map(|mechanism| (mechanism, change.clone()));
        send(&viewer, &name, &changes).await?;
        Ok(Done::here(format!("Created user {name}")))
    }))
}

/// `delete-user`.
pub(super) async fn delete(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("user");
    let plan = plan_deletion(visit, form).await;
    Draft::new(format!("Delete user {name}"), "Delete", html! {}, plan).confirmed_by(name)
}

async fn plan_deletion(visit: &Visit, form: &Form<'_>) -> Result<Plan, Hold> {
    let (viewer, name) = (Arc::clone(&visit.viewer), form.subject("user").to_owned());
    let rules = Rules::recent(&viewer, form.max_age()).await?;
    let held = rules.users.as_ref().map_err(Problem::clone)?.get(&name);
    let held = held.ok_or_else(|| Hold::Invalid(format!("There is no user {name}.")))?;
    let changes = Vec::from_iter(held.keys().map(|mechanism| (*mechanism, Change::Delete)));
    if let Some(harm) = harm_to_brokers(&mut *viewer.brokers().await?, &name, &ScramMechanism::ALL).await {
        return Err(Hold::Invalid(format!("The user can't be deleted, because {harm}.")));
    }
    let grants = removable_grants(&viewer.connection, &name).await;
    let hold = |error| Hold::Invalid(format!("Use `klamm user delete`, because {error}."));
    let grants = grants.map_err(hold)?;
    let groups = removable_groups(&viewer.connection, &name).await.map_err(hold)?.len();
    let effect = html! {
        p {
            "The user can't log in with a password any more. Its quotas stay."
            @if grants > 0 { " This also removes its " (format::plural(grants, "ACL")) " with ALLOW." }
            @if groups > 0 { " It leaves " (format::plural(groups, "group")) " without a DENY." }
        }
        (warning("Klamm cuts each of the user's open connections at its next request, and ends its delegation tokens. Apache Kafka keeps both."))
        @if viewer.user.as_ref() == Some(&name) { (warning("You are signed in as this user, and will be locked out.")) }
    };
    let command = CommandLine::new(&viewer, ["user", "delete"]).name(&name);
    Ok(Plan::new(effect, command, async move {
        let removed = remove_grants(&viewer.connection, &name).await;
        removed.map_err(|error| refused(error, "Alter on the cluster"))?;
        send(&viewer, &name, &changes).await?;
        Ok(Done::here(format!("Deleted user {name}")))
    }))
}

async fn send(viewer: &Viewer, name: &str, changes: &[(ScramMechanism, Change)]) -> Answer<()> {
    let altered = alter_user(&viewer.connection, name, changes).await;
    altered.map_err(|error| refused(error, "Alter on the cluster"))
}

/// The number of ACLs that allow something to the user, if they can be listed.
fn grants_of(rules: &Rules, name: &str) -> Option<usize> {
    let (acls, principal) = (rules.acls.as_ref().ok()?.as_ref()?, principal(name));
    Some(
        acls.iter()
            .filter(|acl| acl.principal == principal && acl.permission == Permission::Allow)
            .count(),
    )
}
