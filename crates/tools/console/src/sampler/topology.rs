//! The first stage: the running brokers and the partitions. It also decides whether the cluster is connected.
//!
//! Listing 100,000 partitions needs a long pause. So the brokers alone are listed in between, and a change among them
//! brings the next full list forward.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::brokers::{describe_cluster, metadata_request};
use admin::connection::{Cluster, host_port};
use admin::error_advice::accepted;
use admin::topics::{TopicDescription, topics_in};
use anyhow::{Error, Result};
use futures::FutureExt as _;
use tokio::time::{Instant, sleep};

use super::handle::Outage;
use super::link::{Link, is_login_refused};
use super::snapshot::Snapshot;
use super::stage::{Demand, Pace, Stage, State, now_ms};

/// A broker that is silent for this long is left for another one, so that its own failover shows in time.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
/// A full list may take this many times as long as the slowest recent one.
const PATIENCE_FACTOR: u32 = 4;
/// The additional pause after a refused login. Each attempt is an entry in the cluster's audit log.
const REFUSED_PAUSE: Duration = Duration::from_secs(3);

/// A running broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Broker {
    /// The node's id.
    pub(crate) id: i32,
    /// The host that it advertises to clients.
    pub(crate) host: String,
    /// The port that it advertises to clients.
    pub(crate) port: i32,
    /// Its `broker.rack`.
    pub(crate) rack: Option<String>,
}

impl Broker {
    /// The address for clients, as `host:port`.
    pub(crate) fn address(&self) -> String {
        host_port(&self.host, self.port)
    }
}

/// The replicas of one broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Load {
    /// All its replicas.
    pub(crate) replicas: usize,
    /// The partitions that it leads.
    pub(crate) leaders: usize,
    /// The partitions whose preferred leader it is.
    pub(crate) preferred: usize,
}

/// The running brokers, and one Metadata response.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Topology {
    pub(super) cluster_id: Option<String>,
    /// Sorted by id.
    pub(super) brokers: Vec<Broker>,
    /// Sorted by name.
    pub(super) topics: Vec<TopicDescription>,
    /// Has every broker with a replica, running or not.
    pub(super) loads: BTreeMap<i32, Load>,
}

impl Topology {
    /// Counts the replicas of each broker.
    pub(super) fn new(cluster_id: Option<String>, brokers: Vec<Broker>, topics: Vec<TopicDescription>) -> Self {
        let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
        for partition in topics.iter().flat_map(|topic| &topic.partitions) {
            for (rank, id) in partition.replicas.iter().enumerate() {
                let load = loads.entry(*id).or_default();
                load.replicas += 1;
                load.leaders += usize::from(partition.leader == Some(*id));
                load.preferred += usize::from(rank == 0);
            }
        }
        Self {
            cluster_id,
            brokers,
            topics,
            loads,
        }
    }

    /// The topic with this name.
    pub(super) fn topic(&self, name: &str) -> Option<&TopicDescription> {
        let found = self.topics.binary_search_by(|topic| topic.topic.as_str().cmp(name));
        self.topics.get(found.ok()?)
    }

    /// Whether the broker is running.
    pub(super) fn has_broker(&self, id: i32) -> bool {
        self.brokers.binary_search_by_key(&id, |broker| broker.id).is_ok()
    }
}

/// Polls Metadata while there is a visitor.
pub(super) async fn run(mut stage: Stage) {
    let mut poller = Poller::default();
    loop {
        stage.rest().await;
        let demand = stage.visited().await;
        stage.worked(Duration::ZERO);
        if let Err(error) = poller.poll(&mut stage, demand).await {
            let is_refused = is_login_refused(&error);
            poller.full_list = None;
            stage.update(|state| on_failure(state, demand, error));
            if is_refused {
                sleep(REFUSED_PAUSE).await;
            }
        }
    }
}

#[derive(Default)]
struct Poller {
    link: Link,
    full_pace: Pace,
    /// The round of the last full list, and when the next one is due.
    full_list: Option<(u64, Instant)>,
}

impl Poller {
    async fn poll(&mut self, stage: &mut Stage, demand: Demand) -> Result<()> {
        let previous = stage.snapshot();
        let known = previous.as_ref().map_or(&[][..], |snapshot| snapshot.brokers());
        let is_fresh = |(round, due)| round == demand.round && Instant::now() < due;
        if self.full_list.is_some_and(is_fresh) {
            let brokers = self
                .link
                .ask(stage.connection(), known, PATIENCE_MIN, |it| list(it, false).boxed());
            let (listed, work) = brokers.await?;
            stage.worked(work);
            if listed.brokers == known {
                return Ok(());
            }
        }
        let patience = PATIENCE_MIN.max(self.full_pace.slowest().saturating_mul(PATIENCE_FACTOR));
        let all = self
            .link
            .ask(stage.connection(), known, patience, |it| list(it, true).boxed());
        let (topology, work) = all.await?;
        self.full_pace.add(work);
        self.full_list = Some((demand.round, Instant::now() + self.full_pace.pause()));
        let bootstrap = stage.connection().bootstrap();
        stage.update(|state| on_answer(state, demand, topology, bootstrap));
        Ok(())
    }
}

/// The brokers come from DescribeCluster, because Klamm's Metadata lists a fenced broker for some more seconds. They
/// are asked first, so the partitions are never older than they are.
async fn list(cluster: &mut Cluster, with_topics: bool) -> Result<Topology> {
    let response = describe_cluster(cluster, false).await?;
    let brokers = response.brokers.into_iter().map(|broker| Broker {
        id: broker.broker_id.0,
        host: broker.host.to_string(),
        port: broker.port,
        rack: broker.rack.map(|rack| rack.to_string()),
    });
    let mut brokers: Vec<Broker> = brokers.collect();
    brokers.sort_unstable_by_key(|broker| broker.id);
    let mut topics = Vec::new();
    if with_topics {
        let metadata = cluster.call(&metadata_request(None)).await?;
        accepted("listing topics", metadata.error_code, None)?;
        topics = topics_in(metadata.topics);
    }
    Ok(Topology::new(Some(response.cluster_id.to_string()), brokers, topics))
}

fn on_answer(state: &mut State, demand: Demand, topology: Topology, bootstrap: String) {
    let was_watched = state.outage.take().is_none() && state.visit == demand.visit;
    let previous = state.snapshot.take();
    // A new cluster at the same address shares nothing with the old one.
    let previous = previous.filter(|previous| previous.topology.cluster_id == topology.cluster_id);
    let snapshot = match previous {
        Some(previous) => previous.followed_by(topology, now_ms(), was_watched),
        None => Snapshot::new(topology, bootstrap, now_ms()),
    };
    (state.visit, state.round, state.snapshot) = (demand.visit, demand.round, Some(Arc::new(snapshot)));
}

fn on_failure(state: &mut State, demand: Demand, error: Error) {
    let last_answer = state.snapshot.as_ref().map(|snapshot| snapshot.at_ms);
    let first_failure = state.outage.as_ref().map(|outage| outage.since_ms);
    state.outage = Some(Outage {
        since_ms: last_answer.or(first_failure).unwrap_or_else(now_ms),

        problem: error.into(),
    });
    state.round = demand.round;
    if let Some(snapshot) = &mut state.snapshot {
        Arc::make_mut(snapshot).outage.clone_from(&state.outage);
    }
}
