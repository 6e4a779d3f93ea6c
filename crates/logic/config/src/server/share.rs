//! The configuration of share groups (KIP-932), their dead letters (KIP-1191) and the topic with their state.

use std::time::Duration;

use types::{BrokerId, TopicName};

use super::overrides::{GroupBounds, GroupLayers};
use crate::reader::Reader;
use crate::share_offset_reset::ShareOffsetReset;
use crate::sources::properties::Properties;
use crate::value;

const ASSIGNMENT_INTERVAL: &str = "group.share.assignment.interval.ms";
const DEAD_LETTER_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";
const DEAD_LETTER_AUTO_CREATE: &str = "errors.deadletterqueue.auto.create.topics.enable";
/// The default of `klamm.share.retry.delay.max.ms`. It limits the delay's growth, and never the first delay.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// A broker's configuration for all share groups. `Default` is a broker without any settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareConfig {
    /// The broker whose dynamic configuration applies.
    pub node_id: BrokerId,
    /// The maximum number of members in a share group.
    pub max_size: u32,
    /// The maximum number of share sessions on this broker.
    pub max_sessions: u32,
    group_defaults: ShareGroupSettings,
    group_bounds: GroupBounds,
    dead_letter_prefix: String,
    creates_dead_letter_topics: bool,
}

/// The effective settings of one share group. `Default` has Kafka's defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareGroupSettings {
    /// A member is removed after this time without a heartbeat.
    pub session_timeout: Duration,
    /// The heartbeat interval of the members.
    pub heartbeat_interval: Duration,
    /// The shortest time between two assignments, unless the later one brings a member other partitions.
    pub assignment_interval: Duration,
    /// How long an acquired record is locked for its member.
    pub record_lock_duration: Duration,
    /// The most deliveries of one record.
    pub delivery_count_limit: i16,
    /// Whether the group or the broker sets that limit. The default alone drops no record.
    pub is_delivery_limit_set: bool,
    /// The size of a share-partition's window of records in flight.
    pub max_record_locks: u32,
    /// Where the group starts in a topic that it hasn't read before.
    pub auto_offset_reset: ShareOffsetReset,
    /// Whether only records of committed transactions are delivered.
    pub read_committed: bool,
    /// Whether a member may renew a record's lock.
    pub renew_enabled: bool,
    /// A returned record waits this long for each of its deliveries so far, before it is delivered again.
    pub retry_delay: Duration,
    /// The longest wait of a returned record.
    pub retry_delay_max: Duration,
    /// Whether the records of each key are delivered one at a time, in order.
    pub is_ordered: bool,
    /// With the order, how long records wait that a member may still hold. `None`: until its lock has ended.
    pub handover: Option<Duration>,
    /// The destination of records that were rejected or reached the delivery limit, if the group has one.
    pub dead_letters: Option<DeadLetterSettings>,
}

/// The dead-letter topic of a share group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterSettings {
    /// The topic's name. The topic may not exist.
    pub topic: TopicName,
    /// Whether a dead letter has the record's key and value.
    pub copy_record: bool,
    /// Whether the name begins with the broker's prefix for such topics. If not, the topic must not be used.
    pub has_prefix: bool,
    /// Whether the broker creates the topic if it is missing.
    pub auto_create: bool,
}

/// The configuration of `__share_group_state` and its coordinator. `Default` has Kafka's defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareStateConfig {
    /// The topic's number of partitions.
    pub topic_num_partitions: i32,
    /// The topic's replication factor.
    pub topic_replication_factor: i16,
    /// The topic's `min.insync.replicas`.
    pub topic_min_isr: i16,
    /// The topic's segment size.
    pub topic_segment_bytes: u32,
    /// The number of updates between two snapshots of a share-partition.
    pub updates_per_snapshot: u32,
    /// A write waits for replication at most this long.
    pub write_timeout: Duration,
    /// How often obsolete records are deleted from the topic.
    pub prune_interval: Duration,
}

impl ShareConfig {
    pub(super) fn read(reader: &Reader<'_>, node_id: BrokerId) -> Self {
        Self {
            node_id,
            max_size: reader.size("group.share.max.size").unwrap_or(1),
            max_sessions: reader.size("group.share.max.share.sessions").unwrap_or(1),
            group_defaults: ShareGroupSettings::read(reader),
            group_bounds: GroupBounds::read(reader, "share."),
            // An empty prefix allows every name, so it doesn't count as unset.
            dead_letter_prefix: reader.text_or_empty(DEAD_LETTER_PREFIX).to_owned(),
            creates_dead_letter_topics: reader.boolean(DEAD_LETTER_AUTO_CREATE),
        }
    }

