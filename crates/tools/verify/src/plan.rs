//! The settings of a `klamm verify` run, and the librdkafka properties of its clients.

use std::sync::Arc;
use std::time::Duration;

use admin::connection::{CLIENT_ID, Connection};
use anyhow::Result;
use rdkafka::ClientConfig;
use rdkafka::config::RDKafkaLogLevel;
use terminal::cluster_state::ClusterState;

use crate::mirror::{Mover, Moves};
use crate::queue::QueueSetup;

/// The producers' delivery timeout, longer than any fault. A record that times out has an unknown outcome.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// How long to wait for the delivery reports of all sent records.
pub(super) const ANSWERS_WITHIN: Duration = DELIVERY_TIMEOUT.saturating_add(Duration::from_secs(10));
/// The clients' request timeout. After it expires, a client tries another broker.
const REQUEST_TIMEOUT_MS: u32 = 10_000;
/// The session timeout of group members.
const SESSION_TIMEOUT_MS: u32 = 10_000;
/// Kafka's internal topic for consumer groups.
pub(super) const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// Kafka's internal topic for transactions.
pub(super) const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

/// The settings of a run.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    /// The id of this `klamm verify` run. Every record and every group name contains it.
    pub(super) run: u64,
    /// The connection of the producers and consumers.
    pub(super) connection: Connection,
    pub(super) topic: String,
    pub(super) partitions: u32,
    /// Additional configs of the topic.
    pub(super) topic_configs: Vec<(String, String)>,
    pub(super) producers: u16,
    /// The number of consumers without a group.
    pub(super) consumers: u16,
    pub(super) groups: u16,
    /// The number of members in each group.
    pub(super) members: u16,
    /// If set, group members leave and rejoin their groups periodically. Each member's period is a multiple of this
    /// time.
    pub(super) churn: Option<Duration>,
    /// The records per second of all producers together. `None` for no limit.
    pub(super) rate: Option<u64>,
    /// Whether transactional clients run, too.
    pub(super) transactions: bool,
    /// Whether an administrator works on a topic of its own.
    pub(super) administrator: bool,
    /// The share group, if the run has one.
    pub(super) queue: Option<QueueSetup>,
    /// The requests to move to a mirror. `None` without a mirror, and for a client that has moved.
    pub(super) moves: Option<Arc<Moves>>,
    /// librdkafka properties from the user.
    pub(super) properties: Vec<(String, String)>,
}

