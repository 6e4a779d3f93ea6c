//! Seeds with transactions, and the deliberate bugs that need a disk or a group coordinator. `crates/testing/model` finds the others.

use bugs::Bug;

use crate::run::{Report, run};
use crate::tests::{number, start_log};
use crate::world::Scenario;

fn kept(seed: u64) -> Report {
    start_log();
    let report = run(Scenario::with_transactions(seed), 0);
    if let Some(violation) = &report.violation {
        panic!(
            "seed {seed} breaks {}: {}\n{}\nrun it again with KLAMM_SIM_SEED={seed} cargo test --release -p sim one_transaction_seed",
            violation.id,
            violation.why,
            report.tail.join("\n")
        );
    }
    report
}

#[test]
fn one_transaction_seed_twice_gives_the_same_trace() {
    let seed = number("KLAMM_SIM_SEED").unwrap_or(7);
    assert_eq!(kept(seed), kept(seed));
}

#[test]
fn transactions_keep_their_promises_under_faults() {
    let reports: Vec<Report> = (1..=40).map(kept).collect();
    let sum = |count: fn(&Report) -> usize| reports.iter().map(count).sum::<usize>();
    assert!(sum(|report| report.commits) > 400);
    assert!(sum(|report| report.aborts) > 200);
    assert!(sum(|report| report.compacted) > 400);
    for kind in [
        "zombie",
        "abandoned transaction",
        "pause around the timeout",
        "kill",
        "crash at a write",
    ] {
        assert!(
            reports.iter().any(|report| report.faults.contains_key(kind)),
            "no {kind}"
        );
    }
}

#[test]
fn deliberate_bugs_of_logs_and_offsets_are_found() {
    for (bug, promises) in [
        (Bug::StableAtHighWatermark, ["TXN-5"].as_slice()),
        (Bug::SnapshotAboveHighWatermark, &["TXN-5"]),
        (Bug::PendingOffsetsShown, &["TXN-2"]),
        (Bug::AbortedKeysCompact, &["TXN-1", "TXN-2", "TXN-4", "TXN-6"]),
        (Bug::MarkerBeforeItsData, &["COMPACT"]),
    ] {
        let finds = |seed: &u64| {
            let scenario = Scenario {
                bug: Some(bug),
                ..Scenario::with_transactions(*seed)
            };
            run(scenario, 1)
                .violation
                .is_some_and(|violation| promises.contains(&violation.id))
        };
        // Three seeds show that the search needs no luck.
        let seeds: Vec<u64> = (1..=150).filter(finds).take(3).collect();
        println!("{bug:?}: seeds {seeds:?}");
        assert_eq!(seeds.len(), 3, "{bug:?}");
    }
}
