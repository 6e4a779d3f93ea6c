//! Checks UNDO-1 to UNDO-3. After an undelete the ledger's records belong to the successor, so all other checks require
//! them there, at their offsets. A new topic of the same name must have none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use metadata::{ConfigMap, MetadataImage};
use types::{Offset, PartitionIndex, TopicId, TopicIdPartition};

use super::ledger::{Ledger, Stage};
use super::schedule::CHANGES;
use super::stored_log::{LOG_DIRS, Snapshot, has_suffix};
use super::undoer::{KINDS, SCRATCH};
use crate::fabric::NodeId;
use crate::invariants::Violation;
use crate::run::SETTLE_MS;
use crate::world::World;

/// The name of a finished undelete in the run's statistics.
pub(super) const UNDELETED: &str = "undeleted topic";
/// The same for each acknowledged record that it must bring back.
pub(super) const RETURNED: &str = "undeleted record";

/// What is known about the deleted topics.
#[derive(Debug, Default)]
pub(super) struct Undo {
    successors: BTreeMap<TopicId, TopicId>,
    /// The last configs of each topic.
    configs: BTreeMap<TopicId, ConfigMap>,
    /// The kept logs whose files were harmed.
    pub(super) harmed: BTreeSet<(NodeId, TopicId)>,
    /// The topics whose logs may be left to the operator: replaced ones, and those that an undelete has claimed.
    pub(super) may_stay: BTreeSet<TopicId>,
    /// The good logs of the topics that must return.
    needed: BTreeMap<TopicId, NeededLogs>,
    /// The offset that the group has committed for each topic.
    pub(super) bookmarks: BTreeMap<TopicId, i64>,
    /// The end offset that each accepted plan has shown for a deleted topic.
    pub(super) planned_ends: BTreeSet<(TopicId, i64)>,
    pub(super) counts: BTreeMap<&'static str, u64>,
}

/// The kept logs that have all acknowledged records of a topic.
#[derive(Debug)]
struct NeededLogs {
    /// The nodes of each partition.
    nodes: Vec<Vec<NodeId>>,
    /// Whether a plan has found them. They are synced then, and the undelete fails if a full disk erases one.
    are_inspected: bool,
}

/// How a fault can destroy a kept log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Danger {
    /// The node gets an empty or an old disk.
    OtherDisk,
    /// A full disk erases the log (UNDO-3), or a fault loses its unsynced records.
    UntilInspected,
}

impl Undo {
    pub(super) fn rely_on(&mut self, id: TopicId, nodes: Vec<Vec<NodeId>>, are_inspected: bool) {
        if !nodes.is_empty() {
            self.needed.insert(id, NeededLogs { nodes, are_inspected });
        }
    }

    pub(super) fn count(&mut self, kind: &'static str) {
        *self.counts.entry(kind).or_default() += 1;
    }

    pub(super) fn is_successor(&self, id: TopicId) -> bool {
        self.successors.values().any(|it| *it == id)
    }

    /// The id that a topic has after all its undeletes.
    pub(super) fn latest(&self, id: TopicId) -> TopicId {
        self.successors.get(&id).map_or(id, |next| self.latest(*next))
    }
}

impl Ledger {
    /// Notes the operator's word that the transactions from `first` on may end either way.
    pub(super) fn give_up_outcomes(&mut self, id: TopicIdPartition, first: Offset) {
        for sent in self.sent.iter_mut().filter(|it| it.partition == id) {
            if sent.transaction.is_some() && sent.offset.is_none_or(|at| at >= first) {
                sent.transaction = Some(self.transactions.len());
                self.transactions.push(Stage::Committing);
            }
        }
    }

    fn hand_over(&mut self, old: TopicId, topic_id: TopicId) {
        self.undo.successors.insert(old, topic_id);
        self.undo.count(UNDELETED);
        self.proofs.on_undelete(old, topic_id);
        if let Some(configs) = self.undo.configs.remove(&old) {
            self.undo.configs.insert(topic_id, configs);
        }
        for sent in self.sent.iter_mut().filter(|it| it.partition.topic_id == old) {
            sent.partition.topic_id = topic_id;
        }
        for (mut id, log) in std::mem::take(&mut self.logs) {
            if id.topic_id == old {
                id.topic_id = topic_id;
                *self.undo.counts.entry(RETURNED).or_default() += log.at.range(log.start..).count() as u64;
            }
            self.logs.insert(id, log);
        }
    }

    /// An undeleted topic has its old configs, and a new one only its own.
    fn check_configs(&mut self, image: &MetadataImage) -> Result<(), Violation> {
        let Some(topic) = image.topic(SCRATCH) else {
            return Ok(());
        };
        let found = image.topic_config(&topic.name);
        let owned = |&(key, value): &(&str, &str)| (key.to_owned(), value.to_owned());
        let (promise, expected) = match self.undo.configs.insert(topic.id, ConfigMap::clone(found)) {
            Some(before) => ("UNDO-2", vec![before]),
            None => (
                "UNDO-1",
                KINDS.map(|it| it.iter().map(owned).collect::<ConfigMap>()).to_vec(),
            ),
        };
        // The administrator's changes name their topic, so they may arrive at any time.
        let changes: Vec<_> = CHANGES.iter().copied().flatten().map(owned).collect();
        let is_changed = |key: &String| changes.iter().any(|it| it.0 == *key && found.get(key) == Some(&it.1));
        let fits = |expected: &ConfigMap| {
            let mut keys = expected.keys().chain(found.keys());
            keys.all(|key| expected.get(key) == found.get(key) || is_changed(key))
        };
        if expected.iter().any(fits) {
            return Ok(());
        }
        Err(Violation::new(
            promise,
            format!("{SCRATCH} has {found:?} instead of one of {expected:?}"),
        ))
    }
}