    /// The effective settings of one group: its own values, and otherwise the broker's.
    #[must_use]
    pub fn settings(&self, layers: GroupLayers<'_>) -> ShareGroupSettings {
        let (usual, bounds) = (&self.group_defaults, &self.group_bounds);
        let time = |key, usual| layers.milliseconds(key, bounds).unwrap_or(usual);
        let reset = layers.text("share.auto.offset.reset").and_then(ShareOffsetReset::parse);
        let assignment_interval = layers.milliseconds_of_broker(ASSIGNMENT_INTERVAL);
        let delivery_limit = layers.number("share.delivery.count.limit", bounds);
        let retry_delay = time("klamm.share.retry.delay.ms", usual.retry_delay);
        ShareGroupSettings {
            session_timeout: time("share.session.timeout.ms", usual.session_timeout),
            heartbeat_interval: time("share.heartbeat.interval.ms", usual.heartbeat_interval),
            assignment_interval: time(
                "share.assignment.interval.ms",
                assignment_interval.unwrap_or(usual.assignment_interval),
            ),
            record_lock_duration: time("share.record.lock.duration.ms", usual.record_lock_duration),
            delivery_count_limit: delivery_limit.unwrap_or(usual.delivery_count_limit),
            is_delivery_limit_set: delivery_limit.is_some() || usual.is_delivery_limit_set,
            max_record_locks: layers
                .number("share.partition.max.record.locks", bounds)
                .unwrap_or(usual.max_record_locks),
            auto_offset_reset: reset.unwrap_or(usual.auto_offset_reset),
            read_committed: layers.text("share.isolation.level") == Some("read_committed"),
            renew_enabled: layers
                .boolean("share.renew.acknowledge.enable")
                .unwrap_or(usual.renew_enabled),
            retry_delay,
            retry_delay_max: time("klamm.share.retry.delay.max.ms", usual.retry_delay_max.max(retry_delay)),
            is_ordered: layers.text("klamm.share.order") == Some("key"),
            handover: layers.milliseconds("klamm.share.order.handover.ms", bounds),
            dead_letters: self.dead_letters(layers),
        }
    }

    fn dead_letters(&self, layers: GroupLayers<'_>) -> Option<DeadLetterSettings> {
        let name = layers.text("errors.deadletterqueue.topic.name");
        let name = name.filter(|name| !name.is_empty())?;
        let auto_create = layers.of_broker(DEAD_LETTER_AUTO_CREATE).map(value::boolean);
        Some(DeadLetterSettings {
            topic: TopicName::new(name),
            copy_record: layers.boolean("errors.deadletterqueue.copy.record.enable") == Some(true),
            has_prefix: name.starts_with(layers.of_broker(DEAD_LETTER_PREFIX).unwrap_or(&self.dead_letter_prefix)),
            auto_create: auto_create
                .and_then(Result::ok)
                .unwrap_or(self.creates_dead_letter_topics),
        })
    }
}

impl ShareGroupSettings {
    /// The settings of a group that has none of its own.
    fn read(reader: &Reader<'_>) -> Self {
        Self {
            session_timeout: reader.milliseconds("group.share.session.timeout.ms"),
            heartbeat_interval: reader.milliseconds("group.share.heartbeat.interval.ms"),
            assignment_interval: reader.milliseconds(ASSIGNMENT_INTERVAL),
            record_lock_duration: reader.milliseconds("group.share.record.lock.duration.ms"),
            delivery_count_limit: reader.short("group.share.delivery.count.limit"),
            is_delivery_limit_set: reader.given("group.share.delivery.count.limit").is_some(),
            max_record_locks: reader.size("group.share.partition.max.record.locks").unwrap_or(1),
            auto_offset_reset: ShareOffsetReset::Latest,
            read_committed: false,
            renew_enabled: true,
            retry_delay: Duration::ZERO,
            retry_delay_max: RETRY_DELAY_MAX,
            is_ordered: false,
            handover: None,
            dead_letters: None,
        }
    }
}

impl ShareStateConfig {
    /// Unless they are set, the replicas are at most those of `__consumer_offsets`. So share groups work in every
    /// cluster in which consumer groups do, such as a single node.
    pub(super) fn read(reader: &Reader<'_>) -> Self {
        let unless_set_at_most = |key, most: i16| match reader.given(key) {
            Some(_) => reader.short(key),
            None => reader.short(key).min(most),
        };
        let replicas = unless_set_at_most(
            "share.coordinator.state.topic.replication.factor",
            reader.short("offsets.topic.replication.factor"),
        );
        Self {
            topic_num_partitions: reader.int("share.coordinator.state.topic.num.partitions"),
            topic_replication_factor: replicas,
            topic_min_isr: unless_set_at_most("share.coordinator.state.topic.min.isr", replicas),
            topic_segment_bytes: reader
                .size("share.coordinator.state.topic.segment.bytes")
                .unwrap_or(u32::MAX),
            updates_per_snapshot: reader
                .size("share.coordinator.snapshot.update.records.per.snapshot")
                .unwrap_or_default(),
            write_timeout: reader.milliseconds("share.coordinator.write.timeout.ms"),
            prune_interval: reader.milliseconds("share.coordinator.state.topic.prune.interval.ms"),
        }
    }
}

impl Default for ShareConfig {
    fn default() -> Self {
        Self::read(&Reader::unchecked(&Properties::default()), BrokerId(0))
    }
}

impl Default for ShareGroupSettings {
    fn default() -> Self {
        Self::read(&Reader::unchecked(&Properties::default()))
    }
}

