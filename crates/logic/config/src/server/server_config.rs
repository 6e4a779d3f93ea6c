//! A node's configuration, typed and checked as a whole.
//!
//! The binary reads the configuration once at startup, and passes each component the struct with its settings. Settings
//! that can change at run time are stored as metadata records. They override the values read at startup, and
//! `BrokerDefaults` holds both kinds. All configuration errors are reported together.

use std::path::PathBuf;
use std::time::Duration;

use types::{BrokerId, ClusterId};

use super::bucket::{BucketConfig, SYSTEM_ENABLE};
use super::groups::GroupConfig;
use super::memory::MemoryConfig;
use super::share::{ShareConfig, ShareStateConfig};
use super::streams::StreamsConfig;
use crate::caveats;
use crate::defaults::BrokerDefaults;
use crate::error::{ConfigError, ConfigErrors, Warning};
use crate::listeners::{Endpoint, Listeners};
use crate::quorum::QuorumConfig;
use crate::reader::Reader;
use crate::security::SecurityConfig;
use crate::sources::properties::Properties;
use crate::sources::providers::{NoSources, ProviderSources};
use crate::{tight_limits, without_effect};

/// The replica selector that prefers the consumer's rack. Klamm supports only this selector and the default one.
pub(crate) const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
/// The default replica selector.
pub(crate) const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";

/// `process.roles`. A node has at least one of the two roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessRoles {
    /// Serves clients and hosts replicas.
    pub broker: bool,
    /// Votes in the metadata quorum.
    pub controller: bool,
}

/// The heartbeat interval and timeouts of a broker's session with the active controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionConfig {
    /// The interval of the broker's heartbeats. It is the configured one, but at most 250 ms, at most an eighth of the
    /// session timeout, and at least 1 ms.
    pub heartbeat_interval: Duration,
    /// A broker without a heartbeat for this long is fenced.
    pub session_timeout: Duration,
    /// The round trip from which a node can count as slow.
    pub slow_round_trip: Duration,
    /// A starting broker tries to register for this long.
    pub initial_registration_timeout: Duration,
}

/// Limits of connections and requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkConfig {
    /// `SO_SNDBUF` of client connections. With `None`, the kernel chooses the size.
    pub socket_send_buffer_bytes: Option<u32>,
    /// `SO_RCVBUF` of client connections. With `None`, the kernel chooses the size.
    pub socket_receive_buffer_bytes: Option<u32>,
    /// The largest request that is accepted. At least 1.
    pub socket_request_max_bytes: u32,
    /// The length of the kernel's queue of new connections.
    pub listen_backlog: u32,
    /// An idle connection is closed after this time.
    pub connections_max_idle: Duration,
    /// The maximum size of a fetch response, in bytes.
    pub fetch_max_bytes: u32,
    /// `klamm.dead.broker.redirect`.
    pub redirects_dead_brokers: bool,
    /// The number of cached incremental fetch sessions.
    pub fetch_session_slots: u32,
    /// The maximum size of a client's PushTelemetry payload, in bytes. At least 1.
    pub telemetry_max_bytes: u32,
}

/// The broker-wide settings of retention checks, checkpoints, log recovery and compaction. `TopicSettings` has the
/// settings of single topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogConfig {
    /// How often the broker checks for segments that retention allows it to delete.
    pub retention_check_interval: Duration,
    /// How often the recovery points are checkpointed.
    pub recovery_point_checkpoint_interval: Duration,
    /// How often the log start offsets are checkpointed.
    pub log_start_offset_checkpoint_interval: Duration,
    /// How often the high watermarks are checkpointed.
    pub high_watermark_checkpoint_interval: Duration,
    /// How many partitions of one log directory are recovered in parallel. At least 1.
    pub recovery_threads_per_data_dir: u32,
    /// How often the state of expired idempotent producers is removed.
    pub producer_id_expiration_check_interval: Duration,
    /// Whether logs are compacted.
    pub cleaner_enable: bool,
    /// The pause before each pass of the scrub over a log directory.
    pub scrub_interval: Duration,
}

