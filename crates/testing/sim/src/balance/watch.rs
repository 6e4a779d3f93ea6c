//! Checks BAL-1 to BAL-4 on the metadata before and after each committed batch.
//!
//! - BAL-1: no move takes a partition under its min ISR, and only an empty broker is unregistered.
//! - BAL-2: no optional move returns a replica within a day.
//! - BAL-3: at most four large replicas are copied to a broker at a time.
//! - BAL-4: moves respect the replication factor, cordons, racks and the policy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Arguments;
use std::sync::Arc;

use metadata::{MetadataImage, PartitionRegistration};
use types::{BrokerId, TopicIdPartition};

use super::ballast::BALLAST;
use super::shape::{Policy, Shape};
use crate::fabric::NodeId;
use crate::mirror::{Outcome, ensure};

const MIN_ISR: usize = 2;
const LARGE_MOVES_MAX: usize = 4;

/// The moves of a run so far.
#[derive(Debug)]
pub(super) struct Watch {
    shape: Shape,
    pub(super) image: Arc<MetadataImage>,
    /// Whether `klamm cluster balance` may be at work.
    pub(super) is_balance_requested: bool,
    /// The number of copies that the balancer has started.
    pub(super) moves: u64,
    /// The most large replicas that a broker has copied at a time.
    pub(super) most_large_moves: usize,
    /// Partitions that have had an optional move, or an operator's. The balancer may leave them alone.
    pub(super) moved: BTreeSet<TopicIdPartition>,
    /// Brokers that a move has given a replica, or whose filling was cancelled.
    pub(super) served: BTreeSet<BrokerId>,
    /// The targets that the operator has asked for.
    by_hand: BTreeSet<(TopicIdPartition, Vec<BrokerId>)>,
    /// The brokers that a partition has left or is leaving by the balancer's choice.
    left: BTreeMap<TopicIdPartition, Vec<BrokerId>>,
}

/// A partition before and after a batch.
#[derive(Debug)]
struct Change<'a> {
    id: TopicIdPartition,
    old: &'a PartitionRegistration,
    new: &'a PartitionRegistration,
}

impl Change<'_> {
    fn ensure(&self, holds: bool, promise: &'static str, what: &str) -> Outcome {
        ensure(holds, promise, || format!("{what}: {self:?}"))
    }
}

impl Watch {
    pub(super) fn new(shape: Shape) -> Self {
        Self {
            shape,
            image: Arc::new(MetadataImage::new()),
            is_balance_requested: false,
            moves: 0,
            most_large_moves: 0,
            moved: BTreeSet::new(),
            served: BTreeSet::new(),
            by_hand: BTreeSet::new(),
            left: BTreeMap::new(),
        }
    }

    pub(super) fn expect_operator(&mut self, id: TopicIdPartition, target: &[NodeId]) {
        self.moved.insert(id);
        self.by_hand
            .insert((id, target.iter().copied().map(BrokerId).collect()));
    }

    pub(super) fn is_by_hand(&self, id: TopicIdPartition, partition: &PartitionRegistration) -> bool {
        self.by_hand.contains(&(id, target(partition)))
    }

