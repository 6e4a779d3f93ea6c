//! A running test cluster: access to its nodes and its metadata, and the cleanup after the test.

use std::collections::BTreeMap;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Context, ensure};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::metadata::Metadata;
use serde_json::Value;
use tempfile::TempDir;

use crate::binary::klamm_binary;
use crate::builder::ClusterBuilder;
use crate::deadline::wait_until;
use crate::disk::Disk;
use crate::node::Node;

/// The number of lines of each node's log in a test's failure message.
const TAIL_LINES: usize = 60;

/// A cluster of nodes on loopback. When this value is dropped, the nodes are killed and their files are deleted. After
/// a failed test, the last lines of their logs are printed first. If the environment variable `KLAMM_KEEP` is set, the
/// files are kept.
#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
    /// The separate test disks, by node id and name of the log directory.
    disks: BTreeMap<(i32, String), Disk>,
    folder: Option<TempDir>,
}

impl Cluster {
    /// Starts `brokers` nodes with default settings. With three or more, topics have three replicas and
    /// `min.insync.replicas=2`.
    ///
    /// # Errors
    /// See [`ClusterBuilder::start`].
    pub fn start(brokers: usize) -> anyhow::Result<Self> {
        ClusterBuilder::new(brokers).start()
    }

    pub(crate) fn new(nodes: Vec<Node>, disks: BTreeMap<(i32, String), Disk>) -> Self {
        Self {
            nodes,
            disks,
            folder: None,
        }
    }

    pub(crate) fn own(mut self, folder: TempDir) -> Self {
        self.folder = Some(folder);
        self
    }

    /// The addresses of all brokers, separated by commas.
    pub fn bootstrap(&self) -> String {
        let brokers = self.nodes.iter().filter(|node| node.is_broker());
        brokers.map(Node::address).collect::<Vec<_>>().join(",")
    }

    /// Runs a `klamm` command against the cluster.
    ///
    /// # Errors
    /// There is no binary.
    pub fn klamm(&self, arguments: &[&str]) -> anyhow::Result<Output> {
        let mut command = Command::new(klamm_binary()?);
        command.env("KLAMM_BOOTSTRAP", self.bootstrap());
        Ok(command.args(arguments).output()?)
    }

