//! Deletes a group with its offsets.

use std::collections::BTreeSet;
use std::sync::Arc;

use admin::groups::TopicPartition;
use maud::{Markup, html};

use super::subject::subject;
use crate::changes::draft::{Done, Draft, Hold, Plan};
use crate::changes::effect::{refused, warning};
use crate::changes::form::Form;
use crate::command_line::CommandLine;
use crate::ui::format;
use crate::url::Url;
use crate::visit::Visit;

/// The dialog for the group in the parameter `group`.
pub(in crate::changes) async fn delete_group(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("group");
    let title = format!("Delete group {}", format::name(name));
    Draft::new(title, "Delete", html! {}, plan(visit, form, name).await).confirmed_by(name)
}

async fn plan(visit: &Visit, form: &Form<'_>, name: &str) -> Result<Plan, Hold> {
    let found = subject(&visit.viewer, form).await?;
    let (listed, places) = &*found;
    if !listed.is_empty() {
        let state = format::name(&listed.state);
        return Err(Hold::Invalid(format!(
            "The group has members (state {state}). Stop them first."
        )));
    }
    let line = CommandLine::new(&visit.viewer, ["group", "delete"]).name(name);
    let (viewer, name) = (Arc::clone(&visit.viewer), name.to_owned());
    let plan = Plan::new(effect(places), line, async move {
        let shown = format::name(&name).into_owned();
        let mut brokers = viewer.brokers().await?;
        let deleted = admin::groups::delete_group(&mut brokers, &name).await;
        deleted.map_err(|error| refused(error, format!("Delete on group {shown}")))?;
        Ok(Done::at(Url::parse("/groups"), format!("Deleted group {shown}")))
    });
    Ok(plan.resting_on(places))
}

fn effect(places: &[TopicPartition]) -> Markup {
    let topics: BTreeSet<&str> = places.iter().map(|place| place.0.as_str()).collect();
    let topics = match Vec::from_iter(topics).as_slice() {
        [] => return html! { p { "The group has no offsets." } },
        [topic] => format::name(topic).into_owned(),
        topics => format::plural(topics.len(), "topic"),
    };
    warning(html! {
        "The group loses its offsets in " (format::plural(places.len(), "partition")) " of " (topics) ". "
        "A member that joins later starts as a new group does, so it may skip or repeat records."
    })
}
