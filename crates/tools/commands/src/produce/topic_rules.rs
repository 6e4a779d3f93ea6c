//! What a topic accepts and keeps. librdkafka knows neither, and drops the broker's reason for a refusal.

use std::collections::BTreeMap;
use std::sync::Once;

use admin::brokers::Brokers;
use admin::connection::{Cluster, Connection};
use admin::error_advice::is_refused_with;
use admin::mirrors::mirrors_by_topic;
use admin::one_record::try_any_record;
use admin::topics::{describe_one, effective_configs, has_retention_grace};
use admin::transactions::now_ms;
use admin::words::utc_text;
use anyhow::{Result, bail, ensure};
use rdkafka::config::ClientConfig;
use rdkafka::error::RDKafkaErrorCode;
use terminal::output::note;
use types::{ErrorCode, shell};

use super::input::Record;

/// librdkafka's default limit for a record and for a batch, and the highest one that it allows.
const DEFAULT_BYTES: i64 = 1_000_000;
const BYTES_MAX: i64 = 1_000_000_000;
/// The limit if the topic's is unknown. A broker closes the connection for a request of over 100 MiB.
const UNKNOWN_BYTES: i64 = 100_000_000;
/// What a topic that the first record creates is assumed to get. With this retention or a longer one, Klamm keeps new records
/// whatever their timestamps.
const DEFAULT_RETENTION_MS: i64 = 7 * 24 * 60 * 60 * 1_000;
const GIVE_KEYS: &str = "give -k SEPARATOR or --fixed-key KEY, or the field key in JSON";

/// The default stands for a topic whose settings are unknown. The broker then decides alone.
#[derive(Debug, Default)]
pub(super) struct TopicRules {
    is_visible: bool,
    is_compacted: Option<bool>,
    bytes_max: Option<i64>,
    /// The retention deletes records with an earlier timestamp.
    kept_since: Option<i64>,
    /// Such records stay for seven days after they are written.
    has_grace: bool,
}

