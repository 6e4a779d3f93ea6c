//! openraft's types with concrete parameters.

use bytes::Bytes;
use openraft::impls::leader_id_std;
use types::{BrokerId, DirectoryId, MetadataOffset};

use super::runtime::RaftRuntime;
use super::{MemberListener, VoterAddress};

openraft::declare_raft_types!(
    /// The types of the metadata quorum. It uses standard Raft with one leader in each term, so a term identifies a
    /// controller.
    pub(super) TypeConfig:
        D = Proposal,
        R = Outcome,
        NodeId = u64,
        Node = Member,
        Term = u64,
        LeaderId = leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = RaftRuntime,
);

pub(super) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(super) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(super) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(super) type Membership = openraft::Membership<u64, Member>;
pub(super) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(super) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
pub(super) type Snapshot = openraft::alias::SnapshotOf<TypeConfig, crate::raft::files::snapshots::SnapshotFile>;
pub(super) type Raft = openraft::Raft<TypeConfig, super::state_machine::StateMachine>;
pub(super) type Metrics = openraft::RaftMetrics<TypeConfig>;
pub(super) type MetricsReceiver = openraft::type_config::alias::WatchReceiverOf<TypeConfig, Metrics>;

/// Creates openraft's id of the log entry with this term and index.
pub(super) fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(term.into(), index)
}

/// The node of the member with this Raft id (see [`Member::raft_id`]).
pub(super) fn node_of(raft_id: u64) -> BrokerId {
    BrokerId(((raft_id >> 32) as u32).cast_signed())
}

/// Whether the member with this Raft id is a voter in `membership`.
pub(super) fn has_voter(membership: &Membership, raft_id: u64) -> bool {
    membership.voter_ids().any(|voter| voter == raft_id)
}

/// The records that the active controller proposes.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
#[display("{} bytes decided on {decided_on}", records.len())]
pub(super) struct Proposal {
    /// Offset of the metadata image from which the records were computed.
    pub(super) decided_on: MetadataOffset,
    /// The encoded metadata records, each prefixed by its length.
    pub(super) records: Bytes,
}

/// The result of applying an entry. It is the same on every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The records were applied. Contains the image's new offset.
    Applied(MetadataOffset),
    /// The records were computed from an outdated image, so no node applied them (RAFT-3). Contains the image's offset.
    Refused(MetadataOffset),
}

/// A member of the quorum. The directory id distinguishes a voter from the same node on a new disk.
#[derive(Debug, Clone, PartialEq, Eq, Default, derive_more::Display)]
#[display("{node_id}@{host}:{port} (directory {directory_id})")]
pub(super) struct Member {
    pub(super) node_id: BrokerId,
    pub(super) directory_id: DirectoryId,
    pub(super) host: String,
    pub(super) port: u16,
    /// The member's controller listeners. Empty if it has only one.
    pub(super) listeners: Vec<MemberListener>,
}

impl Member {
    /// The id for openraft, from the node id (high bits) and the directory id (low bits). So a node with a wiped disk
    /// is a new member (RAFT-2), and these ids sort like the node ids.
    pub(super) fn raft_id(&self) -> u64 {
        let directory = self.directory_id.0.as_u128();
        let folded = (directory ^ (directory >> 32) ^ (directory >> 64) ^ (directory >> 96)) & u128::from(u32::MAX);
        (u64::from(self.node_id.0.cast_unsigned()) << 32) | u64::try_from(folded).unwrap_or_default()
    }

    /// The member's address on `listener`. If the member has no such listener, the address of its first listener.
    pub(super) fn address_on(&self, listener: &str) -> VoterAddress {
        let named = self.listeners.iter().find(|own| own.name == listener);
        let (host, port) = named.map_or((&self.host, self.port), |own| (&own.host, own.port));
        VoterAddress {
            node_id: Some(self.node_id),
            host: host.clone(),
            port,
        }
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    #[test]
    fn another_directory_is_another_member_and_the_lowest_node_stays_the_lowest() {
        let member = |node, directory| Member {
            node_id: BrokerId(node),
            directory_id: DirectoryId(Uuid::from_u128(directory)),
            ..Member::default()
        };
        assert_ne!(member(1, 7).raft_id(), member(1, 8).raft_id());
        assert_ne!(member(1, 7 << 96).raft_id(), member(1, 8 << 96).raft_id());
        assert!(member(1, u128::from(u32::MAX)).raft_id() < member(2, 0).raft_id());
    }
}
