//! What the next active controller needs to continue the balancer's work.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use types::{BrokerId, PartitionIndex, TimestampMs, TopicId, TopicIdPartition};

use super::{MetadataImage, broker_ids, numbers};
use crate::proto::{BalancerState, MetadataRecord, MoveNote, MoveReason, PartitionChange, PinPartition};
use crate::record::{ReplayError, partition_from, uuid_bytes};

/// The last reassignment that the balancer has started for a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerMove {
    /// The most urgent goal that it serves.
    pub reason: MoveReason,
    /// Its start, by the controller's clock.
    pub started: TimestampMs,
    /// The replicas before it.
    pub from: Vec<BrokerId>,
    /// Its target.
    pub to: Vec<BrokerId>,
    /// The brokers that the partition has left in optional moves: this one, and those still remembered at its start.
    pub left: Vec<BrokerId>,
    /// Whether one of the remembered moves was optional.
    pub is_resting: bool,
    /// False once it is complete, cancelled, or replaced by an operator's reassignment.
    pub is_running: bool,
    /// The throttle in the controller's file. A dynamic value overrides it.
    pub bytes_per_second: u64,
    /// The size of one replica at its start. Zero below level 4.
    pub replica_bytes: u64,
}

impl BalancerMove {
    /// How long a move keeps its partition from moving again or back.
    pub(crate) const REMEMBERED_MS: i64 = 24 * 3_600_000;

    pub(crate) fn is_remembered(&self, now: TimestampMs) -> bool {
        now.since(self.started) < Self::REMEMBERED_MS
    }

    pub(crate) fn to_record(&self, id: TopicIdPartition) -> MetadataRecord {
        MetadataRecord::from(MoveNote {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
            reason: self.reason.into(),
            started_ms: self.started.0,
            from: numbers(&self.from),
            to: numbers(&self.to),
            left: numbers(&self.left),
            is_resting: self.is_resting,
            is_running: self.is_running,
            bytes_per_second: self.bytes_per_second,
            replica_bytes: self.replica_bytes,
        })
    }
}

impl PinPartition {
    pub(crate) fn record(id: TopicIdPartition) -> MetadataRecord {
        MetadataRecord::from(Self {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
        })
    }
}

// prost doesn't derive this for a message with a list of messages.
impl Eq for BalancerState {}

type Moves = OrdMap<TopicIdPartition, Arc<BalancerMove>>;

/// A partition is in at most one of the maps. They are apart, because brokers read the running moves for each image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct BalancerImage {
    pub(super) state: BalancerState,
    running: Moves,
    ended: Moves,
    pub(super) pinned: OrdSet<TopicIdPartition>,
}

impl BalancerImage {
    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let state = (self.state != BalancerState::default()).then(|| self.state.clone().into());
        let moves = self.running.iter().chain(&self.ended);
        let pins = self.pinned.iter().copied().map(PinPartition::record);
        moves.map(|(id, moved)| moved.to_record(*id)).chain(pins).chain(state)
    }

    pub(super) fn on_partition_change(&mut self, change: &PartitionChange) {
        if (change.replicas.is_some() || change.adding.is_some() || change.removing.is_some())
            && let Ok(id) = partition_from(&change.topic_id, change.index)
            && let Some(mut moved) = self.running.remove(&id)
        {
            Arc::make_mut(&mut moved).is_running = false;
            self.ended.insert(id, moved);
        }
    }

    pub(super) fn forget_moves(&mut self, started: TimestampMs) {
        let ended = std::mem::take(&mut self.ended).into_iter();
        self.ended = ended.filter(|(_, moved)| moved.started > started).collect();
    }

    pub(super) fn forget_topic(&mut self, topic_id: TopicId) {
        let [first, last] = [0, i32::MAX]
            .map(PartitionIndex)
            .map(|partition| TopicIdPartition { topic_id, partition });
        for id in Vec::from_iter(self.pinned.range(first..=last).copied()) {
            self.pinned.remove(&id);
        }
        for moves in [&mut self.running, &mut self.ended] {
            for id in Vec::from_iter(moves.range(first..=last).map(|(id, _)| *id)) {
                moves.remove(&id);
            }
        }
    }

    pub(super) fn forget_broker(&mut self, id: BrokerId) {
        self.state.new_brokers.retain(|new| new.broker_id != id.0);
    }
}

