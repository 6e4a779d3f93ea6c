//! Runs with wrong clocks, and the search for their deliberate bugs.

use bugs::Bug;

use super::chaos;
use super::course::{CHECKS_MS, DAY_MS};
use super::deposit::Deposit;
use crate::faults::Fault;
use crate::invariants::Violation;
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

/// Each node in turn stores times while its clock is behind. Then it is killed, and its successors judge those times.
fn take_over_from_slow_clocks(world: &mut World) -> Result<(), Violation> {
    for (node, name) in [(1, "first"), (2, "second"), (3, "third")] {
        world.set_clock(node, -8 * DAY_MS);
        world.run_for(CHECKS_MS)?;
        let deposit = Deposit::make(world, name)?;
        world.inflict(Fault::Kill(vec![(node, CHECKS_MS)]))?;
        world.set_clock(node, 0);
        world.run_for(4 * CHECKS_MS)?;
        deposit.check(world)?;
    }
    Ok(())
}

#[test]
fn deliberate_bugs_of_clocks_are_found() {
    let found = |bug, promises: &[&str], middle| assert_found(bug, promises, 1, Scenario::with_clocks, middle);
    found(Bug::ExpiryByOwnClock, &["TIME"], chaos);
    // A transactional id that expires at once gives its producer an unexpected error, which is a FAULT.
    found(
        Bug::StoredTimesByOwnClock,
        &["TIME", "FAULT"],
        take_over_from_slow_clocks,
    );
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
