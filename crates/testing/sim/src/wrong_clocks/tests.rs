//! Runs with wrong clocks, and the search for their deliberate bugs.

use bugs::Bug;

use super::chaos;
use super::course::{CHECKS_MS, DAY_MS};
use super::deposit::Deposit;
use crate::faults::Fault;
use crate::run::run_with;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::{Scenario, World};

#[test]
fn one_clocks_seed() {
    run_one_seed_twice(Scenario::with_clocks);
}

#[test]
fn clocks_seeds() {
    run_seeds(Scenario::with_clocks, 6, "one_clocks_seed");
}

#[test]
fn deliberate_bugs_of_clocks_are_found() {
    for (bug, seed) in [(Bug::ExpiryByOwnClock, 1), (Bug::StoredTimesByOwnClock, 34)] {
        assert_found(bug, &["TIME"], seed, Scenario::with_clocks, chaos);
    }
}

#[test]
fn coordinators_store_the_new_time_after_all_clocks_were_corrected() {
    let report = run_with(Scenario::with_clocks(1), 1, |world| {
        let set_all = |world: &mut World, error_ms| (1..=3).for_each(|node| world.set_clock(node, error_ms));
        let restart_all = |world: &mut World| {
            world.inflict(Fault::Kill((1..=3).map(|node| (node, 20)).collect()))?;
            world.run_for(4 * CHECKS_MS)
        };
        Deposit::make(world, "before")?;
        set_all(world, -8 * DAY_MS);
        restart_all(world)?;
        set_all(world, 0);
        world.run_for(CHECKS_MS)?;
        let deposit = Deposit::make(world, "after")?;
        restart_all(world)?;
        deposit.check(world)
    });
    assert_eq!(report.violation, None);
}