    pub(super) fn on_image(&mut self, image: &Arc<MetadataImage>, note: impl Fn(Arguments<'_>)) -> Outcome {
        let before = std::mem::replace(&mut self.image, Arc::clone(image));
        for (id, new) in partitions(image) {
            let Some(old) = before.partition(id) else { continue };
            if (&old.replicas, &old.removing) != (&new.replicas, &new.removing) {
                let [from, to, isr] = [&origin(new), &target(new), &new.isr].map(|ids| numbers(ids));
                note(format_args!("{id} is on {from:?}, with target {to:?} and ISR {isr:?}"));
                self.on_change(&before, &Change { id, old, new })?;
            }
        }
        before.brokers().try_for_each(|broker| self.check_broker(broker.id))
    }

    fn on_change(&mut self, before: &MetadataImage, change: &Change<'_>) -> Outcome {
        let Change { id, old, new } = *change;
        self.served.extend(&new.adding);
        let dropped = without(&old.replicas, &new.replicas);
        let was_needed = |it: &BrokerId| old.isr.contains(it) && self.image.is_active(*it);
        // One batch may complete a move, and then fence one of its brokers.
        let has_later_change = new.partition_epoch.0 > old.partition_epoch.0 + 1;
        let is_fenced_later = |it: &BrokerId| has_later_change && before.is_active(*it) && !self.image.is_active(*it);
        let in_sync = new
            .replicas
            .iter()
            .filter(|it| new.isr.contains(it) || is_fenced_later(it));
        let keeps_min_isr = in_sync.count() >= MIN_ISR || !dropped.iter().any(was_needed);
        change.ensure(keeps_min_isr, "BAL-1", "a move takes a partition under its min ISR")?;
        let keeps_factor = target(old).len() == target(new).len();
        change.ensure(keeps_factor, "BAL-4", "a move changes the replication factor")?;
        if self.is_by_hand(id, new) {
            self.left.remove(&id);
            return Ok(());
        }
        // A cancelled move or a drain may have given a broker its replica again.
        self.left
            .entry(id)
            .or_default()
            .retain(|it| !old.replicas.contains(it) || !target(new).contains(it));
        for added in without(&new.replicas, &old.replicas) {
            self.moves += 1;
            self.check_copy(before, change, added)?;
        }
        Ok(())
    }

    /// Checks a replica that the balancer adds. A batch has several decisions, so either image may justify it.
    fn check_copy(&mut self, before: &MetadataImage, change: &Change<'_>, added: BrokerId) -> Outcome {
        let images = [before, &*self.image];
        let is_open = images.iter().any(|image| is_open(image, added));
        change.ensure(is_open, "BAL-4", "a closed or dead broker gets a replica")?;
        let (from, to) = (&change.old.replicas, target(change.new));
        let is_forced = |it: &BrokerId| images.iter().any(|image| self.must_leave(image, *it));
        if without(from, &to).iter().any(is_forced) {
            return Ok(());
        }
        self.moved.insert(change.id);
        let returns = self.left.get(&change.id).is_some_and(|left| left.contains(&added));
        let gains_rack = self.shape.racks_of(&to) > self.shape.racks_of(&origin(change.new));
        change.ensure(!returns || gains_rack, "BAL-2", "a replica moves back")?;
        self.left.entry(change.id).or_default().extend(&change.new.removing);
        let keeps_racks = self.shape.racks_of(&to) >= self.shape.racks_of(&origin(change.new));
        change.ensure(keeps_racks, "BAL-4", "a move gives up a rack")?;
        let is_allowed = self.is_balance_requested
            || match self.shape.policy {
                Policy::Leaders => false,
                Policy::NewBrokers => added.0 > self.shape.founders,
                Policy::All => true,
            };
        change.ensure(is_allowed, "BAL-4", "klamm.balance doesn't allow this move")
    }

    fn check_broker(&mut self, broker: BrokerId) -> Outcome {
        let own = || partitions(&self.image).filter(|(_, it)| it.replicas.contains(&broker));
        let is_registered = self.image.broker(broker).is_some();
        ensure(is_registered || own().next().is_none(), "BAL-1", || {
            format!("broker {broker} is removed while it has replicas")
        })?;
        let ballast = self.image.topic(BALLAST).map(|topic| topic.id);
        let large = own().filter(|(id, _)| Some(id.topic_id) == ballast);
        let count = large
            .filter(|(_, it)| it.adding.contains(&broker) && !it.isr.contains(&broker))
            .count();
        self.most_large_moves = self.most_large_moves.max(count);
        ensure(count <= LARGE_MOVES_MAX, "BAL-3", || {
            format!("broker {broker} copies {count} large replicas")
        })
    }

    fn must_leave(&self, image: &MetadataImage, broker: BrokerId) -> bool {
        mode(image, broker) == "drain" || (self.shape.policy == Policy::All && !image.is_active(broker))
    }
}

fn mode(image: &MetadataImage, broker: BrokerId) -> &str {
    let mode = image.broker_config(Some(broker)).get("klamm.broker.mode");
    mode.map_or("normal", String::as_str)
}

fn is_open(image: &MetadataImage, broker: BrokerId) -> bool {
    let cordon = image.broker_config(Some(broker)).get("cordoned.log.dirs");
    image.is_active(broker) && mode(image, broker) == "normal" && cordon.is_none_or(String::is_empty)
}

pub(super) fn partitions(
    image: &MetadataImage,
) -> impl Iterator<Item = (TopicIdPartition, &Arc<PartitionRegistration>)> {
    image.topics().flat_map(|topic| topic.partitions_with_ids())
}

/// The replicas before the running move.
pub(super) fn origin(partition: &PartitionRegistration) -> Vec<BrokerId> {
    without(&partition.replicas, &partition.adding)
}

/// The replicas after the running move.
fn target(partition: &PartitionRegistration) -> Vec<BrokerId> {
    without(&partition.replicas, &partition.removing)
}

pub(super) fn without(all: &[BrokerId], some: &[BrokerId]) -> Vec<BrokerId> {
    all.iter().copied().filter(|it| !some.contains(it)).collect()
}

fn numbers(ids: &[BrokerId]) -> Vec<NodeId> {
    ids.iter().map(|id| id.0).collect()
}
