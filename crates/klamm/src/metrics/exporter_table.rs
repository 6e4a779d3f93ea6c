//! The rows of the metrics table under the names of kafka_exporter.

use super::row::Kind::*;
use super::row::Row;
use super::row::Source::*;

pub(super) const KAFKA_EXPORTER: &[Row] = &[
    Row("kafka_brokers", Gauge, "Unfenced brokers", BrokerCount),
    Row(
        "kafka_broker_info",
        Untyped,
        "1 for each unfenced broker, with its inter-broker address",
        BrokerAddresses,
    ),
    Row(
        "kafka_topic_partitions",
        Gauge,
        "Partitions of the topic",
        PartitionCounts,
    ),
    Row(
        "kafka_topic_partition_current_offset",
        Gauge,
        "High watermark",
        Leader(|replica| Some(replica.gauges.latest_offset?.0 as f64)),
    ),
    Row(
        "kafka_topic_partition_oldest_offset",
        Gauge,
        "Log start offset",
        Leader(|replica| Some(replica.gauges.log_start_offset.0 as f64)),
    ),
    Row(
        "kafka_topic_partition_leader",
        Gauge,
        "Node id of the leader, or -1",
        Partition(|partition| partition.leader.map_or(-1, |leader| leader.0).into()),
    ),
    Row(
        "kafka_topic_partition_replicas",
        Gauge,
        "Replicas of the partition",
        Partition(|partition| partition.replicas.len() as f64),
    ),
    Row(
        "kafka_topic_partition_in_sync_replica",
        Gauge,
        "Replicas in the ISR",
        Partition(|partition| partition.isr.len() as f64),
    ),
    Row(
        "kafka_topic_partition_leader_is_preferred",
        Gauge,
        "1 if the preferred replica leads",
        Partition(|partition| partition.has_preferred_leader().into()),
    ),
    Row(
        "kafka_topic_partition_under_replicated_partition",
        Gauge,
        "1 if the ISR lacks a replica",
        Partition(|partition| (partition.isr.len() < partition.replicas.len()).into()),
    ),
    Row(
        "kafka_consumergroup_members",
        Gauge,
        "Members of the group",
        GroupMembers,
    ),
    Row(
        "kafka_consumergroup_current_offset",
        Gauge,
        "Committed offset",
        GroupPartition(|partition| Some(partition.committed.0)),
    ),
    Row(
        "kafka_consumergroup_current_offset_sum",
        Untyped,
        "Sum of the committed offsets of the topic's partitions",
        GroupTopic(|partition| Some(partition.committed.0)),
    ),
    Row(
        "kafka_consumergroup_lag",
        Gauge,
        "High watermark minus committed offset",
        GroupPartition(|partition| partition.lag),
    ),
    Row(
        "kafka_consumergroup_lag_sum",
        Untyped,
        "Sum of the lags of the topic's partitions",
        GroupTopic(|partition| partition.lag),
    ),
];
