//! A plan in the making: the layout as it is after the steps so far, and the rules for every optional step.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use types::BrokerId;

use super::layout::{Layout, Move, MoveReason, PartitionSlot};
use super::load::{Count, DISK_LOW, Load, Spread};
use super::placer::{Placer, Vacancy};

/// A partition with its planned replicas.
#[derive(Debug)]
pub(super) struct Planned<'a> {
    pub(super) slot: &'a PartitionSlot,
    pub(super) replicas: Cow<'a, [BrokerId]>,
    /// Whether optional steps may change it. A move ends only if all its replicas are alive, and a drain shouldn't wait
    /// for optional copies.
    pub(super) is_free: bool,
    topic: usize,
    reason: Option<MoveReason>,
}

impl Planned<'_> {
    pub(super) fn is_led_by(&self, id: BrokerId) -> bool {
        self.replicas.first() == Some(&id)
    }
}

#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub(super) placer: Placer,
    pub(super) partitions: Vec<Planned<'a>>,
    topics: Vec<Spread>,
    /// The partitions in the order of their first step.
    changed: Vec<usize>,
}

impl<'a> Draft<'a> {
    pub(super) fn new(layout: &'a Layout) -> Self {
        let mut placer = Placer::new(layout.brokers.clone(), |_| Count::default());
        let (mut numbers, mut topics) = (BTreeMap::new(), Vec::new());
        let mut partitions = Vec::with_capacity(layout.partitions.len());
        for slot in &layout.partitions {
            let topic = *numbers.entry(slot.topic).or_insert_with(|| {
                topics.push(Spread::default());
                topics.len() - 1
            });
            topics[topic].add(&slot.replicas);
            let mut staying = 0;
            for (position, id) in slot.replicas.iter().enumerate() {
                if let Some(load) = placer.loads.get_mut(id) {
                    load.count.add(position);
                    load.bytes = load.bytes.saturating_add(slot.bytes);
                    staying += usize::from(load.slot.is_alive && load.slot.leaving.is_none());
                }
            }
            partitions.push(Planned {
                slot,
                replicas: Cow::Borrowed(&slot.replicas),
                is_free: !slot.is_moving && !slot.is_pinned && staying == slot.replicas.len(),
                topic,
                reason: None,
            });
        }
        Self {
            placer,
            partitions,
            topics,
            changed: Vec::new(),
        }
    }

    /// The load of one of the layout's brokers.
    pub(super) fn load(&self, id: BrokerId) -> &Load {
        &self.placer.loads[&id]
    }

    pub(super) fn topic_of(&self, at: usize) -> &Spread {
        &self.topics[self.partitions[at].topic]
    }

    /// The broker's partitions that optional steps may change.
    pub(super) fn free_on(&self, id: BrokerId) -> impl Iterator<Item = usize> {
        let all = self.partitions.iter().enumerate();
        all.filter(move |(_, planned)| planned.is_free && planned.replicas.contains(&id))
            .map(|(at, _)| at)
    }

    /// The broker's partitions that may move because of their size: the tiered ones first, then the largest. Sizes change
    /// all the time, so a resting partition isn't among them.
    pub(super) fn largest_on(&self, id: BrokerId) -> Vec<usize> {
        let slot = |at: &usize| self.partitions[*at].slot;
        let mut found: Vec<usize> = self.free_on(id).filter(|at| !slot(at).is_resting).collect();
        found.sort_by_key(|at| (!slot(at).is_tiered, Reverse(slot(at).bytes)));
        found
    }

