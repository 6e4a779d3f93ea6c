//! The configuration of the group coordinator.

use std::time::Duration;

use super::server_config::seconds;
use crate::reader::Reader;

/// The broker key that lists the enabled rebalance protocols, such as `classic` and `consumer`.
pub(super) const PROTOCOLS: &str = "group.coordinator.rebalance.protocols";

/// The configuration of the group coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupConfig {
    /// The number of partitions of `__consumer_offsets`.
    pub offsets_topic_num_partitions: i32,
    /// The replication factor of `__consumer_offsets`.
    pub offsets_topic_replication_factor: i16,
    /// Segment size of `__consumer_offsets`.
    pub offsets_topic_segment_bytes: u32,
    /// An offset commit waits for replication at most this long.
    pub offsets_commit_timeout: Duration,
    /// The offsets of an empty group are kept this long.
    pub offsets_retention: Duration,
    /// Whether the operator has set that time. Otherwise an offset also stays while its log has it.
    pub is_offsets_retention_set: bool,
    /// How often expired offsets are removed.
    pub offsets_retention_check_interval: Duration,
    /// The maximum size of the metadata string of a committed offset.
    pub offset_metadata_max_bytes: u32,
    /// A new classic group waits this long for more members.
    pub initial_rebalance_delay: Duration,
    /// The shortest session timeout of a classic member.
    pub min_session_timeout: Duration,
    /// The longest session timeout of a classic member.
    pub max_session_timeout: Duration,
    /// The maximum number of members in a classic group.
    pub max_size: u32,
    /// Whether consumer groups (KIP-848) are enabled.
    pub consumer_protocol: bool,
    /// The maximum number of members in a consumer group (KIP-848).
    pub consumer_max_size: u32,
    /// A member of a consumer group is removed after this time without a heartbeat.
    pub consumer_session_timeout: Duration,
    /// The heartbeat interval of consumer group members.
    pub consumer_heartbeat_interval: Duration,
    /// The shortest time between two target assignments of one consumer group (KIP-1263).
    pub consumer_assignment_interval: Duration,
    /// Whether a classic group can become a consumer group while it has members.
    pub consumer_upgrade: bool,
    /// Whether a consumer group can become a classic group while it has members.
    pub consumer_downgrade: bool,
    /// The assignor for a consumer group whose members don't request one: `uniform` or `range`.
    pub consumer_default_assignor: &'static str,
}

impl GroupConfig {
    pub(super) fn read(reader: &Reader<'_>) -> Self {
        Self {
            offsets_topic_num_partitions: reader.int("offsets.topic.num.partitions"),
            offsets_topic_replication_factor: reader.short("offsets.topic.replication.factor"),
            offsets_topic_segment_bytes: reader.size("offsets.topic.segment.bytes").unwrap_or(u32::MAX),
            offsets_commit_timeout: reader.milliseconds("offsets.commit.timeout.ms"),
            offsets_retention: seconds(reader.long("offsets.retention.minutes").saturating_mul(60)),
            is_offsets_retention_set: reader.given("offsets.retention.minutes").is_some(),
            offsets_retention_check_interval: reader.milliseconds("offsets.retention.check.interval.ms"),
            offset_metadata_max_bytes: reader.size("offset.metadata.max.bytes").unwrap_or_default(),
            initial_rebalance_delay: reader.milliseconds("group.initial.rebalance.delay.ms"),
            min_session_timeout: reader.milliseconds("group.min.session.timeout.ms"),
            max_session_timeout: reader.milliseconds("group.max.session.timeout.ms"),
            max_size: reader.size("group.max.size").unwrap_or(1).max(1),
            consumer_protocol: reader.list(PROTOCOLS).contains(&"consumer"),
            consumer_max_size: reader.size("group.consumer.max.size").unwrap_or(1).max(1),
            consumer_session_timeout: reader.milliseconds("group.consumer.session.timeout.ms"),
            consumer_heartbeat_interval: reader.milliseconds("group.consumer.heartbeat.interval.ms"),
            consumer_assignment_interval: reader.milliseconds("group.consumer.assignment.interval.ms"),
            consumer_upgrade: migrates(reader, "UPGRADE"),
            consumer_downgrade: migrates(reader, "DOWNGRADE"),
            consumer_default_assignor: match reader.list("group.consumer.assignors").first() {
                // The range assignor can also be named by its Java class.
                Some(first) if *first == "range" || first.ends_with(".RangeAssignor") => "range",
                _ => "uniform",
            },
        }
    }
}

fn migrates(reader: &Reader<'_>, direction: &str) -> bool {
    let policy = reader
        .text("group.consumer.migration.policy")
        .unwrap_or("BIDIRECTIONAL");
    policy.eq_ignore_ascii_case("BIDIRECTIONAL") || policy.eq_ignore_ascii_case(direction)
}