impl Default for ShareStateConfig {
    fn default() -> Self {
        Self::read(&Reader::unchecked(&Properties::default()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::group_keys::GROUP_KEYS;

    fn settings(file: &str, [group, broker, cluster]: [&str; 3]) -> ShareGroupSettings {
        let map = |text| -> BTreeMap<String, String> {
            let properties = Properties::parse(text);
            properties
                .iter()
                .map(|(key, value)| (key.into(), value.into()))
                .collect()
        };
        let config = ShareConfig::read(&Reader::unchecked(&Properties::parse(file)), BrokerId(1));
        config.settings(GroupLayers {
            group: &map(group),
            broker: &map(broker),
            cluster: &map(cluster),
        })
    }

    #[test]
    fn a_group_that_sets_the_documented_defaults_has_the_usual_settings() {
        let lines = GROUP_KEYS
            .iter()
            .map(|row| format!("{}={}\n", row.name, row.default_text().unwrap()));
        let all = lines.collect::<Vec<_>>().concat();
        let expected = ShareGroupSettings {
            is_delivery_limit_set: true,
            ..ShareGroupSettings::default()
        };
        assert_eq!(settings("", [&all, "", ""]), expected);
        assert!(!ShareGroupSettings::default().is_delivery_limit_set);
        assert_eq!(settings("", ["", "", ""]), ShareGroupSettings::default());
    }

    #[test]
    fn a_groups_values_override_the_brokers_within_its_bounds() {
        let file = "group.share.delivery.count.limit=7\ngroup.share.max.record.lock.duration.ms=40000";
        let own = "share.record.lock.duration.ms=50000\nshare.session.timeout.ms=1\nshare.partition.max.record.locks=x\n\
                   share.auto.offset.reset=earliest\nshare.isolation.level=read_committed\n\
                   share.renew.acknowledge.enable=false\nklamm.share.retry.delay.ms=250";
        let expected = ShareGroupSettings {
            delivery_count_limit: 7,
            is_delivery_limit_set: true,
            record_lock_duration: Duration::from_secs(40),
            auto_offset_reset: ShareOffsetReset::Earliest,
            read_committed: true,
            renew_enabled: false,
            retry_delay: Duration::from_millis(250),
            ..ShareGroupSettings::default()
        };
        assert_eq!(settings(file, [own, "", ""]), expected);
    }

    #[test]
    fn an_ordered_group_may_do_without_a_handover() {
        let ordered = settings("", ["klamm.share.order=key\nklamm.share.order.handover.ms=0", "", ""]);
        assert_eq!((ordered.is_ordered, ordered.handover), (true, Some(Duration::ZERO)));
    }

    #[test]
    fn a_dead_letter_topic_needs_the_brokers_prefix() {
        let own = "errors.deadletterqueue.topic.name=failed";
        let letters = |file, cluster| settings(file, [own, "", cluster]).dead_letters.unwrap();
        assert!(!letters("", "").has_prefix);
        assert!(letters("errors.deadletterqueue.topic.name.prefix=", "").has_prefix);
        assert!(letters("", "errors.deadletterqueue.topic.name.prefix=fail").has_prefix);
        let on_broker = [
            own,
            "errors.deadletterqueue.topic.name.prefix=x",
            "errors.deadletterqueue.topic.name.prefix=f",
        ];
        assert!(!settings("", on_broker).dead_letters.unwrap().has_prefix);
        assert!(!letters("", "").auto_create);
        assert!(letters("", "errors.deadletterqueue.auto.create.topics.enable=true").auto_create);
        let internal = "errors.deadletterqueue.topic.name=__consumer_offsets";
        assert_eq!(settings("", [internal, "", ""]).dead_letters, None);
    }

    #[test]
    fn the_state_topic_has_at_most_the_replicas_of_the_offsets_topic_unless_they_are_set() {
        let replicas = |file| {
            let config = ShareStateConfig::read(&Reader::unchecked(&Properties::parse(file)));
            (config.topic_replication_factor, config.topic_min_isr)
        };
        assert_eq!(replicas(""), (3, 2));
        assert_eq!(replicas("offsets.topic.replication.factor=1"), (1, 1));
        assert_eq!(replicas("offsets.topic.replication.factor=5"), (3, 2));
        let set = "offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=3";
        assert_eq!(replicas(set), (3, 2));
    }

    #[test]
    fn only_a_limit_that_is_set_shortens_the_first_retry_delay() {
        let longest = |own: &str| {
            let properties = Properties::parse(own);
            let described =
                crate::describe::describe_group(|key| properties.get(key), &crate::BrokerDefaults::default());
            let shown = described.into_iter().find(|entry| entry.name.ends_with("delay.max.ms"));
            let applied = settings("", [own, "", ""]).retry_delay_max;
            assert_eq!(shown.unwrap().value, Some(applied.as_millis().to_string()));
            applied.as_secs()
        };
        assert_eq!(longest("klamm.share.retry.delay.ms=1000"), 300);
        assert_eq!(longest("klamm.share.retry.delay.ms=600000"), 600);
        assert_eq!(
            longest("klamm.share.retry.delay.ms=600000\nklamm.share.retry.delay.max.ms=60000"),
            60
        );
    }
}
