//! Deletes a group's offsets in one topic.

use std::sync::Arc;

use maud::html;

use super::subject::subject;
use crate::changes::draft::{Done, Draft, Hold, Plan};
use crate::changes::effect::{refused, warning};
use crate::changes::form::Form;
use crate::command_line::CommandLine;
use crate::ui::format;
use crate::url::Url;
use crate::visit::Visit;

/// The dialog for the parameters `group` and `topic`.
pub(in crate::changes) async fn delete_offsets(visit: &Visit, form: &Form<'_>) -> Draft {
    let topic = form.subject("topic");
    let title = format!("Delete the offsets in {}", format::name(topic));
    Draft::new(title, "Delete", html! {}, plan(visit, form, topic).await).confirmed_by(topic)
}

async fn plan(visit: &Visit, form: &Form<'_>, topic: &str) -> Result<Plan, Hold> {
    let found = subject(&visit.viewer, form).await?;
    let (listed, places) = &*found;
    let (group, shown) = (
        format::name(&listed.group).into_owned(),
        format::name(topic).into_owned(),
    );
    let count = places.iter().filter(|place| place.0 == topic).count();
    if count == 0 {
        return Err(Hold::Invalid(format!("Group {group} has no offsets in {shown}.")));
    }
    let effect = warning(html! {
        "Group " (group) " loses its offsets in " (format::plural(count, "partition")) " of " (shown) ". "
        "If it reads this topic again, it starts as a new group does, so it may skip or repeat records."
    });
    // A group may cease to exist with its last offsets.
    let is_last = count == places.len();
    let line = CommandLine::new(&visit.viewer, ["group", "delete-offsets"]);
    let line = line.name(&listed.group).option("--topic", topic);
    let (viewer, listed, topic) = (Arc::clone(&visit.viewer), listed.clone(), topic.to_owned());
    Ok(Plan::new(effect, line, async move {
        let mut brokers = viewer.brokers().await?;
        let deleted = admin::groups::delete_offsets(&mut brokers, &listed, &topic).await;
        deleted.map_err(|error| refused(error, format!("Delete on group {group}, and Read on topic {shown}")))?;
        let notice = format!("Deleted the offsets of {group} in {shown}");
        Ok(if is_last {
            Done::at(Url::parse("/groups"), notice)
        } else {
            Done::here(notice)
        })
    }))
}
