//! The state of the quorum for DescribeQuorum, metrics and the readiness probe.

use std::time::Duration;

use types::{BrokerId, ClusterId, DirectoryId};

use super::{MemberListener, VoterAddress};

/// The state of the quorum, as known by this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumStatus {
    /// The cluster id, if this node belongs to a cluster.
    pub cluster_id: Option<ClusterId>,
    /// This node's directory id.
    pub directory_id: DirectoryId,
    /// Current term: Kafka's leader epoch of the metadata partition.
    pub term: u64,
    /// The leader, if this node knows one.
    pub leader: Option<BrokerId>,
    /// Index of the last committed entry that this node knows of. 0 before the first.
    pub commit_index: u64,
    /// Index of the last applied entry. 0 before the first.
    pub applied_index: u64,
    /// Index of the last entry in this node's log. 0 before the first.
    pub last_index: u64,
    /// Index of the last entry in the newest snapshot. 0 without a snapshot.
    pub snapshot_index: u64,
    /// Index of the last purged entry. 0 when no entry was purged.
    pub purged_index: u64,
    /// The voters.
    pub voters: Vec<ReplicaStatus>,
    /// The learners, which Kafka calls observers.
    pub learners: Vec<ReplicaStatus>,
}

/// One member of the quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// The address at which this node reaches the member.
    pub address: VoterAddress,
    /// The member's controller listeners, if it has several. Empty if `address` is its only listener.
    pub listeners: Vec<MemberListener>,
    /// The member's `node.id`.
    pub node_id: BrokerId,
    /// The id of the member's metadata log directory.
    pub directory_id: DirectoryId,
    /// Index up to which the member's log equals the leader's. `None` unless this node is the leader, and the member has
    /// answered it.
    pub matched_index: Option<u64>,
    /// Number of the leader's entries that the member may lack. `None` unless this node is the leader.
    pub lag: Option<u64>,
    /// Time since the member was last caught up. `None` if this node isn't the leader, or if the member has never
    /// caught up with this leader. Zero for the leader itself.
    pub last_caught_up: Option<Duration>,
    /// Time since the last contact over Raft. `None` if there was none since this process started. Zero for this node
    /// itself.
    pub last_contact: Option<Duration>,
}
