//! Tests both transaction protocols (KIP-98, KIP-890) over many seeds. Also checks that the model finds the deliberate
//! bugs.

use bugs::Bug;
use types::TransactionVersion::{V1, V2};

use super::{Plan, Totals, run};

const SEEDS: u64 = 1_000;
const FIRST: Plan = Plan { version: Some(V1) };
const SECOND: Plan = Plan { version: Some(V2) };

fn assert_kept(plan: Plan) {
    let kept =
        |seed| run(plan, seed).unwrap_or_else(|broken| panic!("seed {seed} breaks {}: {}", broken.id, broken.why));
    let runs: Vec<Totals> = (0..SEEDS).map(kept).collect();
    let share = |has: fn(&Totals) -> bool| runs.iter().filter(|totals| has(totals)).count() * 100 / runs.len();
    assert!(share(|totals| totals.commits > 1) > 50);
    assert!(share(|totals| totals.has_new_producer_id) > 50);
    assert!(runs.iter().any(|totals| totals.fenced_commits > 0));
}

/// Asserts that three different seeds violate the property `promise`. A violation with a single seed could be luck.
fn assert_broken(plan: Plan, bug: Option<Bug>, promise: &str) {
    bugs::plant(bug);
    let breaks = |seed: &u64| run(plan, *seed).is_err_and(|broken| broken.id == promise);
    let seeds: Vec<u64> = (0..20 * SEEDS).filter(breaks).take(3).collect();
    bugs::plant(None);
    println!("{bug:?} breaks {promise}: seeds {seeds:?}");
    assert_eq!(seeds.len(), 3, "{bug:?}, {plan:?}");
}

#[test]
fn the_first_protocol_keeps_the_promises_with_late_copies_of_all_messages() {
    assert_kept(FIRST);
}

#[test]
fn the_second_protocol_keeps_the_promises_with_late_copies_of_all_messages() {
    assert_kept(SECOND);
}

#[test]
fn instances_of_both_protocols_share_a_transactional_id() {
    assert_kept(Plan { version: None });
}

/// The bugs that need a disk or a group coordinator are left to the simulation.
#[test]
fn deliberate_bugs_of_the_protocol_are_found() {
    for (bug, plan, promise) in [
        (Bug::StableAtHighWatermark, SECOND, "TXN-5"),
        (Bug::NoVerificationGuard, FIRST, "TXN-5"),
        (Bug::EqualEpochMarker, SECOND, "TXN-1"),
        (Bug::LateMarker, FIRST, "TXN-1"),
        (Bug::NoRaiseAtAbort, FIRST, "TXN-1"),
        (Bug::MarkersBeforeCommit, FIRST, "TXN-1"),
        (Bug::CompleteWithoutMarker, SECOND, "TXN-5"),
        (Bug::PrepareNotResumed, SECOND, "TXN-5"),
        (Bug::NextProducerIdNotStored, SECOND, "TXN-6"),
    ] {
        assert_broken(plan, Some(bug), promise);
    }
}
