//! Queries the state of the cluster: leaders, in-sync replicas, the active controller. Also creates and deletes the
//! topics of test runs such as `klamm verify`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::brokers::metadata_request;
use admin::connection::Connection;
use admin::error_advice::accepted;
use admin::quorum::quorum_request;
use admin::topics::{Deletion, creatable_topic, deleted_topics};
use anyhow::{Context as _, Result, anyhow, bail};
use client::{KeyType, coordinator_request};
use tokio::runtime::Runtime;
use types::ErrorCode;
use wire::messages::describe_quorum_response::PartitionData as QuorumState;
use wire::messages::{CreateTopicsRequest, MetadataResponse};
use wire::protocol::Request;

use crate::duration::deadline_in;

/// The pause between two requests while waiting for the cluster to reach a state.
const PAUSE: Duration = Duration::from_millis(100);

/// A client that queries the cluster's state. Each request opens a new connection, because nodes stop and restart
/// during a test run.
#[derive(Debug)]
pub struct ClusterState {
    connection: Connection,
    runtime: Runtime,
}

impl ClusterState {
    /// Creates a client for the cluster behind `connection`.
    pub fn new(connection: Connection) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        Ok(Self { connection, runtime })
    }

    /// Creates the topic with unlimited retention, and with `min.insync.replicas=2` if the replication factor is at
    /// least 3. The topic configs in `asked` override these settings. Without a replication factor, the cluster's
    /// default applies.
    pub fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
        replication_factor: Option<i16>,
        asked: &[(String, String)],
    ) -> Result<()> {
        // Disable retention, so that the test run's records aren't deleted.
        let mut configs = BTreeMap::from([("retention.ms", "-1"), ("retention.bytes", "-1")]);
        if replication_factor.is_some_and(|factor| factor >= 3) {
            configs.insert("min.insync.replicas", "2");
        }
        configs.extend(asked.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let topic = creatable_topic(topic, Some(i32::try_from(partitions)?), replication_factor, configs);
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.connection.timeout_ms());
        // Retry once, because a new cluster with a busy disk may take longer than one request timeout.
        let first = self.call(&request);
        let unanswered = first.is_err();
        let response = first.or_else(|_| self.call(&request))?;
        for topic in response.topics {
            if topic.error_code == ErrorCode::TopicAlreadyExists.code() {
                if unanswered {
                    continue;
                }
                bail!(
                    "topic {} exists already, but a run needs a new topic: choose another --topic, or omit the option",
                    topic.name.as_str()
                );
            }
            let what = format!("creating topic {}", topic.name.as_str());
            accepted(&what, topic.error_code, topic.error_message.as_deref())?;
        }
        Ok(())
    }

    /// Deletes the topic, and keeps nothing for an undelete.
    pub fn delete_topic(&self, topic: &str) -> Result<()> {
        self.runtime.block_on(async {
            let mut cluster = self.connection.connect().await?;
            let deletion = Deletion::plan(&mut cluster, topic).await?;
            deletion.purge(&mut cluster, self.connection.timeout_ms()).await
        })
    }

    /// Purges the deleted topics of this name.
    pub fn purge_deleted(&self, topic: &str) -> Result<()> {
        self.runtime.block_on(async {
            let mut cluster = self.connection.connect().await?;
            for deleted in deleted_topics(&mut cluster).await?.unwrap_or_default() {
                if deleted.topic == topic {
                    deleted.purge(&mut cluster).await?;
                }
            }
            Ok(())
        })
    }

    /// Waits until the cluster is healthy. That is, `brokers` brokers are registered, all partitions of these topics
    /// have a leader and a full ISR, and every voter of the metadata quorum is caught up.
    ///
    /// The quorum is checked because a node with a wiped disk must be a voter again before a test wipes the next disk.
    /// Every bootstrap server is checked, because a restarted broker may still have old metadata.
    pub fn wait_until_whole(
        &self,
        topics: &[&str],
        brokers: usize,
        within: Duration,
        stop: impl Fn() -> bool,
    ) -> Result<()> {
        let servers = self.servers()?;
        let mut since = i64::MAX;
        wait_while(within, stop, || {
            first_problem_of_any(&servers, topics, brokers).or_else(|| match self.quorum() {
                Ok(quorum) => lagging_voter(&quorum, &mut since),
                Err(error) => Some(format!("{error:#}")),
            })
        })
        .context("the cluster isn't fully in sync")
    }

    /// Waits until every partition of the topic has a leader and all replicas in sync. Every bootstrap server is
    /// checked.
    pub fn wait_until_in_sync(&self, topic: &str, within: Duration, stop: impl Fn() -> bool) -> Result<()> {
        let servers = self.servers()?;
        wait_while(within, stop, || first_problem_of_any(&servers, &[topic], 0))
            .with_context(|| format!("topic {topic} isn't in sync"))
    }

    /// One `ClusterState` for each bootstrap server.
    fn servers(&self) -> Result<Vec<Self>> {
        self.connection.each().into_iter().map(Self::new).collect()
    }

    /// The topic's number of partitions, or `None` if the broker doesn't know the topic.
    pub fn partitions(&self, topic: &str) -> Result<Option<u32>> {
        let metadata = self.metadata(&[topic])?;
        let found = metadata
            .topics
            .first()
            .ok_or_else(|| anyhow!("the response doesn't contain topic {topic}"))?;
        if found.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            return Ok(None);
        }
        let what = format!("describing topic {topic}");
        accepted(&what, found.error_code, None)?;
        Ok(Some(u32::try_from(found.partitions.len())?))
    }

    /// The current leader of a partition.
    pub fn leader(&self, topic: &str, partition: u32) -> Result<i32> {
        let metadata = self.metadata(&[topic])?;
        let found = metadata
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find(|found| u32::try_from(found.partition_index).is_ok_and(|index| index == partition));
        found
            .map(|partition| partition.leader_id.0)
            .filter(|leader| *leader >= 0)
            .ok_or_else(|| anyhow!("partition {topic}-{partition} doesn't exist or has no leader"))
    }

    /// The addresses of the partitions' current leaders, in the order of the partitions.
    pub fn leader_addresses(&self, topic: &str) -> Result<Vec<String>> {
        let metadata = self.metadata(&[topic])?;
        let addresses: BTreeMap<i32, String> = metadata
            .brokers
            .iter()
            .map(|broker| {
                (
                    broker.node_id.0,
                    admin::connection::host_port(&broker.host, broker.port),
                )
            })
            .collect();
        let mut leaders = BTreeMap::new();
        for partition in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
            let address = addresses.get(&partition.leader_id.0);
            let address = address.with_context(|| format!("{topic}-{} has no leader", partition.partition_index))?;
            leaders.insert(partition.partition_index, address.clone());
        }
        Ok(leaders.into_values().collect())
    }

    /// The current leader of the metadata quorum.
    pub fn active_controller(&self) -> Result<i32> {
        Some(self.quorum()?.leader_id.0)
            .filter(|leader| *leader >= 0)
            .ok_or_else(|| anyhow!("there is no active controller"))
    }

    fn quorum(&self) -> Result<QuorumState> {
        let response = self.call(&quorum_request())?;
        let partition = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
        partition.ok_or_else(|| anyhow!("the response doesn't contain the metadata quorum"))
    }

    /// The current coordinator of a group.
    pub fn coordinator(&self, group: &str) -> Result<i32> {
        let request = coordinator_request(KeyType::Group, group);
        let response = self.call(&request)?;
        let found = response.coordinators.first();
        found
            .filter(|found| found.error_code == 0)
            .map(|found| found.node_id.0)
            .ok_or_else(|| anyhow!("no coordinator was found for group {group}"))
    }

    /// The current coordinator of a transactional id. The first request creates `__transaction_state`, so this waits
    /// up to `within` while the cluster has no coordinator or doesn't respond.
    pub fn transaction_coordinator(&self, id: &str, within: Duration) -> Result<i32> {
        let request = coordinator_request(KeyType::Transaction, id);
        let began = Instant::now();
        loop {
            let found = self
                .call(&request)
                .and_then(|mut response| response.coordinators.pop().context("the response names no coordinator"));
            let unavailable = ErrorCode::CoordinatorNotAvailable.code();
            if began.elapsed() >= within || found.as_ref().is_ok_and(|found| found.error_code != unavailable) {
                let found = found?;
                let what = "finding a transaction coordinator";
                accepted(what, found.error_code, found.error_message.as_deref())?;
                return Ok(found.node_id.0);
            }
            std::thread::park_timeout(PAUSE);
        }
    }

    /// The brokers' ids.
    pub fn brokers(&self) -> Result<Vec<i32>> {
        let mut ids: Vec<i32> = self
            .metadata(&[])?
            .brokers
            .iter()
            .map(|broker| broker.node_id.0)
            .collect();
        ids.sort_unstable();
        Ok(ids)
    }

    fn metadata(&self, topics: &[&str]) -> Result<MetadataResponse> {
        self.call(&metadata_request(Some(topics)))
    }

    fn call<R: Request + Sync>(&self, request: &R) -> Result<R::Response> {
        self.runtime.block_on(self.connection.call(request))
    }
}

