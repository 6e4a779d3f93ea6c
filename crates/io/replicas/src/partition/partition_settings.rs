//! A partition's settings, resolved from the topic's configuration and the broker's defaults.

use std::sync::Arc;

use config::topic_schema::SchemaSettings;
use config::{CompressionType, MinIsr, ThrottledReplicas, TierSettings};
use records::{Compression, CompressionLevels};
use storage::{CompactionConfig, LogConfig};

/// One partition's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionSettings {
    /// The settings of the log's storage, such as the segment size.
    pub log: Arc<LogConfig>,
    /// `min.insync.replicas`.
    pub min_insync_replicas: MinIsr,
    /// `message.timestamp.type=LogAppendTime`.
    pub log_append_time: bool,
    /// `max.message.bytes`.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`.
    pub max_decompressed_record_bytes: usize,
    /// `compression.type`. `None` keeps the producer's codec.
    pub compression: Option<Compression>,
    /// `compression.gzip.level`, `compression.lz4.level` and `compression.zstd.level`.
    pub compression_levels: CompressionLevels,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `cleanup.policy` contains `compact`: producers must give keys.
    pub compacted: bool,
    /// `remote.storage.enable` and the keys that go with it.
    pub tier: TierSettings,
    /// `klamm.schema.value` and the keys that go with it. `None` if records aren't checked against schemas.
    pub schemas: Option<SchemaSettings>,
    /// `leader.replication.throttled.replicas`.
    pub leader_throttled_replicas: Arc<ThrottledReplicas>,
    /// `follower.replication.throttled.replicas`.
    pub follower_throttled_replicas: Arc<ThrottledReplicas>,
}

/// Resolves a topic's settings from its own configuration and the broker's defaults.
pub(crate) fn resolve(overrides: &metadata::ConfigMap, defaults: &config::BrokerDefaults) -> PartitionSettings {
    let topic = config::TopicSettings::resolve(overrides, defaults);
    let policy = topic.cleanup_policy;
    PartitionSettings {
        log: Arc::new(LogConfig {
            segment_bytes: u32::try_from(topic.segment_bytes).unwrap_or(u32::MAX),
            // Only closed segments are compacted, so a segment must close within `max.compaction.lag.ms`.
            segment_ms: if policy.compact {
                topic.segment_ms.min(topic.max_compaction_lag_ms)
            } else {
                topic.segment_ms
            },
            segment_jitter_ms: topic.segment_jitter_ms,
            segment_index_bytes: u32::try_from(topic.segment_index_bytes).unwrap_or(u32::MAX),
            index_interval_bytes: u32::try_from(topic.index_interval_bytes).unwrap_or(u32::MAX),
            retention_ms: topic.retention_ms,
            retention_grace_ms: topic.retention_grace_ms,
            retention_bytes: topic.retention_bytes,
            delete: policy.delete,
            compaction: policy.compact.then(|| CompactionConfig {
                min_dirty_millionths: millionths(topic.min_cleanable_dirty_ratio),
                min_lag_ms: topic.min_compaction_lag_ms,
                max_lag_ms: topic.max_compaction_lag_ms,
                delete_retention_ms: topic.delete_retention_ms,
                roll_bytes: None,
            }),
            file_delete_delay: std::time::Duration::from_millis(u64::try_from(topic.file_delete_delay_ms).unwrap_or(0)),
            flush_messages: topic.flush_messages,
            flush_ms: topic.flush_ms,
            ..LogConfig::default()
        }),
        min_insync_replicas: topic.min_insync_replicas,
        log_append_time: topic.timestamp_type == config::TimestampType::LogAppendTime,
        max_message_bytes: usize::try_from(topic.max_message_bytes).unwrap_or(usize::MAX),
        max_decompressed_record_bytes: usize::try_from(topic.max_decompressed_message_bytes).unwrap_or(usize::MAX),
        compression: match topic.compression_type {
            CompressionType::Producer => None,
            CompressionType::Uncompressed => Some(Compression::None),
            CompressionType::Gzip => Some(Compression::Gzip),
            CompressionType::Snappy => Some(Compression::Snappy),
            CompressionType::Lz4 => Some(Compression::Lz4),
            CompressionType::Zstd => Some(Compression::Zstd),
        },
        compression_levels: CompressionLevels {
            gzip: topic.gzip_level,
            lz4: topic.lz4_level,
            zstd: topic.zstd_level,
        },
        timestamp_before_max_ms: topic.timestamp_before_max_ms,
        timestamp_after_max_ms: topic.timestamp_after_max_ms,
        compacted: policy.compact,
        tier: topic.tier,
        schemas: topic.schemas,
        leader_throttled_replicas: Arc::new(topic.leader_throttled_replicas),
        follower_throttled_replicas: Arc::new(topic.follower_throttled_replicas),
    }
}

fn millionths(share: f64) -> u32 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "from 0 to a million, by the clamp"
    )]
    let millionths = (share.clamp(0.0, 1.0) * 1e6).round() as u32;
    millionths
}
