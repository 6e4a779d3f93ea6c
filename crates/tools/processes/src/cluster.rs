//! Starts and stops the nodes of a cluster. Deletes its data afterwards if the data is temporary.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rustix::process::Signal;

use super::layout::Layout;
use super::node_process::{NodeOptions, NodeProcess};

/// The time limit for all nodes to become ready.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// The time limit for a node to stop. After it, the node is killed.
const STOP_WITHIN: Duration = Duration::from_secs(30);
/// The pause between two checks of a node.
const PAUSE: Duration = Duration::from_millis(10);
/// An error quotes this many lines of a log. A node that exits gives its reason last.
const QUOTED_LINES: usize = 10;

/// A running cluster. When this is dropped, the nodes are killed and temporary data is deleted.
#[derive(Debug)]
pub struct LocalCluster {
    nodes: Vec<NodeProcess>,
    layout: Layout,
    data: PathBuf,
    ephemeral: bool,
}

impl LocalCluster {
    /// Starts all nodes of the layout and returns at once.
    pub fn start(
        data: &Path,
        ephemeral: bool,
        layout: Layout,
        overrides: &[String],
        node_options: NodeOptions,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self {
            nodes: Vec::new(),
            data: data.to_owned(),
            ephemeral,
            layout,
        };
        for id in 1..=cluster.layout.nodes.len() {
            let mut node = NodeProcess::prepare(data, id, &cluster.layout, overrides, &node_options)?;
            node.start()?;
            cluster.nodes.push(node);
        }
        Ok(cluster)
    }

    /// The addresses of the nodes.
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// The folder with the nodes' files.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Keeps the nodes' data, instead of deleting it when the cluster is dropped.
    pub fn keep(&mut self) {
        self.ephemeral = false;
    }

    /// All nodes, sorted by id.
    pub fn nodes(&self) -> &[NodeProcess] {
        &self.nodes
    }

    /// The node with this id.
    pub fn node(&mut self, id: i32) -> anyhow::Result<&mut NodeProcess> {
        self.nodes
            .iter_mut()
            .find(|node| i32::try_from(node.id()).is_ok_and(|own| own == id))
            .with_context(|| format!("there is no node {id}"))
    }

    /// A node whose process has exited, with its exit status.
    pub fn ended(&mut self) -> anyhow::Result<Option<(usize, ExitStatus)>> {
        for node in &mut self.nodes {
            if let Some(status) = node.ended()? {
                return Ok(Some((node.id(), status)));
            }
        }
        Ok(None)
    }

    /// The path of a node's log.
    pub fn log_file(&self, id: usize) -> PathBuf {
        self.data.join(format!("node{id}.log"))
    }

    /// The last lines of a node's log, for an error. It names the file only if the file outlives the cluster.
    pub fn quote_log(&self, id: usize) -> String {
        let path = self.log_file(id);
        let bytes = fs::read(&path).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let mut lines: Vec<&str> = text.lines().rev().take(QUOTED_LINES).collect();
        lines.reverse();
        let end = lines.join("\n");
        if self.ephemeral {
            format!("The end of its log:\n{end}")
        } else {
            format!("Its log: {}\n{end}", path.display())
        }
    }

    /// Waits until each node's HTTP address `is_ready`. If `is_stopping` returns true, the wait ends with an error.
    pub fn wait_until_ready(
        &mut self,
        is_ready: fn(SocketAddr) -> bool,
        is_stopping: impl Fn() -> bool,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + READY_WITHIN;
        for at in 0..self.nodes.len() {
            while !self.nodes.get(at).map(NodeProcess::http_address).is_some_and(is_ready) {
                if let Some((id, status)) = self.ended()? {
                    bail!(
                        "node {id} exited during its start with {status}. {}",
                        self.quote_log(id)
                    );
                }
                if is_stopping() || Instant::now() > deadline {
                    let log = self.quote_log(at + 1);
                    self.stop()?;
                    bail!("node {} did not become ready. {log}", at + 1);
                }
                std::thread::park_timeout(PAUSE);
            }
        }
        Ok(())
    }

    /// Sends SIGTERM to all nodes, resumes the paused ones, and waits until they have exited.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        for node in self.nodes.iter().filter(|node| node.is_started()) {
            node.signal(Signal::TERM)?;
            // The node may have exited already.
            let _ = node.signal(Signal::CONT);
        }
        let deadline = Instant::now() + STOP_WITHIN;
        for node in &mut self.nodes {
            while node.is_started() && node.ended()?.is_none() {
                if Instant::now() > deadline {
                    node.kill()?;
                }
                std::thread::park_timeout(PAUSE);
            }
        }
        Ok(())
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        // All nodes get the signal first, so that none begins a failover.
        for node in &self.nodes {
            let _ = node.signal(Signal::KILL);
        }
        self.nodes.clear();
        if self.ephemeral {
            let _ = fs::remove_dir_all(&self.data);
        }
    }
}