/// Calls `find_problem` repeatedly until it returns `None`. Fails with the last problem when `within` has passed or
/// `stop` returns true.
fn wait_while(
    within: Duration,
    stop: impl Fn() -> bool,
    mut find_problem: impl FnMut() -> Option<String>,
) -> Result<()> {
    let (began, deadline) = (Instant::now(), deadline_in(within));
    while let Some(problem) = find_problem() {
        if deadline.is_some_and(|deadline| Instant::now() > deadline) || stop() {
            bail!("after {} s: {problem}", began.elapsed().min(within).as_secs());
        }
        std::thread::park_timeout(PAUSE);
    }
    Ok(())
}

/// The first reason why the cluster isn't healthy yet, according to any of these bootstrap servers.
fn first_problem_of_any(servers: &[ClusterState], topics: &[&str], brokers: usize) -> Option<String> {
    servers.iter().find_map(|server| match server.metadata(topics) {
        Ok(metadata) => first_problem(&metadata, brokers),
        Err(error) => Some(format!("{error:#}")),
    })
}

/// Describes the first problem in a Metadata response: too few brokers, an unknown topic, a leaderless partition or an
/// incomplete ISR.
fn first_problem(metadata: &MetadataResponse, brokers: usize) -> Option<String> {
    if metadata.brokers.len() < brokers {
        return Some(format!(
            "{} of {brokers} brokers are registered",
            metadata.brokers.len()
        ));
    }
    for topic in &metadata.topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        if topic.partitions.is_empty() {
            return Some(format!("a broker doesn't know topic {name} yet"));
        }
        for partition in &topic.partitions {
            let index = partition.partition_index;
            if partition.leader_id.0 < 0 {
                return Some(format!("{name}-{index} has no leader"));
            }
            if partition.isr_nodes.len() < partition.replica_nodes.len() {
                return Some(format!(
                    "{} of {} replicas of {name}-{index} are in sync",
                    partition.isr_nodes.len(),
                    partition.replica_nodes.len()
                ));
            }
        }
    }
    None
}

