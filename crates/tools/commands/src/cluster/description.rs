//! Collects the state that `klamm cluster describe` shows: brokers, controllers, partitions and log directories.
//!
//! One of the requests may fail, because the cluster runs an older version or denies access. The command then prints a
//! note and still shows the rest of the state.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::describe_cluster;
use admin::connection::{CLIENT_ID, Cluster, Connection, host_port};
use admin::error_advice::is_refused_with;
use admin::groups::TopicPartition;
use admin::output::note;
use admin::partitions::{LogDir, Reassignment, all_log_dirs, log_dirs_of, reassignments_by_place};
use admin::quorum::{QuorumDescription, QuorumReplica, describe_quorum};
use admin::topics::{TopicDescription, describe_topics, min_isr_of};
use anyhow::Result;
use metadata::proto::Finding;
use serde::Serialize;
use tokio::task::JoinSet;
use types::ErrorCode;
use wire::messages::DescribeClusterRequest;
use wire::{Client, ClientError, FINDINGS_TAG, UNREACHABLE_BROKER_TAG};

use super::care::{Care, needs_care};
use super::findings::{failed_logins_in, findings_in};

/// The first version of DescribeCluster that can include fenced brokers.
const VERSION_WITH_FENCED: i16 = 2;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterDescription {
    pub(super) cluster_id: String,
    /// The active controller.
    pub(super) controller: Option<i32>,
    /// The epoch of the active controller. Each election raises it.
    pub(super) controller_epoch: Option<i32>,
    /// The offset up to which the metadata is committed.
    pub(super) metadata_high_watermark: Option<i64>,
    pub(super) nodes: Vec<NodeDescription>,
    pub(super) partitions: PartitionHealth,
    /// The problems that an operator must solve, the most urgent first.
    pub(super) needs_care: Vec<Care>,
    #[serde(skip)]
    pub(super) quorum: QuorumState,
}

/// The state of the metadata quorum, from DescribeQuorum.
#[derive(Debug, Default)]
pub(super) enum QuorumState {
    /// The quorum's state is unknown, because the cluster didn't return it.
    #[default]
    Unknown,
    /// No controller is active.
    Leaderless,
    /// A controller is active.
    Led {
        voters: Vec<QuorumReplica>,
        /// Controllers that follow the quorum without a vote. Brokers are left out, because they can't become voters.
        observers: Vec<i32>,
    },
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NodeDescription {
    pub(super) id: i32,
    pub(super) roles: Vec<&'static str>,
    /// The broker's address for clients. For a node that is only a controller, it is the address for other nodes.
    pub(super) address: Option<String>,
    pub(super) rack: Option<String>,
    /// Whether the controller has fenced the broker. `None`: the node isn't a broker.
    pub(super) fenced: Option<bool>,
    /// Why this command couldn't connect to the broker's address.
    pub(super) unreachable: Option<String>,
    /// Whether the broker's inter-broker address refuses connections from the active controller.
    pub(super) unreachable_for_brokers: bool,
    pub(super) log_dirs: Vec<LogDirHealth>,
    pub(super) quorum: Option<QuorumPlace>,
    /// The problems that the broker has found in its logs.
    #[serde(skip)]
    pub(super) findings: Vec<Finding>,
    /// The nodes that refuse this broker's login, each with the reason.
    #[serde(skip)]
    pub(super) failed_logins: Vec<String>,
}

/// The node's role and replication progress in the metadata quorum.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct QuorumPlace {
    pub(super) role: &'static str,
    pub(super) directory_id: Option<String>,
    pub(super) log_end_offset: i64,
    /// The number of metadata records by which the node lags behind the leader.
    pub(super) lag: Option<i64>,
    /// Time since the node was last caught up, in milliseconds.
    pub(super) lag_ms: Option<i64>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PartitionHealth {
    pub(super) topics: usize,
    pub(super) partitions: usize,
    pub(super) under_replicated: Vec<String>,
    /// Partitions without a leader. Writes and reads fail.
    pub(super) offline: Vec<String>,
    /// Partitions with fewer in-sync replicas than their min ISR. Writes with `acks=all` are refused.
    pub(super) under_min_isr: Vec<String>,
    /// Partitions that are being reassigned.
    pub(super) moving: Vec<String>,
    /// Nodes whose replicas are out of sync.
    #[serde(skip)]
    pub(super) lagging_nodes: BTreeSet<i32>,
    /// For each broker, the highest replication factor among its partitions.
    #[serde(skip)]
    pub(super) highest_factors: BTreeMap<i32, usize>,
    #[serde(skip)]
    pub(super) topic_names: BTreeSet<String>,
}

/// Whether a log directory accepts writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum LogDirState {
    Online,
    Full,
    Offline,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct LogDirHealth {
    pub(super) path: String,
    pub(super) state: LogDirState,
    pub(super) usable_bytes: Option<u64>,
    #[serde(skip)]
    pub(super) largest_topic: Option<String>,
}

impl ClusterDescription {
    /// Collects the description from the cluster.
    pub(super) async fn ask(connection: &Connection) -> Result<Self> {
        let mut cluster = connection.connect().await?;
        let mut description = describe_brokers(&mut cluster).await?;
        match describe_quorum(&mut cluster).await {
            Ok(quorum) => description.add_quorum(quorum),
            Err(error) => {
                note(&format!("note: the state of the metadata quorum is unknown: {error:#}"));
                if is_leaderless(&error) {
                    description.quorum = QuorumState::Leaderless;
                }
            }
        }
        match describe_partitions(connection, &mut cluster).await {
            Ok(partitions) => description.partitions = partitions,
            Err(error) => note(&format!("note: the state of the partitions is unknown: {error:#}")),
        }
        description.add_log_dirs(connection).await;
        description.needs_care = needs_care(&description, &connection.bootstrap());
        Ok(description)
    }

