//! Brings a deleted topic back.

use std::sync::Arc;

use admin::topics::{
    Accepted, DeletedTopic, Doubts, NO_UNDO, NameTaken, UndeleteOptions, Undeletion, choose_deletion, deleted_topics,
    parse_topic_id, read_acls,
};
use maud::{Markup, html};
use terminal::pair::parse_config;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{consent, refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::url;
use crate::visit::Visit;

const NEEDED: &str = "Alter and Describe on the cluster, and Describe on the topic";

/// `undelete-topic`.
pub(super) async fn undelete_topic(visit: &Visit, form: &Form<'_>) -> Draft {
    let old_name = form.subject("topic");
    let name = Some(form.text("as"))
        .filter(|name| !name.is_empty())
        .unwrap_or(old_name);
    let mut doubts = Doubts::default();
    let plan = plan(visit, form, name, &mut doubts).await;
    let choice = |key: &str, label: &str| consent(form, key, label);
    let fields = html! {
        (Field::new("as", "Name").placeholder(old_name).text(form.text("as")))
        (Field::new("configs", "Other configs").placeholder("As before the deletion")
            .hint("One key=value in each line. The topic's retention acts at once, unless you set retention.ms=-1.").area(form.raw("configs"), 2))
        (checkbox("replace", "Set a newer topic aside", form.is_on("replace")))
    };
    let consents = html! {
        @if !doubts.losses.is_empty() { (choice("loss", "Accept that records may be missing")) }
        @if !doubts.open_transactions.is_empty() { (choice("transactions", "Accept the open transactions")) }
        @if !doubts.new_readers.is_empty() { (choice("readers", "Accept the new readers")) }
        @if !doubts.running_groups.is_empty() { (choice("groups", "Accept that running groups may skip records")) }
    };
    Draft::new(format!("Undelete topic {old_name}"), "Undelete", fields, plan).with_context(consents)
}

async fn find(visit: &Visit, form: &Form<'_>, name: &str) -> Result<DeletedTopic, Hold> {
    let id = visit
        .url
        .get("id")
        .map(parse_topic_id)
        .transpose()
        .map_err(Hold::Invalid)?;
    let all = deleted_topics(&mut visit.viewer.any_broker().await?).await?;
    let all = all.ok_or_else(|| Problem::failed(NO_UNDO))?;
    Ok(choose_deletion(&all, form.subject("topic"), name, id)?.clone())
}

/// Sets `doubts`, also if they hold the plan back.
async fn plan(visit: &Visit, form: &Form<'_>, name: &str, doubts: &mut Doubts) -> Result<Plan, Hold> {
    let deleted = find(visit, form, name).await?;
    let lines = Vec::from_iter(form.lines("configs").into_iter().map(str::trim));
    let configs: Result<Vec<_>, _> = lines.iter().copied().map(parse_config).collect();
    let is_renamed = name != deleted.topic;
    let options = UndeleteOptions {
        name: name.to_owned(),
        replace: form.is_on("replace") && !is_renamed,
        configs: configs.map_err(|error| Hold::Invalid(format!("A config is wrong: {error}")))?,
    };
    let accepted = Accepted {
        loss: form.is_on("loss"),
        open_transactions: form.is_on("transactions"),
        new_readers: form.is_on("readers"),
        running_groups: form.is_on("groups"),
    };
    let viewer = Arc::clone(&visit.viewer);
    let mut brokers = viewer.brokers().await?;
    let undeletion = match Undeletion::plan(&mut brokers, deleted.topic_id, &options).await {
        Err(error) if error.is::<NameTaken>() => {
            let other_way = if is_renamed { "" } else { ", or set that topic aside" };
            return Err(Hold::Invalid(format!(
                "A topic {name} exists. Enter another name{other_way}."
            )));
        }
        result => result.map_err(|error| refused(error, NEEDED))?,
    };
    doubts.clone_from(&undeletion.plan.doubts);
    let risks = doubts.lines().join("\n");
    if doubts.check(accepted).is_err() {
        let advice = if doubts.expiring.is_empty() {
            "accept this above"
        } else {
            "set retention.ms under Other configs"
        };
        return Err(Hold::Invalid(format!(
            "Records may be lost or exposed. To go on, {advice}:\n{risks}"
        )));
    }
    let (replaced, acls) = (
        undeletion.plan.replaced_id.clone(),
        read_acls(&mut brokers, name).await?,
    );
    let rescue = replaced.as_ref().map(|id| {
        CommandLine::new(&viewer, ["log", "rescue"])
            .name(name)
            .option("--id", id)
            .option("--as", format!("{name}-new"))
    });
    let effect = html! {
        p {
            "Brings back " (format::plural(deleted.partitions, "partition")) " as " strong { (format::name(name)) }
            ", with the records, configs and groups' offsets of " (format::time(deleted.deleted_ms))
            ". First stop its clients, and any topic operator that would delete it again."
        }
        p.lines { (undeletion.plan.lines().join("\n")) }
        @if let Some(rescue) = rescue {
            (warning(format::prose(&format!("The newer topic is set aside. `{rescue}` takes its records back."))))
        }
        @if !risks.is_empty() { (warning(html! { p.lines { (risks) } })) }
        @if let Some(acls) = &acls { (readers(acls)) }
    };
    let command = CommandLine::new(&viewer, ["topic", "undelete"])
        .name(&deleted.topic)
        .option("--id", deleted.topic_id)
        .options("--as", is_renamed.then_some(name))
        .options("--config", lines)
        .flag_if("--replace", options.replace)
        .flag_if("--accept-loss", accepted.loss)
        .flag_if("--accept-open-transactions", accepted.open_transactions)
        .flag_if("--accept-new-readers", accepted.new_readers)
        .flag_if("--accept-running-groups", accepted.running_groups);
    Ok(Plan::new(effect, command, async move {
        let done = undeletion.apply(&mut brokers, accepted).await?;
        if !done.unfinished.is_empty() {
            return Err(Problem::failed(format!(
                "The topic is back, but {}",
                done.unfinished.join("\n")
            )));
        }
        Ok(Done::at(
            url::topic(&done.topic),
            format!("Undeleted topic {}", done.topic),
        ))
    }))
}

fn readers(acls: &[String]) -> Markup {
    html! {
        p.lines.muted {
            @if acls.is_empty() { "No ACL allows or denies reading it." }
            @else { "These ACLs decide who may read it:\n" (acls.join("\n")) }
        }
    }
}
