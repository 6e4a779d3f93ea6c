//! Random clusters come to rest and meet the goals, although only a few moves of each plan are carried out.

use std::ops::Range;

use types::BrokerId;

use super::world::{GB, World};
use crate::balance::load::Band;
use crate::balance::{Disk, Goals, plan, scatter};

const SEEDS: Range<u64> = 0..500;

struct Dice(u64);

impl Dice {
    fn roll(&mut self, range: Range<usize>) -> usize {
        self.0 = scatter(self.0);
        range.start + self.0 as usize % range.len()
    }

    fn racks(&mut self, brokers: Range<usize>, names: &[char]) -> String {
        (0..self.roll(brokers))
            .map(|_| names[self.roll(0..names.len())])
            .collect()
    }
}

/// Topics that the controller has placed, and others that an operator has put on a few brokers. Then new brokers.
fn random_world(seed: u64, racks: &[char], factors: Range<usize>) -> (World, Dice) {
    let mut dice = Dice(seed);
    let mut world = World::of(&dice.racks(3..9, racks));
    world.seed = seed;
    let brokers = world.layout.brokers.len();
    for _ in 0..dice.roll(1..10) {
        let (partitions, factor) = (dice.roll(1..20), dice.roll(factors.clone()));
        let bytes = dice.roll(0..12).pow(3) as u64 * GB / 100;
        if dice.roll(0..3) == 0 {
            let replicas = (dice.roll(0..brokers)..).take(factor).map(|id| (id % brokers) as i32);
            world.assign(partitions, &Vec::from_iter(replicas), bytes);
        } else {
            world.create(partitions, factor, bytes);
        }
    }
    world.add_brokers(&dice.racks(0..4, racks), true);
    (world, dice)
}

fn add_troubles(world: &mut World, dice: &mut Dice) {
    let brokers = world.layout.brokers.len();
    for id in 0..brokers as i32 {
        let used = world.bytes(id);
        let free = (used + 20 * GB) * dice.roll(0..15).pow(2) as u64 / 50;
        world.broker(id).disk = Some(Disk {
            total: used + free,
            free,
        });
        world.broker(id).is_alive = dice.roll(0..15) > 0;
        match dice.roll(0..20) {
            0 => world.drain(id, None),
            1 => world.drain(id, Some(dice.roll(0..brokers) as i32)),
            2 => world.broker(id).accepts_replicas = false,
            3 => world.broker(id).replicas_max = dice.roll(1..30),
            4 => world.broker(id).disk = None,
            _ => {}
        }
    }
    for slot in &mut world.layout.partitions {
        (slot.is_moving, slot.is_tiered) = (dice.roll(0..30) == 0, dice.roll(0..5) == 0);
    }
}

/// Partitions that have rested may finish the work on later days. Then the cluster must stay as it is for good.
fn settle_for_good(world: &mut World, goals: Goals, at_once: usize) {
    let is_at_rest = (0..6).any(|_| {
        world.next_day();
        world.settle(goals, at_once) == 0
    });
    assert!(
        is_at_rest,
        "seed {}: {:?}",
        world.seed,
        Vec::from_iter(world.done.iter().rev().take(12))
    );
}

fn assert_level(counts: &[usize], slack: usize, seed: u64) {
    let band = Band::around(counts.iter().copied());
    let is_level = counts
        .iter()
        .all(|count| count + slack >= band.low && *count <= band.high + slack);
    assert!(is_level, "seed {seed}: {counts:?}");
}

#[test]
fn troubled_clusters_come_to_rest_and_drains_end_or_say_why_not() {
    for seed in SEEDS {
        let racks: [&[char]; 3] = [&['-'], &['a', 'b', 'c'], &['a', 'b', '-']];
        let (mut world, mut dice) = random_world(seed, racks[seed as usize % 3], 1..4);
        add_troubles(&mut world, &mut dice);
        let goals = [Goals::Drains, Goals::NewBrokers, Goals::All, Goals::All][dice.roll(0..4)];
        settle_for_good(&mut world, goals, dice.roll(1..6).pow(3));
        let staying = world.spread(|slot| !slot.is_moving);
        let leaving = world.layout.brokers.iter().filter(|(_, slot)| slot.leaving.is_some());
        let left: usize = leaving.map(|(id, _)| staying.on(*id).replicas).sum();
        assert_eq!(plan(&world.layout, goals).stuck.len(), left, "seed {seed}");
    }
}

#[test]
fn replicas_and_leaders_are_level_on_the_first_day() {
    for seed in SEEDS {
        let (mut world, mut dice) = random_world(seed, &['-'], 3..4);
        world.settle(Goals::All, dice.roll(1..9));
        assert_level(&world.replicas(), 0, seed);
        // A leadership passes only between the replicas of its partition.
        assert_level(&world.leaders(), 1, seed);
        settle_for_good(&mut world, Goals::All, dice.roll(1..9));
    }
}

#[test]
fn every_partition_ends_in_as_many_racks_as_possible() {
    for seed in SEEDS {
        let (mut world, mut dice) = random_world(seed, &['a', 'b', 'c'], 1..4);
        settle_for_good(&mut world, Goals::All, dice.roll(1..9));
        let racks = world.racks(&Vec::from_iter(world.layout.brokers.keys().copied()));
        for slot in &world.layout.partitions {
            assert_eq!(
                world.racks(&slot.replicas),
                racks.min(slot.replicas.len()),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn new_brokers_reach_the_mean() {
    for seed in SEEDS {
        let (mut world, mut dice) = random_world(seed, &['-'], 1..4);
        world.settle(Goals::NewBrokers, dice.roll(1..9));
        let replicas = world.replicas();
        let mean = Band::around(replicas.iter().copied()).mean;
        for (slot, count) in world.layout.brokers.values().zip(&replicas) {
            assert!(!slot.is_new || *count == mean, "seed {seed}: {replicas:?}");
        }
    }
}

#[test]
fn placement_spreads_each_topic_and_all_together() {
    for seed in SEEDS {
        let mut dice = Dice(seed);
        let mut world = World::of(&dice.racks(3..12, &['-']));
        world.seed = seed;
        for topic in 0..8 {
            world.create(dice.roll(1..20), dice.roll(1..4), 0);
            let spread = world.spread(|slot| slot.topic == topic);
            let on = |id: &BrokerId| spread.on(*id).replicas;
            assert_level(&Vec::from_iter(world.layout.brokers.keys().map(on)), 0, seed);
        }
        assert_level(&world.leaders(), 0, seed);
        assert_level(&world.replicas(), 1, seed);
    }
}
