//! Deletes all records of a topic, or of one partition.

use std::sync::Arc;

use admin::topics::Emptying;
use maud::html;

use super::draft::{Done, Draft, Hold, Plan, PlannedOffset};
use super::effect::{refused, warning};
use super::form::Form;
use super::topics::described;
use crate::command_line::CommandLine;
use crate::ui::form::Field;
use crate::ui::format;
use crate::url;
use crate::visit::Visit;

/// `empty-topic`.
pub(super) async fn empty_topic(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("topic");
    let fields = Field::new("partition", "Partition")
        .placeholder("All")
        .number(form.text("partition"));
    let plan = plan(visit, form).await;
    Draft::new(format!("Empty topic {name}"), "Empty", fields, plan).confirmed_by(name)
}

async fn plan(visit: &Visit, form: &Form<'_>) -> Result<Plan, Hold> {
    let topic = described(visit, form).await?;
    let (viewer, name) = (Arc::clone(&visit.viewer), topic.topic.clone());
    let only = form.number::<i32>("partition", "The partition")?;
    let mut brokers = viewer.brokers().await?;
    let denied = format!("Delete on topic {name}");
    let emptying = Emptying::plan(&mut brokers, &topic, only).await;
    let mut emptying = emptying.map_err(|error| refused(error, &denied))?;
    let subject = only.map_or_else(|| format!("topic {name}"), |only| format!("partition {only} of {name}"));
    let effect = html! {
        (warning(html! { "Deletes all records that " (subject) " has now. This can't be undone." }))
        p { "The topic, its configuration and later records stay, and offsets go on from where they are. Groups lose what they haven't read." }
    };
    let figures = html! {
        p { "It has " @if emptying.records == 0 { "no records" } @else { "up to " (format::plural(emptying.records, "record")) } "." }
    };
    let offsets = Vec::from_iter(emptying.ends.values().map(|&end| PlannedOffset {
        planned: end,
        possible: 0..=end,
    }));
    let command = CommandLine::new(&viewer, ["topic", "empty"]).name(&name);
    let command = command.options("--partition", only).flag("--yes");
    let plan = Plan::at_offsets(effect, command, offsets, move |shown| async move {
        emptying
            .ends
            .values_mut()
            .zip(shown)
            .for_each(|(end, shown)| *end = shown);
        let emptied = emptying.apply(&mut brokers, viewer.connection.timeout_ms()).await;
        emptied.map_err(|error| refused(error, denied))?;
        Ok(Done::at(url::topic(&name), format!("Emptied {subject}")))
    });
    // The topic may have been deleted and created again while the dialog was open.
    Ok(plan.with_figures(figures).resting_on(&topic.topic_id))
}