impl World {
    /// Keeps one good log of each partition until the deleted topic has returned.
    pub(crate) fn rely_on_kept_logs(&self, id: TopicId) {
        let kept = self.invariants.newest().and_then(|image| image.kept_topic(id));
        let nodes = kept.iter().flat_map(|it| &it.partitions).map(|it| it.isr.clone());
        self.keeping.ledger.lock().undo.rely_on(id, nodes.collect(), false);
    }

    /// Notes that the node may lose its kept logs. Returns false, and notes nothing, if that would be the loss of all copies.
    pub(crate) fn try_give_up_kept_logs(&self, node: NodeId, danger: Danger) -> bool {
        let mut ledger = self.keeping.ledger.lock();
        let Undo { needed, harmed, .. } = &mut ledger.undo;
        let image = self.invariants.newest();
        needed.retain(|id, _| {
            image
                .and_then(|it| it.kept_topic(*id))
                .is_some_and(|it| !it.is_undeleted)
        });
        let is_exposed = |logs: &NeededLogs| danger == Danger::OtherDisk || !logs.are_inspected;
        let has_other = |(id, logs): (&TopicId, &NeededLogs)| {
            let is_other = |it: &NodeId| *it != node && !harmed.contains(&(*it, *id));
            let mut hit = logs.nodes.iter().filter(|it| is_exposed(logs) && it.contains(&node));
            hit.all(|nodes| nodes.iter().any(is_other))
        };
        if !needed.iter().all(has_other) {
            return false;
        }
        let exposed = needed.values_mut().filter(|logs| is_exposed(logs));
        for nodes in exposed.flat_map(|logs| &mut logs.nodes) {
            nodes.retain(|it| *it != node);
        }
        true
    }

    /// Follows the deletions and undeletes of new metadata, before the ledger gets it.
    pub(super) fn watch_undo(&mut self, ledger: &mut Ledger, image: &MetadataImage) -> Result<(), Violation> {
        for kept in image.kept_topics() {
            let old = kept.id();
            ledger
                .undo
                .harmed
                .extend(self.keeping.copies.harmed_in(old).map(|node| (node, old)));
            if !kept.is_undeleted || ledger.undo.successors.contains_key(&old) {
                continue;
            }
            self.note(format_args!("{old} is undeleted as {}", kept.successor()));
            ledger.hand_over(old, kept.successor());
            let harmed: Vec<_> = ledger
                .undo
                .harmed
                .iter()
                .filter(|it| it.1 == old)
                .map(|it| it.0)
                .collect();
            for node in harmed {
                for partition in &kept.partitions {
                    let id = TopicIdPartition {
                        topic_id: kept.successor(),
                        partition: PartitionIndex(partition.index),
                    };
                    self.note_harm(node, id, 0);
                }
            }
        }
        ledger.check_configs(image)
    }

    /// Undeletes a topic whose logs have been through the faults, checks the saved offsets, and purges the other topics.
    pub(super) fn finish_undo(&mut self) -> Result<(), Violation> {
        let mut undoer = self.undoer();
        self.perform("the last undelete", async move {
            for id in undoer.kept() {
                if undoer.undelete(id).await {
                    break;
                }
            }
            undoer.check_bookmarks().await;
            while let Some(id) = undoer.kept().pop() {
                undoer.purge(id).await;
            }
        })?;
        self.wait_for_rest(SETTLE_MS)
    }

    /// UNDO-3: after the deadline or a purge a log is gone, unless its broker reports it to the operator.
    pub(super) fn check_kept_logs(&self, ledger: &Ledger, node: NodeId, disk: &Snapshot) -> Result<(), Violation> {
        let entries = ledger.image.iter().flat_map(|image| image.kept_topics());
        let open = entries.filter(|kept| !kept.is_undeleted && kept.deadline_ms > ledger.proofs.now.0);
        let names: Vec<_> = open
            .map(|kept| format!("{}-kept-stray", kept.id().0.simple()))
            .collect();
        let findings = self.findings(node);
        let mut logs = LOG_DIRS.iter().flat_map(|root| disk.list(Path::new(root)));
        let left = logs.find(|log| {
            has_suffix(log, "-kept-stray")
                && !names.iter().any(|name| has_suffix(log, name))
                && !findings.iter().any(|it| has_suffix(log, &it.path))
        });
        left.map_or(Ok(()), |log| {
            Err(Violation::new("UNDO-3", format!("node {node} still keeps {log:?}")))
        })
    }
}
