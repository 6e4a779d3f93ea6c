//! Runs with scarce resources, and the search for their deliberate bug.

use bugs::Bug;

use super::chaos;
use super::course::SCARCITIES;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_overload_seed() {
    run_one_seed_twice(Scenario::with_overload);
}

#[test]
fn overload_seeds() {
    let reports = run_seeds(Scenario::with_overload, 8, "one_overload_seed");
    for (_, kind) in SCARCITIES {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

#[test]
fn a_watchdog_that_takes_a_stalled_disk_for_a_failed_one_is_found() {
    let with_stalls = |seed| Scenario::with_overload(seed * SCARCITIES.len() as u64 + 1);
    assert_found(Bug::LongSyncFailsDisk, &["FAULT"], 1, with_stalls, chaos);
}
