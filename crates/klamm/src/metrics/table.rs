//! The table of the metrics that a scrape computes: process metrics, and metrics under the names of the JMX exporter
//! and of kafka_exporter.
//!
//! The table has only metrics that Klamm really measures. For example, it has no garbage collection metrics.

use metadata::MetadataImage;

use super::bucket_table::{BUCKET, TIERED_STORAGE};
use super::exporter_table::KAFKA_EXPORTER;
use super::mirror_table::MIRRORS;
use super::process;
use super::registry_table::REGISTRY;
use super::row::Kind::*;
use super::row::Source::*;
use super::row::{Origin, Row};
use super::share_table::SHARE_GROUPS;

pub(super) const TABLE: [(Origin, &[Row]); 8] = [
    (Origin::Klamm, OWN),
    (Origin::Klamm, SHARE_GROUPS),
    (Origin::Klamm, MIRRORS),
    (Origin::Klamm, REGISTRY),
    (Origin::Klamm, BUCKET),
    (Origin::Jmx, JMX),
    (Origin::Jmx, TIERED_STORAGE),
    (Origin::KafkaExporter, KAFKA_EXPORTER),
];

const OWN: &[Row] = &[
    Row(
        "klamm_schema_check_failed_records",
        Counter,
        "Produced records that haven't passed their topic's schema check",
        SchemaMisfits,
    ),
    Row(
        "klamm_resource_scarce",
        Gauge,
        "1 while clients wait for this resource of the node: cpu, memory, disk, network or logins",
        ScarceResources,
    ),
    Row(
        "klamm_resource_heaviest_client",
        Gauge,
        "1 for each of the three clients that use most of a resource, while it is scarce",
        HeaviestClients,
    ),
    Row(
        "klamm_user_produced_bytes",
        Counter,
        "Bytes of records that a user has sent, also refused ones",
        User(|usage| usage.bytes_in),
    ),
    Row(
        "klamm_user_fetched_bytes",
        Counter,
        "Bytes of records that a user has fetched",
        User(|usage| usage.bytes_out),
    ),
    Row(
        "klamm_user_requests",
        Counter,
        "Requests of a user after the login",
        User(|usage| usage.requests),
    ),
    Row(
        "klamm_user_throttle_seconds",
        Counter,
        "Time for which quotas have paused a user's connections",
        User(|usage| usage.throttle_ms / 1e3),
    ),
    Row(
        "process_cpu_seconds",
        Counter,
        "CPU time of the process",
        Process(|scrape| Some(scrape.now.cpu_seconds)),
    ),
    Row(
        "process_open_fds",
        Gauge,
        "Open file descriptors",
        Process(|_| Some(platform::open_files()? as f64)),
    ),
    Row(
        "process_max_fds",
        Gauge,
        "Limit of open file descriptors",
        Process(|_| Some(process::max_files()? as f64)),
    ),
    Row(
        "process_resident_memory_bytes",
        Gauge,
        "Resident memory",
        Process(|_| process::resident_bytes()),
    ),
    Row(
        "process_threads",
        Gauge,
        "Threads of the process",
        Process(|_| process::threads()),
    ),
    Row(
        "process_start_time_seconds",
        Gauge,
        "Start of the node, in seconds since 1970",
        Process(|scrape| Some(scrape.started_unix_seconds)),
    ),
    Row(
        "klamm_partition_late_transaction_start_offset",
        Gauge,
        "First offset of a hanging transaction. Other partitions have no series",
        Leader(|replica| Some(replica.late_transaction?.0 as f64)),
    ),
    Row(
        "klamm_metadata_image_differs",
        Gauge,
        "1 if this node's metadata differs from the active controller's at the same offset",
        Process(|scrape| Some(f64::from(scrape.image_differs))),
    ),
    Row(
        "klamm_audit_waiting_records",
        Gauge,
        "Audit records that their topic hasn't taken yet. Above 40,000, or 8 MiB, further ones are lost",
        ActiveController(|image| image.audit().waiting_count()),
    ),
    Row(
        "klamm_clock_offset_seconds",
        Gauge,
        "How far this node's wall clock is ahead of the other nodes' clocks. 0 while it differs by at most 2 s",
        Process(|scrape| Some(scrape.clock_ahead_ms.unwrap_or(0) as f64 / 1_000.0)),
    ),
    Row(
        "klamm_clock_in_doubt",
        Gauge,
        "1 while no second clock confirms this node's time. Deletion by age is then late or waits",
        Process(|scrape| Some(f64::from(scrape.is_time_in_doubt))),
    ),
    Row(
        "klamm_log_directory_size_bytes",
        Gauge,
        "Size of the data directory's volume",
        Volume(|volume| volume.total_bytes),
    ),
    Row(
        "klamm_log_directory_usable_bytes",
        Gauge,
        "Free bytes on the data directory's volume",
        Volume(|volume| volume.usable_bytes),
    ),
];

