//! Checks that the high watermark never exceeds the log end offset (rule HW-1) and never decreases within a leader
//! epoch (rule HW-2). A record below the high watermark must be in the logs of at least `min.insync.replicas` replicas
//! (rule HW-3, KIP-966).

use std::collections::{BTreeMap, BTreeSet};

use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::Violation;
use crate::fabric::NodeId;
use crate::view::{NodeView, newest_image};

/// `min.insync.replicas` of the simulated topics.
const MIN_ISR: usize = 2;

/// The high watermark of each leader in each leader epoch, and the log end offset of each replica.
#[derive(Debug, Default)]
pub(crate) struct HighWatermarks {
    led: BTreeMap<(TopicIdPartition, NodeId, LeaderEpoch), Offset>,
    /// The log end offset of each replica. Dead nodes are included, because their disks keep the data.
    log_ends: BTreeMap<(TopicIdPartition, NodeId), Offset>,
    /// The log end offsets from before a power cut. They still count as copies for rule HW-3, because a follower's
    /// acknowledgement of the lost records may reach the leader after the power cut.
    before_cut: BTreeMap<(TopicIdPartition, NodeId), Offset>,
    /// The replicas that were online at the last check.
    seen: BTreeSet<(TopicIdPartition, NodeId)>,
    /// Replicas whose log directory went offline, or whose topic was deleted. Since the last check, they may have led the
    /// partition and acknowledged records that no check has seen.
    unseen: BTreeSet<(TopicIdPartition, NodeId)>,
}

impl HighWatermarks {
    pub(super) fn check(&mut self, views: &[NodeView], ailing: &BTreeSet<NodeId>) -> Result<(), Violation> {
        self.note_unseen(views, ailing);
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            self.log_ends.insert((replica.id, replica.node), replica.log_end);
            if replica.high_watermark > replica.log_end {
                return Err(Violation::new("HW-1", format!("above the log end: {replica:?}")));
            }
            if replica.is_leader {
                let key = (replica.id, replica.node, replica.leader_epoch);
                let before = self
                    .led
                    .insert(key, replica.high_watermark)
                    .unwrap_or(replica.high_watermark);
                if replica.high_watermark < before {
                    return Err(Violation::new("HW-2", format!("went back from {before}: {replica:?}")));
                }
            }
        }
        Ok(())
    }

    fn note_unseen(&mut self, views: &[NodeView], ailing: &BTreeSet<NodeId>) {
        let replicas = views.iter().flat_map(|view| view.replicas.values());
        let seen: BTreeSet<_> = replicas.map(|replica| (replica.id, replica.node)).collect();
        let is_deleted = |id| newest_image(views).is_some_and(|image| image.partition(id).is_none());
        let gone = self
            .seen
            .difference(&seen)
            .filter(|(id, node)| ailing.contains(node) || is_deleted(*id));
        self.unseen.extend(gone.copied());
        self.unseen.retain(|replica| !seen.contains(replica));
        self.seen = seen;
    }

    /// Whether the replica went offline after the last check, so that it may have acknowledged records unobserved.
    pub(super) fn is_unseen(&self, id: TopicIdPartition, node: NodeId) -> bool {
        self.unseen.contains(&(id, node))
    }

    /// Checks that enough replicas have the records below `end`, which have just become visible (rule HW-3).
    pub(super) fn check_copies(&self, id: TopicIdPartition, end: Offset) -> Result<(), Violation> {
        let mut ends: BTreeMap<NodeId, Offset> = BTreeMap::new();
        for ((_, node), at) in self
            .log_ends
            .iter()
            .chain(&self.before_cut)
            .filter(|((of, _), _)| *of == id)
        {
            let end = ends.entry(*node).or_insert(*at);
            *end = (*end).max(*at);
        }
        let copies = ends
            .iter()
            .filter(|(node, at)| **at >= end || self.is_unseen(id, **node));
        let copies = copies.count();
        if copies < MIN_ISR {
            return Err(Violation::new(
                "HW-3",
                format!("{id}: visible up to {end}, but the logs (node, end) are {ends:?}"),
            ));
        }
        Ok(())
    }

    /// Called when a host loses power, or its disk is wiped or restored. Moves its log end offsets to `before_cut`,
    /// because records may be lost.
    pub(super) fn on_power_cut(&mut self, node: NodeId) {
        let cut: Vec<_> = self
            .log_ends
            .iter()
            .filter(|((_, of), _)| *of == node)
            .map(|(key, at)| (*key, *at))
            .collect();
        for (key, at) in cut {
            self.log_ends.remove(&key);
            self.before_cut.insert(key, at);
        }
    }

    /// Called when a node that lost data has rejoined all its ISRs. Forgets its log end offsets from before the power
    /// cut.
    pub(super) fn on_cleaned(&mut self, node: NodeId) {
        self.before_cut.retain(|(_, of), _| *of != node);
    }
}