impl TopicRules {
    /// Reads the topic's settings, and says if there is no such topic.
    pub(super) async fn ask(cluster: &mut Cluster, name: &str, has_timestamps: bool) -> Result<Self> {
        let now = now_ms()?;
        match describe_one(cluster, name).await {
            Ok(topic) => {
                let mut rules = Self::of(&effective_configs(cluster, &topic).await.unwrap_or_default(), now);
                let is_long = rules
                    .kept_since
                    .is_some_and(|since| now - since >= DEFAULT_RETENTION_MS);
                rules.has_grace = has_timestamps && is_long && has_retention_grace(cluster, Some(&topic)).await;
                Ok(rules)
            }
            Err(error) => {
                if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) {
                    note(&format!(
                        "note: topic {name} is new: the first record creates it, if the cluster allows that"
                    ));
                    return Ok(Self {
                        kept_since: Some(now - DEFAULT_RETENTION_MS),
                        has_grace: has_timestamps && has_retention_grace(cluster, None).await,
                        ..Self::default()
                    });
                }
                Ok(Self::default())
            }
        }
    }

    fn of(configs: &BTreeMap<String, String>, now: i64) -> Self {
        let number = |key: &str| configs.get(key)?.trim().parse::<i64>().ok();
        let has = |key: &str, word: &str| configs.get(key).map(|value| value.contains(word));
        let expires = has("cleanup.policy", "delete") == Some(true)
            && has("message.timestamp.type", "LogAppendTime") != Some(true);
        Self {
            is_visible: true,
            is_compacted: has("cleanup.policy", "compact"),
            bytes_max: number("max.message.bytes"),
            kept_since: number("retention.ms")
                .filter(|ms| expires && *ms >= 0)
                .map(|ms| now - ms),
            has_grace: false,
        }
    }

    /// Whether a null value may delete its key's earlier records.
    pub(super) fn may_be_compacted(&self) -> bool {
        self.is_compacted != Some(false)
    }

    /// Lets librdkafka send the largest record that the topic takes, and no larger batch of small ones.
    pub(super) fn configure(&self, config: &mut ClientConfig) {
        if let Some(bytes) = self.bytes_max {
            config.set("message.max.bytes", bytes.clamp(DEFAULT_BYTES, BYTES_MAX).to_string());
            config.set("batch.size", bytes.clamp(1, DEFAULT_BYTES).to_string());
        } else {
            config.set("message.max.bytes", UNKNOWN_BYTES.to_string());
        }
    }

    /// Refuses a record that would fail its whole batch, or that would be deleted because of its timestamp.
    pub(super) fn check(&self, record: &Record) -> Result<()> {
        ensure!(
            record.key.is_some() || self.is_compacted != Some(true),
            "the topic is compacted, so each record needs a key: {GIVE_KEYS}"
        );
        let Some(time) = record.timestamp.as_ref().filter(|time| time.ms > 0) else {
            return Ok(());
        };
        let is_expired = self.kept_since.is_some_and(|since| time.ms < since);
        if let Some(why) = time.doubt.as_ref().filter(|_| is_expired) {
            bail!("timestamp: {why}");
        }
        if is_expired && self.has_grace {
            static NOTE: Once = Once::new();
            NOTE.call_once(|| note("note: records that are older than the topic's retention stay for seven days"));
        } else if is_expired {
            let (retention, advice) = if self.is_visible {
                ("the topic's retention", "give the topic a longer retention.ms")
            } else {
                (
                    "the usual retention of seven days",
                    "create the topic with `klamm topic create`, and a longer retention.ms",
                )
            };
            bail!(
                "{retention} would delete a record with the timestamp {} at once: first {advice}, or leave the timestamp out",
                utc_text(time.ms)
            );
        }
        if time.doubt.is_some() && self.is_compacted.is_none() {
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                let time = utc_text(time.ms);
                note(&format!(
                    "warning: a record has the timestamp {time}, so retention.ms may delete it at once"
                ));
            });
        }
        Ok(())
    }

    /// Why librdkafka itself refuses a record whose key and value have this size.
    pub(super) fn too_large(&self, topic: &str, bytes: usize) -> String {
        let limit = self
            .bytes_max
            .map_or_else(|| "unknown".to_owned(), |max| max.to_string());
        format!(
            "the record has {bytes} bytes without its headers, and wasn't sent: the topic's max.message.bytes is {limit}\n\
             {} raises it. -X message.max.bytes=BYTES sends the record anyway, as for one that -z makes small enough",
            raise_limit(topic)
        )
    }

    /// The cause of a broker's refusal. `None` if the state of the cluster may be the cause.
    pub(super) async fn explain(&self, connection: &Connection, topic: &str, code: RDKafkaErrorCode) -> Option<String> {
        let settings = format!(
            "`klamm config describe topic {}` shows its settings",
            shell::name(topic)
        );
        Some(match code {
            RDKafkaErrorCode::MessageSizeTooLarge => {
                let limit = self.bytes_max.map(|max| format!(", {max}")).unwrap_or_default();
                format!(
                    "a batch is larger than the topic's max.message.bytes{limit}\n{} raises it",
                    raise_limit(topic)
                )
            }
            RDKafkaErrorCode::MessageBatchTooLarge => {
                format!("a batch is larger than the topic's segment.bytes\n{settings}")
            }
            RDKafkaErrorCode::InvalidTimestamp => format!(
                "a timestamp is outside the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms\n{settings}"
            ),
            RDKafkaErrorCode::InvalidRecord if self.is_compacted.is_none() => {
                format!("the topic refuses their content\nif it is compacted, {GIVE_KEYS}")
            }
            RDKafkaErrorCode::InvalidRecord => format!("the topic refuses their content\n{settings}"),
            RDKafkaErrorCode::InvalidTopic if self.is_visible => "only brokers write to this internal topic".to_owned(),
            RDKafkaErrorCode::TopicAuthorizationFailed | RDKafkaErrorCode::ClusterAuthorizationFailed
                if self.is_visible =>
            {
                format!(
                    "the user isn't authorized, and needs WRITE on the topic\n`klamm acl allow USER write --topic {}` allows it",
                    shell::name(topic)
                )
            }
            RDKafkaErrorCode::PolicyViolation => match mirrors_by_topic(connection).await.remove(topic) {
                Some(mirror) => format!(
                    "mirror {mirror} copies this topic from another cluster\n\
                     write there, or cut over with `klamm mirror stop {} --topics {}`",
                    shell::name(&mirror),
                    shell::name(&topic.replace('.', r"\."))
                ),
                None => policy_reason(connection, topic).await.unwrap_or_else(|| {
                    "the topic is mirrored, is the schema registry's, or has reached the bytes of its policy\n\
                     see `klamm mirror list` and `klamm policy list`"
                        .to_owned()
                }),
            },
            _ => return None,
        })
    }
}

/// The leader's own words for POLICY_VIOLATION, from a dry run. That needs only the permission to write.
async fn policy_reason(connection: &Connection, topic: &str) -> Option<String> {
    let mut brokers = Brokers::reach(connection).await.ok()?;
    let tried = try_any_record(&mut brokers, topic).await;
    let error = tried
        .err()
        .filter(|error| is_refused_with(error, ErrorCode::PolicyViolation))?;
    Some(error.to_string())
}

fn raise_limit(topic: &str) -> String {
    format!(
        "`klamm config alter topic {} -c max.message.bytes=BYTES`",
        shell::name(topic)
    )
}
