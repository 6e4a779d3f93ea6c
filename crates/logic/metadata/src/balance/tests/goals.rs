//! Each goal by examples.

use std::collections::BTreeSet;

use types::BrokerId;

use super::world::{GB, World};
use crate::balance::{Disk, Goals, MoveReason, StuckCause, plan};
use crate::image::numbers;

fn targets(world: &World, goals: Goals) -> Vec<Vec<i32>> {
    plan(&world.layout, goals)
        .moves
        .iter()
        .map(|one| numbers(&one.replicas))
        .collect()
}

fn disk(free_percent: u64) -> Option<Disk> {
    Some(Disk {
        total: 100 * GB,
        free: free_percent * GB,
    })
}

#[test]
fn the_partitions_of_a_leader_have_many_successors() {
    let mut world = World::of("----------");
    for id in 0..10 {
        world.assign(10 * id as usize, &[id], 0);
    }
    world.create(500, 3, 0);
    let led = world
        .layout
        .partitions
        .iter()
        .filter(|slot| slot.replicas[0] == BrokerId(0));
    let successors: BTreeSet<_> = led.map(|slot| slot.replicas[1]).collect();
    assert!(successors.len() >= 8, "{successors:?}");
}

#[test]
fn three_new_brokers_take_half_of_each_topic_and_nothing_moves_twice() {
    for (racks, at_once) in [("---", 1), ("---", usize::MAX), ("abc", 4)] {
        let mut world = World::of(racks);
        for _ in 0..4 {
            world.create(12, 3, GB);
        }
        world.add_brokers(racks, true);
        assert_eq!(world.settle(Goals::Drains, at_once), 0);
        world.settle(Goals::NewBrokers, at_once);
        assert_eq!((world.replicas(), world.leaders()), (vec![24; 6], vec![8; 6]));
        assert_eq!(world.done.iter().map(|one| one.bytes).sum::<u64>(), 72 * GB);
        for topic in 0..4 {
            let spread = world.spread(|slot| slot.topic == topic);
            assert!(
                (0..6).all(|id| spread.on(BrokerId(id)).replicas.abs_diff(6) <= 1),
                "{spread:?}"
            );
        }
    }
}

#[test]
fn a_new_broker_fills_to_the_mean_or_to_that_of_its_rack() {
    let mut world = World::of("--");
    world.assign(30, &[0], 0);
    world.add_brokers("-", true);
    world.settle(Goals::NewBrokers, 4);
    assert_eq!(world.replicas(), [20, 0, 10]);

    let mut world = World::of("abbb");
    world.create(60, 2, 0);
    world.add_brokers("a", true);
    world.settle(Goals::NewBrokers, 4);
    assert_eq!(world.replicas(), [30, 20, 20, 20, 30]);
}

#[test]
fn tiered_partitions_move_first() {
    let mut world = World::of("-");
    world.assign(8, &[0], GB);
    world.layout.partitions[4..]
        .iter_mut()
        .for_each(|slot| slot.is_tiered = true);
    world.add_brokers("-", true);
    assert_eq!(world.settle(Goals::NewBrokers, 1), 4);
    assert!(world.done.iter().all(|one| one.partition >= 4));
}

#[test]
fn a_replacement_takes_what_it_can_without_the_loss_of_a_rack() {
    let mut world = World::of("abcca");
    for replicas in [[0, 1], [0, 2], [0, 3]] {
        world.assign(1, &replicas, 0);
    }
    world.broker(0).is_alive = false;
    world.broker(1).accepts_replicas = false;
    world.drain(0, Some(3));
    assert_eq!(targets(&world, Goals::Drains), [[3, 1], [4, 2], [4, 3]]);
}

#[test]
fn two_leaving_brokers_leave_a_partition_in_one_move() {
    let mut world = World::of("abcab");
    world.assign(1, &[0, 1, 2], 0);
    world.drain(0, None);
    world.drain(1, None);
    assert_eq!(targets(&world, Goals::Drains), [[3, 4, 2]]);
}

#[test]
fn a_drain_waits_for_the_other_broker_of_its_rack() {
    let mut world = World::of("aabb");
    world.assign(1, &[0, 2], 0);
    world.drain(0, None);
    world.broker(1).is_alive = false;
    assert_eq!(
        plan(&world.layout, Goals::Drains).stuck[0].cause,
        StuckCause::Rack(BrokerId(1))
    );
    world.drain(1, None);
    assert_eq!(targets(&world, Goals::Drains), [[3, 2]]);
}

#[test]
fn a_stuck_replica_has_its_cause() {
    let mut world = World::of("--");
    world.assign(1, &[0], 2 * GB);
    let cause = |world: &World| plan(&world.layout, Goals::Drains).stuck[0].cause;
    world.drain(0, None);
    world.broker(1).disk = disk(1);
    assert_eq!(cause(&world), StuckCause::NoRoom);
    world.broker(1).replicas_max = 0;
    assert_eq!(cause(&world), StuckCause::ReplicaLimit);
    world.broker(1).accepts_replicas = false;
    assert_eq!(cause(&world), StuckCause::TooFewBrokers);
    world.drain(0, Some(1));
    assert_eq!(cause(&world), StuckCause::Replacement(BrokerId(1)));
}

