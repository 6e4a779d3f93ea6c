//! Each episode alone, random runs, and deliberate bugs.

use bugs::Bug;

use super::plan::{Plan, Retention};
use super::store::Trouble;
use crate::clients::TOPIC;
use crate::faults::Fault;
use crate::mirror::Outcome;
use crate::run::run_with;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::view::TRANSACTIONS_TOPIC;
use crate::world::{Scenario, World};

type Script = fn(&mut World) -> Outcome;

/// Begins a run that tiers, copies and keeps everything.
pub(super) fn begin(world: &mut World, has_transactions: bool) -> Outcome<&mut World> {
    world.tiering.plan = Plan {
        copies: true,
        is_tiered: true,
        retention: Retention::Endless,
        has_transactions,
    };
    world.begin_tiering().map(|()| world)
}

fn assert_breaks(bug: Bug, promises: &[&str], seed: u64, script: Script) {
    assert_found(bug, promises, seed, Scenario::with_bucket, script);
}

#[test]
fn one_bucket_seed_twice_gives_the_same_trace() {
    run_one_seed_twice(Scenario::with_bucket);
}

#[test]
fn the_bucket_keeps_its_promises_under_faults() {
    let reports = run_seeds(Scenario::with_bucket, 8, "one_bucket_seed");
    assert!(reports.iter().any(|report| report.aborts > 0 && report.compacted > 0));
    for kind in ["loss of all disks", "restore point", "DeleteRecords", "kill"] {
        assert!(
            reports.iter().any(|report| report.faults.contains_key(kind)),
            "no {kind}"
        );
    }
}

#[test]
fn records_stay_on_the_disks_until_the_bucket_has_them() {
    assert_breaks(Bug::TierDropsAboveMark, &["TIER-1"], 1, |world| {
        begin(world, true)?.lose_bucket()
    });
}

#[test]
fn an_unclean_election_keeps_the_tiered_records() {
    assert_breaks(Bug::TierLeadsWithoutPrefix, &["ACK", "VIS"], 1, |world| {
        begin(world, false)?.elect_uncleanly()
    });
}

#[test]
fn the_log_starts_in_the_bucket_also_after_a_lost_piece() {
    assert_breaks(Bug::TierStartsLocally, &["TIER-3"], 1, |world| {
        begin(world, true)?.lose_piece()
    });
}

#[test]
fn the_sweeper_deletes_only_what_nothing_needs() {
    assert_breaks(Bug::TierSweepsNeededPieces, &["TIER-4"], 1, |world| {
        begin(world, true)?.pass_hours()
    });
}

#[test]
fn the_old_values_of_a_quiet_topic_leave_the_disks_and_the_bucket() {
    assert_breaks(Bug::CopyIgnoresRewrites, &["ERASE"], 1, |world| {
        begin(world, true)?.run_for(2_000)?;
        world.fall_quiet()
    });
}

#[test]
fn a_clean_election_needs_no_bucket() {
    assert_breaks(Bug::TierElectionNeedsBucket, &["TIER-5"], 1, |world| {
        begin(world, false)?.lose_bucket()
    });
}

#[test]
fn aborted_records_stay_hidden_through_two_restores() {
    assert_breaks(Bug::TierForgetsAborted, &["VIS"], 1, |world| {
        begin(world, true)?.lose_all_disks()?;
        world.wait_for_uploads()?;
        world.lose_all_disks()
    });
}

#[test]
fn a_consumer_keeps_its_position_while_a_slow_restore_loads_the_logs() {
    let report = run_with(Scenario::with_bucket(1), 1, |world| {
        let slow = (1..=3).map(|node| (node, (Trouble::Slow, 15_000)));
        begin(world, false)?.tiering.store.lock().troubles.extend(slow);
        world.lose_all_disks()
    });
    assert_eq!(report.violation, None);
}

fn four_nodes(seed: u64) -> Scenario {
    Scenario {
        nodes: 4,
        ..Scenario::with_bucket(seed)
    }
}

/// A slow node without these replicas delays the steps of a round, but no transaction.
fn slow_rounds(world: &mut World) -> Outcome {
    for (topic, index) in [(TRANSACTIONS_TOPIC, 0), (TOPIC, 0), (TOPIC, 1)] {
        world.assign(topic, index, vec![2, 3, 4]);
    }
    world.inflict(Fault::Slow(1, 35, 6_000))?;
    world.run_for(6_000)
}

#[test]
fn no_coordinator_decides_while_a_point_takes_its_offsets() {
    assert_found(Bug::PointWithoutPause, &["POINT-1"], 1, four_nodes, |world| {
        slow_rounds(begin(world, true)?)
    });
}

#[test]
fn slow_rounds_are_complete_beside_compaction_and_local_retention() {
    let report = run_with(four_nodes(1), 1, |world| slow_rounds(begin(world, true)?));
    assert_eq!(report.violation, None);
    let count = |kind| report.faults.get(kind).copied().unwrap_or(0);
    assert!(report.compacted > 0 && count("restore point") > 0);
    // A pass may still remove a tombstone between two reads of one round.
    assert!(count("partition that a point misses") <= 1, "{:?}", report.faults);
}
