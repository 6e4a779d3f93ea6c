//! Finds voters whose stored address is outdated, while there is no leader that could store the new one.
//!
//! FIND-1: a voter is called at the address that it advertises now, if it answers there and not at its stored address.
//! It must have the stored directory id and this cluster's id. So a majority can change names or ports at once, and a
//! copy of a voter doesn't take the place of the running original.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::raft::VoterAddress;
use crate::raft::members::bootstrap::{Answer, Answers};
use crate::raft::network::Wire;
use crate::raft::node::Node;
use crate::raft::type_config::{Member, Membership, has_voter};

#[derive(Debug)]
struct Move {
    stored: VoterAddress,
    current: VoterAddress,
}

/// The moves that the membership doesn't have yet, by Raft id.
#[derive(Debug, Default)]
pub(crate) struct MovedVoters(Mutex<BTreeMap<u64, Move>>);

impl MovedVoters {
    pub(crate) fn address(&self, raft_id: u64, stored: VoterAddress) -> VoterAddress {
        let moves = self.0.lock();
        let moved = moves.get(&raft_id).filter(|moved| moved.stored == stored);
        moved.map_or(stored, |moved| moved.current.clone())
    }
}

impl Wire {
    /// Notes the address in a member's message. A voter that is back at its stored address hasn't moved.
    pub(crate) fn note_address(&self, from: &Member) {
        let (raft_id, address) = (from.raft_id(), self.advertised(from));
        self.moved
            .0
            .lock()
            .retain(|id, moved| *id != raft_id || moved.stored != address);
        self.peers.note_address(raft_id, address);
    }
}

impl Node {
    /// Forgets the moves that are stored by now. Otherwise a voter couldn't return to its former address.
    pub(super) fn forget_stored_moves(&self, membership: &Membership) {
        self.wire.moved.0.lock().retain(|id, moved| {
            let voter = membership.get_node(id);
            voter.is_some_and(|voter| self.wire.advertised(voter) == moved.stored)
        });
    }

    /// Looks for moved voters. `answers` must include those from the stored and the last advertised addresses.
    pub(super) fn find_moves(&self, membership: &Membership, answers: &Answers) {
        let cluster_id = self.wire.identity.cluster_id();
        for (id, voter) in membership.nodes().filter(|(id, _)| has_voter(membership, **id)) {
            let answering_at = |address: &VoterAddress| match answers.get(address) {
                Some(Answer::Cluster(found))
                    if Some(&found.cluster_id) == cluster_id.as_ref()
                        && found.member.directory_id == voter.directory_id =>
                {
                    Some(self.wire.advertised(&found.member))
                }
                Some(_) | None => None,
            };
            let stored = self.wire.advertised(voter);
            let current = answers.keys().find(|at| answering_at(at).as_ref() == Some(*at));
            if let (None, Some(current)) = (answering_at(&stored), current.cloned())
                && self.wire.address_of(voter) != current
            {
                tracing::info!(old_address = %stored, new_address = %current, "found a voter at a new address");
                self.wire.moved.0.lock().insert(*id, Move { stored, current });
            }
        }
    }
}
