//! Random runs of this workload.

use super::bookmarks::SAVED;
use super::undo::{RETURNED, UNDELETED};
use super::undoer::INTERRUPTED;
use crate::run::{Report, run};
use crate::tests::{number, run_seeds, start_log};
use crate::world::Scenario;

pub(super) fn assert_kept(seed: u64, report: &Report) {
    if let Some(violation) = &report.violation {
        panic!(
            "seed {seed} breaks {}: {}\n{}\nrun it again with KLAMM_SIM_SEED={seed} cargo test -p sim one_keeping_seed",
            violation.id,
            violation.why,
            report.tail.join("\n")
        );
    }
}

#[test]
fn one_keeping_seed() {
    start_log();
    let seed = number("KLAMM_SIM_SEED").unwrap_or(7);
    assert_kept(seed, &run(Scenario::with_keeping(seed), 0));
}

#[test]
fn keeping_seeds() {
    let reports = run_seeds(Scenario::with_keeping, 15, "one_keeping_seed");
    for kind in [UNDELETED, RETURNED, SAVED, INTERRUPTED] {
        let runs = reports.iter().filter(|it| it.faults.get(kind) > Some(&0)).count();
        assert!(runs >= reports.len() / 3, "only {runs} runs count a {kind}");
    }
}

/// Each of these seeds has found a fault. A change in timing may give a seed other events.
#[test]
fn seeds_that_found_faults_keep_the_promises() {
    start_log();
    for seed in [
        16,   // A clean replica left the ISR before the others turned out to be unclean.
        61,   // A directory without a topic id blocked a move.
        106,  // The leader kept putting a damaged replica back into the ISR.
        188,  // A search by time skipped a missing segment.
        205,  // An old snapshot gave a producer a wrong sequence.
        24,   // The last batch of a shortened segment stood for the lost ones.
        206,  // A repair took nothing from a replica that ended inside the damage.
        333,  // The repair of a deleted topic took its directory offline.
        555,  // Nothing noticed that the directory of an empty log was gone.
        1936, // The search for aborted transactions believed a damaged base offset.
        2101, // A follower waited for records that its leader had deleted.
        2251, // A repair below the log start offset left a transaction open.
        409,  // No follower could copy a leader's only batch, whose epoch was damaged.
        2442, // A log without any recorded epoch passed the check of its epochs.
        3219, // A leader that was handing over tried to change the voters without a pause.
        3793, // A restart dropped the aborted transaction of a damaged marker.
        3987, // A follower didn't retry a truncation after the repair.
        534,  // The first batch of a log kept its damaged leader epoch.
        584,  // After a kill, segments that DeleteRecords had removed counted as missing.
        163,  // A second start forgot that the first had found a damaged journal.
        296,  // Records that the journal restored below the recovery point lost their aborted transactions.
        925,  // A retry was acknowledged although its batch had been skipped.
        1713, // An outdated replica was elected, because retention had emptied the others.
        1827, // A rescue preferred an old end of a log, whose leader epoch was damaged.
    ] {
        assert_kept(seed, &run(Scenario::with_keeping(seed), 60));
    }
}