    /// The place that the replica on `from` would leave. Other replicas that are leaving occupy no rack.
    pub(super) fn vacancy(&self, at: usize, from: BrokerId) -> Vacancy<'_> {
        let planned = &self.partitions[at];
        let stays = |id: &&BrokerId| {
            **id != from
                && self
                    .placer
                    .loads
                    .get(*id)
                    .is_some_and(|load| load.slot.leaving.is_none())
        };
        Vacancy {
            topic: self.topic_of(at),
            racks: self.placer.racks_of(planned.replicas.iter().filter(stays)).collect(),
            leads: planned.is_led_by(from),
            bytes: planned.slot.bytes,
        }
    }

    /// The partition's replicas in `rack`, without the one on `from`.
    pub(super) fn others_in_rack(&self, at: usize, from: BrokerId, rack: Option<usize>) -> usize {
        let Some(rack) = rack else { return 0 };
        let others = self.partitions[at].replicas.iter().filter(|id| **id != from);
        self.placer.racks_of(others).filter(|other| *other == rack).count()
    }

    /// Whether an optional step may move the replica of a free partition between two open brokers.
    pub(super) fn admits(&self, at: usize, from: &Load, to: &Load) -> bool {
        let slot = self.partitions[at].slot;
        let has_moved_all = slot.is_resting && slot.left.len() >= slot.replicas.len();
        !slot.left.contains(&to.id) && (to.slot.is_new || !has_moved_all) && self.fits(at, from, to)
    }

    /// As [`Self::admits`], whatever moves the partition has had.
    pub(super) fn fits(&self, at: usize, from: &Load, to: &Load) -> bool {
        let planned = &self.partitions[at];
        let slot = planned.slot;
        planned.replicas.contains(&from.id)
            && !planned.replicas.contains(&to.id)
            && !slot.replicas.contains(&to.id)
            && (to.slot.accepts_leaders || !planned.is_led_by(from.id))
            && self.has_place(to, slot.bytes)
            && self.others_in_rack(at, from.id, to.rack) <= self.others_in_rack(at, from.id, from.rack)
    }

    /// Whether an optional step may add a replica of this size to the broker. A broker without a rack may be in any.
    pub(super) fn has_place(&self, load: &Load, bytes: u64) -> bool {
        !load.is_at_limit()
            && (load.rack.is_some() || !self.placer.has_racks)
            && load.can_receive(bytes)
            && load.usage_with(bytes) <= self.placer.usual_usage.max(DISK_LOW)
    }

    /// Moves a replica. The new one takes the old one's position.
    pub(super) fn replace(&mut self, at: usize, from: BrokerId, to: BrokerId, reason: MoveReason) {
        self.change(at, reason, |id| if id == from { to } else { id });
        let bytes = self.partitions[at].slot.bytes;
        self.placer.loads.entry(from).and_modify(|load| {
            load.bytes = load.bytes.saturating_sub(bytes);
            load.departing_bytes = load.departing_bytes.saturating_add(bytes);
            load.departing_replicas += 1;
        });
        self.placer.loads.entry(to).and_modify(|load| {
            load.bytes = load.bytes.saturating_add(bytes);
            load.arriving_bytes = load.arriving_bytes.saturating_add(bytes);
            load.slot.take_room(bytes);
        });
    }

    /// Lets the preferred leader and a follower change positions.
    pub(super) fn promote(&mut self, at: usize, leader: BrokerId, follower: BrokerId) {
        self.change(at, MoveReason::Leaders, |id| match id {
            _ if id == leader => follower,
            _ if id == follower => leader,
            _ => id,
        });
    }

    fn change(&mut self, at: usize, reason: MoveReason, successor: impl Fn(BrokerId) -> BrokerId) {
        let planned = &mut self.partitions[at];
        let topic = &mut self.topics[planned.topic];
        for (position, id) in planned.replicas.to_mut().iter_mut().enumerate() {
            let next = successor(*id);
            if next != *id {
                self.placer.uncount(topic, *id, position);
                self.placer.count(topic, next, position);
                *id = next;
            }
        }
        if planned.reason.is_none() {
            self.changed.push(at);
        }
        // `Leaders` promises that nothing is copied.
        planned.reason = planned
            .reason
            .filter(|first| *first != MoveReason::Leaders)
            .or(Some(reason));
    }

    pub(super) fn into_moves(self) -> Vec<Move> {
        let moves = self.changed.iter().filter_map(|at| {
            let Planned {
                slot, replicas, reason, ..
            } = &self.partitions[*at];
            let reason = reason.filter(|_| **replicas != *slot.replicas)?;
            let copies = replicas.iter().filter(|id| !slot.replicas.contains(id)).count();
            Some(Move {
                partition: *at,
                replicas: replicas.to_vec(),
                reason,
                bytes: slot.bytes.saturating_mul(copies as u64),
            })
        });
        let mut moves: Vec<Move> = moves.collect();
        // The reasons are numbered by urgency.
        moves.sort_by_key(|one| one.reason);
        moves
    }
}
