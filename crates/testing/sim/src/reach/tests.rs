//! Runs with lasting faults of the network, and the search for their deliberate bugs.

use bugs::Bug;

use super::chaos;
use super::mishaps::MISHAPS;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_reach_seed() {
    run_one_seed_twice(Scenario::with_reach);
}

#[test]
fn reach_seeds() {
    let reports = run_seeds(Scenario::with_reach, 24, "one_reach_seed");
    for (_, kind) in MISHAPS {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

#[test]
fn a_broker_that_can_get_no_producer_ids_sends_the_producer_to_another() {
    assert_eq!(crate::run(Scenario::with_reach(976), 1).violation, None);
}

#[test]
fn deliberate_bugs_of_reach_are_found() {
    for (bug, seed) in [
        (Bug::UnreachableControllerStays, 12),
        (Bug::UnreachableBrokerLeads, 2),
        (Bug::UnreachableBrokerLeads, 10),
        (Bug::WrongNodeKept, 11),
    ] {
        assert_found(bug, &["REACH"], seed, Scenario::with_reach, chaos);
    }
}
