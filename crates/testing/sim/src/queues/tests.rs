//! Runs with a share group, and the search for its deliberate bugs.

use bugs::Bug;

use super::chaos;
use super::order::{HANDOVER, QUICK_HANDOVER, SUCCESSOR};
use crate::faults::{Fault, FaultPlan};
use crate::invariants::Violation;
use crate::run::run;
use crate::tests::{assert_found, assert_kept, run_one_seed_twice, run_seeds};
use crate::world::{Scenario, World};

#[test]
fn one_queue_seed() {
    run_one_seed_twice(Scenario::with_queues);
}

#[test]
fn queue_seeds() {
    let reports = run_seeds(Scenario::with_queues, 10, "one_queue_seed");
    assert!(reports.iter().map(|it| it.consumed).sum::<usize>() > 2_500);
    for kind in [
        "kill",
        "crashed member",
        "vanished member",
        "foreign acknowledgement",
        "altered offsets",
        "DeleteRecords",
    ] {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

/// In this seed the administrator comes before the first member. A change in timing may give it other events.
#[test]
fn an_alteration_may_create_the_group() {
    assert_kept(335, &run(Scenario::with_queues(335), 0));
}

/// Kills the leader of each partition, while members hold some records and have returned others.
fn kill_leaders(world: &mut World) -> Result<(), Violation> {
    for partition in [0, 1, 0] {
        world.run_for(900)?;
        let leader = world.leader_of(partition).unwrap_or(1);
        world.kill(leader, 200)?;
    }
    Ok(())
}

/// Freezes a leader until it is replaced. When it wakes, its locks have run out, and it tries to store that.
fn freeze_leaders(world: &mut World) -> Result<(), Violation> {
    for partition in [0, 1] {
        world.run_for(1_000)?;
        let leader = world.leader_of(partition).unwrap_or(1);
        world.inflict(Fault::Freeze(leader, 6_000))?;
        world.run_for(6_500)?;
    }
    Ok(())
}

#[test]
fn deliberate_bugs_of_queues_are_found() {
    let found = |bug, promises: &[&str], seed, middle| assert_found(bug, promises, seed, Scenario::with_queues, middle);
    found(Bug::ShareHolesForgotten, &["SHR-1"], 5, kill_leaders);
    found(Bug::ShareCountsNotStored, &["SHR-3"], 1, kill_leaders);
    found(Bug::ShareAcksNotFenced, &["SHR-2"], 2, chaos);
    found(Bug::ShareArchivedBeforeLetter, &["SHR-5"], 2, chaos);
    found(
        Bug::ShareStateNotFenced,
        &["SHR-1", "SHR-2", "SHR-4"],
        1,
        freeze_leaders,
    );
}

#[test]
fn one_ordered_seed() {
    run_one_seed_twice(Scenario::with_order);
}

#[test]
fn ordered_seeds() {
    let reports = run_seeds(Scenario::with_order, 6, "one_ordered_seed");
    for (kind, least) in [(SUCCESSOR, 500), (HANDOVER, 1)] {
        let count: u64 = reports.iter().filter_map(|it| it.faults.get(kind)).sum();
        assert!(count >= least, "{count} times {kind}");
    }
}

/// Only some seeds have prompt members, a long lock and elections.
#[test]
fn an_election_can_hand_an_ordered_queue_over_before_a_lock_ends() {
    assert!((1..80).any(|seed| {
        let report = run(
            Scenario {
                faults: FaultPlan::NONE,
                ..Scenario::with_order(seed)
            },
            0,
        );
        assert_kept(seed, &report);
        report.faults.contains_key(QUICK_HANDOVER)
    }));
}

#[test]
fn deliberate_bugs_of_the_order_are_found() {
    for (bug, promise) in [
        (Bug::OrderFreedBeforeStored, "ORD-1"),
        (Bug::OrderWithoutHandover, "ORD-2"),
    ] {
        assert_found(bug, &[promise], 1, Scenario::with_order, kill_leaders);
    }
}
