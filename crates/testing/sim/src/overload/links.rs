//! Links with a finite speed. All messages that a node sends share its link.

use std::collections::BTreeMap;

use crate::fabric::NodeId;

/// The link's queue holds this much traffic. TCP keeps the rest at the sender, where only its own connection waits.
const QUEUE_MS: u64 = 300;
const PACKET_BYTES: u64 = 1_500;

/// The links of all nodes. That of the clients has no limit.
#[derive(Debug, Default)]
pub(crate) struct Links {
    pub(super) bytes_per_ms: Option<u64>,
    /// When each node's link has sent all that it was given.
    free_at_ms: BTreeMap<NodeId, u64>,
    /// The bytes that each node's link was given.
    given_bytes: BTreeMap<NodeId, u64>,
}

impl Links {
    /// The bytes that have left a node, as its kernel would count them.
    pub(crate) fn sent_bytes(&self, from: NodeId, now_ms: u64) -> u64 {
        let left_ms = self.free_at_ms.get(&from).map_or(0, |at| at.saturating_sub(now_ms));
        let given = self.given_bytes.get(&from).copied().unwrap_or(0);
        given.saturating_sub(left_ms * self.bytes_per_ms.unwrap_or(0))
    }

    /// How long a single packet waits behind the sender's other traffic.
    pub(crate) fn queue_ms(&self, from: NodeId, now_ms: u64) -> u64 {
        let free_at = self.free_at_ms.get(&from);
        free_at.map_or(0, |at| at.saturating_sub(now_ms).min(QUEUE_MS))
    }

    /// Sends a message, and returns the time until its last packet has left. A single packet only waits in the queue.
    pub(crate) fn send(&mut self, from: NodeId, now_ms: u64, bytes: impl FnOnce() -> usize) -> u64 {
        let Some(speed) = self.bytes_per_ms.filter(|_| from != 0) else {
            return 0;
        };
        let bytes = bytes() as u64;
        if bytes <= PACKET_BYTES {
            return 0;
        }
        *self.given_bytes.entry(from).or_default() += bytes;
        let free_at = self.free_at_ms.entry(from).or_default();
        *free_at = now_ms.max(*free_at) + bytes.div_ceil(speed);
        *free_at - now_ms
    }
}
