//! Sets or unsets one configuration of a topic, and warns if that deletes records.

use std::sync::Arc;

use admin::configs::{ConfigChange, ConfigEntry, ConfigResource, ResourceType, alter_configs, describe_each};
use maud::{Markup, html};
use terminal::size::plain_value;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::Answer;
use crate::ui::form::{Field, checkbox};
use crate::ui::{self, format};
use crate::viewer::Viewer;
use crate::visit::Visit;

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const CLEANUP_POLICY: &str = "cleanup.policy";
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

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
            "Enter a value. If you save now, the value is empty.".to_owned(),
        ));
    }
    let loss = loss(entries, key, after.as_deref());
    let effect = html! {
        (ui::facts([("Now", shown(key, entry.value.as_deref())), ("Then", shown(key, after.as_deref()))]))
        @if let Some(loss) = &loss { (warning(loss)) }
    };
    let notice = format!("Changed {key} of topic {}", topic.name());
    let changes = [(topic, vec![change])];
    send(&viewer, &changes, true).await?;
    let plan = Plan::new(effect, command, async move {
        send(&viewer, &changes, false).await?;
        Ok(Done::here(notice))
    });
    Ok(plan.resting_on(loss))
}

async fn send(viewer: &Viewer, changes: &[(ConfigResource, Vec<ConfigChange>); 1], validate_only: bool) -> Answer<()> {
    let altered = alter_configs(&mut *viewer.brokers().await?, changes, validate_only).await;
    altered.map_err(|error| refused(error, format!("AlterConfigs on {}", changes[0].0.title())))
}

/// The value that applies without the topic's own. `None` if the broker doesn't tell it.
fn inherited(entry: &ConfigEntry, own_source: &str) -> Option<String> {
    if entry.source != own_source {
        return entry.value.clone();
    }
    let next = entry.synonyms.iter().find(|synonym| synonym.source != own_source)?;
    let value = next.value.clone()?;
    let unit_ms = match next.key.rsplit('.').next() {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return Some(value),
    };
    Some(value.parse::<i64>().ok()?.saturating_mul(unit_ms).max(-1).to_string())
}

/// A value, and its meaning if it is a time or a size.
fn shown(key: &str, value: Option<&str>) -> Markup {
    let number = value.and_then(limit);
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

/// A limit of retention. `None` for -1, which means no limit.
fn limit(value: &str) -> Option<i64> {
    value.parse().ok().filter(|limit| *limit >= 0)
}

/// Says which records are deleted if `key` gets the value `after`. That is `None` if it is unknown.
fn loss(entries: &[ConfigEntry], key: &str, after: Option<&str>) -> Option<String> {
    let now = |key: &str| entries.iter().find(|entry| entry.key == key)?.value.as_deref();
    let has = |policy: Option<&str>, word: &str| policy.is_some_and(|all| all.split(',').any(|one| one.trim() == word));
    let beyond = |key: &str, limit: i64| match key {
        RETENTION_MS => format!("Records older than {} will be deleted.", format::duration(limit)),
        _ => format!(
            "The oldest records beyond {} in a partition will be deleted.",
            format::short_bytes(limit as f64)
        ),
    };
    let mut losses = Vec::new();
    match (key, after) {
        (RETENTION_MS | RETENTION_BYTES, _) if !has(now(CLEANUP_POLICY), "delete") => {}
        (RETENTION_MS | RETENTION_BYTES | CLEANUP_POLICY, None) => {
            losses.push("The broker doesn't tell the cluster's value. It may delete records.".to_owned());
        }
        (RETENTION_MS | RETENTION_BYTES, Some(after)) => {
            let lower = limit(after).filter(|after| now(key).and_then(limit).is_none_or(|before| *after < before));
            losses.extend(lower.map(|limit| beyond(key, limit)));
        }
        (CLEANUP_POLICY, _) => {
            let begins = |word| has(after, word) && !has(now(key), word);
            if begins("compact") {
                losses.push("All but the newest record of each key will be deleted.".to_owned());
            }
            if begins("delete") {
                let limits = [RETENTION_MS, RETENTION_BYTES].into_iter();
                losses.extend(limits.filter_map(|key| Some(beyond(key, limit(now(key)?)?))));
            }
        }
        (UNCLEAN_ELECTION, Some(after)) if after.eq_ignore_ascii_case("true") && now(key) != Some("true") => {
            losses.push("A replica that is out of sync may become the leader. Records are lost then.".to_owned());
        }
        _ => {}
    }
    (!losses.is_empty()).then(|| losses.join(" "))
}

#[cfg(test)]
mod tests {
    use admin::configs::ConfigSynonym;

    use super::*;

    const OWN: &str = "DYNAMIC_TOPIC_CONFIG";

    fn entry(key: &str, value: &str) -> ConfigEntry {
        ConfigEntry {
            key: key.to_owned(),
            value: Some(value.to_owned()),
            source: OWN,
            read_only: false,
            sensitive: false,
            synonyms: Vec::new(),
        }
    }

    #[test]
    fn only_a_change_that_deletes_records_has_a_warning() {
        for (policy, key, after, expected) in [
            ("delete", RETENTION_MS, Some("60000"), "older than 60 s"),
            ("delete", RETENTION_MS, Some("7200000"), ""),
            ("delete", RETENTION_MS, Some("-1"), ""),
            ("delete", RETENTION_MS, None, "may delete"),
            ("compact", RETENTION_MS, Some("1"), ""),
            ("compact, delete", RETENTION_BYTES, Some("1000"), "beyond 1"),
            ("compact", CLEANUP_POLICY, Some("compact,delete"), "older than 1 h"),
            ("delete", CLEANUP_POLICY, Some("compact"), "newest record of each key"),
            ("compact,delete", CLEANUP_POLICY, Some("delete"), ""),
            ("delete", UNCLEAN_ELECTION, Some("TRUE"), "out of sync"),
            ("delete", "segment.ms", None, ""),
        ] {
            let entries = [
                entry(CLEANUP_POLICY, policy),
                entry(RETENTION_MS, "3600000"),
                entry(RETENTION_BYTES, "-1"),
            ];
            let warning = loss(&entries, key, after).unwrap_or_default();
            let is_right = warning.contains(expected) && warning.is_empty() == expected.is_empty();
            assert!(is_right, "{policy}, {key}={after:?}: {warning}");
        }
    }

    #[test]
    fn the_clusters_value_has_the_unit_of_the_topics_key() {
        let mut retention = entry(RETENTION_MS, "5");
        assert_eq!(inherited(&retention, OWN), None);
        let values = [
            (RETENTION_MS, "5", OWN),
            ("log.retention.hours", "2", "STATIC_BROKER_CONFIG"),
        ];
        retention
            .synonyms
            .extend(values.map(|(key, value, source)| ConfigSynonym {
                key: key.to_owned(),
                value: Some(value.to_owned()),
                source,
            }));
        assert_eq!(inherited(&retention, OWN).as_deref(), Some("7200000"));
    }
}