impl Plan {
    /// The properties that all clients share. Short refresh intervals make the clients notice metadata changes quickly.
    fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", self.connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("topic.metadata.refresh.interval.ms", "1000")
            .set("topic.metadata.refresh.fast.interval.ms", "50")
            .set("reconnect.backoff.ms", "20")
            .set("reconnect.backoff.max.ms", "500")
            .set("socket.timeout.ms", REQUEST_TIMEOUT_MS.to_string())
            .set("log_level", "0");
        config
    }

    /// Adds the user's properties last, so that they override all others.
    fn with_properties(&self, mut config: ClientConfig) -> ClientConfig {
        for (key, value) in &self.properties {
            config.set(key, value);
            if key == "debug" {
                // Both librdkafka and the `rdkafka` crate filter log lines by level. Set the crate's level to debug, so
                // that it doesn't drop librdkafka's debug lines.
                config.set_log_level(RDKafkaLogLevel::Debug);
            }
        }
        config
    }

    /// The properties of an idempotent producer. Producers differ in codec and batch size. Each producer sends one
    /// request at a time, because of a bug in librdkafka 2.12 (issue 4953). If one of several in-flight requests is
    /// refused, librdkafka bumps the producer epoch for all partitions. It then resends records that other partitions
    /// have already appended, which duplicates these records.
    pub(super) fn producer(&self, number: u16) -> ClientConfig {
        const CODECS: [&str; 5] = ["none", "lz4", "zstd", "snappy", "gzip"];
        const LINGERS_MS: [&str; 4] = ["5", "0", "20", "1"];
        const BATCH_BYTES: [&str; 3] = ["1000000", "16384", "100000"];
        let number = usize::from(number);
        let mut config = self.client();
        config
            .set("enable.idempotence", "true")
            .set("max.in.flight.requests.per.connection", "1")
            .set("acks", "all")
            .set("compression.codec", CODECS[number % CODECS.len()])
            .set("linger.ms", LINGERS_MS[number % LINGERS_MS.len()])
            .set("batch.size", BATCH_BYTES[number % BATCH_BYTES.len()])
            .set("message.timeout.ms", DELIVERY_TIMEOUT.as_millis().to_string())
            .set("request.timeout.ms", REQUEST_TIMEOUT_MS.to_string())
            .set("retry.backoff.ms", "20")
            .set("retry.backoff.max.ms", "500");
        self.with_properties(config)
    }

    /// The properties of a consumer. librdkafka requires `group` even for consumers that never join one.
    pub(super) fn consumer(&self, group: &str) -> ClientConfig {
        let mut config = self.client();
        config
            .set("group.id", group)
            .set("enable.auto.commit", "false")
            .set("check.crcs", "true")
            .set("fetch.wait.max.ms", "100")
            .set("fetch.error.backoff.ms", "50")
            .set("allow.auto.create.topics", "false");
        self.with_properties(config)
    }

    /// The properties of a group member. Groups differ in their protocol: two assignors of the classic protocol, and
    /// the consumer protocol (KIP-848).
    pub(super) fn member(&self, group: u16) -> ClientConfig {
        let mut config = self.consumer(&self.group(group));
        config.set("auto.offset.reset", "error");
        let mut classic = |assignor: &str| {
            config
                .set("partition.assignment.strategy", assignor)
                .set("session.timeout.ms", SESSION_TIMEOUT_MS.to_string())
                .set("heartbeat.interval.ms", "1000");
        };
        match group % 3 {
            0 => classic("cooperative-sticky"),
            1 => {
                // With this protocol, the brokers set the session timeout and the heartbeat interval, so the client
                // doesn't.
                config.set("group.protocol", "consumer");
            }
            _ => classic("range"),
        }
        self.with_properties(config)
    }

    /// The topic of the transactional clients.
    pub(super) fn transactions_topic(&self) -> String {
        format!("klamm-verify-{:x}-transactions", self.run)
    }

    /// The topic of the administrator.
    pub(super) fn administered_topic(&self) -> String {
        format!("klamm-verify-{:x}-administered", self.run)
    }

    /// The topics that the run uses, except that of the administrator. They keep their replicas and all records.
    pub(super) fn lasting_topics(&self) -> Vec<String> {
        let mut topics = vec![self.topic.clone()];
        if self.groups > 0 || self.transactions || self.administrator {
            topics.push(OFFSETS_TOPIC.to_owned());
        }
        if self.transactions {
            topics.extend([self.transactions_topic(), TRANSACTION_STATE_TOPIC.to_owned()]);
        }
        topics
    }

    /// Waits until all replicas are in sync, for the run's topics and for the topics in `more`.
    pub(super) fn wait_until_whole(
        &self,
        state: &ClusterState,
        more: &[&str],
        brokers: usize,
        within: Duration,
        stop: impl Fn() -> bool,
    ) -> Result<()> {
        let second = self.transactions_topic();
        let mut topics = [&[self.topic.as_str()], more].concat();
        if self.transactions {
            topics.extend([second.as_str(), TRANSACTION_STATE_TOPIC]);
        }
        topics.extend(self.queue.as_ref().map(|queue| queue.letters.as_str()));
        state.wait_until_whole(&topics, brokers, within, stop)
    }

    /// Whether the client must stop its work on the source, and then call [`Self::move_over`].
    pub(super) fn must_move(&self, client: Mover) -> bool {
        self.moves.as_ref().is_some_and(|moves| moves.is_asked(client))
    }

    /// Waits until the stopped client may start again. The plan then leads to the new cluster.
    pub(super) fn move_over(&mut self, client: Mover) {
        if let Some(moves) = self.moves.take() {
            self.connection = moves.wait_for_start(client);
        }
    }

    /// The name of a group.
    pub(super) fn group(&self, group: u16) -> String {
        format!("klamm-verify-{:x}-{group}", self.run)
    }
}