    fn add_quorum(&mut self, quorum: QuorumDescription) {
        self.controller = quorum.leader;
        self.controller_epoch = Some(quorum.epoch);
        self.metadata_high_watermark = Some(quorum.high_watermark);
        for replica in &quorum.replicas {
            let known = self.nodes.iter().position(|node| node.id == replica.node);
            let at = known.unwrap_or_else(|| {
                self.nodes.push(NodeDescription {
                    id: replica.node,
                    address: replica.address.clone(),
                    ..NodeDescription::default()
                });
                self.nodes.len() - 1
            });
            let Some(node) = self.nodes.get_mut(at) else { continue };
            if replica.role.votes() {
                node.roles.push("controller");
            }
            node.quorum = Some(QuorumPlace {
                role: replica.role.name(),
                directory_id: replica.directory_id.clone(),
                log_end_offset: replica.log_end_offset,
                lag: replica.lag,
                lag_ms: replica.last_caught_up_ms_ago,
            });
        }
        self.nodes.sort_unstable_by_key(|node| node.id);
        let (voters, others): (Vec<_>, Vec<_>) = quorum.replicas.into_iter().partition(|replica| replica.role.votes());
        // List the controllers that are observers. Brokers are left out, because they have no address in the quorum. A
        // node with a wiped disk is also left out while its old directory id is still a voter.
        let observers = others
            .iter()
            .filter(|other| other.address.is_some() && voters.iter().all(|voter| voter.node != other.node));
        self.quorum = QuorumState::Led {
            observers: observers.map(|observer| observer.node).collect(),
            voters,
        };
    }

