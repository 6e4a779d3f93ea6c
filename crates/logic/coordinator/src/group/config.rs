//! The broker's settings for groups.

use crate::AssignorKind;
use crate::streams::StreamsConfig;

/// Limits and timeouts of groups, with Kafka's defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`: how long a new group waits for more members. 0 disables the delay.
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`: the maximum number of members in a classic group.
    pub max_size: i32,
    /// `offsets.retention.minutes`, in milliseconds (KIP-211).
    pub offsets_retention_ms: i64,
    /// Whether an offset outlasts that period while its log has it. It does unless the operator has set the period.
    pub keeps_readable_offsets: bool,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval_ms: i64,
    /// `offset.metadata.max.bytes`. Counted in UTF-16 units, as in Kafka.
    pub offset_metadata_max_bytes: i32,
    /// `offsets.commit.timeout.ms`: how long SyncGroup waits for the assignment to be committed.
    pub offset_commit_timeout_ms: i32,
    /// `group.consumer.session.timeout.ms`
    pub consumer_session_timeout_ms: i32,
    /// `group.consumer.heartbeat.interval.ms`
    pub consumer_heartbeat_interval_ms: i32,
    /// `group.consumer.assignment.interval.ms` (KIP-1263)
    pub consumer_assignment_interval_ms: i32,
    /// `group.consumer.max.size`: the maximum number of members in a consumer group.
    pub consumer_max_size: i32,
    /// `group.consumer.migration.policy`: whether classic groups with members may become consumer groups.
    pub consumer_upgrade: bool,
    /// `group.consumer.migration.policy`: whether consumer groups with members may become classic groups.
    pub consumer_downgrade: bool,
    /// The assignor for groups in which no member requests one. It is the first entry of `group.consumer.assignors`.
    pub consumer_default_assignor: AssignorKind,
    /// `group.share.session.timeout.ms`
    pub share_session_timeout_ms: i32,
    /// `group.share.max.size`: the maximum number of members in a share group.
    pub share_max_size: usize,
    /// `group.streams.*`
    pub streams: StreamsConfig,
}

impl Default for GroupConfig {
    fn default() -> Self {
        Self {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX,
            offsets_retention_ms: 10_080 * 60_000,
            keeps_readable_offsets: false,
            offsets_retention_check_interval_ms: 600_000,
            offset_metadata_max_bytes: 4_096,
            offset_commit_timeout_ms: 5_000,
            consumer_session_timeout_ms: 45_000,
            consumer_heartbeat_interval_ms: 5_000,
            consumer_assignment_interval_ms: 1_000,
            consumer_max_size: i32::MAX,
            consumer_upgrade: true,
            consumer_downgrade: true,
            consumer_default_assignor: AssignorKind::Uniform,
            share_session_timeout_ms: 45_000,
            share_max_size: 200,
            streams: StreamsConfig::default(),
        }
    }
}
