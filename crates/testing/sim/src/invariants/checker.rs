//! Runs all invariant checks, and keeps their state from one simulation step to the next.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::metadata::levels::Level;
use ::metadata::{MetadataImage, PartitionRegistration};
use types::{BrokerId, LeaderEpoch, MetadataOffset, Offset, TopicIdPartition};

use super::{
    CommittedLog, answers, claims, committed_offsets, deletions, high_watermark, leader, levels, metadata, oracle,
    ownership,
};
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::history::{History, SequenceRefusal};
use crate::node::Node;
use crate::view::NodeView;

/// A violation of one of the cluster's guarantees.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The guarantee's id: ACK, COMPACT, VIS, HW-1 to HW-3, LEAD, META, IDEM, GRP-1, OWNER-1, MEMBER-1, REPLY-1, PID-7,
    /// CONN-2, LISTEN-1, UPGRADE, TXN-1 to TXN-6, KEEP, DEL-3, DEL-4, HEAL, VALID, REST, SHR-1 to SHR-6, STR-1 to STR-3,
    /// MIR-1 to MIR-11, TIER-1 to TIER-5, POINT-1, BAL-1 to BAL-5, SCH-1, SCH-2, UNDO-1 to UNDO-4, TRUE, LIVE, FAULT.
    pub id: &'static str,
    /// A description of what the check found.
    pub why: String,
}

impl Violation {
    pub(crate) fn new(id: &'static str, why: String) -> Self {
        Self { id, why }
    }
}

/// The state that the invariant checks keep between calls.
#[derive(Debug, Default)]
pub(crate) struct Invariants {
    committed: CommittedLog,
    deletions: deletions::Deletions,
    high_watermark: high_watermark::HighWatermarks,
    leader: leader::Leaders,
    metadata: metadata::Metadata,
    ownership: ownership::Owners,
}

impl Invariants {
    /// Checks all running nodes.
    pub(crate) fn check(
        &mut self,
        views: &[NodeView],
        running: &BTreeMap<NodeId, &Node>,
        history: &History,
        ailing: &BTreeSet<NodeId>,
    ) -> Result<(), Violation> {
        self.check_roles(views, running, history, ailing)?;
        committed_offsets::check(history)?;
        self.ownership.check(history)?;
        self.committed
            .check(views, running, &self.high_watermark, self.metadata.newest(), ailing)?;
        if self.committed.saw_everything() {
            claims::check(history, &self.committed, &self.high_watermark, self.metadata.newest())?;
        }
        self.check_refusals(views, history)
    }

    /// The checks that hold for any topics and clients. They read no log.
    pub(crate) fn check_roles(
        &mut self,
        views: &[NodeView],
        running: &BTreeMap<NodeId, &Node>,
        history: &History,
        ailing: &BTreeSet<NodeId>,
    ) -> Result<(), Violation> {
        if let Some((promise, oddity)) = history.oddity() {
            return Err(Violation::new(promise, oddity));
        }
        answers::check(running)?;
        self.leader.check(views)?;
        self.metadata.check(views)?;
        levels::check(running, self.metadata.newest())?;
        self.deletions.check(views, history, self.metadata.newest())?;
        self.high_watermark.check(views, ailing)
    }

    /// The newest metadata that any controller has applied, even if all controllers are down now.
    pub(crate) fn newest(&self) -> Option<&Arc<MetadataImage>> {
        self.metadata.newest()
    }

    /// The metadata after each batch that ends above `offset`.
    pub(crate) fn images_after(&self, offset: MetadataOffset) -> impl Iterator<Item = &Arc<MetadataImage>> {
        self.metadata.images_after(offset)
    }

    /// IDEM: no broker refuses a producer's next sequence number. Until the operator raises the level to 6, there is no
    /// read barrier, so a deposed leader may.
    fn check_refusals(&self, views: &[NodeView], history: &History) -> Result<(), Violation> {
        for SequenceRefusal { node, partition, why } in history.take_refusals() {
            let Some(image) = self.metadata.newest() else { continue };
            if image.level() >= Level::ELECTIONS {
                return Err(Violation::new("IDEM", format!("{why}, by node {node}")));
            }
            for replica in views
                .iter()
                .filter(|view| view.node == node)
                .flat_map(|view| view.replicas.values())
            {
                let is_it = image.topic(TOPIC).is_some_and(|topic| topic.id == replica.id.topic_id)
                    && replica.id.partition.0 == partition;
                let leads = |registration: &Arc<PartitionRegistration>| {
                    registration.leader == Some(BrokerId(node)) && registration.leader_epoch == replica.leader_epoch
                };
                if is_it && replica.is_leader && image.partition(replica.id).is_some_and(leads) {
                    return Err(Violation::new("IDEM", format!("{why}, by the leader: {replica:?}")));
                }
            }
        }
        Ok(())
    }

    /// Makes the next check compare the compacted logs from their start.
    pub(crate) fn compare_whole_logs(&mut self) {
        self.committed.compare_whole_logs();
    }

    /// Lets the replicas of a partition lack the records below an offset.
    pub(crate) fn allow_deletion(&mut self, id: TopicIdPartition, below: Offset) {
        self.committed.allow_deletion(id, below);
    }

    /// The highest offset of a confirmed DeleteRecords.
    pub(crate) fn deleted_below(&self, id: TopicIdPartition) -> Offset {
        self.deletions.below(id)
    }

    /// Lets a mirrored log skip the records below its source's log start offset.
    pub(crate) fn allow_restart(&mut self, id: TopicIdPartition, source_start: Offset) {
        self.committed.allow_restart(id, source_start);
    }

    /// Lets a partition replace its records from `offset` on with those of `epoch` or a later one.
    pub(crate) fn allow_truncation(&mut self, id: TopicIdPartition, offset: Offset, epoch: LeaderEpoch) {
        self.committed.allow_truncation(id, offset, epoch);
        self.deletions.on_truncation(id, offset);
    }

    /// Lets compaction remove a partition's tombstones.
    pub(crate) fn allow_tombstone_removal(&mut self, id: TopicIdPartition) {
        self.committed.allow_tombstone_removal(id);
    }

    /// Called when all disks are lost. The next cluster has other metadata, but must have the same records.
    pub(crate) fn on_lost_cluster(&mut self) {
        *self = Self {
            committed: std::mem::take(&mut self.committed),
            ..Self::default()
        };
    }

    /// Called when a host loses power, or its disk is wiped or restored. Its logs may have lost records.
    pub(crate) fn on_power_cut(&mut self, node: NodeId) {
        self.high_watermark.on_power_cut(node);
    }

    /// Called when a node that lost data has rejoined all its ISRs.
    pub(crate) fn on_cleaned(&mut self, node: NodeId) {
        self.high_watermark.on_cleaned(node);
    }

    /// Compares the clients' history with the logs, at the end of the run.
    pub(crate) fn check_history(&self, history: &History) -> Result<(), Violation> {
        oracle::check(history, &self.committed, self.metadata.newest())
    }

    pub(crate) fn committed(&self) -> &CommittedLog {
        &self.committed
    }
}
