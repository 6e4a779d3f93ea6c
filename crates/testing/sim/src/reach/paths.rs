//! Firewalls, long round trips, and paths that drop large packets.

use std::collections::{BTreeMap, BTreeSet};

use crate::fabric::NodeId;

/// The lasting faults of the paths between hosts.
#[derive(Debug, Default)]
pub(crate) struct Paths {
    /// The caller, the called host and its port. Connections in the other direction work.
    pub(super) closed: BTreeSet<(NodeId, NodeId, u16)>,
    /// The largest message that gets from a sender to a receiver.
    pub(super) largest_bytes: BTreeMap<(NodeId, NodeId), usize>,
    /// The additional time from a sender to a receiver.
    pub(super) delays_ms: BTreeMap<(NodeId, NodeId), u64>,
}

impl Paths {
    pub(crate) fn is_closed(&self, path: (NodeId, NodeId, u16)) -> bool {
        self.closed.contains(&path)
    }

    pub(crate) fn drops(&self, from: NodeId, to: NodeId, bytes: impl FnOnce() -> usize) -> bool {
        self.largest_bytes
            .get(&(from, to))
            .is_some_and(|largest| bytes() > *largest)
    }

    pub(crate) fn delay_ms(&self, from: NodeId, to: NodeId) -> u64 {
        self.delays_ms.get(&(from, to)).copied().unwrap_or(0)
    }
}
