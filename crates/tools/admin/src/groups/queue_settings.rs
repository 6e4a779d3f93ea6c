//! The settings of a share group that decide how its records are delivered.

use std::str::FromStr;

use anyhow::Result;
use serde::Serialize;
use types::{ErrorCode, shell};

use crate::brokers::Brokers;
use crate::configs::{ConfigEntry, ConfigResource, ResourceType, describe_each};
use crate::error_advice::is_refused_with;

/// The group's key for its dead-letter topic.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const DELIVERY_LIMIT: &str = "share.delivery.count.limit";
/// The topic's key that allows dead letters.
const TAKES_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
/// The brokers' key for the start of a dead-letter topic's name.
const DEAD_LETTER_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

/// A field is `None` if the cluster doesn't have the setting.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QueueSettings {
    /// How long a member holds an acquired record.
    pub lock_ms: Option<u64>,
    /// How often a record is delivered at most.
    pub delivery_limit: Option<i16>,
    /// Whether neither the group nor the broker sets that limit.
    #[serde(skip)]
    pub has_default_limit: bool,
    /// The greatest number of offsets in a partition's window.
    pub window: Option<i64>,
    /// How long a released record waits for its next delivery.
    pub retry_delay_ms: Option<u64>,
    /// The topic that gets the records that have failed for good.
    pub dead_letter_topic: Option<String>,
    /// Whether the records of each key are delivered one at a time, in order.
    pub ordered: Option<bool>,
    /// A line for each setting that doesn't apply as it is set.
    #[serde(skip)]
    pub caveats: Vec<String>,
}

impl QueueSettings {
    /// Reads the group's effective settings.
    pub async fn of(brokers: &mut Brokers, group: &str) -> Result<Self> {
        let entries = entries_of(brokers, ResourceType::Group, group).await?;
        Ok(Self {
            lock_ms: value(&entries, "share.record.lock.duration.ms"),
            delivery_limit: value(&entries, DELIVERY_LIMIT),
            has_default_limit: entries
                .iter()
                .any(|it| it.key == DELIVERY_LIMIT && it.source == "DEFAULT_CONFIG"),
            window: value(&entries, "share.partition.max.record.locks"),
            retry_delay_ms: value(&entries, "klamm.share.retry.delay.ms")
                .min(value(&entries, "klamm.share.retry.delay.max.ms")),
            dead_letter_topic: value(&entries, DEAD_LETTER_TOPIC).filter(|name: &String| !name.is_empty()),
            ordered: value(&entries, "klamm.share.order").map(|order: String| order == "key"),
            caveats: entries.iter().filter_map(ConfigEntry::warning).collect(),
        })
    }

    /// Whether a record returns for ever, until a member accepts or rejects it.
    pub fn retries_without_limit(&self) -> bool {
        // Apache Kafka has no setting for the order, and always applies the limit.
        self.ordered
            .is_some_and(|is_ordered| is_ordered || self.has_default_limit)
            && self.dead_letter_topic.is_none()
    }

    /// Says why the dead-letter topic takes no letters. `None` if it does, or if the user may not see the settings.
    pub async fn dead_letter_fault(&self, brokers: &mut Brokers, broker: i32) -> Option<String> {
        let topic = self.dead_letter_topic.as_deref()?;
        let of_broker = entries_of(brokers, ResourceType::Broker, &broker.to_string()).await;
        let prefix: String = value(&of_broker.unwrap_or_default(), DEAD_LETTER_PREFIX).unwrap_or_default();
        let fate = match self.ordered {
            Some(true) => "hold up their keys",
            Some(false) | None => "can't be written",
        };
        if !topic.starts_with(&prefix) {
            return Some(format!(
                "dead letters {fate}, because the name {topic} doesn't begin with {prefix} ({DEAD_LETTER_PREFIX})"
            ));
        }
        let name = shell::name(topic);
        match entries_of(brokers, ResourceType::Topic, topic).await {
            Ok(entries) if value(&entries, TAKES_DEAD_LETTERS) == Some(false) => Some(format!(
                "dead letters {fate}, because topic {topic} doesn't allow them: \
                 `klamm config alter topic {name} -c {TAKES_DEAD_LETTERS}=true`"
            )),
            Err(error) if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) => Some(format!(
                "topic {topic} doesn't exist, so dead letters {fate} unless the brokers may create it: \
                 `klamm topic create {name} -c {TAKES_DEAD_LETTERS}=true`"
            )),
            Ok(_) | Err(_) => None,
        }
    }
}

async fn entries_of(brokers: &mut Brokers, kind: ResourceType, name: &str) -> Result<Vec<ConfigEntry>> {
    let mut described = describe_each(brokers, &[ConfigResource::new(kind, name)]).await?;
    Ok(described.pop().unwrap_or_default())
}

fn value<T: FromStr>(entries: &[ConfigEntry], key: &str) -> Option<T> {
    let entry = entries.iter().find(|entry| entry.key == key)?;
    entry.value.as_deref()?.trim().parse().ok()
}
