//! How long a deleted topic is kept, and when its logs give way to the need for space.
//!
//! UNDO-3: kept logs never keep a disk full. A minute after the deadline or a purge, no running broker has them.

use config::{BrokerDefaults, CleanupPolicy, TopicSettings};

use crate::balance::Disk;
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::image::{ConfigMap, MetadataImage, TopicImage};
use crate::proto::DeletionPreview;
use crate::record::uuid_bytes;

/// How long a deletion or a reset can be undone.
pub const KEEP_MS: &str = "klamm.undo.keep.ms";
const DEFAULT_KEEP_MS: i64 = 24 * 3_600_000;
const BROKER_DELAY_MS: &str = "log.segment.delete.delay.ms";
/// Kafka's default delay. Copied settings often repeat it, so it doesn't show a wish to erase a topic early.
const DEFAULT_DELAY_MS: i64 = 60_000;

/// The values from a controller's file. The first two count only if they are explicit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UndoSettings {
    /// [`KEEP_MS`].
    pub keep_ms: Option<i64>,
    /// `log.segment.delete.delay.ms`.
    pub delete_delay_ms: Option<i64>,
    /// The default of `cleanup.policy`.
    pub cleanup_policy: Option<CleanupPolicy>,
    /// The default of `retention.ms`.
    pub retention_ms: Option<i64>,
    /// The default of `max.compaction.lag.ms`.
    pub compaction_lag_ms: Option<i64>,
}

impl UndoSettings {
    /// The values in a node's configuration.
    #[must_use]
    pub fn of_node(config: &BrokerDefaults) -> Self {
        let topic = TopicSettings::resolve(std::iter::empty::<(&str, &str)>(), config);
        Self {
            cleanup_policy: Some(topic.cleanup_policy),
            retention_ms: topic.retention_ms,
            compaction_lag_ms: Some(topic.max_compaction_lag_ms),
            keep_ms: config.number(KEEP_MS),
            delete_delay_ms: config.get(BROKER_DELAY_MS).and(config.number(BROKER_DELAY_MS)),
        }
    }
}

impl MetadataImage {
    /// The effective [`KEEP_MS`], given the value in the node's `file`. 0 means that nothing is kept.
    #[must_use]
    pub fn undo_keep_ms(&self, file: Option<i64>) -> i64 {
        number(self.broker_config(None), KEEP_MS)
            .or(file)
            .unwrap_or(if self.predates_undo() { 0 } else { DEFAULT_KEEP_MS })
    }

    /// The preview of a deletion that keeps nothing.
    #[must_use]
    pub fn preview_without_keeping(&self, name: &str) -> DeletionPreview {
        DeletionPreview {
            topic_id: self.topic(name).map(|topic| uuid_bytes(topic.id.0)).unwrap_or_default(),
            has_bucket: self.bucket().is_some(),
            is_mirrored: self.topic(name).is_some_and(|topic| self.is_mirrored(topic.id)),
            ..DeletionPreview::default()
        }
    }

    /// How long a topic is kept. A delay other than the default says when its files must be gone.
    pub(crate) fn topic_keep_ms(&self, topic: &TopicImage, file: UndoSettings) -> i64 {
        if is_coordinator_topic(topic.name.as_str()) {
            return 0;
        }
        let cluster = number(self.broker_config(None), BROKER_DELAY_MS).or(file.delete_delay_ms);
        let brokers = self
            .brokers()
            .filter_map(|it| number(self.broker_config(Some(it.id)), BROKER_DELAY_MS).or(cluster));
        let is_chosen = |delay: &i64| *delay != DEFAULT_DELAY_MS;
        let own = number(self.topic_config(&topic.name), "file.delete.delay.ms");
        let of_brokers = brokers.filter(is_chosen).min();
        // A topic's default is a choice too, if it overrides the choice of a broker.
        let delay = own.filter(|it| is_chosen(it) || of_brokers.is_some()).or(of_brokers);
        let limits = delay.into_iter().chain(self.removal_deadline_ms(topic, file));
        limits.fold(self.undo_keep_ms(file.keep_ms), i64::min)
    }

    /// The time within which the topic has to remove records. Neither retention nor compaction works on kept logs.
    fn removal_deadline_ms(&self, topic: &TopicImage, file: UndoSettings) -> Option<i64> {
        let (own, cluster) = (self.topic_config(&topic.name), self.broker_config(None));
        let set_policy = own.get("cleanup.policy").or_else(|| cluster.get("log.cleanup.policy"));
        let has = |name: &str, in_file| set_policy.map_or(in_file, |text| text.split(',').any(|it| it.trim() == name));
        let limit = |key, broker_key, in_file| number(own, key).or_else(|| number(cluster, broker_key)).or(in_file);
        let retention = limit("retention.ms", "log.retention.ms", file.retention_ms)
            .filter(|ms| *ms >= 0 && has("delete", file.cleanup_policy.is_none_or(|it| it.delete)));
        let lag = limit(
            "max.compaction.lag.ms",
            "log.cleaner.max.compaction.lag.ms",
            file.compaction_lag_ms,
        )
        .filter(|_| has("compact", file.cleanup_policy.is_some_and(|it| it.compact)));
        retention.into_iter().chain(lag).min()
    }
}

/// The kept topics that a disk must discard (UNDO-3). `topics` has their bytes on this disk, in the order in which they go.
/// The same rule applies to inodes.
///
/// Above 80 % of the disk, they may take a tenth of the free space. A topic that wouldn't even fit alone goes first, so
/// that it doesn't push the small ones out.
#[must_use]
pub fn without_room<T: Copy>(disk: Disk, topics: &[(T, u64)]) -> Vec<T> {
    let all: u64 = topics.iter().map(|(_, bytes)| bytes).sum();
    let fits = |kept: u64| {
        let free = disk.free.saturating_add(all - kept);
        free >= disk.total / 5 || kept < free / 10
    };
    let (mut ordered, mut kept, mut discarded) = (topics.to_vec(), all, Vec::new());
    ordered.sort_by_key(|(_, bytes)| fits(*bytes));
    for (topic, bytes) in ordered {
        if !fits(kept) {
            kept -= bytes;
            discarded.push(topic);
        }
    }
    discarded
}

fn number(configs: &ConfigMap, key: &str) -> Option<i64> {
    configs.get(key)?.trim().parse().ok()
}
