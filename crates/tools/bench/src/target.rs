//! The shared part of all benchmarks: the options, the topic, and librdkafka's properties.

use std::time::{Duration, Instant};

use admin::connection::{CLIENT_ID, Connection};
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use rdkafka::ClientConfig;
use serde::Serialize;
use terminal::cluster_state::ClusterState;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note};
use terminal::pair::parse_pair;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

/// The name prefix of the topics that a benchmark creates.
const PREFIX: &str = "klamm-bench";
/// How long to wait for all replicas of a new topic to be in sync.
const IN_SYNC_WITHIN: Duration = Duration::from_secs(120);
/// How long to wait for all brokers to learn of a new topic. Apache Kafka can answer CreateTopics before they do.
const KNOWN_WITHIN: Duration = Duration::from_secs(3);
/// The pause between two checks of whether the topic exists.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The default replication factor, if there are enough brokers.
const REPLICAS: usize = 3;
const RELAY_NOTE: &str = "note: librdkafka's TLS and SASL go through a relay in this process. \
Its extra copy of each byte costs this client CPU time and latency.";

/// The options of all benchmarks.
#[derive(Debug, Args)]
pub(super) struct Target {
    /// Name of an existing topic [default: a new topic, deleted afterwards]
    #[arg(short, long)]
    topic: Option<String>,
    /// Number of partitions of a new topic [default: 12; end-to-end, queue: 1; topics: 1000]
    #[arg(short, long, conflicts_with = "topic", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    partitions: Option<u32>,
    /// Number of replicas of each partition of a new topic [default: 3, or the number of brokers if lower]
    #[arg(short, long, conflicts_with = "topic", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Configuration of a new topic; can be repeated
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "topic", value_parser = parse_pair)]
    topic_config: Vec<(String, String)>,
    /// Property of librdkafka, or for TLS or SASL as in --command-config; can be repeated
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: Output,
}

/// The state of a running benchmark: its topic, connection, stop signal and progress display.
pub(super) struct Session {
    pub(super) topic: Topic,
    pub(super) stop: StopSignal,
    pub(super) progress: Progress,
    pub(super) connection: Connection,
    properties: Vec<(String, String)>,
}

/// The topic of the benchmark. If the benchmark created the topic, dropping this value deletes it from the cluster.
pub(super) struct Topic {
    pub(super) name: String,
    pub(super) partitions: u32,
    /// The time of the CreateTopics request and its duration, if the topic was created for the run.
    pub(super) created: Option<(Instant, Duration)>,
    is_own: bool,
    state: ClusterState,
}

/// The first fields of every result: the benchmark's name and its topic.
#[derive(Debug, Serialize)]
pub(super) struct Subject {
    operation: &'static str,
    topic: String,
    pub(super) partitions: u32,
}

impl Target {
    /// Finds or creates the topic, without waiting for its replicas. `partitions` is the default for a new topic.
    pub(super) fn open(&self, partitions: u32) -> Result<Session> {
        let stop = StopSignal::listen()?;
        let (mut connection, mut properties) = (self.connection.clone(), self.properties.clone());
        connection.take_security(&mut properties)?;
        let state = ClusterState::new(connection.clone())?;
        let topic = match &self.topic {
            Some(name) => Topic {
                name: name.clone(),
                partitions: find(&state, name, &stop)?,
                created: None,
                is_own: false,
                state,
            },
            None => self.create(state, self.partitions.unwrap_or(partitions))?,
        };
        if !connection.connector().is_plaintext() {
            note(RELAY_NOTE);
        }
        Ok(Session {
            topic,
            stop,
            progress: Progress::begin(),
            connection,
            properties,
        })
    }

    /// Finds or creates the topic and waits until all replicas are in sync, so that its creation isn't measured.
    pub(super) fn open_in_sync(&self, partitions: u32) -> Result<Session> {
        let session = self.open(partitions)?;
        let Topic { state, name, .. } = &session.topic;
        state.wait_until_in_sync(name, IN_SYNC_WITHIN, || session.stop.requested())?;
        Ok(session)
    }

    fn create(&self, state: ClusterState, partitions: u32) -> Result<Topic> {
        let brokers = state.brokers()?.len();
        let replicas = match self.replication_factor {
            Some(replicas) => replicas,
            None => i16::try_from(brokers.min(REPLICAS))?,
        };
        let name = format!("{PREFIX}-{:x}", rand::random::<u64>() >> 16);
        let began = Instant::now();
        let created = state.create_topic(&name, partitions, Some(replicas), &self.topic_config);
        let topic = Topic {
            name,
            partitions,
            created: Some((began, began.elapsed())),
            is_own: true,
            state,
        };
        // CreateTopics may have created the topic despite an error. On an error, `topic` is dropped here, which deletes
        // the topic from the cluster.
        created.map(|()| topic)
    }
}

/// Returns the topic's number of partitions. Retries briefly if the topic is unknown, because it may be new.
fn find(state: &ClusterState, name: &str, stop: &StopSignal) -> Result<u32> {
    let deadline = Instant::now() + KNOWN_WITHIN;
    loop {
        if let Some(partitions) = state.partitions(name)? {
            return Ok(partitions);
        }
        if Instant::now() > deadline || stop.requested() {
            bail!("there is no topic {name}: list the topics with `klamm topic list`");
        }
        stop.wait(CHECK_INTERVAL);
    }
}

impl Topic {
    /// The first fields of the result of the benchmark `operation` on this topic.
    pub(super) fn subject(&self, operation: &'static str) -> Subject {
        Subject {
            operation,
            topic: self.name.clone(),
            partitions: self.partitions,
        }
    }

    /// The addresses of the partitions' leaders, in the order of the partitions.
    pub(super) fn leaders(&self) -> Result<Vec<String>> {
        self.state.leader_addresses(&self.name)
    }

    /// Deletes the topic if the benchmark created it.
    pub(super) fn delete(mut self) -> Result<()> {
        self.delete_own()
    }

    fn delete_own(&mut self) -> Result<()> {
        if !std::mem::take(&mut self.is_own) {
            return Ok(());
        }
        self.state
            .delete_topic(&self.name)
            .with_context(|| format!("topic {} was not deleted", self.name))
    }
}

impl Drop for Topic {
    fn drop(&mut self) {
        if let Err(error) = self.delete_own() {
            note(&format!("warning: {error:#}"));
        }
    }
}

impl Session {
    /// The properties of a client. The user's properties override all others.
    pub(super) fn config(&self, settings: &[(&str, &str)]) -> ClientConfig {
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", self.connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("log_level", "0");
        for (key, value) in settings {
            config.set(*key, *value);
        }
        for (key, value) in &self.properties {
            config.set(key, value);
        }
        config
    }

    /// The topic's partitions.
    pub(super) fn partitions(&self) -> Result<std::ops::Range<i32>> {
        ensure!(self.topic.partitions > 0, "topic {} has no partitions", self.topic.name);
        Ok(0..i32::try_from(self.topic.partitions)?)
    }
}
