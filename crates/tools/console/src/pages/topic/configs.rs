//! The tab with a topic's configurations, as `klamm config describe --all` gives them. The changed ones come first.

use std::sync::Arc;
use std::time::Duration;

use admin::configs::{ConfigEntry, ConfigResource, ResourceType, describe_each};
use config::topic_keys::topic_key;
use maud::{Markup, Render as _, html};

use super::config_value::readable;
use crate::pages::at_hand::at_hand;
use crate::pages::caveat::caveat;
use crate::problem::{Answer, Problem};
use crate::ui::{self, Card, Column, Icon, Page, Table, Tone, form, format};
use crate::visit::Visit;

/// How soon a change from outside the console shows.
const MAX_AGE: Duration = Duration::from_secs(3);

/// A topic's configurations, sorted by key.
pub(super) type Entries = Answer<Arc<Vec<ConfigEntry>>>;

/// Where a value is set, the nearest place first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Topic,
    Broker,
    Default,
}

impl Source {
    fn of(entry: &ConfigEntry) -> Self {
        if entry.source == ConfigResource::new(ResourceType::Topic, "").own_source() {
            Self::Topic
        } else if entry.is_default() {
            Self::Default
        } else {
            Self::Broker
        }
    }
}

/// The topic's configurations. `None` while they load.
pub(super) async fn load(visit: &Visit, topic: &str) -> Option<Entries> {
    let viewer = Arc::clone(&visit.viewer);
    let resources = [ConfigResource::new(ResourceType::Topic, topic)];
    let acl = format!("DescribeConfigs on topic {}", format::name(topic));
    let entries = async move {
        let described = describe_each(&mut *viewer.brokers().await?, &resources).await;
        let mut described = described.map_err(|error| Problem::from(error).needing(acl))?;
        Ok(described.pop().unwrap_or_default())
    };
    at_hand(&visit.viewer, &format!("configs of {topic}"), MAX_AGE, entries).await
}

/// The search field and the table.
pub(super) fn tab(visit: &Visit, page: &mut Page, topic: &str, entries: Option<&Entries>) -> Markup {
    let content = match entries {
        None => html! { div.empty { (ui::loading()) } },
        Some(Err(problem)) => problem.render(),
        Some(Ok(entries)) => table(visit, topic, entries),
    };
    html! {
        (form::filter(&visit.url, &["name", "tab", "sort"], form::search(&visit.url, "Search configs")))
        (page.live("topic-configs", Card::default().with(content)))
    }
}

fn table(visit: &Visit, topic: &str, entries: &[ConfigEntry]) -> Markup {
    let table = Table::new(&visit.url, "Configs", "source");
    let mut rows: Vec<&ConfigEntry> = entries.iter().filter(|entry| table.matches(&entry.key)).collect();
    if rows.is_empty() {
        return ui::empty(
            Icon::Search,
            "No config has such a name",
            html! { p { "Try a word such as retention." } },
        );
    }
    match table.sort_key() {
        "key" => table.sort(&mut rows, |entry| entry.key.clone()),
        _ => table.sort(&mut rows, |entry| Source::of(entry)),
    }
    let columns = [
        Column::text("Config").by("key"),
        Column::text("Value"),
        Column::text("Source").by("source").wide(),
        Column::main("Description").wide(),
        Column::text("Edit").unlabelled(),
    ];
    html! { div.configs { (table.render(columns, &rows, |entry| cells(visit, topic, entry))) } }
}

fn cells(visit: &Visit, topic: &str, entry: &ConfigEntry) -> [Markup; 5] {
    let (key, source) = (format::name(&entry.key), Source::of(entry));
    let description = topic_key(&entry.key).map_or("", |key| key.doc);
    let subject = [("topic", topic), ("key", entry.key.as_str())];
    [
        html! { span.mono.changed[source == Source::Topic] { @for word in key.split_inclusive('.') { (word) wbr; } } },
        html! {
            @if entry.sensitive { span.muted { "hidden" } }
            @else { (value(&entry.key, entry.value.as_deref())) }
            (caveat(entry))
        },
        html! {
            @match source {
                Source::Topic => {
                    (ui::badge(Tone::Accent, "Changed"))
                    @if let Some(next) = entry.synonyms.iter().find(|one| one.source != entry.source) {
                        span.muted { " from " (inherited(&entry.key, &next.key, next.value.as_deref())) }
                    }
                }
                Source::Broker => { span title=(entry.source) { "Broker" } }
                Source::Default => { span.muted { "Default" } }
            }
        },
        html! { span.muted { (description) } },
        ui::action_icon(visit, "edit-config", &subject, Icon::Pencil, &format!("Edit {key}")),
    ]
}

fn value(key: &str, value: Option<&str>) -> Markup {
    let value = value.unwrap_or_default();
    let shown = readable(key, value).unwrap_or_else(|| format::name(value).into_owned());
    html! { span.config-value title=(format::name(value)) { (format::or_dash((!value.is_empty()).then_some(shown))) } }
}

/// The value of the broker's key `from` as a value of the topic's `key`.
fn inherited(key: &str, from: &str, text: Option<&str>) -> Markup {
    let factor = [(".hours", 3_600_000), (".minutes", 60_000)];
    let factor = factor.iter().find(|(unit, _)| from.ends_with(unit));
    let ms = factor.and_then(|(_, factor)| Some(text?.parse::<i64>().ok()?.saturating_mul(*factor).max(-1)));
    value(key, ms.map(|ms| ms.to_string()).as_deref().or(text))
}

#[cfg(test)]
pub(super) mod tests {
    use admin::configs::ConfigSynonym;

    use super::*;

    pub(in crate::pages::topic) fn entry(key: &str, value: &str, source: &'static str) -> ConfigEntry {
        ConfigEntry {
            key: key.to_owned(),
            value: Some(value.to_owned()),
            source,
            read_only: false,
            sensitive: false,
            synonyms: Vec::new(),
            caveat: None,
        }
    }

    #[test]
    fn changed_configs_come_first_with_the_value_that_they_replace() {
        let mut changed = entry("retention.ms", "3600000", "DYNAMIC_TOPIC_CONFIG");
        changed.synonyms.push(ConfigSynonym {
            key: "log.retention.hours".to_owned(),
            value: Some("168".to_owned()),
            source: "DEFAULT_CONFIG",
        });
        let entries = [
            entry("cleanup.policy", "<b>", "DEFAULT_CONFIG"),
            entry("min.insync.replicas", "2", "STATIC_BROKER_CONFIG"),
            changed,
        ];
        let page = table(&Visit::of("/topic?name=t&tab=configs"), "t", &entries).0;
        let page = page.replace("<wbr>", "");
        let texts = [
            ">retention.ms<",
            ">1 h<",
            ">7 d<",
            ">min.insync.replicas<",
            ">cleanup.policy<",
            ">&lt;b&gt;<",
        ];
        assert!(texts.map(|text| page.find(text).unwrap()).is_sorted(), "{page}");
        assert!(page.contains("do=edit-config&amp;topic=t&amp;key=retention.ms"));
        let filtered = table(&Visit::of("/topic?name=t&tab=configs&q=insync"), "t", &entries).0;
        assert!(filtered.contains("min.insync.replicas") && !filtered.contains("cleanup.policy"));
    }
}