/// The time windows over which a client's usage is measured for quotas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaConfig {
    /// The number of time windows over which usage is measured.
    pub windows: u32,
    /// The length of each window.
    pub window: Duration,
}

/// The settings of follower lag, preferred leader election and fetching from followers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicationConfig {
    /// A follower that hasn't caught up for this long leaves the ISR.
    pub replica_lag_time_max: Duration,
    /// Whether preferred replicas become leaders again automatically.
    pub auto_leader_rebalance_enable: bool,
    /// How often the controller checks for partitions whose leader isn't the preferred replica.
    pub leader_imbalance_check_interval: Duration,
    /// Whether consumers may fetch from a follower in their rack (KIP-392).
    pub rack_aware_reads: bool,
}

/// The settings for creating and deleting topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicCreationConfig {
    /// Whether a request for an unknown topic creates it.
    pub auto_create_topics_enable: bool,
    /// Whether topics can be deleted.
    pub delete_topic_enable: bool,
    /// The default number of partitions. At least 1.
    pub num_partitions: i32,
    /// The default replication factor.
    pub default_replication_factor: Option<i16>,
}

/// The settings of the transaction coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionConfig {
    /// The number of partitions of `__transaction_state`.
    pub state_log_num_partitions: i32,
    /// The replication factor of `__transaction_state`.
    pub state_log_replication_factor: i16,
    /// The `min.insync.replicas` of `__transaction_state`.
    pub state_log_min_isr: i32,
    /// Segment size of `__transaction_state`.
    pub state_log_segment_bytes: u32,
    /// The longest transaction timeout that a producer may request.
    pub max_timeout: Duration,
    /// An unused transactional id is removed after this time.
    pub transactional_id_expiration: Duration,
}

/// The whole configuration of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerConfig {
    /// `node.id`, or `broker.id`.
    pub node_id: BrokerId,
    /// `process.roles`.
    pub roles: ProcessRoles,
    /// `cluster.id`, if it is set.
    pub cluster_id: Option<ClusterId>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// All listeners.
    pub listeners: Listeners,
    /// TLS, SASL and authorization.
    pub security: SecurityConfig,
    /// The initial voters of the metadata quorum, or the bootstrap servers through which the node finds them.
    pub quorum: QuorumConfig,
    /// The heartbeat interval and timeouts of the broker's session with the active controller.
    pub sessions: SessionConfig,
    /// `log.dirs`, in the configured order; at least one.
    pub log_dirs: Vec<PathBuf>,
    /// The directory of the metadata log.
    pub metadata_log_dir: PathBuf,
    /// `klamm.empty.log.dirs.enable`: whether a log directory without `meta.properties` may be used. If this is false,
    /// the node refuses to start with such a directory, because its disk may not be mounted.
    pub empty_log_dirs_enable: bool,
    /// `klamm.cluster.mark.file`: the file outside the data volumes in which a controller notes its cluster id.
    pub cluster_mark_file: Option<PathBuf>,
    /// `klamm.accept.metadata.loss`: whether the node starts although the controllers lack metadata that it has seen.
    pub accepts_metadata_loss: bool,
    /// Whether worker threads are suspended while the load is low.
    pub suspend_idle_threads: bool,
    /// The address for metrics and health checks.
    pub http_listener: Option<Endpoint>,
    /// Whether that address is only the default of a container image.
    pub is_http_listener_implied: bool,
    /// The limits of connections and requests.
    pub network: NetworkConfig,
    /// The memory limit.
    pub memory: MemoryConfig,
    /// The settings of retention checks, checkpoints, log recovery and compaction.
    pub log: LogConfig,
    /// The settings of follower lag, preferred leader election and fetching from followers.
    pub replication: ReplicationConfig,
    /// The time windows over which a client's usage is measured for quotas.
    pub quotas: QuotaConfig,
    /// The time windows of the quota for created and deleted partitions (KIP-599).
    pub controller_quotas: QuotaConfig,
    /// The settings for creating and deleting topics.
    pub topics: TopicCreationConfig,
    /// The settings of the group coordinator.
    pub groups: GroupConfig,
    /// The settings of share groups.
    pub share: ShareConfig,
    /// The settings of the topic with the state of share groups, and of its coordinator.
    pub share_state: ShareStateConfig,
    /// The settings of streams groups.
    pub streams: StreamsConfig,
    /// The settings of the transaction coordinator.
    pub transactions: TransactionConfig,
    /// The bucket for tiered storage, the copy and a restore.
    pub bucket: Option<BucketConfig>,
    /// The node's properties as text. They supply the defaults of topic configurations and the values for
    /// DescribeConfigs.
    pub defaults: BrokerDefaults,
}

