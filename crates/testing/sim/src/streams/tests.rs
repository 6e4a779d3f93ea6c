//! Runs with a streams group, and the search for its deliberate bugs.

use bugs::Bug;

use super::chaos;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_streams_seed() {
    run_one_seed_twice(Scenario::with_streams);
}

#[test]
fn streams_seeds() {
    let reports = run_seeds(Scenario::with_streams, 8, "one_streams_seed");
    for kind in ["kill", "crashed member", "paused member"] {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

#[test]
fn deliberate_bugs_of_streams_groups_are_found() {
    for (bug, promise, seed) in [
        (Bug::StreamsTaskGivenBeforeRevoked, "STR-1", 2),
        (Bug::StreamsProcessHoldsTaskTwice, "STR-3", 1),
    ] {
        assert_found(bug, &[promise], seed, Scenario::with_streams, chaos);
    }
}