/// Returns a message about a quorum voter that hasn't been caught up since the first call. `since` holds the time of
/// that call on the quorum leader's clock.
///
/// This check detects a node with a wiped disk, because the node's old directory id remains a voter but never catches
/// up. Such a node is also listed as an observer, until its new directory id replaces the old one.
fn lagging_voter(quorum: &QuorumState, since: &mut i64) -> Option<String> {
    let voters = &quorum.current_voters;
    // The leader is always caught up, so the newest caught-up timestamp is the leader's current time. That time can go
    // backwards if the clock is reset or the leader changes, so `since` may have to be lowered.
    let now = voters.iter().map(|voter| voter.last_caught_up_timestamp).max()?;
    *since = now.min(*since);
    let observes = |id| quorum.observers.iter().any(|observer| observer.replica_id == id);
    let behind = voters
        .iter()
        .find(|voter| voter.last_caught_up_timestamp < *since || observes(voter.replica_id))?;
    Some(format!(
        "voter {} of the metadata quorum isn't caught up",
        behind.replica_id.0
    ))
}

#[cfg(test)]
mod tests {
    use wire::messages::describe_quorum_response::ReplicaState;

    use super::*;

    fn quorum(voters: &[(i32, i64)], observers: &[i32]) -> QuorumState {
        let replica = |id: i32, caught_up: i64| {
            ReplicaState::default()
                .with_replica_id(id.into())
                .with_last_caught_up_timestamp(caught_up)
        };
        QuorumState::default()
            .with_current_voters(voters.iter().map(|(id, caught_up)| replica(*id, *caught_up)).collect())
            .with_observers(observers.iter().map(|id| replica(*id, -1)).collect())
    }

    #[test]
    fn the_quorum_is_whole_when_every_voter_was_caught_up_since_the_first_check() {
        let mut since = i64::MAX;
        let lacks = |state: &QuorumState, since: &mut i64| lagging_voter(state, since).is_some();
        // Node 2's disk has just been wiped. The voter with its old directory id was last caught up at time 900.
        assert!(lacks(&quorum(&[(1, 1_000), (2, 900), (3, 990)], &[]), &mut since));
        assert!(lacks(&quorum(&[(1, 1_100), (2, 900), (3, 1_090)], &[]), &mut since));
        assert!(lacks(&quorum(&[(1, 1_200), (2, 900), (3, 1_190)], &[2]), &mut since));
        assert!(!lacks(&quorum(&[(1, 1_300), (2, 1_290), (3, 1_290)], &[4]), &mut since));
        // The leader's clock was an hour ahead at the first check.
        let mut since = 3_600_000;
        assert!(lacks(&quorum(&[(1, 2_000), (2, 1_990)], &[]), &mut since));
        assert!(!lacks(&quorum(&[(1, 2_100), (2, 2_090)], &[]), &mut since));
    }
}
