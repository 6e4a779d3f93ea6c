//! Tests that writes resume within 0.4 s after a node is killed, whether it led partitions, the quorum, or both.
//!
//! The limit is in virtual time, so a busy machine can't make the test fail. The limit includes the time that the
//! clients need to notice the closed connection, request metadata, and send again.

use crate::clients::Writer;
use crate::fabric::NodeId;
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

fn scenario(seed: u64) -> Scenario {
    Scenario {
        partitions: PARTITIONS,
        ..calm(seed)
    }
}

fn kill_again_and_again(world: &mut World, victim: fn(&World) -> Option<NodeId>) -> Result<(), Violation> {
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
    for _ in 0..KILLS {
        let is_whole = |world: &World| world.views().len() == 3 && world.all_in_sync() && victim(world).is_some();
        assert!(world.run_until(20_000, is_whole)?, "the cluster is whole before a kill");
        world.run_for(500)?;
        let Some(node) = victim(world) else { continue };
        let killed_at = world.now_ms;
        world.kill(node, 1_000)?;
        world.run_for(LAST_RESPONSES_MS)?;
        let before: Vec<u64> = (0..PARTITIONS).map(|at| world.history.acked_in(at)).collect();
        let goes_on = |world: &World| {
            (0..PARTITIONS)
                .zip(&before)
                .all(|(at, acked)| world.history.acked_in(at) > *acked)
        };
        world.run_until(5_000, goes_on)?;
        let pause_ms = world.now_ms - killed_at;
        println!("seed {}: writes paused for {pause_ms} ms", world.scenario.seed);
        if pause_ms > WRITES_GO_ON_MS {
            let why = format!("node {node} was killed at {killed_at}, and writes paused for {pause_ms} ms");
            return Err(Violation::new("FAILOVER", why));
        }
    }
    Ok(())
}
