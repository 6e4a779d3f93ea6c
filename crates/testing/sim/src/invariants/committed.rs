//! ACK and VIS: a record below a high watermark stays on every replica, byte for byte.
//!
//! The first replica whose high watermark passes an offset provides the reference copy of the record at that offset.
//! Every other replica is compared with this copy when its own high watermark passes the offset, and again after each
//! restart. The current leader's log must contain the record. Replicas of a compacted log may differ in which records
//! compaction has removed ([`CompactedLog`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::metadata::MetadataImage;
use bytes::Bytes;
use records::{Batch, BatchHeader, Tail, batches};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::Violation;
use super::compacted::CompactedLog;
use super::high_watermark::HighWatermarks;
use super::last_stable_offset::StableOffsets;
use crate::combined::PEOPLE;
use crate::fabric::NodeId;
use crate::node::Node;
use crate::view::{NodeView, ReplicaView, committed_after, has_older_epoch_at};

#[derive(Debug, Default, Clone)]
struct Fixed {
    /// Batches by base offset, as they were first seen. Of a compacted batch, the copy with the most records.
    batches: BTreeMap<Offset, Bytes>,
    end: Offset,
    is_compacted: bool,
    compacted: CompactedLog,
    stable: StableOffsets,
    /// A mirrored log may restart at this offset or below.
    source_start: Offset,
    /// The offset from which the records of epochs below this one are given up.
    cut: Option<(Offset, LeaderEpoch)>,
    /// Batches of earlier epochs were written under a former topic id. The other copies of them may still be set aside.
    undelete_epoch: LeaderEpoch,
}

/// A compacted log is compared again from its start once in this many checks, because compaction may have removed
/// records since they were compared.
const LOOKS_PER_WHOLE_LOG: u64 = 256;

/// The committed part of each log.
#[derive(Debug, Default)]
pub(crate) struct CommittedLog {
    fixed: BTreeMap<TopicIdPartition, Fixed>,
    /// Whether the latest check couldn't read a replica because of a failing disk. A later check compares that replica.
    blind: bool,
    /// The offset up to which each replica has been compared with the committed records. The key includes the node's
    /// process, so the comparison starts over after a restart.
    compared: BTreeMap<(TopicIdPartition, NodeId, u64), Offset>,
    looks: u64,
    /// The offset below which a client or a coordinator may have deleted each partition's records.
    deletable: BTreeMap<TopicIdPartition, Offset>,
}

impl CommittedLog {
    pub(super) fn check(
        &mut self,
        views: &[NodeView],
        running: &BTreeMap<NodeId, &Node>,
        copies: &HighWatermarks,
        image: Option<&Arc<MetadataImage>>,
        ailing: &BTreeSet<NodeId>,
    ) -> Result<(), Violation> {
        self.blind = false;
        self.looks += 1;
        if let Some(image) = image {
            self.follow_successors(image);
        }
        for view in views {
            let Some(node) = running.get(&view.node) else { continue };
            // `combined/erase` judges the records of this topic.
            let erased = view.image.as_ref().and_then(|image| Some(image.topic(PEOPLE)?.id));
            for replica in view.replicas.values().filter(|it| Some(it.id.topic_id) != erased) {
                // A replica is compared again when it has dropped the records that were given up.
                let cut = self.fixed.get(&replica.id).and_then(|fixed| fixed.cut);
                if cut.is_some_and(|(offset, epoch)| {
                    node.scope
                        .inside(|| has_older_epoch_at(node, replica.id, offset, epoch))
                }) {
                    continue;
                }
                if replica.is_compacted {
                    self.compare_compacted(node, replica, copies, ailing.contains(&view.node))?;
                } else {
                    self.compare(node, replica, copies, ailing.contains(&view.node))?;
                }
            }
        }
        self.check_leaders(views, image)
    }

    /// UNDO-2: an undeleted or rescued topic must have all that its predecessor has committed.
    fn follow_successors(&mut self, image: &MetadataImage) {
        for topic in image.topics() {
            let Some(&topic_id) = image.predecessors(topic.id).first() else {
                continue;
            };
            for (id, partition) in topic.partitions_with_ids() {
                let former = TopicIdPartition { topic_id, ..id };
                if let (None, Some(fixed)) = (self.fixed.get(&id), self.fixed.get(&former)) {
                    let undelete_epoch = partition.undelete_epoch;
                    self.fixed.insert(
                        id,
                        Fixed {
                            undelete_epoch,
                            ..fixed.clone()
                        },
                    );
                    self.deletable.insert(id, self.deletable(former));
                }
            }
        }
    }

    pub(crate) fn is_compacted(&self, id: TopicIdPartition) -> bool {
        self.fixed.get(&id).is_some_and(|fixed| fixed.is_compacted)
    }

