//! Brings back a group's offsets from before a reset or a deletion. The group may be deleted.

use std::sync::Arc;

use admin::groups::{SavedChange, SavedOffsets, saved_offsets};
use admin::words::utc_text;
use maud::{Markup, html};

use super::reset::{offsets_plan, sentence};
use crate::changes::draft::{Done, Draft, Hold, Plan};
use crate::changes::effect::refused;
use crate::changes::form::Form;
use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::sampler::now_ms;
use crate::ui::form::Field;
use crate::ui::format;
use crate::visit::Visit;

/// The dialog for the group in the parameter `group`.
pub(in crate::changes) async fn undo_offsets(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("group");
    let (fields, plan) = match load(visit, name).await {
        Ok(saved) => (fields(form, &saved.changes()), plan(visit, form, &saved).await),
        Err(hold) => (html! {}, Err(hold)),
    };
    Draft::new(format!("Undo a change of {}", format::name(name)), "Undo", fields, plan).dangerous()
}

async fn load(visit: &Visit, name: &str) -> Result<SavedOffsets, Hold> {
    let mut brokers = visit.viewer.brokers().await?;
    saved_offsets(&mut brokers, name).await.map_err(hold)
}

fn hold(error: anyhow::Error) -> Hold {
    match Problem::from(error) {
        Problem::Failed(text) => Hold::Invalid(sentence(&text)),
        problem => problem.into(),
    }
}

fn fields(form: &Form<'_>, changes: &[SavedChange]) -> Markup {
    let texts = Vec::from_iter(changes.iter().zip(1..).map(|(change, number)| {
        let partitions = format::plural(change.partitions, "partition");
        let age = format::duration(now_ms() - change.time_ms);
        (
            change.time_ms.to_string(),
            format!("{number}. {} in {partitions}, {age} ago", change.cause),
        )
    }));
    let choices = Vec::from_iter(texts.iter().map(|(time, label)| (time.as_str(), label.as_str())));
    let field = Field::new("at", "Back to before").hint("The latest change is first. Later changes are undone, too.");
    html! { @if !choices.is_empty() { (field.select(&choices, form.text("at"))) } }
}

async fn plan(visit: &Visit, form: &Form<'_>, saved: &SavedOffsets) -> Result<Plan, Hold> {
    let latest = saved.changes().first().map(|change| change.time_ms);
    let at = form.number::<i64>("at", "The time")?.or(latest).unwrap_or_default();
    let mut brokers = visit.viewer.brokers().await?;
    let mut plan = saved.plan(&mut brokers, Some(at)).await.map_err(hold)?;
    if let Some(obstacle) = &plan.obstacle {
        return Err(Hold::Invalid(sentence(obstacle)));
    }
    let line = CommandLine::new(&visit.viewer, ["group", "undo"]).name(&plan.reset.group);
    let line = line.option("--at", utc_text(at)).flag("--execute");
    let target = html! { p { "To the offsets from before " (format::exact_time(at)) "." } };
    let (viewer, shown) = (Arc::clone(&visit.viewer), format::name(&plan.reset.group).into_owned());
    Ok(offsets_plan(
        target,
        line,
        plan.reset.clone(),
        move |reset| async move {
            plan.reset = reset;
            let mut brokers = viewer.brokers().await?;
            let executed = plan.execute(&mut brokers).await;
            executed.map_err(|error| refused(error, format!("Read on group {shown} and its topics")))?;
            let restored = plan.reset.partitions.iter().filter(|it| it.after >= 0).count();
            let counts = [restored, plan.reset.removed_offsets()];
            let [back, gone] = counts.map(|count| format::plural(count, "partition"));
            Ok(Done::here(match counts {
                [0, _] => format!("Removed the offsets of {shown} in {gone}"),
                [_, 0] => format!("Brought back the offsets of {shown} in {back}"),
                _ => format!("Brought back the offsets of {shown} in {back}, and removed them in {gone}"),
            }))
        },
    ))
}
