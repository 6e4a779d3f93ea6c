//! The metadata quorum, from DescribeQuorum, and the changes of its voters (KIP-853).

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, bail};
use metadata::StopVoter;
use metadata::record::CLUSTER_METADATA_TOPIC;
use serde::Serialize;
use types::{BrokerId, DirectoryId, ErrorCode};
use wire::STALE_VIEW_TAG;
use wire::messages::add_raft_voter_request::Listener;
use wire::messages::describe_quorum_request::{PartitionData, TopicData};
use wire::messages::describe_quorum_response::{Node as QuorumNode, PartitionData as QuorumState};
use wire::messages::{AddRaftVoterRequest, DescribeQuorumRequest, DescribeQuorumResponse, RemoveRaftVoterRequest};

use crate::cluster::View;
use crate::connection::{Cluster, host_port};
use crate::error_advice::accepted;
use crate::message_fields::topic_name;

/// The metadata quorum's leader, voters and observers.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QuorumDescription {
    /// The active controller.
    pub leader: Option<i32>,
    /// The leader epoch of the quorum.
    pub epoch: i32,
    /// The high watermark of the metadata log.
    pub high_watermark: i64,
    /// The leader, then the other voters, then the observers.
    pub replicas: Vec<QuorumReplica>,
    /// The limits of the answering broker's metadata.
    #[serde(skip)]
    pub view: View,
}

impl QuorumDescription {
    fn role_of(&self, node: i32, directory: DirectoryId) -> Option<QuorumRole> {
        let id = Some(directory.to_string());
        let found = self.replicas.iter().find(|it| it.node == node && it.directory_id == id);
        found.map(|it| it.role)
    }
}

/// A replica of the metadata log: one directory of one node.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QuorumReplica {
    /// The node's id.
    pub node: i32,
    /// The replica's role in the quorum.
    pub role: QuorumRole,
    /// The id of the node's metadata log directory.
    pub directory_id: Option<String>,
    /// The node's address, as `host:port`.
    pub address: Option<String>,
    /// The log end offset of the replica's metadata log.
    pub log_end_offset: i64,
    /// The number of metadata log entries by which this replica lags behind the leader.
    pub lag: Option<i64>,
    /// The time since the replica last fetched from the leader.
    pub last_fetch_ms_ago: Option<i64>,
    /// The time since the replica was last caught up with the leader.
    pub last_caught_up_ms_ago: Option<i64>,
}

impl QuorumReplica {
    /// Converts this replica to the voter state that the safe-to-stop check uses.
    pub fn as_voter(&self) -> StopVoter {
        let (heard, caught_up) = match self.role {
            QuorumRole::Leader => (Some(0), Some(0)),
            QuorumRole::Voter | QuorumRole::Observer => (self.last_fetch_ms_ago, self.last_caught_up_ms_ago),
        };
        StopVoter::seen(BrokerId(self.node), heard, caught_up)
    }
}

/// The role of a replica in the quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum QuorumRole {
    /// The active controller.
    Leader,
    /// A follower with a vote.
    Voter,
    /// A follower without a vote.
    Observer,
}

impl QuorumRole {
    /// The role's name in table and JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Voter => "voter",
            Self::Observer => "observer",
        }
    }

    /// Whether the replica has a vote.
    pub fn votes(self) -> bool {
        self != Self::Observer
    }
}

/// A DescribeQuorum request for the metadata log.
pub fn quorum_request() -> DescribeQuorumRequest {
    let topic = TopicData::default()
        .with_topic_name(topic_name(CLUSTER_METADATA_TOPIC))
        .with_partitions(vec![PartitionData::default().with_partition_index(0)]);
    DescribeQuorumRequest::default().with_topics(vec![topic])
}

/// The quorum's state and the addresses of its nodes.
pub async fn quorum_state(cluster: &mut Cluster) -> Result<(QuorumState, Vec<QuorumNode>)> {
    state_in(cluster.call(&quorum_request()).await?)
}

fn state_in(response: DescribeQuorumResponse) -> Result<(QuorumState, Vec<QuorumNode>)> {
    let what = "describing the metadata quorum";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    let partition = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
    let partition = partition.ok_or_else(|| anyhow!("{what}: the response contains no partition"))?;
    accepted(what, partition.error_code, partition.error_message.as_deref())?;
    Ok((partition, response.nodes))
}

