//! Builds layouts, and carries out their plans. Every move is checked.

use std::collections::BTreeSet;

use types::BrokerId;

use crate::balance::{
    BrokerSlot, Goals, Layout, Leaving, Move, MoveReason, PartitionSlot, Placer, Spread, plan, scatter,
};

pub(super) const GB: u64 = 1_000_000_000;

#[derive(Debug, Clone, Default)]
pub(super) struct World {
    pub(super) layout: Layout,
    pub(super) seed: u64,
    pub(super) done: Vec<Move>,
}

impl World {
    /// Brokers from 0 on, with one letter for the rack of each. `-` is no rack.
    pub(super) fn of(racks: &str) -> Self {
        let mut world = Self::default();
        world.add_brokers(racks, false);
        world
    }

    pub(super) fn add_brokers(&mut self, racks: &str, is_new: bool) {
        for rack in racks.chars() {
            let id = BrokerId(self.layout.brokers.len() as i32);
            let rack = (rack != '-').then(|| rack.to_string());
            self.layout.brokers.insert(
                id,
                BrokerSlot {
                    rack,
                    is_new,
                    ..BrokerSlot::default()
                },
            );
        }
    }

    pub(super) fn broker(&mut self, id: i32) -> &mut BrokerSlot {
        self.layout.brokers.get_mut(&BrokerId(id)).unwrap()
    }

    pub(super) fn drain(&mut self, id: i32, replacement: Option<i32>) {
        self.broker(id).leaving = Some(Leaving {
            reason: MoveReason::Drain,
            replacement: replacement.map(BrokerId),
        });
    }

    /// Adds a topic whose partitions all have these replicas.
    pub(super) fn assign(&mut self, partitions: usize, replicas: &[i32], bytes: u64) {
        self.add_topic(
            vec![replicas.iter().copied().map(BrokerId).collect(); partitions],
            bytes,
        );
    }

    /// Adds a topic as the controller would.
    pub(super) fn create(&mut self, partitions: usize, factor: usize, bytes: u64) {
        let all = self.spread(|_| true);
        let mut number = scatter(self.seed) ^ scatter(self.layout.partitions.len() as u64);
        let mut random = || {
            number = scatter(number);
            number
        };
        let mut placer = Placer::new(self.layout.brokers.clone(), |id| all.on(id));
        self.add_topic(
            placer.place(&mut Spread::default(), partitions, factor, &mut random),
            bytes,
        );
    }

    fn add_topic(&mut self, partitions: Vec<Vec<BrokerId>>, bytes: u64) {
        let topic = self.layout.partitions.last().map_or(0, |last| last.topic + 1);
        let slots = partitions.into_iter().map(|replicas| PartitionSlot {
            topic,
            replicas,
            bytes,
            ..PartitionSlot::default()
        });
        self.layout.partitions.extend(slots);
    }

    pub(super) fn spread(&self, counts: impl Fn(&PartitionSlot) -> bool) -> Spread {
        Spread::of(
            self.layout
                .partitions
                .iter()
                .filter(|slot| counts(slot))
                .map(|slot| &slot.replicas),
        )
    }

    pub(super) fn replicas(&self) -> Vec<usize> {
        let all = self.spread(|_| true);
        self.layout.brokers.keys().map(|id| all.on(*id).replicas).collect()
    }

    pub(super) fn leaders(&self) -> Vec<usize> {
        let all = self.spread(|_| true);
        self.layout.brokers.keys().map(|id| all.on(*id).leaders).collect()
    }

    pub(super) fn bytes(&self, id: i32) -> u64 {
        let held = self
            .layout
            .partitions
            .iter()
            .filter(|slot| slot.replicas.contains(&BrokerId(id)));
        held.map(|slot| slot.bytes).sum()
    }

    pub(super) fn racks(&self, replicas: &[BrokerId]) -> usize {
        let racks = replicas
            .iter()
            .map(|id| self.layout.brokers[id].rack.as_ref().ok_or(id));
        racks.collect::<BTreeSet<_>>().len()
    }

    /// Carries out `at_once` moves of each plan, until a plan has none. Returns the number of moves.
    pub(super) fn settle(&mut self, goals: Goals, at_once: usize) -> usize {
        let before = self.done.len();
        let most = 2 * self.replicas().iter().sum::<usize>();
        loop {
            let mut moves = plan(&self.layout, goals).moves;
            let count = self.done.len() - before;
            if moves.is_empty() {
                return count;
            }
            assert!(count <= most, "seed {}: no rest, {moves:?}", self.seed);
            // The controller passes over the moves whose brokers are busy.
            if self.seed % 2 == 1 {
                moves.sort_by_key(|one| scatter((one.partition + count) as u64));
            }
            // The moves of a plan may end in any order.
            for one in moves.into_iter().take(at_once).rev() {
                self.check(&one, goals);
                self.apply(one);
            }
        }
    }

    pub(super) fn next_day(&mut self) {
        for slot in &mut self.layout.partitions {
            (slot.is_resting, slot.left) = (false, Vec::new());
        }
    }

    fn check(&self, one: &Move, goals: Goals) {
        let slot = &self.layout.partitions[one.partition];
        let holds = |rule: &str, holds: bool| assert!(holds, "seed {}: {rule}: {slot:?} {one:?}", self.seed);
        let added: Vec<_> = one.replicas.iter().filter(|id| !slot.replicas.contains(id)).collect();
        let is_drain = one.reason == MoveReason::Drain;
        holds("one move at a time", !slot.is_moving);
        holds(
            "the factor stays",
            BTreeSet::from_iter(&one.replicas).len() == slot.replicas.len(),
        );
        holds(
            "leaders need no copy",
            added.is_empty() == (one.reason == MoveReason::Leaders),
        );
        holds(
            "racks stay",
            is_drain || self.racks(&one.replicas) >= self.racks(&slot.replicas),
        );
        holds(
            "rest",
            !(slot.is_resting && matches!(one.reason, MoveReason::Disk | MoveReason::Bytes)),
        );
        for id in added {
            let broker = &self.layout.brokers[id];
            holds(
                "the taker is open",
                broker.is_alive && broker.accepts_replicas && broker.leaving.is_none(),
            );
            holds(
                "no return",
                is_drain || one.reason == MoveReason::Racks || !slot.left.contains(id),
            );
            holds("only to new brokers", is_drain || goals == Goals::All || broker.is_new);
            holds("room", broker.disk.is_none_or(|disk| disk.room() >= slot.bytes));
            holds(
                "the limit",
                broker.replicas_max == usize::MAX || self.replicas()[id.0 as usize] < broker.replicas_max,
            );
        }
    }

    fn apply(&mut self, one: Move) {
        let slot = &mut self.layout.partitions[one.partition];
        for (id, broker) in &mut self.layout.brokers {
            let (had, has) = (slot.replicas.contains(id), one.replicas.contains(id));
            if let Some(disk) = &mut broker.disk {
                disk.free = disk.free + u64::from(had) * slot.bytes - u64::from(has) * slot.bytes;
            }
            if had && !has {
                slot.left.push(*id);
                slot.is_resting |= one.reason != MoveReason::Drain;
            }
        }
        slot.replicas.clone_from(&one.replicas);
        self.done.push(one);
    }
}
