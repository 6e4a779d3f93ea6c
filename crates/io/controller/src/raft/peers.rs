//! Tracks when this node last received a Raft request or response from each member.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::VoterAddress;

/// The last contact with each member by Raft id, and when each was last caught up.
#[derive(Debug, Default)]
pub(super) struct Peers {
    heard: Mutex<BTreeMap<u64, Instant>>,
    caught_up: Mutex<BTreeMap<u64, Instant>>,
    /// The address that each member advertised in its last message.
    addresses: Mutex<BTreeMap<u64, VoterAddress>>,
    contact: Notify,
}

/// Maximum number of tracked members. No real quorum is this large. Beyond it, the member that has been silent the
/// longest is dropped.
const MAX_PEERS: usize = 1024;

impl Peers {
    pub(super) fn heard_from(&self, raft_id: u64) {
        let mut heard = self.heard.lock();
        heard.insert(raft_id, Instant::now());
        if heard.len() > MAX_PEERS
            && let Some(oldest) = heard.iter().min_by_key(|(_, at)| **at).map(|(id, _)| *id)
        {
            heard.remove(&oldest);
            self.caught_up.lock().remove(&oldest);
        }
        drop(heard);
        self.contact.notify_one();
    }

    pub(super) fn note_address(&self, raft_id: u64, address: VoterAddress) {
        let mut addresses = self.addresses.lock();
        if addresses.len() >= MAX_PEERS {
            addresses.clear();
        }
        addresses.insert(raft_id, address);
    }

    pub(super) fn last_advertised(&self, raft_id: u64) -> Option<VoterAddress> {
        self.addresses.lock().get(&raft_id).cloned()
    }

    /// Whether the member has moved: its last message advertised an address other than `address`.
    pub(super) fn has_left(&self, raft_id: u64, address: &VoterAddress) -> bool {
        self.addresses
            .lock()
            .get(&raft_id)
            .is_some_and(|named| named != address)
    }

    /// Waits for the next contact with any member. Returns at once if there was a contact since the last call. Only one
    /// task may wait at a time.
    pub(super) async fn next_contact(&self) {
        self.contact.notified().await;
    }

    /// Marks the member as caught up, as of its last contact. Call it when the member has all of the leader's entries.
    pub(super) fn mark_caught_up(&self, raft_id: u64) {
        let heard = self.heard.lock().get(&raft_id).copied();
        if let Some(heard) = heard {
            self.caught_up.lock().insert(raft_id, heard);
        }
    }

    /// Time since the member was last caught up. `None` if it hasn't been since this process started.
    pub(super) fn since_caught_up(&self, raft_id: u64) -> Option<Duration> {
        self.caught_up.lock().get(&raft_id).map(Instant::elapsed)
    }

    /// Time since the last contact with the member. `None` if there was none since this process started.
    pub(super) fn silence(&self, raft_id: u64) -> Option<Duration> {
        self.heard.lock().get(&raft_id).map(Instant::elapsed)
    }
}