#[test]
fn a_follower_moves_to_a_rack_without_a_replica() {
    let mut world = World::of("aab");
    world.assign(1, &[0, 1], 0);
    assert!(targets(&world, Goals::NewBrokers).is_empty());
    assert_eq!(targets(&world, Goals::All), [[0, 2]]);
}

#[test]
fn a_broker_without_a_rack_gets_only_what_no_rack_can_take() {
    let mut world = World::of("abcc");
    world.create(18, 3, GB);
    world.add_brokers("-", true);
    world.settle(Goals::All, 4);
    world.create(18, 3, GB);
    world.drain(3, None);
    world.settle(Goals::All, 4);
    assert_eq!(world.replicas(), [36, 36, 36, 0, 0]);
    world.drain(2, None);
    world.settle(Goals::Drains, 4);
    assert_eq!(world.replicas(), [36, 36, 0, 0, 36]);
}

#[test]
fn a_corrected_rack_is_mended_on_the_same_day() {
    let mut world = World::of("abc");
    world.create(18, 3, GB);
    world.add_brokers("d", true);
    world.settle(Goals::NewBrokers, 4);
    world.broker(3).rack = Some("a".to_owned());
    world.settle(Goals::All, 4);
    assert!(
        world
            .layout
            .partitions
            .iter()
            .all(|slot| world.racks(&slot.replicas) == 3)
    );
}

#[test]
fn a_drain_keeps_a_margin_and_splits_no_replica_over_volumes() {
    for (free, rooms, stuck) in [
        (45, vec![], 0),
        (42, vec![], 1),
        (55, vec![35, 15], 1),
        (55, vec![25, 25], 0),
    ] {
        let mut world = World::of("--");
        world.assign(2, &[0], 20 * GB);
        world.drain(0, None);
        world.broker(1).disk = disk(free);
        world.broker(1).volume_rooms = rooms.iter().map(|room| room * GB).collect();
        assert_eq!(
            plan(&world.layout, Goals::Drains).stuck.len(),
            stuck,
            "{free} {rooms:?}"
        );
    }
}

#[test]
fn a_full_disk_weighs_more_than_the_counts() {
    let mut world = World::of("--");
    world.create(20, 1, 3 * GB);
    (world.broker(0).disk, world.broker(1).disk) = (disk(10), disk(70));
    world.settle(Goals::All, 1);
    assert_eq!((world.replicas(), world.broker(0).disk), (vec![6, 14], disk(22)));
    world.next_day();
    assert_eq!(world.settle(Goals::All, 1), 0);
}

#[test]
fn a_shared_filesystem_moves_nothing_and_still_fills_a_new_broker() {
    for free in [6, 19, 24, 50] {
        let mut world = World::of("---");
        world.create(12, 2, GB / 100);
        for id in 0..3 {
            world.broker(id).disk = disk(free + id as u64);
        }
        assert_eq!(world.settle(Goals::All, 4), 0);
        world.add_brokers("-", true);
        world.broker(3).disk = disk(free);
        world.settle(Goals::All, 4);
        assert_eq!(world.replicas(), [6; 4]);
    }
}

#[test]
fn leaders_are_levelled_without_copies_and_only_beyond_the_tolerance() {
    let mut world = World::of("--");
    world.assign(100, &[0, 1], GB);
    assert_eq!(world.settle(Goals::All, 4), 45);
    assert_eq!(world.leaders(), [55, 45]);
    assert!(world.done.iter().all(|one| one.reason == MoveReason::Leaders));
}

#[test]
fn large_replicas_change_places_with_small_ones() {
    for at_once in [1, 4] {
        let mut world = World::of("--");
        world.assign(4, &[0], 10 * GB);
        world.assign(4, &[1], GB);
        assert_eq!(world.settle(Goals::All, at_once), 4);
        assert_eq!((world.replicas(), world.bytes(0)), (vec![4, 4], 22 * GB));
    }
}

#[test]
fn neither_a_few_bytes_nor_one_giant_are_worth_a_move() {
    for (partitions, bytes) in [(4, GB / 100), (1, 100 * GB)] {
        let mut world = World::of("--");
        world.assign(partitions, &[0], bytes);
        world.assign(partitions, &[1], 0);
        assert_eq!(world.settle(Goals::All, 4), 0);
    }
}

#[test]
fn one_plan_levels_a_hundred_thousand_partitions() {
    let mut world = World::of("abc");
    for replicas in [[0, 1, 2], [1, 2, 0], [2, 0, 1]].iter().cycle().take(1_000) {
        world.assign(100, replicas, GB);
    }
    world.add_brokers("abc", true);
    for one in plan(&world.layout, Goals::All).moves {
        world.layout.partitions[one.partition].replicas = one.replicas;
    }
    assert_eq!(world.replicas(), [50_000; 6]);
}
