//! Keeps one good copy of each acknowledged record, and of the metadata.
//!
//! A replica counts as *harmed* from a fault that may have cost it records until an audit finds it whole and in sync. A
//! *keeper* is an unharmed member of the ISR or ELR that no reassignment removes. A fault may harm a replica only if
//! another replica is a keeper. The one exception damages different batches on all replicas, which then have no keeper.

use std::collections::BTreeMap;

use types::{BrokerId, TopicId, TopicIdPartition};

use super::ledger::all_partitions;
use super::lost_metadata::has_origin;
use super::proofs::IN_FLIGHT_MS;
use super::stored_log::Snapshot;
use crate::fabric::NodeId;
use crate::view::{NodeView, voters};
use crate::world::World;

/// The state of the rule.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// The harmed replicas, each with the time before which no audit counts.
    harmed: BTreeMap<(NodeId, TopicIdPartition), u64>,
    /// The targets of the reassignments that were requested, with the time of the request.
    targets: Vec<(TopicIdPartition, Vec<NodeId>, u64)>,
    /// The nodes whose metadata files are damaged, each with the last process that may not have noticed.
    pub(super) doubtful_voters: BTreeMap<NodeId, u64>,
}

impl Copies {
    /// The nodes with a harmed replica of this topic.
    pub(super) fn harmed_in(&self, topic: TopicId) -> impl Iterator<Item = NodeId> {
        self.harmed
            .keys()
            .filter(move |it| it.1.topic_id == topic)
            .map(|it| it.0)
    }
}

impl World {
    pub(super) fn is_harmed(&self, node: NodeId, id: TopicIdPartition) -> bool {
        self.keeping.copies.harmed.contains_key(&(node, id)) || self.hosts.get(&node).is_some_and(|host| host.dirty)
    }

    /// Notes a harmed replica. The harm may go on for `lasting_ms`.
    pub(super) fn note_harm(&mut self, node: NodeId, id: TopicIdPartition, lasting_ms: u64) {
        let until = self.keeping.copies.harmed.entry((node, id)).or_default();
        *until = (*until).max(self.now_ms + lasting_ms);
    }

    /// The replicas that have every acknowledged record, and keep it.
    pub(super) fn keepers(&self, id: TopicIdPartition) -> Vec<NodeId> {
        let Some(partition) = self.invariants.newest().and_then(|image| image.partition(id)) else {
            return Vec::new();
        };
        let stays = |node: &NodeId| {
            let mut targets = self.keeping.copies.targets.iter();
            targets.all(|(of, target, sent)| {
                *of != id || target.contains(node) || sent + IN_FLIGHT_MS.unsigned_abs() < self.now_ms
            })
        };
        let complete = partition.isr.iter().chain(&partition.elr);
        let settled = complete.filter(|id| !partition.adding.contains(id) && !partition.removing.contains(id));
        let nodes = settled.map(|broker| broker.0);
        nodes.filter(|node| stays(node) && !self.is_harmed(*node, id)).collect()
    }

    pub(super) fn may_harm(&self, node: NodeId, id: TopicIdPartition) -> bool {
        self.keepers(id).iter().any(|keeper| *keeper != node)
    }

    /// Whether all replicas of this node may lose records.
    pub(crate) fn may_harm_all(&self, node: NodeId) -> bool {
        let image = self.invariants.newest();
        let has_other_copy = |id| self.may_harm(node, id) || self.has_other_inspected_log(node, id);
        image.is_some_and(|image| image.partitions_of(BrokerId(node)).all(has_other_copy))
    }

    /// An undeleted partition has no keeper before its first election. The logs that its plan has found stand in.
    fn has_other_inspected_log(&self, node: NodeId, id: TopicIdPartition) -> bool {
        let partition = self.invariants.newest().and_then(|image| image.partition(id));
        partition.filter(|it| it.is_returning()).is_some_and(|partition| {
            let mut others = partition.replicas.iter().filter(|other| other.0 != node);
            others.any(|other| partition.relies_on(*other) && !self.is_harmed(other.0, id))
        })
    }

