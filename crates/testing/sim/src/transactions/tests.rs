//! Simulation tests with transactions. They also search for the deliberate transaction bugs that involve a disk or a
//! group coordinator. `crates/testing/model` finds the other deliberate transaction bugs.

use std::path::Path;

use bugs::Bug;
use storage::{read_file, write_file_atomically};

use super::chaos;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::run::{Report, run, run_with};
use crate::tests::{number, start_log};
use crate::world::{Scenario, World};

fn kept(seed: u64) -> Report {
    start_log();
    let report = run(Scenario::with_transactions(seed), 0);
    if let Some(violation) = &report.violation {
        panic!(
            "seed {seed} breaks {}: {}\n{}\nrun it again with KLAMM_SIM_SEED={seed} cargo test -p sim one_transaction_seed",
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

/// In this seed, a transaction times out while its partition's leader closes its logs.
#[test]
fn an_abort_during_a_controlled_shutdown_stays_an_abort_on_every_replica() {
    kept(403_062);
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

/// Restarts all nodes with stale high watermarks, as if the checkpoint interval were long. The test restores old
/// checkpoint files for this, because the busy log cleaner keeps the real files up to date.
fn restart_all(world: &mut World) -> Result<(), Violation> {
    let path = Path::new("/data/replication-offset-checkpoint");
    world.run_for(1_500)?;
    let old: Vec<_> = world
        .hosts
        .values()
        .map(|host| read_file(&host.disk, path).unwrap().unwrap())
        .collect();
    world.run_for(1_500)?;
    world.inflict(Fault::Kill((1..=3).map(|node| (node, 20)).collect()))?;
    for (host, content) in world.hosts.values().zip(old) {
        write_file_atomically(&host.disk, path, &content).unwrap();
    }
    Ok(())
}

#[test]
fn deliberate_bugs_of_logs_and_offsets_are_found() {
    for (bug, promises) in [
        (Bug::StableAtHighWatermark, ["TXN-5"].as_slice()),
        (Bug::SnapshotAboveHighWatermark, &["TXN-5"]),
        (Bug::PendingOffsetsShown, &["TXN-2"]),
        (Bug::AbortedKeysCompact, &["TXN-1", "TXN-4", "TXN-6"]),
        (Bug::MarkerBeforeItsData, &["COMPACT"]),
    ] {
        let middle = if bug == Bug::SnapshotAboveHighWatermark {
            |world: &mut World| (0..4).try_for_each(|_| restart_all(world))
        } else {
            chaos
        };
        let finds = |seed: &u64| {
            // The topics must sync their writes, because only synced segments are compacted, and only their producer
            // snapshots are loaded.
            let clean = Scenario {
                synced: true,
                ..Scenario::with_transactions(*seed)
            };
            let broken = |bug| run_with(Scenario { bug, ..clean }, 1, middle).violation;
            let is_found = broken(Some(bug)).is_some_and(|violation| promises.contains(&violation.id));
            if is_found {
                assert_eq!(broken(None), None, "seed {seed} without {bug:?}");
            }
            is_found
        };
        // Three seeds must find the bug, because a single seed could be luck.
        let seeds: Vec<u64> = (1..=40).filter(finds).take(3).collect();
        println!("{bug:?}: seeds {seeds:?}");
        assert_eq!(seeds.len(), 3, "{bug:?}");
    }
}