impl ServerConfig {
    /// Reads and checks a node's properties (file, environment and overrides merged by the caller).
    ///
    /// # Errors
    /// All errors, each with its key, its value and what is allowed.
    pub fn from_properties(properties: &Properties) -> Result<(Self, Vec<Warning>), ConfigErrors> {
        let (config, warnings) = Self::with_sources(properties, &NoSources);
        Ok((config?, warnings))
    }

    /// Like [`Self::from_properties`], but also reads the Java options in `KAFKA_OPTS` and the JAAS file that those
    /// options point to.
    ///
    /// The warnings are returned even if there are errors. A warning about an unknown key may reveal that a missing
    /// required key is only misspelt.
    pub fn with_sources(
        properties: &Properties,
        sources: &dyn ProviderSources,
    ) -> (Result<Self, ConfigErrors>, Vec<Warning>) {
        let (mut config, mut reader) = Self::check(properties);
        config.security = SecurityConfig::read(&mut reader, sources, &config);
        reader.finish(config)
    }

    /// Reads a node's properties without the security settings, for tools that run without the node's JAAS file.
    /// `security` stays empty, so never start a node with the result.
    ///
    /// # Errors
    /// All errors in the settings that aren't about security.
    pub fn without_security(properties: &Properties) -> Result<Self, ConfigErrors> {
        let (config, reader) = Self::check(properties);
        reader.finish(config).0
    }

    fn check(properties: &Properties) -> (Self, Reader<'_>) {
        let mut reader = Reader::new(properties);
        let config = Self::read(&mut reader, properties);
        config.check_together(&mut reader);
        reader.warnings.extend(without_effect::warnings(properties));
        reader.warnings.extend(caveats::warnings(&config.defaults));
        reader.warnings.extend(tight_limits::warnings(properties));
        (config, reader)
    }

