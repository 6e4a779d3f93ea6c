//! Watches the nodes of `klamm dev`. It measures the failover after a node's exit, and starts the node again.
//!
//! The measurement reads metadata only, so that it adds no topic and no record to the user's cluster. Messages go to
//! standard error, because programs parse the standard output.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::brokers::{Brokers, unfenced_brokers};
use admin::connection::Connection;
use anyhow::{Result, ensure};
use processes::LocalCluster;
use terminal::output::note;
use tokio::runtime::Runtime;

/// A node that has exited is restarted after this time, even if the other nodes haven't taken over its partitions.
const FAILOVER_WITHIN: Duration = Duration::from_secs(10);
/// The time limit for one Metadata request.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// The state of a node from its exit until it is ready again.
#[derive(Debug, Clone, Copy)]
enum Outage {
    /// The other nodes are taking over the exited node's partitions.
    Failover { since: Instant },
    /// The node was restarted, and isn't ready yet.
    Starting,
}

/// Tracks the outages of a cluster's nodes, and restarts the nodes.
#[derive(Debug)]
pub(super) struct Supervisor {
    outages: BTreeMap<i32, Outage>,
    runtime: Runtime,
    connection: Connection,
}

impl Supervisor {
    pub(super) fn new(connection: Connection) -> Result<Self> {
        Ok(Self {
            outages: BTreeMap::new(),
            runtime: terminal::program::runtime()?,
            connection,
        })
    }

    /// Leaves a node to the test, which kills or pauses it on purpose.
    pub(super) fn forget(&mut self, id: i32) {
        self.outages.remove(&id);
    }

    /// Restarts each exited node once its failover has ended, and reports when the node is ready again. Fails if the
    /// last node has failed to start.
    pub(super) fn check(&mut self, cluster: &mut LocalCluster) -> Result<()> {
        let was_running = !running_servers(cluster).is_empty();
        self.note_exits(cluster)?;
        for (id, outage) in self.outages.clone() {
            match outage {
                Outage::Failover { since } => {
                    if let Some(outcome) = self.failover_outcome(cluster, id, since) {
                        note(&format!("{outcome}; starting node {id} again"));
                        cluster.node(id)?.start()?;
                        self.outages.insert(id, Outage::Starting);
                    }
                }
                Outage::Starting => {
                    let node = cluster.node(id)?;
                    if let Some(pid) = node.pid().filter(|_| commands::is_ready(node.http_address())) {
                        note(&format!("node {id} is ready again, with process id {pid}"));
                        self.outages.remove(&id);
                    }
                }
            }
        }
        ensure!(
            !was_running || !running_servers(cluster).is_empty(),
            "no node is running: all of them failed to start"
        );
        Ok(())
    }

    fn note_exits(&mut self, cluster: &mut LocalCluster) -> Result<()> {
        while let Some((id, status)) = cluster.ended()? {
            let log = cluster.log_file(id);
            note(&format!("node {id} exited with {status}. Its log: {}", log.display()));
            let id = i32::try_from(id)?;
            if self.outages.remove(&id).is_some() {
                // The node exited during its start, so it isn't restarted: it would fail in the same way.
                note(&format!("node {id} stays down, because it exited during its start"));
            } else {
                self.outages.insert(id, Outage::Failover { since: Instant::now() });
            }
        }
        Ok(())
    }

    /// A message for the user about how the failover from node `id` ended, or `None` while it is in progress.
    fn failover_outcome(&self, cluster: &LocalCluster, id: i32, since: Instant) -> Option<String> {
        let servers = running_servers(cluster);
        let is_starting = |outage: &Outage| matches!(outage, Outage::Starting);
        if servers.len() * 2 <= cluster.nodes().len() || self.outages.values().any(is_starting) {
            return Some("too few nodes are ready for a failover".to_owned());
        }
        if since.elapsed() > FAILOVER_WITHIN {
            return Some(format!("no failover within {} s", FAILOVER_WITHIN.as_secs()));
        }
        let mut leaderless = 0;
        for server in servers {
            let connection = self.connection.redirected(server, ANSWER_WITHIN).pinned();
            let (_, metadata) = self.runtime.block_on(Brokers::of(&connection)).ok()?;
            let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
            let leaders: Vec<i32> = partitions.map(|partition| partition.leader_id.0).collect();
            // Metadata responses still list a dead broker for some seconds after it was fenced. So ask separately which
            // brokers are unfenced.
            let unfenced = self.runtime.block_on(unfenced_brokers(&connection)).ok()?;
            if unfenced.contains(&id) || leaders.contains(&id) {
                return None;
            }
            leaderless = leaders.iter().filter(|leader| **leader < 0).count();
        }
        let seconds = since.elapsed().as_secs_f64();
        Some(match leaderless {
            0 => format!("writes stalled for {seconds:.2} s, until the other nodes had taken over"),
            _ => format!(
                "the other nodes took over after {seconds:.2} s, but {leaderless} partition(s) have no other in-sync replica"
            ),
        })
    }
}

/// The client addresses of the nodes whose process is running.
fn running_servers(cluster: &LocalCluster) -> Vec<String> {
    let servers = cluster.nodes().iter().zip(cluster.layout().servers());
    servers
        .filter_map(|(node, server)| node.is_started().then_some(server))
        .collect()
}
