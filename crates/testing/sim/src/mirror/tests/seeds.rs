//! Random runs, with and without deliberate bugs.

use bugs::Bug;

use super::groups::{commit, offset};
use super::script::{ROUNDS_MS, without_faults};
use crate::mirror::chaos;
use crate::mirror::crew::LATE;
use crate::mirror::sites::{A, Outcome, play};
use crate::run::run;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::transactions::Place::Input;
use crate::world::{Scenario, World};

#[test]
fn one_mirror_seed_twice_gives_the_same_trace() {
    run_one_seed_twice(Scenario::with_mirror);
}

#[test]
fn mirrors_keep_their_promises_under_faults() {
    let reports = run_seeds(Scenario::with_mirror, 4, "one_mirror_seed");
    assert!(reports.iter().all(|report| report.commits > 0 && report.consumed > 0));
    assert!(reports.iter().any(|report| report.compacted > 0));
    for kind in [
        "planned stop",
        "interrupted stop",
        "copy back",
        "interrupted copy back",
        "forced stop",
        "truncation",
        "fault between sites",
        "kill",
    ] {
        assert!(
            reports.iter().any(|report| report.faults.contains_key(kind)),
            "no {kind}"
        );
    }
}

#[test]
fn after_a_failback_a_log_that_ends_where_its_source_starts_loses_its_own_records() {
    assert_eq!(run(Scenario::with_mirror(34), 0).violation, None);
}

#[test]
fn deliberate_bugs_of_mirrors_are_found() {
    for (bug, promise, seed) in [
        (Bug::MirrorEpochNotRaised, "MIR-4", 2),
        (Bug::MirrorSharesProducerIds, "MIR-6", 1),
        (Bug::MirrorRewindsGroup, "MIR-5", 1),
        (Bug::AbandonedStopCountsAsDone, "MIR-7", 1),
        (Bug::CopyBackForgetsEarlierRuns, "ACK", 1),
    ] {
        assert_found(bug, &[promise], seed, Scenario::with_mirror, chaos);
    }
    // Few random runs have a mirror that lags while the source answers all other requests.
    assert_found(Bug::MirrorOffsetAboveEnd, &["MIR-5"], 1, without_faults, commit_ahead);
    assert_found(Bug::MirrorStopsEarly, &["MIR-7"], 1, without_faults, stop_behind);
}

/// A group commits an offset that the mirror hasn't reached.
fn commit_ahead(world: &mut World) -> Outcome {
    play(world, 2, |sites| {
        sites.begin(&[])?;
        sites.lose_fetches();
        sites.write(A, Input, 1)?;
        commit(sites, A, LATE, Input, 40)?;
        sites.run_for(ROUNDS_MS)?;
        offset(sites, LATE, Input).map(drop)
    })
}

/// A planned stop begins while the mirror waits for an answer that was lost.
fn stop_behind(world: &mut World) -> Outcome {
    play(world, 2, |sites| {
        let mut operator = sites.begin(&[])?;
        sites.lose_fetches();
        sites.write(A, Input, 2)?;
        sites.tamper(None);
        operator.stop(sites, (), 0)
    })
}
