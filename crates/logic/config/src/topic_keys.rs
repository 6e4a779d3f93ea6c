//! All topic configurations of Kafka 4.x, and the broker keys that set their defaults.
//!
//! The topic's own value wins over the broker's. If several broker keys can set a default, the first one that is set
//! wins. For example, retention in milliseconds wins over minutes, and minutes win over hours. The module `topic`
//! resolves the values, and the module `describe` lists them with their sources.

use crate::key::ConfigKey;
use crate::table::{find, keys};
use crate::topic_schema::SCHEMA_KEYS;
use crate::validator::Validator::{Any, AtLeast, Between, BetweenReal, GzipLevel, ListOf, OneOf, ThrottledReplicas};

/// The values of `compression.type`.
pub(crate) const COMPRESSION_TYPES: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];
/// The values of `cleanup.policy`.
pub(crate) const CLEANUP_POLICIES: &[&str] = &["compact", "delete"];
/// The values of `message.timestamp.type`.
pub(crate) const TIMESTAMP_TYPES: &[&str] = &["CreateTime", "LogAppendTime"];

/// The table of topic configurations, ordered by name.
pub const TOPIC_KEYS: &[ConfigKey] = keys! {
    "cleanup.policy": List = "delete", ListOf(CLEANUP_POLICIES); ClusterWide Acts;
        "How old segments are cleaned: delete removes them by age and size, compact keeps the last record of each key. Both can be set. An empty list keeps all records for ever.";
    "compression.gzip.level": Int = "-1", GzipLevel; ClusterWide Acts;
        "Level used when compression.type is gzip; -1 is the codec's own default.";
    "compression.lz4.level": Int = "9", Between(1, 17); ClusterWide Acts;
        "Level used when compression.type is lz4; 9 is the fast compressor, all others search longer with each level.";
    "compression.type": String = "producer", OneOf(COMPRESSION_TYPES); ClusterWide Acts;
        "Codec of stored batches; producer keeps the codec of each producer.";
    "compression.zstd.level": Int = "3", Between(-131_072, 22); ClusterWide Acts;
        "Level used when compression.type is zstd.";
    "delete.retention.ms": Long = "86400000", AtLeast(0); ClusterWide Acts;
        "How long compaction keeps a tombstone, so that a consumer that reads from the start still sees the deletion.";
    "errors.deadletterqueue.group.enable": Boolean = "false", Any; ClusterWide Acts;
        "Whether share groups may use this topic for records that they couldn't deliver.";
    "file.delete.delay.ms": Long = "60000", AtLeast(0); ClusterWide Acts;
        "How long the files of a deleted segment stay on disk.";
    "flush.messages": Long = "1", AtLeast(1); ClusterWide Acts;
        "The number of records after which a log is made durable. With 1, an acknowledged record survives a power cut on every in-sync replica.";
    "flush.ms": Long = "9223372036854775807", AtLeast(0); ClusterWide Acts;
        "The longest time between the write of a record and its sync to disk. If you set only this key, no acknowledgement waits for a sync.";
    "follower.replication.throttled.replicas": List = "", ThrottledReplicas; ClusterWide Acts;
        "Replicas whose fetching is throttled on the follower's side: partition:broker pairs, or * for all.";
    "index.interval.bytes": Int = "4096", AtLeast(0); ClusterWide Acts;
        "The bytes of batches between two entries of the offset index.";
    "leader.replication.throttled.replicas": List = "", ThrottledReplicas; ClusterWide Acts;
        "Replicas whose fetching is throttled on the leader's side: partition:broker pairs, or * for all.";
    "local.retention.bytes": Long = "-2", AtLeast(-2); ClusterWide Acts;
        "With tiered storage: bytes of a partition kept on local disk; -2 means as much as retention.bytes.";
    "local.retention.ms": Long = "-2", AtLeast(-2); ClusterWide Acts;
        "With tiered storage: how long segments stay on local disk; -2 means as long as retention.ms.";
    "max.compaction.lag.ms": Long = "9223372036854775807", AtLeast(1); ClusterWide Acts;
        "The longest time that a record can stay uncompacted.";
    "max.decompressed.message.bytes": Int = "2147483639", Between(1, 2_147_483_639); ClusterWide Acts;
        "The largest record that a compressed batch may hold, in bytes after decompression.";
    "max.message.bytes": Int = "1048588", AtLeast(0); ClusterWide Acts;
        "The largest record batch that is accepted, in bytes after compression. A larger one fails with MESSAGE_TOO_LARGE.";
    "message.timestamp.after.max.ms": Long = "3600000", AtLeast(0); ClusterWide Acts;
        "How far a record's timestamp can be ahead of the broker's clock.";
    "message.timestamp.before.max.ms": Long = "9223372036854775807", AtLeast(0); ClusterWide Acts;
        "How far a record's timestamp can be behind the broker's clock.";
    "message.timestamp.type": String = "CreateTime", OneOf(TIMESTAMP_TYPES); ClusterWide Acts;
        "The clock that sets the timestamps of records: the producer's (CreateTime) or the leader's (LogAppendTime).";
    "min.cleanable.dirty.ratio": Double = "0.5", BetweenReal(0.0, 1.0); ClusterWide Acts;
        "The uncompacted share of a log at which compaction starts.";
    "min.compaction.lag.ms": Long = "0", AtLeast(0); ClusterWide Acts;
        "The shortest time that a record stays uncompacted.";
    "min.insync.replicas": Int = "2", AtLeast(1); ClusterWide Acts;
        "The in-sync replicas that a write with acks=all needs. With fewer, the high watermark doesn't advance either. If it isn't set, it is 1 for fewer than three replicas.";
    "preallocate": Boolean = "false", Any; ClusterWide Accepts;
        "Whether a new segment's file is allocated with its full size.";
    "remote.copy.lag.bytes": Long = "-1", AtLeast(-1); ClusterWide Acts;
        "With tiered storage: how many bytes a closed segment must be behind the log end before it is copied; -1 means local.retention.bytes.";
    "remote.copy.lag.ms": Long = "0", AtLeast(-1); ClusterWide Acts;
        "With tiered storage: how long after its last record a closed segment is copied; 0 means at once, and -1 local.retention.ms.";
    "remote.log.copy.disable": Boolean = "false", Any; ClusterWide Acts;
        "With tiered storage: stop copying segments; those already copied stay readable.";
    "remote.log.delete.on.disable": Boolean = "false", Any; ClusterWide Acts;
        "Whether disabling tiered storage deletes the segments of this topic there.";
    "remote.storage.enable": Boolean = "false", Any; ClusterWide Acts;
        "Whether this topic uses tiered storage.";
    "retention.bytes": Long = "-1", Any; ClusterWide Acts;
        "The size of a partition above which its oldest segments are deleted; -1 means no limit.";
    "retention.ms": Long = "604800000", AtLeast(-1); ClusterWide Acts;
        "The age above which segments are deleted; -1 means no limit.";
    "segment.bytes": Int = "1073741824", AtLeast(1_048_576); ClusterWide Acts;
        "The size at which a segment is closed and a new one is started.";
    "segment.index.bytes": Int = "10485760", AtLeast(4); ClusterWide Acts;
        "The largest size of a segment's index; a full index closes the segment.";
    "segment.jitter.ms": Long = "0", AtLeast(0); ClusterWide Acts;
        "The largest random time that is subtracted from segment.ms, so that segments don't all roll at once.";
    "segment.ms": Long = "604800000", AtLeast(1); ClusterWide Acts;
        "The age at which a segment is closed even if it isn't full, so that retention can delete it.";
    "unclean.leader.election.enable": Boolean = "false", Any; ClusterWide Acts;
        "Whether a replica that may lack acknowledged records can become leader if no other is left. This can lose data.";
};