/// Describes the quorum.
pub async fn describe_quorum(cluster: &mut Cluster) -> Result<QuorumDescription> {
    let request = quorum_request().with_unknown_tagged_field(STALE_VIEW_TAG, "".into());
    let response = cluster.call(&request).await?;
    let view = View::in_response(&response);
    let (partition, nodes) = state_in(response)?;
    let addresses: BTreeMap<i32, String> = nodes
        .iter()
        .filter_map(|node| {
            let listener = node.listeners.first()?;
            let port = i32::from(listener.port);
            Some((node.node_id.0, host_port(&listener.host, port)))
        })
        .collect();
    let leader = partition.leader_id.0;
    let state = partition
        .current_voters
        .iter()
        .find(|voter| voter.replica_id.0 == leader);
    let leader_end = state.map(|leader| leader.log_end_offset).filter(|end| *end >= 0);
    // The leader reports its current time as its own last fetch time, so use that as "now".
    let now = state.map(|leader| leader.last_fetch_timestamp).filter(|time| *time > 0);
    let voters = partition.current_voters.iter().map(|replica| (replica, true));
    let observers = partition.observers.iter().map(|replica| (replica, false));
    let mut replicas: Vec<QuorumReplica> = voters
        .chain(observers)
        .map(|(replica, votes)| {
            let node = replica.replica_id.0;
            let ago = |time: i64| now.filter(|_| time > 0).map(|now| now.saturating_sub(time).max(0));
            QuorumReplica {
                node,
                role: match (node == leader && votes, votes) {
                    (true, _) => QuorumRole::Leader,
                    (false, true) => QuorumRole::Voter,
                    (false, false) => QuorumRole::Observer,
                },
                directory_id: Some(DirectoryId(replica.replica_directory_id))
                    .filter(|id| *id != DirectoryId::ZERO)
                    .map(|id| id.to_string()),
                address: addresses.get(&node).cloned(),
                log_end_offset: replica.log_end_offset,
                lag: leader_end
                    .filter(|_| replica.log_end_offset >= 0)
                    .map(|end| (end - replica.log_end_offset).max(0)),
                last_fetch_ms_ago: ago(replica.last_fetch_timestamp),
                last_caught_up_ms_ago: ago(replica.last_caught_up_timestamp),
            }
        })
        .collect();
    replicas.sort_by_key(|replica| (replica.role, replica.node));
    Ok(QuorumDescription {
        leader: Some(leader).filter(|leader| *leader >= 0),
        epoch: partition.leader_epoch,
        high_watermark: partition.high_watermark,
        replicas,
        view,
    })
}

/// Makes a node a voter. `listeners` may be empty for an observer.
pub async fn add_voter(
    cluster: &mut Cluster,
    node: i32,
    directory: DirectoryId,
    listeners: Vec<Listener>,
    timeout_ms: i32,
) -> Result<()> {
    /// The request's timeout is this much shorter, so that the controller's error arrives before the caller gives up.
    const GRACE_MS: i32 = 3_000;
    const WAIT_MIN_MS: i32 = 1_000;
    let votes = |quorum: QuorumDescription| quorum.role_of(node, directory).is_some_and(QuorumRole::votes);
    let was_voter = votes(describe_quorum(cluster).await?);
    let request = AddRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_timeout_ms(timeout_ms.saturating_sub(GRACE_MS).max(WAIT_MIN_MS))
        .with_voter_id(node)
        .with_voter_directory_id(directory.0)
        .with_listeners(listeners);
    let response = cluster.call(&request).await?;
    // The broker repeats an interrupted call, and may then find the voter added. The same error code refuses a
    // second directory of a live voter, so only the quorum tells which it is.
    if response.error_code == ErrorCode::DuplicateVoter.code() && !was_voter && votes(describe_quorum(cluster).await?) {
        return Ok(());
    }
    let what = format!("adding node {node} to the metadata quorum");
    accepted(&what, response.error_code, response.error_message.as_deref())
}

/// Removes a voter or an observer from the quorum.
pub async fn remove_voter(cluster: &mut Cluster, node: i32, directory: DirectoryId) -> Result<()> {
    let was_listed = describe_quorum(cluster).await?.role_of(node, directory).is_some();
    let request = RemoveRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_voter_id(node)
        .with_voter_directory_id(directory.0);
    let response = cluster.call(&request).await?;
    // The broker repeats a call that the controller's change has interrupted, and may then find the voter gone.
    if response.error_code == ErrorCode::VoterNotFound.code() && was_listed {
        return Ok(());
    }
    let what = format!("removing node {node} from the metadata quorum");
    accepted(&what, response.error_code, response.error_message.as_deref())
}

/// Returns the directory id with which `node` is added or removed as a voter. `given` is the id that the user passed,
/// if any. Without it, the node must have exactly one directory id among the voters (if `votes` is true) or among the
/// observers (otherwise).
pub fn directory_of(quorum: &QuorumDescription, node: i32, votes: bool, given: Option<&str>) -> Result<DirectoryId> {
    if let Some(text) = given {
        return DirectoryId::parse(text)
            .ok_or_else(|| anyhow!("{text:?} isn't a directory id; `klamm quorum describe` shows the ids"));
    }
    let of_node: Vec<&QuorumReplica> = quorum.replicas.iter().filter(|replica| replica.node == node).collect();
    let candidates: Vec<&str> = of_node
        .iter()
        .filter(|replica| replica.role.votes() == votes)
        .filter_map(|replica| replica.directory_id.as_deref())
        .collect();
    match (candidates.as_slice(), votes) {
        ([one], _) => {
            DirectoryId::parse(one).ok_or_else(|| anyhow!("the cluster returned an invalid directory id: {one}"))
        }
        ([], false) if of_node.iter().any(|replica| replica.role.votes()) => {
            bail!("node {node} is a voter already; see `klamm quorum describe`")
        }
        ([], false) => bail!(
            "node {node} isn't in the metadata quorum. Start it with process.roles=controller and the controllers' \
             addresses. Add it when `klamm quorum describe` shows it as an observer"
        ),
        ([], true) => bail!("node {node} is not a voter; `klamm quorum describe` lists the voters"),
        (several, _) => bail!(
            "node {node} has several directory ids: {}; choose one with --directory-id",
            several.join(", ")
        ),
    }
}
