//! Collects the state that `klamm cluster describe` shows: brokers, controllers, partitions and log directories.
//!
//! One of the requests may fail, because the cluster runs an older version or denies access. The description then
//! names it as unchecked, and still holds the rest of the state. The console builds it from parts that it samples separately.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use client::{ClientError, ConnectError, patience};
use metadata::proto::{BucketProgress, Finding};
use serde::Serialize;
use tokio::task::JoinSet;
use types::{Check, ErrorCode};
use wire::messages::{DescribeClusterRequest, DescribeLogDirsRequest, DescribeLogDirsResponse};
use wire::{FINDINGS_TAG, UNREACHABLE_BROKER_TAG};

use super::bucket::BucketHealth;
use super::care::{Care, needs_care};
use super::certificates::add_controller_certificates;
use super::failed_mirrors::failed_mirrors;
use super::findings::{failed_logins_in, report_in};
use super::survey::Survey;
use crate::balance::{BalanceStatus, NoBalancer, describe_request, status_in};
use crate::brokers::describe_cluster;
use crate::connection::{Cluster, Connection, host_port};
use crate::error_advice::is_refused_with;
use crate::groups::TopicPartition;
use crate::partitions::{LogDir, Reassignment, all_log_dirs, all_reassignments, log_dirs_of};
use crate::quorum::{QuorumDescription, QuorumReplica};
use crate::topics::{SurvivalGroup, TopicDescription, describe_topics, min_isrs_in, survival_groups, survival_values};
use crate::usage::Scarcity;

/// The first version of DescribeCluster that can include fenced brokers.
const VERSION_WITH_FENCED: i16 = 2;

/// The nodes, partitions and problems of a cluster.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterDescription {
    /// The cluster's id.
    pub cluster_id: String,
    /// The active controller.
    pub controller: Option<i32>,
    /// The epoch of the active controller. Each election raises it.
    pub controller_epoch: Option<i32>,
    /// The offset up to which the metadata is committed.
    pub metadata_high_watermark: Option<i64>,
    /// Brokers and controllers.
    pub nodes: Vec<NodeDescription>,
    /// The partitions, by their faults.
    pub partitions: PartitionHealth,
    /// The topics, by the faults that their acknowledged records survive.
    pub survives: Vec<SurvivalGroup>,
    /// The state of the bucket, if the cluster has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bucket: Option<BucketHealth>,
    /// The modes of the brokers and the moves, if the cluster has a balancer and an active controller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub balance: Option<BalanceStatus>,
    /// The problems that an operator must solve, the most urgent first.
    pub needs_care: Vec<Care>,
    /// The state of the metadata quorum.
    #[serde(skip)]
    pub quorum: QuorumState,
    /// Whether the cluster needs no care, and the parts that are unknown.
    #[serde(flatten)]
    pub check: Check,
}

/// The state of the metadata quorum, from DescribeQuorum.
#[derive(Debug, Default)]
pub enum QuorumState {
    /// The quorum's state is unknown, because the cluster didn't return it.
    #[default]
    Unknown,
    /// No controller is active.
    Leaderless,
    /// A controller is active.
    Led {
        /// The voters, with the leader first.
        voters: Vec<QuorumReplica>,
        /// Controllers that follow the quorum without a vote. Brokers are left out, because they can't become voters.
        observers: Vec<i32>,
    },
}

/// A broker or a controller.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeDescription {
    /// The node's id.
    pub id: i32,
    /// `broker`, `controller` or both.
    pub roles: Vec<&'static str>,
    /// The broker's address for clients. For a node that is only a controller, it is the address for other nodes.
    pub address: Option<String>,
    /// The broker's rack.
    pub rack: Option<String>,
    /// Whether the controller has fenced the broker. `None`: the node isn't a broker.
    pub fenced: Option<bool>,
    /// Why this command couldn't connect to the broker's address.
    pub unreachable: Option<String>,
    /// Whether [`Self::inspect`] met an expired certificate at that address.
    #[serde(skip)]
    pub is_listener_expired: bool,
    /// Whether the active controller has marked the broker, because its paths to other nodes are broken or slow.
    pub unreachable_for_brokers: bool,
    /// Whether the broker answers this command, but reaches no active controller.
    pub cut_off: bool,
    /// The broker's log directories. Empty if they are unknown.
    pub log_dirs: Vec<LogDirHealth>,
    /// The node's place in the metadata quorum.
    pub quorum: Option<QuorumPlace>,
    /// The resources for which the broker's clients wait.
    pub scarce: Vec<Scarcity>,
    /// The problems that the broker has found in its logs.
    #[serde(skip)]
    pub findings: Vec<Finding>,
    /// The broker's progress with the bucket.
    #[serde(skip)]
    pub bucket: Option<BucketProgress>,
    /// The nodes that refuse this broker's login, each with the reason.
    #[serde(skip)]
    pub failed_logins: Vec<String>,
}

