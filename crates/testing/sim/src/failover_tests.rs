//! Tests that writes resume within 0.4 s after a node is killed, whether it led partitions, the quorum, or both.
//! Also tests how soon the cluster gets over a cut link and a frozen controller.
//!
//! The limit is in virtual time, so a busy machine can't make the test fail. The limit includes the time that the
//! clients need to notice the closed connection, request metadata, and send again.

use crate::clients::Writer;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::run::run_with;
use crate::tests::{assert_kept, calm, start_log};
use crate::world::{Scenario, World};

/// Every partition has a new acknowledged record within this time after the kill.
const WRITES_GO_ON_MS: u64 = 400;
/// Responses of the killed node may still arrive within this time.
const LAST_RESPONSES_MS: u64 = 10;
/// There is one partition for each node, so that each node is a leader.
const PARTITIONS: i32 = 3;
const KILLS: usize = 4;

#[test]
fn writes_go_on_within_0_4_s_after_a_leaders_node_is_killed() {
    start_log();
    for seed in 1..=8 {
        let report = run_with(scenario(seed), 60, |world: &mut World| {
            kill_again_and_again(world, |world| world.leader_of(0))
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn writes_go_on_within_0_4_s_after_the_active_controllers_node_is_killed() {
    start_log();
    for seed in 101..=108 {
        let report = run_with(scenario(seed), 60, |world: &mut World| {
            kill_again_and_again(world, World::active_controller)
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn writes_go_on_within_2_5_s_after_the_link_between_two_brokers_is_cut() {
    start_log();
    for seed in 201..=204 {
        let report = run_with(scenario(seed), 60, |world: &mut World| {
            let (_, [one, other]) = settled_roles(world)?;
            world.inflict(Fault::CutPair(one, other, 6_000))?;
            world.run_for(500)?;
            assert!(all_write_within(world, 2_000)?, "seed {}", world.scenario.seed);
            Ok(())
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn brokers_find_the_successor_of_a_frozen_controller_within_0_3_s() {
    start_log();
    for seed in 301..=308 {
        let report = run_with(scenario(seed), 60, |world: &mut World| {
            let (frozen, others) = settled_roles(world)?;
            world.inflict(Fault::Freeze(frozen, 6_000))?;
            let is_replaced = |world: &World| {
                let quorums = world.views().into_iter().filter(|view| view.node != frozen);
                quorums
                    .filter_map(|view| view.quorum)
                    .any(|quorum| quorum.leadership().borrow().active)
            };
            assert!(world.run_until(5_000, is_replaced)?, "seed {}", world.scenario.seed);
            let have_found = |world: &World| others.iter().all(|node| has_lease(world, *node));
            assert!(world.run_until(300, have_found)?, "seed {}", world.scenario.seed);
            Ok(())
        });
        assert_kept(seed, &report);
    }
}

fn has_lease(world: &World, node: NodeId) -> bool {
    let running = world.hosts[&node].running.as_ref().unwrap();
    let context = running.parts.lock().context.clone().unwrap();
    running.scope.inside(|| !context.shared.lease.is_over())
}

/// Waits for a whole cluster under load. Returns the node of the active controller, and the two others.
fn settled_roles(world: &mut World) -> Result<(NodeId, [NodeId; 2]), Violation> {
    add_fast_producers(world);
    assert!(world.run_until(20_000, |world| world.views().len() == 3 && world.all_in_sync())?);
    assert!(all_write_within(world, 5_000)?);
    let active = world.active_controller().unwrap();
    Ok((active, [active % 3 + 1, (active + 1) % 3 + 1]))
}

/// Runs until every partition has a new acknowledged record. Returns false if that takes longer than `ms`.
fn all_write_within(world: &mut World, ms: u64) -> Result<bool, Violation> {
    let before: Vec<u64> = (0..PARTITIONS).map(|at| world.history.acked_in(at)).collect();
    world.run_until(ms, |world| {
        (0..PARTITIONS)
            .zip(&before)
            .all(|(at, acked)| world.history.acked_in(at) > *acked)
    })
}

fn scenario(seed: u64) -> Scenario {
    Scenario {
        partitions: PARTITIONS,
        ..calm(seed)
    }
}

fn add_fast_producers(world: &mut World) {
    for partition in 0..PARTITIONS {
        // Adds a fast producer, because the ordinary producers' pauses would distort the measured failover time.
        let writer = Writer {
            id: 5_000 + i64::from(partition),
            partition,
            idempotent: false,
            pause_ms: 10,
            seed: world.seed(),
        };
        world.spawn(world.clients.clone().write(writer));
    }
}

fn kill_again_and_again(world: &mut World, victim: fn(&World) -> Option<NodeId>) -> Result<(), Violation> {
    add_fast_producers(world);
    for _ in 0..KILLS {
        let is_whole = |world: &World| world.views().len() == 3 && world.all_in_sync() && victim(world).is_some();
        assert!(world.run_until(20_000, is_whole)?, "the cluster is whole before a kill");
        world.run_for(500)?;
        let Some(node) = victim(world) else { continue };
        let killed_at = world.now_ms;
        world.kill(node, 1_000)?;
        world.run_for(LAST_RESPONSES_MS)?;
        all_write_within(world, 5_000)?;
        let pause_ms = world.now_ms - killed_at;
        println!("seed {}: writes paused for {pause_ms} ms", world.scenario.seed);
        if pause_ms > WRITES_GO_ON_MS {
            let why = format!("node {node} was killed at {killed_at}, and writes paused for {pause_ms} ms");
            return Err(Violation::new("FAILOVER", why));
        }
    }
    Ok(())
}