    /// Requests the log directories of all unfenced brokers in parallel, at the addresses that they advertise to
    /// clients. An unresponsive broker doesn't delay the others.
    async fn add_log_dirs(&mut self, connection: &Connection) {
        let mut answers = JoinSet::new();
        for node in self.nodes.iter().filter(|node| node.fenced == Some(false)) {
            let (id, address, timeout) = (node.id, node.address.clone().unwrap_or_default(), connection.timeout());
            let connector = connection.connector();
            answers.spawn(async move {
                let answer = async {
                    let mut client = Client::connect_with(&connector, &address, CLIENT_ID, timeout).await?;
                    let request = all_log_dirs().with_unknown_tagged_field(FINDINGS_TAG, "".into());
                    client.call(&request, timeout).await
                };
                (id, answer.await)
            });
        }
        while let Some(answer) = answers.join_next().await {
            let Ok((id, answer)) = answer else { continue };
            let Some(node) = self.nodes.iter_mut().find(|node| node.id == id) else {
                continue;
            };
            let log_dirs = match answer {
                Ok(response) => {
                    node.findings = findings_in(&response);
                    node.failed_logins = failed_logins_in(&response);
                    log_dirs_of(id, response)
                }
                Err(error @ (ClientError::Unsupported { .. } | ClientError::Decode { .. })) => Err(error.into()),
                Err(error) => {
                    node.unreachable = Some(match error {
                        ClientError::Connect { source, .. } => source.to_string(),
                        other => other.to_string(),
                    });
                    continue;
                }
            };
            match log_dirs {
                Ok(log_dirs) => node.log_dirs = log_dirs.iter().map(LogDirHealth::of).collect(),
                Err(error) => note(&format!(
                    "note: the log directories of broker {id} are unknown: {error:#}"
                )),
            }
        }
    }
}

async fn describe_brokers(cluster: &mut Cluster) -> Result<ClusterDescription> {
    let fenced = cluster
        .version_of::<DescribeClusterRequest>()
        .is_some_and(|newest| newest >= VERSION_WITH_FENCED);
    let response = describe_cluster(cluster, fenced).await?;
    let nodes = response.brokers.into_iter().map(|broker| NodeDescription {
        id: broker.broker_id.0,
        roles: vec!["broker"],
        address: Some(host_port(&broker.host, broker.port)),
        rack: broker.rack.map(|rack| rack.to_string()),
        fenced: Some(broker.is_fenced),
        unreachable_for_brokers: broker.unknown_tagged_fields.contains_key(&UNREACHABLE_BROKER_TAG),
        ..NodeDescription::default()
    });
    Ok(ClusterDescription {
        cluster_id: response.cluster_id.to_string(),
        nodes: nodes.collect(),
        ..ClusterDescription::default()
    })
}

/// Whether the error means that no controller is active.
pub(crate) fn is_leaderless(error: &anyhow::Error) -> bool {
    is_refused_with(error, ErrorCode::NotController) || is_refused_with(error, ErrorCode::RequestTimedOut)
}

async fn describe_partitions(connection: &Connection, cluster: &mut Cluster) -> Result<PartitionHealth> {
    let topics = describe_topics(cluster, &[]).await?;
    let min_isr = min_isr_of(cluster, &topics).await.unwrap_or_else(|error| {
        note(&format!("note: partitions under their min ISR aren't known: {error:#}"));
        BTreeMap::new()
    });
    let moving = reassignments_by_place(connection).await.unwrap_or_else(|error| {
        note(&format!("note: reassignments aren't known: {error:#}"));
        BTreeMap::new()
    });
    Ok(PartitionHealth::of(&topics, &min_isr, &moving))
}

impl PartitionHealth {
    fn of(
        topics: &[TopicDescription],
        min_isr: &BTreeMap<String, usize>,
        moving: &BTreeMap<TopicPartition, Reassignment>,
    ) -> Self {
        let mut health = Self {
            topics: topics.len(),
            topic_names: topics.iter().map(|topic| topic.topic.clone()).collect(),
            ..Self::default()
        };
        for topic in topics {
            health.partitions += topic.partitions.len();
            let min_isr = min_isr.get(&topic.topic).copied().unwrap_or(1);
            for partition in &topic.partitions {
                let name = || format!("{}-{}", topic.topic, partition.partition);
                let moving = moving.get(&(topic.topic.clone(), partition.partition));
                let is_under_replicated = partition.is_under_replicated(moving);
                // Brokers cap `min.insync.replicas` at the partition's number of replicas.
                let is_under_min_isr = partition.isr.len() < min_isr.min(partition.replicas.len());
                for id in &partition.replicas {
                    let highest = health.highest_factors.entry(*id).or_default();
                    *highest = partition.replication_factor(moving).max(*highest);
                }
                if moving.is_some() {
                    health.moving.push(name());
                }
                if is_under_replicated {
                    health.under_replicated.push(name());
                }
                if partition.leader.is_none() {
                    health.offline.push(name());
                } else if is_under_min_isr {
                    health.under_min_isr.push(name());
                }
                if is_under_replicated || is_under_min_isr || partition.leader.is_none() {
                    let added = |id: &i32| moving.is_some_and(|moving| moving.adding.contains(id));
                    let in_sync = |id: &i32| partition.leader.is_some() && partition.isr.contains(id);
                    let lagging = partition.replicas.iter().filter(|id| !in_sync(id) && !added(id));
                    health.lagging_nodes.extend(lagging);
                }
            }
        }
        health
    }
}

impl LogDirHealth {
    fn of(directory: &LogDir) -> Self {
        let mut sizes: BTreeMap<&str, i64> = BTreeMap::new();
        for replica in &directory.replicas {
            *sizes.entry(&replica.place.0).or_default() += replica.size;
        }
        // Leave out internal topics. They are compacted, so advising a shorter retention would free no space.
        sizes.retain(|topic, _| !topic.starts_with("__"));
        let largest = sizes.into_iter().max_by_key(|(_, size)| *size);
        Self {
            path: directory.path.clone(),
            state: match (directory.error_code, directory.usable_bytes) {
                (0, Some(0)) => LogDirState::Full,
                (0, _) => LogDirState::Online,
                _ => LogDirState::Offline,
            },
            usable_bytes: directory.usable_bytes,
            largest_topic: largest.map(|(topic, _)| topic.to_owned()),
        }
    }
}

#[cfg(test)]
#[path = "description_tests.rs"]
mod tests;
