//! Sets or unsets one configuration of a topic, and warns if that deletes records.

use std::sync::Arc;

use admin::configs::{
    ConfigChange, ConfigEntry, ConfigResource, ResourceType, alter_configs, describe_each, inherited, loss,
};
use admin::dry_run::{Expiry, expiry};
use maud::{Markup, html};
use terminal::size::plain_value;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use super::topics::described;
use crate::command_line::CommandLine;
use crate::problem::Answer;
use crate::ui::form::{Field, checkbox};
use crate::ui::{self, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// `edit-config`. Without the parameter `key`, the dialog offers all keys.
pub(super) async fn edit(visit: &Visit, form: &Form<'_>) -> Draft {
    let (name, given) = (form.subject("topic"), form.subject("key"));
    let topic = ConfigResource::new(ResourceType::Topic, name);
    let load = async {
        let described = describe_each(&mut *visit.viewer.brokers().await?, std::slice::from_ref(&topic)).await;
        let mut each = described.map_err(|error| refused(error, format!("DescribeConfigs on topic {name}")))?;
        Ok(each.pop().unwrap_or_default())
    };
    let entries = visit
        .viewer
        .recent(&format!("change {name}"), form.max_age(), load)
        .await;
    let known = entries.as_deref().map_or(&[][..], Vec::as_slice);
    let key = if given.is_empty() { form.text("key") } else { given };
    let entry = known.iter().find(|entry| entry.key == key);
    let now = entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default();
    let fields = html! {
        @if given.is_empty() {
            @let keys = known.iter().map(|entry| (entry.key.as_str(), entry.key.as_str()));
            (Field::new("key", "Config").select(&Vec::from_iter([("", "Choose…")].into_iter().chain(keys)), key))
        }
        div.unless-unset {
            (Field::new("value", "Value").hint("Times and sizes may have a unit, as in 7d or 50MB.")
                .text(form.text_or("value", now)))
        }
        @if given.is_empty() || entry.is_some_and(|entry| entry.source == topic.own_source()) {
            (checkbox("unset", "Use the cluster's value", form.is_on("unset")))
        }
    };
    let plan = match (&entries, entry) {
        (Err(problem), _) => Err(problem.clone().into()),
        (Ok(_), None) if key.is_empty() => Err(Hold::Incomplete("Choose a config.".to_owned())),
        (Ok(_), None) => Err(Hold::Invalid(format!("Topics have no config {key}."))),
        (Ok(_), Some(entry)) => plan(visit, form, topic, known, entry).await,
    };
    let title = format!("Change {} of {name}", if given.is_empty() { "a config" } else { given });
    Draft::new(title, "Save", fields, plan)
}

async fn plan(
    visit: &Visit,
    form: &Form<'_>,
    topic: ConfigResource,
    entries: &[ConfigEntry],
    entry: &ConfigEntry,
) -> Result<Plan, Hold> {
    let (viewer, key) = (Arc::clone(&visit.viewer), entry.key.as_str());
    let command = CommandLine::new(&viewer, ["topic", "alter"]).name(topic.name());
    let typed = form.text_or("value", entry.value.as_deref().unwrap_or_default());
    let (change, after, command) = if form.is_on("unset") {
        let after = inherited(entry, topic.own_source());
        (ConfigChange::delete(key), after, command.option("--delete-config", key))
    } else {
        let value = plain_value(key, typed).map_err(Hold::Invalid)?;
        let command = command.option("--config", format!("{key}={typed}"));
        (ConfigChange::set(key, &value), Some(value), command)
    };
    if change.value.as_deref() == Some("") && !form.is_applied() && entry.value.as_deref() != Some("") {
        return Err(Hold::Incomplete(
            "Enter a value. For an empty one, press Save.".to_owned(),
        ));
    }
    let loss = loss(entries, std::slice::from_ref(&change), topic.own_source());
    let effect = html! {
        (ui::facts([("Now", shown(key, entry.value.as_deref())), ("Then", shown(key, after.as_deref()))]))
        @if let Some(loss) = &loss { (warning(loss)) }
    };
    let notice = format!("Changed {key} of topic {}", topic.name());
    let changes = [(topic, vec![change.clone()])];
    send(&viewer, &changes, true).await?;
    let mut figures = html! {};
    if loss.is_some() && (key.starts_with("retention.") || after.is_some_and(|policy| policy.contains("delete"))) {
        let topic = described(visit, form).await?;
        figures = expiring(expiry(&mut *viewer.brokers().await?, &topic, &change).await);
    }
    let plan = Plan::new(effect, command, async move {
        send(&viewer, &changes, false).await?;
        Ok(Done::here(notice))
    });
    Ok(plan.with_figures(figures))
}

fn expiring(
    Expiry {
        records,
        deleted,
        unchecked,
    }: Expiry,
) -> Markup {
    html! {
        @if records > 0 {
            p {
                "At its next check, retention deletes "
                strong { @if deleted == 0 { "none" } @else { (format::exact(deleted)) } }
                " of " (format::plural(records, "record")) "."
            }
        }
        @if unchecked > 0 {
            p.muted { "The cluster can't tell what retention deletes in " (format::plural(unchecked, "partition")) "." }
        }
    }
}

async fn send(viewer: &Viewer, changes: &[(ConfigResource, Vec<ConfigChange>); 1], validate_only: bool) -> Answer<()> {
    let altered = alter_configs(&mut *viewer.brokers().await?, changes, validate_only).await;
    altered.map_err(|error| refused(error, format!("AlterConfigs on {}", changes[0].0.title())))
}

/// A value, and its meaning if it is a time or a size.
fn shown(key: &str, value: Option<&str>) -> Markup {
    let number = value
        .and_then(|value| value.parse::<i64>().ok())
        .filter(|number| *number >= 0);
    html! {
        @if let Some(value) = value { code { (format::name(value)) } } @else { "The cluster's value" }
        @match number {
            Some(ms) if key.ends_with(".ms") && ms >= 1000 => { " " span.muted { "(" (format::duration(ms)) ")" } }
            Some(size) if key.ends_with("bytes") => {
                " " span.muted { "(" (format::short_bytes(size as f64)) ")" }
            }
            _ => {}
        }
    }
}