    /// Whether `delete.retention.ms` is short enough for a tombstone to expire during the run.
    pub(crate) fn may_remove_tombstones(&self, id: TopicIdPartition) -> bool {
        self.fixed.get(&id).is_some_and(|it| it.compacted.tombstones_expire)
    }

    /// The number of records that compaction has removed from a partition.
    pub(crate) fn removed_from(&self, id: TopicIdPartition) -> usize {
        self.fixed.get(&id).map_or(0, |fixed| fixed.compacted.removed())
    }

    pub(super) fn compare_whole_logs(&mut self) {
        self.looks = LOOKS_PER_WHOLE_LOG - 1;
    }

    pub(super) fn allow_deletion(&mut self, id: TopicIdPartition, below: Offset) {
        self.deletable.insert(id, below);
    }

    pub(super) fn allow_tombstone_removal(&mut self, id: TopicIdPartition) {
        self.fixed.entry(id).or_default().compacted.tombstones_expire = true;
    }

    pub(super) fn allow_restart(&mut self, id: TopicIdPartition, source_start: Offset) {
        self.fixed.entry(id).or_default().source_start = source_start;
    }

    pub(super) fn allow_truncation(&mut self, id: TopicIdPartition, offset: Offset, epoch: LeaderEpoch) {
        let fixed = self.fixed.entry(id).or_default();
        fixed.batches.split_off(&offset);
        (fixed.end, fixed.cut) = (fixed.end.min(offset), Some((offset, epoch)));
        fixed.compacted.truncate(offset);
        fixed.stable = StableOffsets::default();
        for batch in fixed.batches.values().flat_map(Batch::parse) {
            fixed.stable.on_batch(&batch.header);
        }
        self.compared.retain(|(of, ..), _| *of != id);
    }

    /// The committed batches of a partition, from the last one that begins at or below `offset`.
    pub(crate) fn bytes_around(&self, id: TopicIdPartition, offset: Offset) -> impl Iterator<Item = &Bytes> {
        let last = self
            .fixed
            .get(&id)
            .and_then(|fixed| fixed.batches.range(..=offset).next_back());
        self.bytes_from(id, last.map_or(offset, |(base, _)| *base))
    }

    /// The committed batches of a partition that begin at `from` or later.
    pub(crate) fn bytes_from(&self, id: TopicIdPartition, from: Offset) -> impl Iterator<Item = &Bytes> {
        let fixed = self.fixed.get(&id).into_iter();
        fixed.flat_map(move |fixed| fixed.batches.range(from..).map(|(_, bytes)| bytes))
    }

    /// All committed batches of a partition.
    pub(crate) fn bytes(&self, id: TopicIdPartition) -> impl Iterator<Item = &Bytes> {
        self.bytes_from(id, Offset::ZERO)
    }

    /// The first offset that isn't committed.
    pub(crate) fn end(&self, id: TopicIdPartition) -> Offset {
        self.fixed.get(&id).map_or(Offset::ZERO, |fixed| fixed.end)
    }

    /// The offset below which records may have been deleted.
    pub(crate) fn deletable(&self, id: TopicIdPartition) -> Offset {
        self.deletable.get(&id).copied().unwrap_or_default()
    }

    /// The number of records that compaction has removed.
    pub(crate) fn removed(&self) -> usize {
        self.fixed.values().map(|fixed| fixed.compacted.removed()).sum()
    }

    /// Whether the last check could read every replica.
    pub(crate) fn saw_everything(&self) -> bool {
        !self.blind
    }