/// The node's role and replication progress in the metadata quorum.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QuorumPlace {
    /// `leader`, `voter` or `observer`.
    pub role: &'static str,
    /// The id of the node's metadata log directory.
    pub directory_id: Option<String>,
    /// The end of the node's metadata log.
    pub log_end_offset: i64,
    /// The number of metadata records by which the node lags behind the leader.
    pub lag: Option<i64>,
    /// Time since the node was last caught up, in milliseconds.
    pub lag_ms: Option<i64>,
}

/// The number of partitions, and the names of those with a fault.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionHealth {
    /// The number of topics.
    pub topics: usize,
    /// The number of partitions.
    pub partitions: usize,
    /// Partitions with replicas outside the ISR.
    pub under_replicated: Vec<String>,
    /// Partitions without a leader. Writes and reads fail.
    pub offline: Vec<String>,
    /// Partitions with fewer in-sync replicas than their min ISR. Writes with `acks=all` are refused.
    pub under_min_isr: Vec<String>,
    /// Partitions that are being reassigned.
    pub moving: Vec<String>,
    /// Nodes whose replicas are out of sync.
    #[serde(skip)]
    pub lagging_nodes: BTreeSet<i32>,
    /// For each broker, the highest replication factor among its partitions.
    #[serde(skip)]
    pub highest_factors: BTreeMap<i32, usize>,
    /// Partitions with several replicas in one rack and none in another, by the racks that they use.
    #[serde(skip)]
    pub shared_racks: BTreeMap<BTreeSet<String>, Vec<String>>,
    /// The names of all topics.
    #[serde(skip)]
    pub topic_names: BTreeSet<String>,
}

/// Whether a log directory accepts writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum LogDirState {
    /// The directory accepts writes.
    Online,
    /// The volume has no free space.
    Full,
    /// The directory has failed.
    Offline,
}

/// The state of a log directory.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LogDirHealth {
    /// The directory, as `log.dirs` names it.
    pub path: String,
    /// Whether the directory accepts writes.
    pub state: LogDirState,
    /// The free space of the volume.
    pub usable_bytes: Option<u64>,
    /// The size of the volume.
    #[serde(skip)]
    pub total_bytes: Option<u64>,
    /// The size of all replicas in the directory.
    #[serde(skip)]
    pub stored_bytes: u64,
    /// The topic that takes the most space, apart from internal ones.
    #[serde(skip)]
    pub largest_topic: Option<String>,
}

impl ClusterDescription {
    /// Collects the description from the cluster.
    pub async fn ask(connection: &Connection) -> Result<Self> {
        let mut cluster = connection.connect().await?;
        let (mut survey, quorum) = Survey::around(connection, &mut cluster).await?;
        let mut description = describe_brokers(&mut cluster).await?;
        for node in &mut description.nodes {
            node.cut_off = survey.cut_off.contains(&node.id);
            node.unreachable = survey
                .unreachable
                .remove(&node.id)
                .filter(|_| node.fenced == Some(false));
        }
        match quorum {
            Ok(quorum) => description.add_quorum(quorum),
            Err(error) => {
                description.check.miss("the metadata quorum", &error);
                if is_leaderless(&error) {
                    description.quorum = QuorumState::Leaderless;
                }
            }
        }
        if let Err(error) = description.add_partitions(&mut cluster).await {
            description.check.miss("the partitions", &error);
        }
        description.add_log_dirs(connection).await;
        let told = add_controller_certificates(&mut cluster, &mut description.nodes).await;
        description.check.look("the controllers' certificates", told);
        description.add_balance(&mut cluster).await;
        description.bucket = BucketHealth::of(&description.nodes);
        description.needs_care = needs_care(&description);
        let mirrors = failed_mirrors(&mut cluster).await;
        let mirrors = description.check.look("the mirrors", mirrors);
        description.needs_care.extend(mirrors.unwrap_or_default());
        for care in &description.needs_care {
            description.check.fail(&care.problem);
        }
        Ok(description)
    }

    async fn add_partitions(&mut self, cluster: &mut Cluster) -> Result<()> {
        let topics = describe_topics(cluster, &[]).await?;
        let values = survival_values(cluster, &topics).await.unwrap_or_else(|error| {
            self.check.miss("the min ISRs", &error);
            BTreeMap::new()
        });
        let moving = all_reassignments(cluster).await.unwrap_or_else(|error| {
            self.check.miss("the reassignments", &error);
            Vec::new()
        });
        let moving = moving.into_iter().map(|one| (one.place(), one)).collect();
        self.partitions = PartitionHealth::of(&topics, &min_isrs_in(&values), &moving);
        self.survives = survival_groups(&topics, &values);
        self.add_shared_racks(&topics, &moving);
        Ok(())
    }

    pub(super) async fn add_balance(&mut self, cluster: &mut Cluster) {
        // The same ACL and the same controller are behind DescribeQuorum, so a second wait would be in vain.
        if !matches!(self.quorum, QuorumState::Led { .. }) {
            return;
        }
        let response = cluster.call(&describe_request()).await;
        match response.and_then(|response| status_in(&response)) {
            Ok(status) => self.balance = Some(status),
            Err(error) if error.is::<NoBalancer>() => {}
            Err(error) => self.check.miss("the balancer", &error),
        }
    }