/// Internal topic keys that Kafka defines for its own tests. Clients can set them, but DescribeConfigs doesn't return
/// them.
pub const INTERNAL_TOPIC_KEYS: &[ConfigKey] = keys! {
    "internal.segment.bytes": Int = null, Any; ClusterWide Acts;
        "A segment size below the minimum of segment.bytes, for tests.";
};

/// The unit of a broker key that sets the default of a topic configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SynonymUnit {
    /// The broker key has the same unit as the topic configuration.
    Same,
    /// Minutes; the topic configuration has milliseconds.
    Minutes,
    /// Hours; the topic configuration has milliseconds.
    Hours,
}

/// A broker key that sets the default of a topic configuration.
#[derive(Debug, Clone, Copy)]
pub struct BrokerSynonym {
    /// The name of the broker configuration that supplies this topic configuration's default.
    pub name: &'static str,
    /// The unit of the broker key's value.
    pub unit: SynonymUnit,
}

const fn same(name: &'static str) -> BrokerSynonym {
    BrokerSynonym {
        name,
        unit: SynonymUnit::Same,
    }
}

const fn minutes(name: &'static str) -> BrokerSynonym {
    BrokerSynonym {
        name,
        unit: SynonymUnit::Minutes,
    }
}

const fn hours(name: &'static str) -> BrokerSynonym {
    BrokerSynonym {
        name,
        unit: SynonymUnit::Hours,
    }
}