impl MetadataImage {
    /// The balancer's last move of the partition. It is kept for at least a day.
    #[must_use]
    pub fn last_move(&self, id: TopicIdPartition) -> Option<&BalancerMove> {
        self.running_move(id)
            .or_else(|| self.balancer.ended.get(&id).map(Arc::as_ref))
    }

    /// The partition's reassignment, if it has one that the balancer has started.
    #[must_use]
    pub fn running_move(&self, id: TopicIdPartition) -> Option<&BalancerMove> {
        self.balancer.running.get(&id).map(Arc::as_ref)
    }

    /// The reassignments that the balancer has started.
    pub fn running_moves(&self) -> impl Iterator<Item = (TopicIdPartition, &BalancerMove)> {
        self.balancer.running.iter().map(|(id, moved)| (*id, &**moved))
    }

    /// Whether the partition stays as an operator has placed it.
    #[must_use]
    pub fn is_pinned(&self, id: TopicIdPartition) -> bool {
        self.balancer.pinned.contains(&id)
    }

    pub(crate) fn pinned_count(&self) -> usize {
        self.balancer.pinned.len()
    }

    /// Whether the image has moves that needn't be remembered any more.
    #[must_use]
    pub fn has_old_moves(&self, now: TimestampMs) -> bool {
        self.balancer.ended.values().any(|moved| !moved.is_remembered(now))
    }

    /// The brokers that are still to be filled, with the time of their first registration.
    pub fn new_brokers(&self) -> impl Iterator<Item = (BrokerId, TimestampMs)> {
        let new = self.balancer.state.new_brokers.iter();
        new.map(|new| (BrokerId(new.broker_id), TimestampMs(new.registered_ms)))
    }

    /// Whether `klamm cluster balance` was called, and hasn't come to rest.
    #[must_use]
    pub fn is_balance_requested(&self) -> bool {
        self.balancer.state.is_requested
    }

    /// Whether the cluster has the balancer's founding mark. It gets the mark with its first records, or when it is adopted.
    #[must_use]
    pub fn is_founded_with_balancer(&self) -> bool {
        self.balancer.state.is_founded_with_balancer
    }

    /// The brokers that are fenced, or have replicas without being registered.
    pub fn dead_brokers(&self) -> impl Iterator<Item = BrokerId> {
        let fenced = self.brokers().filter(|broker| broker.fenced).map(|broker| broker.id);
        fenced.chain(self.replicas_of.keys().copied().filter(|id| self.broker(*id).is_none()))
    }

    pub(crate) fn balancer_state(&self) -> &BalancerState {
        &self.balancer.state
    }

    pub(super) fn apply_pin(&mut self, pin: &PinPartition) -> Result<(), ReplayError> {
        let id = partition_from(&pin.topic_id, pin.index)?;
        self.partition(id).ok_or(ReplayError::UnknownPartition(id))?;
        self.balancer.pinned.insert(id);
        Ok(())
    }

    pub(super) fn apply_move_note(&mut self, note: &MoveNote) -> Result<(), ReplayError> {
        let id = partition_from(&note.topic_id, note.index)?;
        self.partition(id).ok_or(ReplayError::UnknownPartition(id))?;
        let moved = BalancerMove {
            reason: note.reason(),
            started: TimestampMs(note.started_ms),
            from: broker_ids(&note.from),
            to: broker_ids(&note.to),
            left: broker_ids(&note.left),
            is_resting: note.is_resting,
            is_running: note.is_running,
            bytes_per_second: note.bytes_per_second,
            replica_bytes: note.replica_bytes,
        };
        let BalancerImage { running, ended, .. } = &mut self.balancer;
        let (own, other) = if note.is_running {
            (running, ended)
        } else {
            (ended, running)
        };
        other.remove(&id);
        own.insert(id, Arc::new(moved));
        Ok(())
    }
}