    /// Whether a voter may lose its metadata. All nodes must vote, and have undamaged metadata.
    pub(crate) fn may_harm_a_voter(&self) -> bool {
        self.has_sound_voters() && voters(&self.views()).len() == self.hosts.len()
    }

    /// Whether no voter is recovering from a loss of its metadata.
    pub(crate) fn has_sound_voters(&self) -> bool {
        self.keeping.copies.doubtful_voters.is_empty() && self.hosts.values().all(|host| !host.wiped)
    }

    /// Notes that a node gets an old copy of its disk, with any damage that the copy has.
    pub(crate) fn on_restore(&mut self, node: NodeId) {
        let all = self.invariants.newest().map(|image| all_partitions(image));
        for id in all.unwrap_or_default() {
            self.note_harm(node, id, 0);
        }
        if !self.keeping.damaged_hosts.insert(node) {
            let kept = self
                .invariants
                .newest()
                .into_iter()
                .flat_map(|image| image.kept_topics());
            self.keeping
                .ledger
                .lock()
                .undo
                .harmed
                .extend(kept.map(|it| (node, it.id())));
        }
        let is_recognised = self.hosts[&node].copy.iter().any(has_origin);
        self.keeping.may_lose_metadata |= !is_recognised;
    }

    /// Notes a reassignment, if it leaves a good copy.
    pub(super) fn allow_reassignment(&mut self, id: TopicIdPartition, target: &[NodeId]) -> bool {
        let is_safe = self.hosts.keys().all(|node| !self.is_harmed(*node, id))
            || self.keepers(id).iter().any(|keeper| target.contains(keeper));
        if is_safe {
            self.keeping.copies.targets.push((id, target.to_vec(), self.now_ms));
        }
        is_safe
    }

    /// Forgets the harm of the replicas and voters that are whole again.
    pub(super) fn note_repairs(&mut self) {
        let views = self.views();
        let harmed = self.keeping.copies.harmed.iter();
        let whole = harmed.filter(|((node, id), until)| **until <= self.now_ms && self.is_whole(&views, *node, *id));
        for replica in whole.map(|(replica, _)| *replica).collect::<Vec<_>>() {
            self.keeping.copies.harmed.remove(&replica);
        }
        let voting = voters(&views);
        self.keeping.copies.doubtful_voters.retain(|node, life| {
            let has_restarted = |view: &NodeView| view.node == *node && view.life > *life && view.image.is_some();
            !(voting.contains(node) && views.iter().any(has_restarted))
        });
    }

    fn is_whole(&self, views: &[NodeView], node: NodeId, id: TopicIdPartition) -> bool {
        let Some(image) = self.invariants.newest() else {
            return false;
        };
        let partition = image.partition(id);
        let Some(partition) = partition.filter(|partition| partition.replicas.contains(&BrokerId(node))) else {
            // A removed replica may still have its files, and use them if it is assigned again.
            let name = self.keeping.ledger.lock().name(id);
            return partition.is_none() || Snapshot::of(&self.hosts[&node].disk).log(&name).is_none();
        };
        let ledger = self.keeping.ledger.lock();
        let audit = |node: NodeId| {
            let epoch = image.broker(BrokerId(node)).map(|broker| broker.epoch);
            let view = views.iter().find(|it| it.node == node && it.broker_epoch == epoch)?;
            let (disk, replica) = (Snapshot::of(&self.hosts[&node].disk), view.replicas.get(&id)?);
            let log = disk.log(&ledger.name(id))?;
            let is_unread = log
                .pieces_from(replica.high_watermark)
                .iter()
                .any(|it| it.batch.is_none());
            let is_sound = !is_unread && disk.topic_id(&log.directory) == Some(id.topic_id);
            ledger.audit(&disk, replica).ok().filter(|_| is_sound)
        };
        partition.isr.contains(&BrokerId(node))
            && audit(node).is_some_and(|own| {
                let others = partition.isr.iter().filter(|other| other.0 != node);
                let others: Vec<_> = others.filter_map(|other| audit(other.0)).collect();
                !others.is_empty() && others.iter().all(|other| ledger.compare(&own, other).is_ok())
            })
    }
}