    fn read(reader: &mut Reader<'_>, properties: &Properties) -> Self {
        let node_id = read_node_id(reader);
        let role_names = reader.list("process.roles");
        let roles = ProcessRoles {
            broker: role_names.contains(&"broker"),
            controller: role_names.contains(&"controller"),
        };
        let listeners = Listeners::read(reader, roles);
        let quorum = QuorumConfig::read(reader, node_id, roles);
        let log_dirs: Vec<PathBuf> = match reader.list("log.dirs") {
            none if none.is_empty() => reader.list("log.dir"),
            given => given,
        }
        .into_iter()
        .map(PathBuf::from)
        .collect();
        let metadata_log_dir = match reader.given("metadata.log.dir") {
            Some(given) => PathBuf::from(given),
            None => log_dirs.first().cloned().unwrap_or_default(),
        };
        let mut file = properties.clone();
        file.set("node.id", node_id.to_string());
        file.set("broker.id", node_id.to_string());
        let bucket = BucketConfig::read(reader);
        if bucket.is_some() {
            file.set(SYSTEM_ENABLE, "true");
        }
        Self {
            node_id,
            roles,
            cluster_id: reader.given("cluster.id").map(|id| ClusterId(id.to_owned())),
            rack: reader.given("broker.rack").map(str::to_owned),
            listeners,
            security: SecurityConfig::default(),
            quorum,
            sessions: read_sessions(reader),
            log_dirs,
            metadata_log_dir,
            cluster_mark_file: reader.given("klamm.cluster.mark.file").map(PathBuf::from),
            accepts_metadata_loss: reader.boolean("klamm.accept.metadata.loss"),
            empty_log_dirs_enable: reader.boolean("klamm.empty.log.dirs.enable"),
            suspend_idle_threads: reader.boolean("klamm.suspend.idle.threads.enable"),
            http_listener: read_http_listener(reader),
            is_http_listener_implied: false,
            network: read_network(reader),
            memory: MemoryConfig::read(reader),
            log: read_log(reader),
            replication: ReplicationConfig {
                replica_lag_time_max: reader.milliseconds("replica.lag.time.max.ms"),
                auto_leader_rebalance_enable: reader.boolean("auto.leader.rebalance.enable"),
                leader_imbalance_check_interval: seconds(reader.long("leader.imbalance.check.interval.seconds")),
                rack_aware_reads: reader.text("replica.selector.class") == Some(RACK_AWARE_SELECTOR),
            },
            quotas: QuotaConfig {
                windows: reader.size("quota.window.num").unwrap_or(1).max(1),
                window: seconds(reader.long("quota.window.size.seconds")).max(Duration::from_secs(1)),
            },
            controller_quotas: QuotaConfig {
                windows: reader.size("controller.quota.window.num").unwrap_or(1).max(1),
                window: seconds(reader.long("controller.quota.window.size.seconds")).max(Duration::from_secs(1)),
            },
            topics: TopicCreationConfig {
                auto_create_topics_enable: reader.boolean("auto.create.topics.enable"),
                delete_topic_enable: reader.boolean("delete.topic.enable"),
                num_partitions: reader.int("num.partitions"),
                default_replication_factor: reader
                    .given("default.replication.factor")
                    .map(|_| i16::try_from(reader.int("default.replication.factor")).unwrap_or(i16::MAX)),
            },
            groups: GroupConfig::read(reader),
            share: ShareConfig::read(reader, node_id),
            share_state: ShareStateConfig::read(reader),
            streams: StreamsConfig::read(reader, node_id),
            transactions: TransactionConfig {
                state_log_num_partitions: reader.int("transaction.state.log.num.partitions"),
                state_log_replication_factor: reader.short("transaction.state.log.replication.factor"),
                state_log_min_isr: reader.int("transaction.state.log.min.isr"),
                state_log_segment_bytes: reader.size("transaction.state.log.segment.bytes").unwrap_or(u32::MAX),
                max_timeout: reader.milliseconds("transaction.max.timeout.ms"),
                transactional_id_expiration: reader.milliseconds("transactional.id.expiration.ms"),
            },
            bucket,
            defaults: BrokerDefaults::new(file),
        }
    }
}

/// Turns warnings about unknown keys into errors, for `--strict`.
///
/// # Errors
/// All unknown keys, if there are any.
pub fn refuse_unknown_keys(warnings: Vec<Warning>) -> Result<Vec<Warning>, ConfigErrors> {
    let mut kept = Vec::new();
    let mut errors = Vec::new();
    for warning in warnings {
        match warning {
            Warning::UnknownKey { key, nearest } => errors.push(ConfigError::Unknown { key, nearest }),
            Warning::NotActedOn { .. } | Warning::Doubtful { .. } => kept.push(warning),
        }
    }
    if errors.is_empty() {
        Ok(kept)
    } else {
        Err(ConfigErrors(errors))
    }
}