    /// Adds the controllers to the nodes, and each node's place in the quorum.
    pub fn add_quorum(&mut self, quorum: QuorumDescription) {
        self.check.merge(quorum.view.of_all_topics());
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
        // List the running controllers that are observers. Brokers are left out, because they have no address in the quorum. A
        // node with a wiped disk is also left out while its old directory id is still a voter.
        let observers = others
            .iter()
            .filter(|other| other.as_voter().answers)
            .filter(|other| other.address.is_some() && voters.iter().all(|voter| voter.node != other.node));
        self.quorum = QuorumState::Led {
            observers: observers.map(|observer| observer.node).collect(),
            voters,
        };
    }

    /// Requests the log directories of all unfenced brokers in parallel, at the addresses that they advertise to
    /// clients. An unresponsive broker doesn't delay the others.
    pub(super) async fn add_log_dirs(&mut self, connection: &Connection) {
        let mut answers = JoinSet::new();
        let unfenced = self.nodes.iter().filter(|node| node.fenced == Some(false));
        for node in unfenced.filter(|node| node.unreachable.is_none()) {
            let (id, address, timeout) = (node.id, node.address.clone().unwrap_or_default(), connection.timeout());
            let router = connection.router();
            answers.spawn(async move {
                let answer = async {
                    let mut client = router.open(&address, patience(timeout)).await?;
                    client.call(&inspection_request(), timeout).await
                };
                (id, answer.await)
            });
        }
        while let Some(answer) = answers.join_next().await {
            let Ok((id, answer)) = answer else { continue };
            let Some(node) = self.nodes.iter_mut().find(|node| node.id == id) else {
                continue;
            };
            if let Err(error) = node.inspect(answer) {
                self.check.miss(format!("the log directories of broker {id}"), &error);
            }
        }
    }
}

/// A request for a broker's log directories, and for the problems that it has found.
pub fn inspection_request() -> DescribeLogDirsRequest {
    all_log_dirs().with_unknown_tagged_field(FINDINGS_TAG, "".into())
}

impl NodeDescription {
    /// Whether this broker is fenced or doesn't answer. Without an active controller, a dead broker is never fenced.
    pub fn is_absent(&self) -> bool {
        self.fenced == Some(true) || self.unreachable.is_some()
    }

    /// Adds the broker's answer to [`inspection_request`], and returns the log directories with their replicas. An
    /// unreachable broker has none.
    pub fn inspect(&mut self, answer: Result<DescribeLogDirsResponse, ClientError>) -> Result<Vec<LogDir>> {
        let response = match answer {
            Ok(response) => response,
            Err(error @ (ClientError::Unsupported { .. } | ClientError::Decode { .. })) => return Err(error.into()),
            Err(error) => {
                self.is_listener_expired =
                    matches!(&error, ClientError::Security(ConnectError::Tls(tls)) if tls.is_server_expired());
                self.unreachable = Some(match error {
                    ClientError::Connect { source, .. } => source.to_string(),
                    other => other.to_string(),
                });
                return Ok(Vec::new());
            }
        };
        let report = report_in(&response);
        (self.findings, self.bucket) = (report.findings, report.bucket);
        self.scarce = report.scarce.into_iter().map(Scarcity::from).collect();
        self.failed_logins = failed_logins_in(&response);
        let log_dirs = log_dirs_of(self.id, response)?;
        self.log_dirs = log_dirs.iter().map(LogDirHealth::of).collect();
        Ok(log_dirs)
    }
}

/// A description that holds only the cluster's id and its brokers, including fenced ones.
pub async fn describe_brokers(cluster: &mut Cluster) -> Result<ClusterDescription> {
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
pub fn is_leaderless(error: &anyhow::Error) -> bool {
    is_refused_with(error, ErrorCode::NotController) || is_refused_with(error, ErrorCode::RequestTimedOut)
}

impl PartitionHealth {
    /// Sorts the partitions by their faults. A topic that `min_isr` lacks needs one in-sync replica.
    pub fn of(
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
                let place = (!moving.is_empty()).then(|| (topic.topic.clone(), partition.partition));
                let moving = place.and_then(|place| moving.get(&place));
                let is_under_replicated = partition.is_under_replicated(moving);
                // Brokers cap `min.insync.replicas` at the partition's number of replicas, without those being added.
                let adding = moving.map_or(0, |moving| moving.adding.len());
                let is_under_min_isr =
                    partition.isr.len() < min_isr.min(partition.replicas.len().saturating_sub(adding));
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
        let stored_bytes = u64::try_from(sizes.values().sum::<i64>()).unwrap_or(0);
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
            total_bytes: directory.total_bytes,
            stored_bytes,
            largest_topic: largest.map(|(topic, _)| topic.to_owned()),
        }
    }
}

#[cfg(test)]
#[path = "description_tests.rs"]
mod tests;