    fn compare(
        &mut self,
        node: &Node,
        replica: &ReplicaView,
        copies: &HighWatermarks,
        is_ailing: bool,
    ) -> Result<(), Violation> {
        let compared = self
            .compared
            .entry((replica.id, replica.node, replica.life))
            .or_default();
        let deletable = self.deletable.get(&replica.id).copied().unwrap_or_default();
        *compared = (*compared).min(replica.log_end).max(deletable.min(replica.log_start));
        let fixed = self.fixed.entry(replica.id).or_default();
        while *compared < replica.high_watermark {
            // A kill between a deletion and its checkpoint leaves a log whose first records seem lost, until the repair.
            let is_deleted = *compared <= replica.log_start && replica.log_start < deletable.max(replica.tiered_end);
            let (bytes, next) = match node.scope.inside(|| committed_after(node, replica.id, *compared)) {
                Ok(read) => read,
                Err(_) if is_ailing || is_deleted => {
                    self.blind = true;
                    return Ok(());
                }
                Err(error) => {
                    let why = format!("committed batches from {compared} can't be read: {error}: {replica:?}");
                    return Err(Violation::new("VIS", why));
                }
            };
            if bytes.is_empty() {
                break;
            }
            for batch in batches(&bytes, Tail::Whole) {
                let batch =
                    batch.map_err(|error| Violation::new("VIS", format!("a bad batch: {error}: {replica:?}")))?;
                let at = batch.header.base_offset;
                // Records may be committed and deleted between two checks.
                let may_be_unseen = at < deletable;
                if at >= fixed.end {
                    if at != fixed.end && at > deletable.max(fixed.source_start).min(replica.log_start) {
                        return Err(Violation::new(
                            "ACK",
                            format!("a gap: {} is followed by {at}: {replica:?}", fixed.end),
                        ));
                    }
                    fixed.end = batch.header.next_offset();
                    fixed.stable.on_batch(&batch.header);
                    fixed.batches.insert(at, Bytes::copy_from_slice(&batch.bytes));
                    if batch.header.leader_epoch >= fixed.undelete_epoch {
                        copies.check_copies(replica.id, fixed.end)?;
                    }
                } else if fixed
                    .batches
                    .get(&at)
                    .map_or(!may_be_unseen, |known| known != &batch.bytes)
                {
                    let known = fixed.batches.get(&at).map(crate::clients::values_of);
                    let found = crate::clients::values_of(&batch.bytes);
                    return Err(Violation::new(
                        "VIS",
                        format!(
                            "{}: at {at} node {} has {found:?} (epoch {}), others had {known:?} below a high \
                             watermark: {replica:?}",
                            replica.id, replica.node, batch.header.leader_epoch
                        ),
                    ));
                }
            }
            *compared = next;
        }
        fixed.stable.check(replica)
    }

    fn compare_compacted(
        &mut self,
        node: &Node,
        replica: &ReplicaView,
        copies: &HighWatermarks,
        is_ailing: bool,
    ) -> Result<(), Violation> {
        let compared = self
            .compared
            .entry((replica.id, replica.node, replica.life))
            .or_default();
        if self.looks.is_multiple_of(LOOKS_PER_WHOLE_LOG) {
            *compared = Offset::ZERO;
        }
        *compared = (*compared).min(replica.log_end);
        let fixed = self.fixed.entry(replica.id).or_default();
        let deletable = self.deletable.get(&replica.id).copied().unwrap_or_default();
        fixed.is_compacted = true;
        let broken = |why: String| Violation::new("COMPACT", format!("{why}: {replica:?}"));
        let (from, mut offsets) = (*compared, BTreeSet::new());
        while *compared < replica.high_watermark {
            let (bytes, next) = match node.scope.inside(|| committed_after(node, replica.id, *compared)) {
                Ok(read) => read,
                Err(_) if is_ailing || (*compared <= replica.log_start && replica.log_start < deletable) => {
                    self.blind = true;
                    return Ok(());
                }
                Err(error) => {
                    return Err(broken(format!(
                        "committed batches from {compared} can't be read: {error}"
                    )));
                }
            };
            if bytes.is_empty() {
                break;
            }
            for batch in batches(&bytes, Tail::Whole) {
                let batch = batch.map_err(|error| broken(format!("a bad batch: {error}")))?;
                offsets.extend(fixed.compacted.compare(&batch).map_err(broken)?);
                // The first copy that was seen may have been compacted further than this one.
                let known = fixed.batches.entry(batch.header.base_offset).or_default();
                if !BatchHeader::parse(known).is_ok_and(|known| known.record_count >= batch.header.record_count) {
                    *known = Bytes::copy_from_slice(&batch.bytes);
                }
                if batch.header.next_offset() > fixed.end {
                    fixed.end = batch.header.next_offset();
                    if batch.header.leader_epoch >= fixed.undelete_epoch {
                        copies.check_copies(replica.id, fixed.end)?;
                    }
                }
            }
            *compared = next;
        }
        fixed.compacted.check_removed(from, *compared, &offsets).map_err(broken)
    }

    /// Checks that the leader of the newest leader epoch has every record that was ever below a high watermark.
    fn check_leaders(&self, views: &[NodeView], image: Option<&Arc<MetadataImage>>) -> Result<(), Violation> {
        let Some(image) = image else {
            return Ok(());
        };
        for (id, fixed) in &self.fixed {
            let Some(registration) = image.partition(*id) else {
                continue;
            };
            let replicas = views.iter().filter_map(|view| view.replicas.get(id));
            for replica in replicas {
                let leads = replica.is_leader
                    && registration.leader.map(|leader| leader.0) == Some(replica.node)
                    && registration.leader_epoch == replica.leader_epoch;
                if leads && replica.log_end < fixed.end {
                    return Err(Violation::new(
                        "ACK",
                        format!(
                            "the leader's log ends before {}, up to which records were visible: {replica:?} {registration:?}",
                            fixed.end
                        ),
                    ));
                }
            }
        }
        Ok(())
    }
}
