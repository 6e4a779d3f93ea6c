//! Random clusters, and the search for the balancer's deliberate bugs.

use bugs::Bug;

use super::ballast::BALLAST_BYTES;
use super::operator::Order;
use super::shape::Shape;
use crate::mirror::Outcome;
use crate::run::run_with;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::{Scenario, World};

#[test]
fn one_balance_seed() {
    run_one_seed_twice(Scenario::with_balance);
}

#[test]
fn random_clusters_come_to_rest_and_are_balanced() {
    let reports = run_seeds(Scenario::with_balance, 16, "one_balance_seed");
    for kind in ["new broker", "drain", "replace", "controller kill during moves"] {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

#[test]
fn a_replacement_copies_four_large_replicas_at_a_time_within_the_throttle() {
    let fits = |shape: Shape| shape.has_ballast && shape.racks == 1;
    let seed = (1..1_000).find(|seed| fits(Shape::from_seed(*seed))).unwrap();
    let report = run_with(Scenario::with_balance(seed), 1, |world| {
        world.replace_broker(1)?;
        let began_ms = world.now_ms;
        world.finish_moves()?;
        assert_eq!(world.balancing.watch.most_large_moves, 4);
        // The throttle allows a burst, and is charged after a batch.
        let least_ms = BALLAST_BYTES * 1_000 / world.balancing.shape.bytes_per_second / 2;
        assert!(world.now_ms - began_ms >= least_ms, "{} ms", world.now_ms - began_ms);
        Ok(())
    });
    assert_eq!(report.violation, None, "seed {seed}");
}

fn drain_through_a_controller_kill(world: &mut World) -> Outcome {
    world.add_broker()?;
    world.give_order(1, Order::Drain)?;
    world.kill_controller(100)
}

#[test]
fn a_replica_leaves_only_when_its_successor_is_in_sync() {
    let (bug, script) = (Bug::BalanceDropsReplicaEarly, drain_through_a_controller_kill);
    assert_found(bug, &["BAL-1"], 1, Scenario::with_balance, script);
}

#[test]
fn the_next_controller_finishes_a_drain() {
    let (bug, script) = (Bug::BalanceForgetsDrain, drain_through_a_controller_kill);
    assert_found(bug, &["BAL-5"], 1, Scenario::with_balance, script);
}

#[test]
fn a_replaced_broker_stays_registered_until_it_is_empty() {
    let bug = Bug::BalanceRemovesBrokerEarly;
    assert_found(bug, &["BAL-1"], 1, Scenario::with_balance, |world| {
        world.lose_broker(1)?;
        // The controller removes no broker that it may have heard within the session timeout.
        world.run_for(3_000)?;
        let new = world.add_broker()?;
        world.give_order(1, Order::Replace(new))
    });
}