/// The definition of a topic key. Kafka's internal keys are found, too.
#[must_use]
pub fn topic_key(name: &str) -> Option<&'static ConfigKey> {
    find([TOPIC_KEYS, INTERNAL_TOPIC_KEYS, SCHEMA_KEYS], name)
}

/// The broker keys that set the default of a topic configuration, in order of precedence. Empty if the topic key has
/// only its built-in default.
#[must_use]
pub fn broker_synonyms(topic_key: &str) -> &'static [BrokerSynonym] {
    SYNONYMS
        .iter()
        .find(|(name, _)| *name == topic_key)
        .map_or(&[], |(_, synonyms)| synonyms)
}

const SYNONYMS: &[(&str, &[BrokerSynonym])] = &[
    ("cleanup.policy", &[same("log.cleanup.policy")]),
    ("compression.gzip.level", &[same("compression.gzip.level")]),
    ("compression.lz4.level", &[same("compression.lz4.level")]),
    ("compression.type", &[same("compression.type")]),
    ("compression.zstd.level", &[same("compression.zstd.level")]),
    ("delete.retention.ms", &[same("log.cleaner.delete.retention.ms")]),
    ("file.delete.delay.ms", &[same("log.segment.delete.delay.ms")]),
    ("flush.messages", &[same("log.flush.interval.messages")]),
    (
        "flush.ms",
        &[same("log.flush.interval.ms"), same("log.flush.scheduler.interval.ms")],
    ),
    ("index.interval.bytes", &[same("log.index.interval.bytes")]),
    ("local.retention.bytes", &[same("log.local.retention.bytes")]),
    ("local.retention.ms", &[same("log.local.retention.ms")]),
    ("max.compaction.lag.ms", &[same("log.cleaner.max.compaction.lag.ms")]),
    (
        "max.decompressed.message.bytes",
        &[same("max.decompressed.message.bytes")],
    ),
    ("max.message.bytes", &[same("message.max.bytes")]),
    (
        "message.timestamp.after.max.ms",
        &[same("log.message.timestamp.after.max.ms")],
    ),
    (
        "message.timestamp.before.max.ms",
        &[same("log.message.timestamp.before.max.ms")],
    ),
    ("message.timestamp.type", &[same("log.message.timestamp.type")]),
    ("min.cleanable.dirty.ratio", &[same("log.cleaner.min.cleanable.ratio")]),
    ("min.compaction.lag.ms", &[same("log.cleaner.min.compaction.lag.ms")]),
    ("min.insync.replicas", &[same("min.insync.replicas")]),
    ("preallocate", &[same("log.preallocate")]),
    ("remote.copy.lag.bytes", &[same("log.remote.copy.lag.bytes")]),
    ("remote.copy.lag.ms", &[same("log.remote.copy.lag.ms")]),
    ("retention.bytes", &[same("log.retention.bytes")]),
    (
        "retention.ms",
        &[
            same("log.retention.ms"),
            minutes("log.retention.minutes"),
            hours("log.retention.hours"),
        ],
    ),
    ("segment.bytes", &[same("log.segment.bytes")]),
    ("segment.index.bytes", &[same("log.index.size.max.bytes")]),
    (
        "segment.jitter.ms",
        &[same("log.roll.jitter.ms"), hours("log.roll.jitter.hours")],
    ),
    ("segment.ms", &[same("log.roll.ms"), hours("log.roll.hours")]),
    (
        "unclean.leader.election.enable",
        &[same("unclean.leader.election.enable")],
    ),
];
