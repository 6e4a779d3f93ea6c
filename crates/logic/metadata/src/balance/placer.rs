//! Ranks the brokers for a new replica. New partitions, drains, restores and the operator's plans share this ranking.

use std::collections::BTreeMap;

use types::BrokerId;

use super::layout::BrokerSlot;
use super::load::{Count, DISK_HIGH, DISK_MARGIN, Load, Spread};

/// How well a broker suits a replica. The lowest rank is the best, and earlier fields weigh more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    is_dead: bool,
    refuses_leader: bool,
    refuses_replica: bool,
    is_at_limit: bool,
    is_full: bool,
    /// The partition's other replicas in the broker's rack.
    pub(super) in_rack: usize,
    /// A broker without a rack may be in that of another replica.
    lacks_rack: bool,
    is_nearly_full: bool,
    /// The topic's leaders for a leader, and its replicas for a follower. The partitions of a topic carry alike.
    of_topic: usize,
    leaders: usize,
    replicas: usize,
}

/// A replica that needs a broker.
#[derive(Debug)]
pub(super) struct Vacancy<'a> {
    pub(super) topic: &'a Spread,
    /// The racks of the partition's other replicas.
    pub(super) racks: Vec<usize>,
    pub(super) leads: bool,
    pub(super) bytes: u64,
}

/// Chooses brokers for replicas, and counts what it has chosen. An unfit broker is the last choice, so the caller leaves
/// out the brokers that must get nothing.
#[derive(Debug)]
pub struct Placer {
    pub(super) loads: BTreeMap<BrokerId, Load>,
    /// Up to this usage, a disk is about as empty as the emptiest.
    pub(super) usual_usage: u64,
    /// Whether a broker that stays has a rack.
    pub(super) has_racks: bool,
    /// Whether at least half of them have one. While racks are introduced, the first few must not get all new partitions.
    prefers_racks: bool,
}

impl Placer {
    /// Starts with the replicas that `count` returns for each broker.
    pub fn new(brokers: impl IntoIterator<Item = (BrokerId, BrokerSlot)>, count: impl Fn(BrokerId) -> Count) -> Self {
        let mut racks = BTreeMap::new();
        let load = |(id, slot): (BrokerId, BrokerSlot)| {
            let next = racks.len();
            let load = Load {
                id,
                rack: slot.rack.clone().map(|rack| *racks.entry(rack).or_insert(next)),
                slot,
                count: count(id),
                bytes: 0,
                arriving_bytes: 0,
                departing_bytes: 0,
                departing_replicas: 0,
            };
            (id, load)
        };
        let loads: BTreeMap<BrokerId, Load> = brokers.into_iter().map(load).collect();
        let reported = loads.values().filter(|load| load.is_open() && load.slot.disk.is_some());
        let usual_usage = reported.map(Load::final_usage).min().unwrap_or(0) + DISK_MARGIN;
        let staying = loads.values().filter(|load| load.slot.leaving.is_none());
        let with_rack = staying.clone().filter(|load| load.rack.is_some()).count();
        Self {
            has_racks: with_rack > 0,
            prefers_racks: 2 * with_rack >= staying.count(),
            loads,
            usual_usage,
        }
    }

    /// The replicas of new partitions of `topic`, each with its leader first. With too few brokers they are fewer than
    /// `factor`.
    pub fn place(
        &mut self,
        topic: &mut Spread,
        partitions: usize,
        factor: usize,
        random: &mut dyn FnMut() -> u64,
    ) -> Vec<Vec<BrokerId>> {
        let mut placed = vec![Vec::new(); partitions];
        // If nearly full brokers get replicas anyway, they also take their share of the leaders.
        let roomy = self.open().filter(|load| !self.is_nearly_full(load, 0));
        let has_choice = roomy.count() >= factor;
        for replicas in &mut placed {
            self.insert_best(topic, replicas, 0, |_, mut rank| {
                rank.is_nearly_full &= has_choice;
                (rank, random())
            });
        }
        // Followers first ignore the other topics. Those counts would order the brokers alike in every round, and the
        // same few brokers would share all their partitions.
        for replicas in &mut placed {
            for position in 1..factor {
                self.insert_best(topic, replicas, position, |_, rank| {
                    (Rank { replicas: 0, ..rank }, random())
                });
            }
        }
        for replicas in &mut placed {
            self.improve_followers(topic, replicas, random);
        }
        placed
    }