const JMX: &[Row] = &[
    Row(
        "jvm_memory_used_bytes",
        Gauge,
        "Resident memory of the process, which has no JVM",
        Process(|_| process::resident_bytes()),
    ),
    Row(
        "jvm_memory_bytes_used",
        Gauge,
        "Resident memory, under the name of JMX exporters before 1.0",
        Process(|_| process::resident_bytes()),
    ),
    Row(
        "jvm_threads_current",
        Gauge,
        "Threads of the process, which has no JVM",
        Process(|_| process::threads()),
    ),
    Row(
        "kafka_server_replicamanager_leadercount",
        Gauge,
        "Partitions led here",
        Broker(|_, broker| Some(broker.metrics.replicas.leader_count.get() as f64)),
    ),
    Row(
        "kafka_server_replicamanager_partitioncount",
        Gauge,
        "Replicas hosted here",
        Broker(|_, broker| Some(broker.metrics.replicas.partition_count.get() as f64)),
    ),
    Row(
        "kafka_server_replicamanager_underreplicatedpartitions",
        Gauge,
        "Partitions led here whose ISR lacks a replica",
        Broker(|_, broker| Some(broker.metrics.replicas.under_replicated_partitions.get() as f64)),
    ),
    Row(
        "kafka_server_replicamanager_underminisrpartitioncount",
        Gauge,
        "Partitions led here whose ISR is below min.insync.replicas",
        Broker(|_, broker| Some(broker.metrics.replicas.under_min_isr_partitions.get() as f64)),
    ),
    Row(
        "kafka_server_replicamanager_atminisrpartitioncount",
        Gauge,
        "Partitions led here whose ISR has exactly min.insync.replicas",
        ReplicaCount(|replica| replica.gauges.at_min_isr),
    ),
    Row(
        "kafka_server_replicamanager_partitionswithlatetransactionscount",
        Gauge,
        "Partitions led here with a transaction that is open 5 minutes after transaction.max.timeout.ms",
        ReplicaCount(|replica| replica.late_transaction.is_some()),
    ),
    Row(
        "kafka_server_replicamanager_isrshrinks",
        Meter,
        "ISR shrinks proposed here and committed",
        Broker(|_, broker| Some(broker.metrics.replicas.isr_shrinks.get() as f64)),
    ),
    Row(
        "kafka_server_replicamanager_isrexpands",
        Meter,
        "ISR expansions proposed here and committed",
        Broker(|_, broker| Some(broker.metrics.replicas.isr_expands.get() as f64)),
    ),
    Row(
        "kafka_controller_kafkacontroller_activecontrollercount",
        Gauge,
        "1 on the active controller",
        ActiveController(|_| 1),
    ),
    Row(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        Gauge,
        "Partitions without a leader",
        ActiveController(|image| image.leaderless_partitions().count()),
    ),
    Row(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        Gauge,
        "Fenced brokers",
        ActiveController(|image| image.brokers().filter(|broker| broker.fenced).count()),
    ),
    Row(
        "kafka_controller_kafkacontroller_activebrokercount",
        Gauge,
        "Unfenced brokers",
        ActiveController(|image| image.brokers().filter(|broker| !broker.fenced).count()),
    ),
    Row(
        "kafka_controller_kafkacontroller_globaltopiccount",
        Gauge,
        "Topics of the cluster",
        ActiveController(|image| image.topics().count()),
    ),
    Row(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        Gauge,
        "Partitions of the cluster",
        ActiveController(MetadataImage::partition_count),
    ),
    Row(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        Gauge,
        "Partitions that their preferred replica doesn't lead",
        ActiveController(imbalance),
    ),
    Row(
        "kafka_controller_controllerstats_uncleanleaderelections",
        Meter,
        "Unclean elections by this controller. A partition counts once until its leader has recovered",
        Controller(|scrape, _| scrape.now.writes.unclean_elections as f64),
    ),
    Row(
        "kafka_server_brokertopicmetrics_bytesin",
        Meter,
        "Bytes appended by producers",
        Topic(|traffic| &traffic.bytes_in),
    ),
    Row(
        "kafka_server_brokertopicmetrics_bytesout",
        Meter,
        "Bytes read by consumers",
        Topic(|traffic| &traffic.bytes_out),
    ),
    Row(
        "kafka_server_brokertopicmetrics_messagesin",
        Meter,
        "Records appended by producers",
        Topic(|traffic| &traffic.records_in),
    ),
    Row(
        "kafka_server_brokertopicmetrics_totalproducerequests",
        Meter,
        "Produce requests, once for each partition",
        Topic(|traffic| &traffic.produces),
    ),
    Row(
        "kafka_server_brokertopicmetrics_totalfetchrequests",
        Meter,
        "Fetch requests of consumers, once for each partition that is read",
        Topic(|traffic| &traffic.fetches),
    ),
    Row(
        "kafka_server_brokertopicmetrics_failedproducerequests",
        Meter,
        "Refused batches, except for a wrong leader",
        Topic(|traffic| &traffic.failed_produces),
    ),
    Row(
        "kafka_server_brokertopicmetrics_failedfetchrequests",
        Meter,
        "Failed reads, except for a wrong leader or offset",
        Topic(|traffic| &traffic.failed_fetches),
    ),
    Row(
        "kafka_server_brokertopicmetrics_replicationbytesin",
        Meter,
        "Bytes replicated from leaders",
        Broker(|_, broker| Some(broker.metrics.replicas.replicated_bytes.get() as f64)),
    ),
    Row(
        "kafka_log_log_size",
        Gauge,
        "Bytes of the replica's segments",
        ReplicaBytes,
    ),
    Row(
        "kafka_log_log_logstartoffset",
        Gauge,
        "The replica's log start offset",
        Replica(|replica| replica.log_start_offset.0 as f64),
    ),
    Row(
        "kafka_log_log_logendoffset",
        Gauge,
        "The replica's log end offset",
        Replica(|replica| replica.log_end_offset.0 as f64),
    ),
    Row(
        "kafka_log_logmanager_offlinelogdirectorycount",
        Gauge,
        "Data directories that failed",
        Broker(|_, broker| Some(broker.metrics.replicas.offline_log_directories.get() as f64)),
    ),
    Row(
        "kafka_cluster_partition_underminisr",
        Gauge,
        "1 if the ISR is below min.insync.replicas",
        Leader(|replica| Some(replica.gauges.under_min_isr.into())),
    ),
    Row(
        "kafka_cluster_partition_atminisr",
        Gauge,
        "1 if the ISR has exactly min.insync.replicas",
        Leader(|replica| Some(replica.gauges.at_min_isr.into())),
    ),
    Row(
        "kafka_cluster_partition_laststableoffsetlag",
        Gauge,
        "High watermark minus last stable offset",
        Leader(|replica| Some(replica.gauges.last_stable_offset_lag as f64)),
    ),
    Row(
        "kafka_cluster_partition_underreplicated",
        Gauge,
        "1 if the ISR lacks a replica",
        Leader(|replica| Some(replica.registration.is_under_replicated().into())),
    ),
    Row(
        "kafka_cluster_partition_replicascount",
        Gauge,
        "Replicas of the partition",
        Leader(|replica| Some(replica.registration.replicas.len() as f64)),
    ),
    Row(
        "kafka_server_raftmetrics_current_state",
        Gauge,
        "1 for the state: leader, follower, observer, or unattached without a leader",
        RaftState,
    ),
    Row(
        "kafka_server_raftmetrics_current_leader",
        Gauge,
        "Node id of the quorum's leader, or -1",
        Controller(|_, own| own.status.leader.map_or(-1, |leader| leader.0).into()),
    ),
    Row(
        "kafka_server_raftmetrics_current_epoch",
        Gauge,
        "Term of the metadata quorum",
        Controller(|_, own| own.status.term as f64),
    ),
    Row(
        "kafka_server_raftmetrics_high_watermark",
        Gauge,
        "Index after the last committed entry, as in DescribeQuorum",
        Controller(|_, own| (own.status.commit_index + 1) as f64),
    ),
    Row(
        "kafka_server_raftmetrics_log_end_offset",
        Gauge,
        "Index after the last entry here, as in DescribeQuorum",
        Controller(|_, own| (own.status.last_index + 1) as f64),
    ),
    Row(
        "kafka_server_raftmetrics_commit_latency_avg",
        Gauge,
        "Average milliseconds of this controller's recent commits; NaN without any",
        Controller(|scrape, _| scrape.commit_latency_ms()),
    ),
    Row(
        "kafka_server_raftmetrics_append_records_rate",
        Gauge,
        "Metadata records per second that this controller recently committed",
        Controller(|scrape, _| scrape.append_rate()),
    ),
    Row(
        "kafka_network_requestmetrics_requests",
        Meter,
        "Completed requests",
        RequestCounts,
    ),
    Row(
        "kafka_network_requestmetrics_totaltimems",
        Untyped,
        "Milliseconds from arrival to response of recent requests",
        RequestQuantiles,
    ),
    Row(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        Gauge,
        "Recent share of the available cores that the process left unused, from 0 to 1",
        Broker(|scrape, _| scrape.idle_share()),
    ),
    Row(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        Gauge,
        "Recent share of the available cores that the process left unused, from 0 to 1",
        Broker(|scrape, _| scrape.idle_share()),
    ),
    Row(
        "kafka_server_socket_server_metrics_connection_count",
        Untyped,
        "Open client connections",
        Connections,
    ),
    Row(
        "kafka_server_kafkaserver_brokerstate",
        Gauge,
        "1 opening its logs, 2 fenced, 3 running, 6 in controlled shutdown; only on brokers",
        Process(|scrape| scrape.broker_state.map(f64::from)),
    ),
    Row(
        "kafka_server_kafkaserver_linux_disk_read_bytes",
        Gauge,
        "Bytes that the process has read from disks",
        Process(|_| Some(platform::process_figure("io", "read_bytes")? as f64)),
    ),
    Row(
        "kafka_server_kafkaserver_linux_disk_write_bytes",
        Gauge,
        "Bytes that the process has written to disks",
        Process(|_| Some(platform::process_figure("io", "write_bytes")? as f64)),
    ),
];

fn imbalance(image: &MetadataImage) -> usize {
    let partitions = image.topics().flat_map(|topic| topic.partitions());
    partitions
        .filter(|(_, partition)| !partition.has_preferred_leader())
        .count()
}