fn read_node_id(reader: &mut Reader<'_>) -> BrokerId {
    match (reader.given("node.id"), reader.given("broker.id")) {
        (Some(node), Some(broker)) if node != broker => {
            reader.invalid(
                "broker.id",
                broker,
                format!("must be the same as node.id ({node}); leave it out"),
            );
        }
        (None, None) => reader.missing("node.id", "a unique number for each node of the cluster, as in 1"),
        (None, Some(broker)) if broker.starts_with('-') => {
            reader.invalid(
                "broker.id",
                broker,
                "must not be negative: since 4.0 Kafka doesn't generate broker ids",
            );
        }
        (None | Some(_), _) => {}
    }
    let key = if reader.given("node.id").is_some() {
        "node.id"
    } else {
        "broker.id"
    };
    BrokerId(reader.int(key))
}

fn read_sessions(reader: &Reader<'_>) -> SessionConfig {
    let session_timeout = reader.milliseconds("broker.session.timeout.ms");
    let configured = reader.milliseconds("broker.heartbeat.interval.ms");
    let longest = caveats::longest_heartbeat(session_timeout);
    SessionConfig {
        heartbeat_interval: configured.clamp(Duration::from_millis(1), longest),
        session_timeout,
        slow_round_trip: reader.milliseconds("klamm.slow.round.trip.ms"),
        initial_registration_timeout: reader.milliseconds("initial.broker.registration.timeout.ms"),
    }
}

fn read_http_listener(reader: &mut Reader<'_>) -> Option<Endpoint> {
    let text = reader.given("klamm.http.listener")?;
    let endpoint = Endpoint::parse(text);
    if endpoint.is_none() {
        reader.invalid("klamm.http.listener", text, "expected host:port, as in 127.0.0.1:9644");
    }
    endpoint
}

fn read_network(reader: &Reader<'_>) -> NetworkConfig {
    NetworkConfig {
        socket_send_buffer_bytes: reader.size("socket.send.buffer.bytes"),
        socket_receive_buffer_bytes: reader.size("socket.receive.buffer.bytes"),
        socket_request_max_bytes: reader.size("socket.request.max.bytes").unwrap_or(1).max(1),
        listen_backlog: reader.size("socket.listen.backlog.size").unwrap_or(1).max(1),
        // As in Kafka, a negative time means that idle connections are never closed.
        connections_max_idle: match reader.long("connections.max.idle.ms") {
            negative if negative < 0 => Duration::MAX,
            _ => reader.milliseconds("connections.max.idle.ms"),
        },
        fetch_max_bytes: reader.size("fetch.max.bytes").unwrap_or(1024),
        redirects_dead_brokers: reader.boolean("klamm.dead.broker.redirect"),
        fetch_session_slots: reader
            .size("max.incremental.fetch.session.cache.slots")
            .unwrap_or_default(),
        telemetry_max_bytes: reader.size("telemetry.max.bytes").unwrap_or(1).max(1),
    }
}

fn read_log(reader: &Reader<'_>) -> LogConfig {
    LogConfig {
        retention_check_interval: reader.milliseconds("log.retention.check.interval.ms"),
        recovery_point_checkpoint_interval: reader.milliseconds("log.flush.offset.checkpoint.interval.ms"),
        log_start_offset_checkpoint_interval: reader.milliseconds("log.flush.start.offset.checkpoint.interval.ms"),
        high_watermark_checkpoint_interval: reader.milliseconds("replica.high.watermark.checkpoint.interval.ms"),
        recovery_threads_per_data_dir: reader.size("num.recovery.threads.per.data.dir").unwrap_or(1).max(1),
        producer_id_expiration_check_interval: reader.milliseconds("producer.id.expiration.check.interval.ms"),
        cleaner_enable: reader.boolean("log.cleaner.enable"),
        scrub_interval: reader.milliseconds("klamm.log.scrub.interval.ms"),
    }
}

pub(super) fn seconds(count: i64) -> Duration {
    Duration::from_secs(u64::try_from(count).unwrap_or_default())
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