    fn improve_followers(&mut self, topic: &mut Spread, replicas: &mut Vec<BrokerId>, random: &mut dyn FnMut() -> u64) {
        for position in 1..replicas.len() {
            let before = replicas.remove(position);
            self.uncount(topic, before, position);
            self.insert_best(topic, replicas, position, |id, rank| (rank, id != before, random()));
        }
        // The first follower succeeds a failed leader, so it should differ between that leader's partitions.
        if let Some((_, followers)) = replicas.split_first_mut() {
            followers.sort_by_cached_key(|id| (!self.loads.get(id).is_some_and(Load::is_open), random()));
        }
    }

    /// Inserts a broker into `replicas` at `position`. Returns `None` if every broker has a replica already.
    pub fn add_replica(
        &mut self,
        topic: &mut Spread,
        replicas: &mut Vec<BrokerId>,
        position: usize,
    ) -> Option<BrokerId> {
        self.insert_best(topic, replicas, position, |_, rank| rank)
    }

    /// Removes the one of `candidates` that suits the partition least. Returns `None` if none of them is a replica.
    pub fn remove_replica(
        &mut self,
        topic: &mut Spread,
        replicas: &mut Vec<BrokerId>,
        candidates: &[BrokerId],
    ) -> Option<BrokerId> {
        let removable = replicas
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, id)| candidates.contains(id));
        let (position, worst) = removable.max_by_key(|(position, id)| {
            let vacancy = Vacancy {
                topic,
                racks: self.racks_of(replicas.iter().filter(|other| *other != id)).collect(),
                leads: false,
                bytes: 0,
            };
            let rank = self.loads.get(id).map(|load| self.rank(load, &vacancy));
            (*position != 0, rank.is_none(), rank)
        })?;
        self.uncount(topic, worst, position);
        Some(replicas.remove(position))
    }

    fn insert_best<K: Ord>(
        &mut self,
        topic: &mut Spread,
        replicas: &mut Vec<BrokerId>,
        position: usize,
        mut key: impl FnMut(BrokerId, Rank) -> K,
    ) -> Option<BrokerId> {
        let vacancy = Vacancy {
            topic,
            racks: self.racks_of(replicas.iter()).collect(),
            leads: position == 0,
            bytes: 0,
        };
        let free = self.loads.values().filter(|load| !replicas.contains(&load.id));
        let best = free.min_by_key(|load| key(load.id, self.rank(load, &vacancy)))?.id;
        self.count(topic, best, position);
        replicas.insert(position.min(replicas.len()), best);
        Some(best)
    }

    pub(super) fn rank(&self, load: &Load, vacancy: &Vacancy<'_>) -> Rank {
        let (leads, of_topic) = (vacancy.leads, vacancy.topic.on(load.id));
        Rank {
            is_dead: !load.slot.is_alive,
            refuses_leader: leads && !load.slot.accepts_leaders,
            refuses_replica: !load.slot.accepts_replicas,
            is_at_limit: load.is_at_limit(),
            is_full: !load.has_room(vacancy.bytes),
            in_rack: vacancy.racks.iter().filter(|rack| Some(**rack) == load.rack).count(),
            lacks_rack: self.prefers_racks && load.rack.is_none(),
            is_nearly_full: self.is_nearly_full(load, vacancy.bytes),
            of_topic: if leads { of_topic.leaders } else { of_topic.replicas },
            leaders: if leads { load.count.leaders } else { 0 },
            replicas: load.count.replicas,
        }
    }

    fn is_nearly_full(&self, load: &Load, bytes: u64) -> bool {
        load.usage_with(bytes) > DISK_HIGH.max(self.usual_usage)
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &Load> + Clone {
        self.loads.values().filter(|load| load.is_open())
    }

    pub(super) fn racks_of<'a>(&self, brokers: impl Iterator<Item = &'a BrokerId>) -> impl Iterator<Item = usize> {
        brokers.filter_map(|id| self.loads.get(id)?.rack)
    }

    pub(super) fn count(&mut self, topic: &mut Spread, id: BrokerId, position: usize) {
        topic.entry(id).add(position);
        self.loads.entry(id).and_modify(|load| load.count.add(position));
    }

    pub(super) fn uncount(&mut self, topic: &mut Spread, id: BrokerId, position: usize) {
        topic.entry(id).remove(position);
        self.loads.entry(id).and_modify(|load| load.count.remove(position));
    }
}

/// Maps neighbouring numbers to unrelated ones (SplitMix64). It breaks ties where a plan must be repeatable.
#[must_use]
pub fn scatter(number: u64) -> u64 {
    let number = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
