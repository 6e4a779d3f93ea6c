//! What a test can do to its cluster.
//!
//! A fault returns at once, so that the application under test meets the failover. The other operations wait until every
//! *active* node, one that is neither killed nor paused, shows the result. So the test's next step needs no sleep,
//! whichever node its client asks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use admin::connection::Connection;
use admin::topics::{TopicDescription, create_topic, describe_topics};
use anyhow::{Context as _, Result, bail, ensure};
use parking_lot::Mutex;
use processes::LocalCluster;
use rustix::process::Signal;
use terminal::stop_signal::StopSignal;

use super::supervisor::Supervisor;

/// The limit of a wait. It is below the packages' default timeout, so that their users see the reason.
const DONE_WITHIN: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(10);

/// The ids of the paused nodes. The registry's relay avoids them, because their ports still accept connections.
pub(super) type PausedNodes = Arc<Mutex<BTreeSet<i32>>>;

pub(super) struct Operations<'a> {
    pub(super) cluster: &'a mut LocalCluster,
    pub(super) supervisor: Supervisor,
    pub(super) connection: Connection,
    pub(super) paused: PausedNodes,
    pub(super) stop: &'a StopSignal,
}

impl Operations<'_> {
    pub(super) fn create(&mut self, topic: &str, partitions: i32, configs: &[(&str, &str)]) -> Result<()> {
        self.ensure_quorum()?;
        let connection = self.connections().pop().context("no node is active")?;
        self.ask(create_topic(&connection, topic, partitions, configs))?;
        self.wait_for(|this| this.views(&[topic.to_owned()]).map(drop))
    }

    /// The active node that leads a partition. During a failover, this waits for the new leader.
    pub(super) fn leader(&mut self, topic: &str, partition: i32) -> Result<i32> {
        let leaders = |this: &Self| -> Result<BTreeSet<Option<i32>>> {
            let leader = |view: &TopicDescription| {
                let found = view.partitions.iter().find(|it| it.partition == partition);
                found
                    .map(|it| it.leader)
                    .with_context(|| format!("topic {topic} has no partition {partition}"))
            };
            this.views(&[topic.to_owned()])?.iter().map(leader).collect()
        };
        // No wait helps against a lost quorum or a wrong name.
        self.ensure_quorum()?;
        leaders(self)?;
        self.wait_for(|this| match Vec::from_iter(leaders(this)?)[..] {
            [Some(leader)] if this.active().contains(&leader) => Ok(leader),
            _ => bail!("{topic}-{partition} has no active leader"),
        })
    }

    pub(super) fn kill(&mut self, id: i32) -> Result<()> {
        self.supervisor.forget(id);
        self.paused.lock().remove(&id);
        let node = self.cluster.node(id)?;
        if node.is_started() { node.kill() } else { Ok(()) }
    }

    pub(super) fn restart(&mut self, id: i32) -> Result<()> {
        self.kill(id)?;
        self.cluster.node(id)?.start()?;
        self.wait_for(Self::check_recovery)
    }

    pub(super) fn pause(&mut self, id: i32) -> Result<()> {
        self.cluster.node(id)?.signal(Signal::STOP)?;
        self.supervisor.forget(id);
        self.paused.lock().insert(id);
        Ok(())
    }

    pub(super) fn resume(&mut self, id: i32) -> Result<()> {
        self.cluster.node(id)?.signal(Signal::CONT)?;
        self.paused.lock().remove(&id);
        self.wait_for(Self::check_recovery)
    }

    /// Checks that the cluster has recovered as far as it can without the other nodes.
    fn check_recovery(&self) -> Result<()> {
        if self.ensure_quorum().is_err() {
            return Ok(());
        }
        let active = self.active();
        for (id, node) in (1..).zip(self.cluster.nodes()).filter(|(id, _)| active.contains(id)) {
            ensure!(commands::is_ready(node.http_address()), "node {id} isn't ready");
        }
        for view in self.views(&[])? {
            for partition in &view.partitions {
                let mut replicas = partition.replicas.iter();
                let has_recovered = match partition.leader {
                    Some(_) => replicas.all(|id| partition.isr.contains(id) == active.contains(id)),
                    None => replicas.any(|id| !active.contains(id)),
                };
                ensure!(has_recovered, "{}-{} isn't in sync", view.topic, partition.partition);
            }
        }
        Ok(())
    }

    fn active(&self) -> Vec<i32> {
        let started = (1..).zip(self.cluster.nodes()).filter(|(_, node)| node.is_started());
        started
            .map(|(id, _)| id)
            .filter(|id| !self.paused.lock().contains(id))
            .collect()
    }

    fn ensure_quorum(&self) -> Result<()> {
        let (active, all) = (self.active().len(), self.cluster.nodes().len());
        ensure!(
            active * 2 > all,
            "the cluster has no quorum with {active} of {all} nodes: restart or resume a node"
        );
        Ok(())
    }

    fn connections(&self) -> Vec<Connection> {
        let active = self.active();
        let servers = (1..)
            .zip(self.cluster.layout().servers())
            .filter(|(id, _)| active.contains(id));
        servers
            .map(|(_, server)| self.connection.redirected(server, DONE_WITHIN).pinned())
            .collect()
    }

    /// Each active node's description of these topics, or of all topics.
    fn views(&self, topics: &[String]) -> Result<Vec<TopicDescription>> {
        let mut views = Vec::new();
        for connection in self.connections() {
            views.extend(self.ask(async { describe_topics(&mut connection.connect().await?, topics).await })?);
        }
        Ok(views)
    }

    fn ask<T>(&self, request: impl Future<Output = Result<T>>) -> Result<T> {
        terminal::program::runtime()?.block_on(async {
            tokio::select! {
                answer = request => answer,
                _ = self.stop.received() => bail!("the cluster is stopping"),
            }
        })
    }

    fn wait_for<T>(&mut self, check: impl Fn(&Self) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + DONE_WITHIN;
        loop {
            if let Some((id, status)) = self.cluster.ended()? {
                bail!("node {id} exited with {status}. {}", self.cluster.quote_log(id));
            }
            match check(self) {
                Err(_) if Instant::now() < deadline && !self.stop.requested() => self.stop.wait(POLL),
                outcome => return outcome.context("gave up waiting"),
            }
        }
    }
}
