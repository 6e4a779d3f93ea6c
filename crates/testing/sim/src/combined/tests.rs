//! Runs with combined features, and the search for the deliberate bugs between them.

use std::collections::BTreeMap;

use bugs::Bug;

use super::chaos;
use crate::features::Feature::{self, Bucket, Mirror, Transactions, Undo};
use crate::run::run;
use crate::tests::{assert_found, assert_kept, run_one_seed_twice, run_seeds, start_log};
use crate::world::Scenario;

#[test]
fn one_combined_seed() {
    run_one_seed_twice(Scenario::combined);
}

#[test]
fn combined_seeds() {
    let mut pairs = BTreeMap::<String, u64>::new();
    for (pair, count) in run_seeds(Scenario::combined, 2, "one_combined_seed")
        .into_iter()
        .flat_map(|it| it.pairs)
    {
        *pairs.entry(pair).or_default() += count;
    }
    println!("{pairs:?}");
    assert!(pairs.values().any(|count| *count > 0));
}

#[test]
fn seeds_that_found_faults_keep_the_promises() {
    start_log();
    // An undeleted replica forgot its high watermark, while its log didn't.
    // In 2471, a rescue didn't search two brokers that came back while it began.
    // In 2554, a mirror wrote a marker that its source never had.
    // In 450, a standby kept a removed offset, because the source had the table only in its tier.
    for seed in [122, 450, 1613, 2471, 2554] {
        // None of them erased beside a mirror.
        let scenario = Scenario::combined(seed);
        let erases = scenario.has(Feature::Erase) && !scenario.has(Mirror);
        assert_kept(seed, &run(scenario.with(Feature::Erase, erases), 60));
    }
}

/// The `nth` seed that has the features `on`, and lacks the features `off`.
fn nth_with(nth: u64, on: &[Feature], off: &[Feature]) -> Scenario {
    let fits = |it: &Scenario| on.iter().all(|feature| it.has(*feature)) && !off.iter().any(|feature| it.has(*feature));
    (1..)
        .map(|seed| Scenario::combined(seed).with(Feature::Erase, on.contains(&Feature::Erase)))
        .filter(fits)
        .nth(usize::try_from(nth).unwrap())
        .unwrap()
}

#[test]
fn erased_records_leave_every_disk_and_the_bucket() {
    start_log();
    let scenario = nth_with(0, &[Feature::Erase, Bucket], &[Mirror, Undo]);
    let report = run(scenario, 60);
    assert_kept(scenario.seed, &report);
    assert!(report.faults.contains_key("erased bucket"), "{:?}", report.faults);
}

#[test]
fn erased_records_leave_a_standby_too() {
    start_log();
    let scenario = nth_with(0, &[Feature::Erase, Mirror], &[Bucket, Undo]);
    let report = run(scenario, 60);
    assert_kept(scenario.seed, &report);
    assert!(report.pairs["mirror and erase"] > 0, "{:?}", report.pairs);
}

#[test]
fn the_deliberate_bug_between_a_transaction_and_an_undelete_is_found() {
    assert_found(
        Bug::ReplaceIgnoresTransactions,
        &["TXN-1"],
        3,
        |nth| nth_with(nth, &[Transactions, Undo], &[Mirror]),
        chaos,
    );
}

#[test]
fn the_deliberate_bug_between_a_deletion_and_a_rescue_is_found() {
    assert_found(
        Bug::RescueIgnoresId,
        &["KEEP"],
        38,
        |nth| nth_with(nth, &[Undo], &[Mirror, Bucket]),
        chaos,
    );
}

#[test]
fn the_deliberate_bug_between_an_undone_reset_and_a_mirror_is_found() {
    assert_found(
        Bug::MirrorKeepsRemovedOffset,
        &["MIR-5"],
        0,
        |nth| nth_with(nth, &[Undo, Mirror], &[Bucket]),
        chaos,
    );
}

#[test]
fn the_deliberate_bug_between_an_undelete_and_a_copy_back_is_found() {
    assert_found(
        Bug::UndeleteForgetsMirror,
        &["TRUE"],
        0,
        |nth| nth_with(nth, &[Undo, Mirror], &[Bucket]),
        chaos,
    );
}