    /// Runs a `klamm` command with `--output json` and returns its result.
    ///
    /// # Errors
    /// The command failed, or its output isn't JSON. The message contains the output.
    pub fn klamm_json(&self, arguments: &[&str]) -> anyhow::Result<Value> {
        let mut all = arguments.to_vec();
        all.extend(["--output", "json"]);
        let output = self.klamm(&all)?;
        ensure!(
            output.status.success(),
            "klamm {}: {}",
            all.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    /// All nodes, sorted by id.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The node with this id.
    ///
    /// # Errors
    /// The cluster has no node with this id.
    pub fn node(&mut self, id: i32) -> anyhow::Result<&mut Node> {
        self.nodes
            .iter_mut()
            .find(|node| node.id() == id)
            .with_context(|| format!("there is no node {id}"))
    }

    /// The disk that [`ClusterBuilder::disk`] configured for this node and log directory.
    ///
    /// # Errors
    /// No disk was configured for them.
    pub fn disk(&self, node: i32, directory: &str) -> anyhow::Result<&Disk> {
        self.disks
            .get(&(node, directory.to_owned()))
            .with_context(|| format!("node {node} has no disk {directory}"))
    }

    /// Sends SIGKILL, see [`Node::kill9`].
    ///
    /// # Errors
    /// The node isn't running.
    pub fn kill9(&mut self, id: i32) -> anyhow::Result<()> {
        self.node(id)?.kill9()
    }

    /// Sends SIGKILL to all running nodes, one right after the other.
    ///
    /// # Errors
    /// A node couldn't be killed.
    pub fn kill9_all(&mut self) -> anyhow::Result<()> {
        self.nodes
            .iter_mut()
            .filter(|node| node.is_started())
            .try_for_each(Node::kill9)
    }

    /// Sends SIGTERM and waits for the controlled shutdown. It must succeed within 30 s.
    ///
    /// # Errors
    /// It took longer, or the exit code wasn't 0.
    pub fn terminate(&mut self, id: i32) -> anyhow::Result<()> {
        let status = self.node(id)?.terminate(30)?;
        ensure!(
            status.success(),
            "node {id} exited with {status} after a controlled shutdown"
        );
        Ok(())
    }

    /// Sends SIGSTOP, see [`Node::pause`].
    ///
    /// # Errors
    /// The node isn't running.
    pub fn pause(&mut self, id: i32) -> anyhow::Result<()> {
        self.node(id)?.pause()
    }

    /// Sends SIGCONT, see [`Node::resume`].
    ///
    /// # Errors
    /// The node isn't running.
    pub fn resume(&mut self, id: i32) -> anyhow::Result<()> {
        self.node(id)?.resume()
    }

    /// Starts a stopped node and returns at once.
    ///
    /// # Errors
    /// The node is running, or can't be started.
    pub fn restart(&mut self, id: i32) -> anyhow::Result<()> {
        self.node(id)?.start()
    }

    /// Starts all stopped nodes and returns at once.
    ///
    /// # Errors
    /// A node can't be started.
    pub fn start_all(&mut self) -> anyhow::Result<()> {
        self.nodes
            .iter_mut()
            .filter(|node| !node.is_started())
            .try_for_each(Node::start)
    }

    /// Waits until `count` brokers are listed in the metadata, and each of them is ready. Metadata lists a stopped
    /// broker for a while, so only its own answer shows that it is back. All started nodes must keep running.
    ///
    /// # Errors
    /// Some brokers are missing after `seconds`, or a node has exited.
    pub fn wait_for_brokers(&mut self, count: usize, seconds: u64) -> anyhow::Result<()> {
        let wait = wait_until(&format!("{count} ready brokers in the metadata"), seconds, || {
            if let Some(ended) = self.ended_by_itself() {
                return Ok(Some(Err(ended)));
            }
            let metadata = self.metadata(None)?;
            let brokers = metadata.brokers();
            ensure!(brokers.len() == count, "{} are listed", brokers.len());
            for broker in brokers {
                self.node(broker.id())?.ensure_ready()?;
            }
            Ok(Some(Ok(())))
        })?;
        wait.map_err(|ended| anyhow::anyhow!("{ended}"))
    }

    /// Waits until every partition of `topic` has a leader and `isr` in-sync replicas.
    ///
    /// # Errors
    /// A partition still lacks a leader or `isr` in-sync replicas after `seconds`.
    pub fn wait_for_isr(&self, topic: &str, isr: usize, seconds: u64) -> anyhow::Result<()> {
        wait_until(
            &format!("an ISR of {isr} in every partition of {topic}"),
            seconds,
            || {
                let partitions = self.partitions(topic)?;
                let short = partitions
                    .iter()
                    .find(|partition| partition.leader < 0 || partition.isr.len() != isr);
                match short {
                    None => Ok(Some(())),
                    Some(partition) => anyhow::bail!("{partition:?}"),
                }
            },
        )
    }

    /// A librdkafka configuration for this cluster. The client refreshes its metadata often, and doesn't log.
    pub fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", self.bootstrap());
        config.set("topic.metadata.refresh.interval.ms", "1000");
        config
            .set("reconnect.backoff.ms", "20")
            .set("reconnect.backoff.max.ms", "500");
        config.set("log_level", "0");
        // A re-bootstrap can deadlock librdkafka's consumer (docs/reference/failover.md).
        config.set("metadata.recovery.strategy", "none");
        config
    }

    /// Fetches the metadata of one topic or all topics.
    ///
    /// # Errors
    /// No broker responded within 5 s.
    pub fn metadata(&self, topic: Option<&str>) -> anyhow::Result<Metadata> {
        let consumer: BaseConsumer = self.client().create()?;
        Ok(consumer.fetch_metadata(topic, Duration::from_secs(5))?)
    }

    /// The last lines of each node's log output, for a failure message.
    pub fn log_tails(&self) -> String {
        let tails = self
            .nodes
            .iter()
            .map(|node| format!("--- node {}\n{}\n", node.id(), node.log_tail(TAIL_LINES)));
        tails.collect()
    }

    /// The nodes' ERROR log lines, except those that contain one of the `allowed` words. An operator would treat each
    /// such line as an alert.
    pub fn error_lines(&self, allowed: &[&str]) -> Vec<String> {
        let lines = self.nodes.iter().flat_map(|node| {
            let id = node.id();
            node.log()
                .lines()
                .map(move |line| format!("node {id}: {line}"))
                .collect::<Vec<_>>()
        });
        lines
            .filter(|line| line.contains("ERROR") && !allowed.iter().any(|word| line.contains(word)))
            .collect()
    }

    pub(crate) fn has_port_clash(&self) -> bool {
        self.nodes
            .iter()
            .any(|node| node.log().to_lowercase().contains("address already in use"))
    }

    fn ended_by_itself(&mut self) -> Option<String> {
        self.nodes.iter_mut().filter(|node| node.is_started()).find_map(|node| {
            let status = node.exited().ok().flatten()?;
            Some(format!("node {} exited unexpectedly with {status}", node.id()))
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log_tails());
        }
        self.nodes.clear();
        self.disks.clear();
        if let Some(folder) = self.folder.take().filter(|_| std::env::var_os("KLAMM_KEEP").is_some()) {
            eprintln!("kept: {}", folder.keep().display());
        }
    }
}
