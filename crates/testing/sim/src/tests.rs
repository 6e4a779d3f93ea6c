//! The simulation's tests: single faults, determinism, many seeds, and deliberate bugs.

use bugs::Bug;
use types::BrokerId;

use crate::faults::{Fault, FaultPlan};
use crate::invariants::Violation;
use crate::run::{Report, chaos, run, run_with};
use crate::view::{event_partitions, newest_image};
use crate::world::{Scenario, Workload, World};

pub(crate) fn calm(seed: u64) -> Scenario {
    Scenario {
        seed,
        nodes: 3,
        partitions: 1,
        chaos_ms: 3_000,
        faults: FaultPlan::NONE,
        synced: false,
        churn: false,
        starts_old: false,
        workload: Workload::Ordinary,
        bug: None,
    }
}

#[expect(clippy::disallowed_methods, reason = "how a seed is run again")]
pub(crate) fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

#[expect(clippy::disallowed_methods, reason = "how a seed is looked at")]
pub(crate) fn start_log() {
    if let Ok(filter) = std::env::var("KLAMM_SIM_LOG") {
        let _ = tracing_subscriber::fmt()
            .with_env_filter(tracing_subscriber::EnvFilter::new(filter))
            .without_time()
            .with_ansi(false)
            .with_writer(std::io::stderr)
            .try_init();
    }
}

pub(crate) fn assert_kept(seed: u64, report: &Report) {
    if let Some(Violation { id, why }) = &report.violation {
        panic!(
            "seed {seed} breaks {id}: {why}\n{}\nrun it again with KLAMM_SIM_SEED={seed} cargo test -p sim one_seed -- \
             --nocapture (KLAMM_SIM_LOG=debug for the nodes' logs)",
            report.tail.join("\n")
        );
    }
}

/// Runs seeds of a workload, and returns their reports. `KLAMM_SIM_FIRST` and `KLAMM_SIM_SEEDS` choose other seeds.
/// `test` repeats one of them. A seed that fails prints its last events, and the others still run.
pub(crate) fn run_seeds(scenario: fn(u64) -> Scenario, count: u64, test: &str) -> Vec<Report> {
    start_log();
    let first = number("KLAMM_SIM_FIRST").unwrap_or(1);
    let seeds = first..first + number("KLAMM_SIM_SEEDS").unwrap_or(count);
    let (mut reports, mut broken) = (Vec::new(), String::new());
    for seed in seeds {
        let report = run(scenario(seed), 0);
        if let Some(Violation { id, why }) = &report.violation {
            println!("seed {seed} breaks {id}: {why}\n{}", report.tail.join("\n"));
            broken += &format!("seed {seed} breaks {id}: {}\n", why.lines().next().unwrap_or_default());
        }
        reports.push(report);
    }
    assert!(
        broken.is_empty(),
        "{broken}run one again with KLAMM_SIM_SEED=… cargo test -p sim {test}"
    );
    reports
}

/// Runs the seed in `KLAMM_SIM_SEED` twice. It must keep all promises, and give the same events.
pub(crate) fn run_one_seed_twice(scenario: fn(u64) -> Scenario) {
    start_log();
    let seed = number("KLAMM_SIM_SEED").unwrap_or(7);
    let report = run(scenario(seed), 0);
    if let Some(Violation { id, why }) = &report.violation {
        panic!("seed {seed} breaks {id}: {why}\n{}", report.tail.join("\n"));
    }
    assert_eq!(report, run(scenario(seed), 0));
}

/// Asserts that a deliberate bug breaks one of these promises. The search begins at `seed`, which found the bug when it
/// was chosen. It goes on with later seeds, because a change in timing gives a seed other events.
pub(crate) fn assert_found(
    bug: Bug,
    promises: &[&str],
    seed: u64,
    scenario: fn(u64) -> Scenario,
    middle: fn(&mut World) -> Result<(), Violation>,
) {
    start_log();
    let broken = |seed, bug| run_with(Scenario { bug, ..scenario(seed) }, 1, middle).violation;
    let finds = |seed| {
        let Violation { id, why } = broken(seed, Some(bug))?;
        if !promises.contains(&id) {
            println!(
                "{bug:?}: seed {seed} breaks {id} instead: {}",
                why.lines().next().unwrap_or_default()
            );
            return None;
        }
        Some((seed, why))
    };
    let found = (seed..seed + 40).find_map(finds);
    let (seed, why) = found.unwrap_or_else(|| panic!("{bug:?} wasn't found"));
    println!("{bug:?}: seed {seed}: {}", why.lines().next().unwrap_or_default());
    assert_eq!(broken(seed, None), None, "seed {seed} without {bug:?}");
}

#[test]
fn a_killed_leader_is_replaced_and_nothing_acknowledged_is_lost() {
    start_log();
    let report = run_with(calm(1), 0, |world: &mut World| {
        world.run_for(1_000)?;
        let leader = world.leader_of(0).unwrap_or(1);
        world.kill(leader, 1_500)?;
        world.run_for(4_000)
    });
    assert_kept(1, &report);
    assert!(report.acked > 50 && report.consumed > 50, "{report:?}");
}

#[test]
fn a_broker_that_clients_cannot_reach_leads_nothing_until_its_address_answers() {
    start_log();
    let report = run_with(calm(5), 0, |world: &mut World| {
        world.run_for(1_000)?;
        let leader = world.leader_of(0).unwrap_or(1);
        world.inflict(Fault::Unreachable(leader, 100, 9_000))?;
        let acked = world.history.acked();
        for _ in 0..80 {
            world.run_for(100)?;
            assert_ne!(world.leader_of(0), Some(leader));
        }
        assert!(world.all_in_sync(), "it follows");
        assert!(world.history.acked() > acked + 100);
        let preferred = |world: &World| world.leader_of(0) == Some(leader);
        assert!(world.run_until(45_000, preferred)?, "it leads again");
        Ok(())
    });
    assert_kept(5, &report);
}

#[test]
fn a_calm_cluster_acknowledges_steadily_whether_synced_or_not() {
    start_log();
    for synced in [false, true] {
        let report = run(Scenario { synced, ..calm(2) }, 0);
        assert_kept(2, &report);
        // Three producers write for three seconds, with pauses of 80 ms on average and two records in a batch.
        assert!(report.acked > 100, "synced {synced}: {report:?}");
    }
}

#[test]
fn the_groups_offsets_are_compacted_while_they_are_committed() {
    start_log();
    let scenario = Scenario {
        chaos_ms: 15_000,
        ..calm(3)
    };
    let report = run(scenario, 0);
    assert_kept(3, &report);
    assert!(report.compacted > 0, "{report:?}");
}

/// Without network faults, a node with a full disk hands over its leaderships within this time.
const HANDOVER_MS: u64 = 500;

/// Returns the nodes that are in the ISR of every partition, and whether any node in `full` leads a partition.
fn in_sync_and_led_by(world: &World, full: &[i32]) -> (Vec<i32>, bool) {
    let Some(image) = newest_image(&world.views()) else {
        return (Vec::new(), false);
    };
    let partitions: Vec<_> = event_partitions(&image)
        .into_iter()
        .filter_map(|id| image.partition(id).cloned())
        .collect();
    let in_sync = (1..=3).filter(|node| {
        partitions
            .iter()
            .all(|partition| partition.isr.contains(&BrokerId(*node)))
    });
    let leads = partitions
        .iter()
        .any(|partition| partition.leader.is_some_and(|leader| full.contains(&leader.0)));
    (in_sync.collect(), leads)
}

fn expect(holds: bool, why: &str) -> Result<(), Violation> {
    if holds {
        Ok(())
    } else {
        Err(Violation::new("ROOM", why.to_owned()))
    }
}

#[test]
fn a_full_disk_stops_no_writes_while_others_have_room_and_gets_its_leaderships_back() {
    start_log();
    for seed in 1..=6 {
        let scenario = Scenario {
            partitions: 3,
            ..calm(seed)
        };
        let report = run_with(scenario, 60, |world: &mut World| {
            world.run_for(1_000)?;
            let full = 1 + i32::try_from(world.scenario.seed % 3).unwrap_or(0);
            world.inflict(Fault::DiskFull(full, 0, 6_000))?;
            // A replica notices the full disk at its next append. Producers pause for at most 160 ms between writes.
            let others: Vec<i32> = (1..=3).filter(|node| *node != full).collect();
            let handed_over = |world: &World| in_sync_and_led_by(world, &[full]) == (others.clone(), false);
            expect(
                world.run_until(HANDOVER_MS, handed_over)?,
                "the full node leads, or is in sync, for too long",
            )?;
            while world.hosts.values().any(|host| host.heals_at.is_some()) {
                let before = world.history.acked();
                world.run_for(1_000)?;
                expect(world.history.acked() > before, "nothing is written for a second")?;
            }
            let leads_again = |world: &World| in_sync_and_led_by(world, &[full]) == (vec![1, 2, 3], true);
            expect(world.run_until(6_000, leads_again)?, "it has room, and leads nothing")
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn where_all_disks_are_full_writes_go_on_within_five_seconds_of_there_being_room() {
    start_log();
    for seed in 1..=6 {
        let report = run_with(calm(seed), 60, |world: &mut World| {
            world.run_for(1_000)?;
            let room = world.scenario.seed * 500;
            for node in 1..=3 {
                world.inflict(Fault::DiskFull(node, room * u64::from(node.unsigned_abs()), 5_000))?;
            }
            world.run_for(5_000)?;
            let before = world.history.acked();
            let goes_on = world.run_until(5_000, |world| world.history.acked() > before)?;
            expect(goes_on, "there is room, and nothing is written")
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn a_node_whose_disk_went_back_in_time_joins_anew_and_loses_nothing() {
    start_log();
    for seed in 1..=4 {
        let mut scenario = calm(seed);
        scenario.faults.restores = true;
        let report = run_with(scenario, 60, |world: &mut World| {
            world.run_for(1_000)?;
            let node = 1 + i32::try_from(world.scenario.seed % 3).unwrap_or(0);
            // When this process dies, the simulator takes the disk copy that `Fault::Restore` uses below.
            world.kill(node, 200)?;
            world.run_for(300)?;
            let is_whole = |world: &World| world.views().len() == 3 && world.all_in_sync();
            assert!(world.run_until(10_000, is_whole)?, "whole after the kill");
            let acked = world.history.acked();
            world.run_for(1_000)?;
            assert!(world.history.acked() > acked, "the copy lacks records");
            world.inflict(Fault::Restore(node, 200))?;
            assert_eq!(world.faults.get("restored disk"), Some(&1));
            world.run_for(300)?;
            assert!(world.run_until(20_000, is_whole)?, "whole after the restore");
            Ok(())
        });
        assert_kept(seed, &report);
    }
}

#[test]
fn a_repeated_seed_gives_the_same_trace() {
    start_log();
    for seed in [3, 4] {
        let first = run(Scenario::from_seed(seed), 0);
        let second = run(Scenario::from_seed(seed), 0);
        assert_eq!(first, second);
    }
}

/// A smoke test that runs fixed seeds without the rarer faults: crashes at disk operations, restored disks and
/// unreachable addresses. Most runs of the test `seeds` include those faults. This test reproduces no particular bug,
/// because any change in timing makes a seed produce different events.
#[test]
fn seeds_without_the_rarer_faults_keep_the_promises() {
    start_log();
    for seed in [6, 8, 15, 23, 27, 32, 61, 89, 90, 125, 150, 398, 20_411, 21_366, 23_225] {
        let mut scenario = Scenario::from_seed(seed);
        scenario.faults.crashes = false;
        scenario.faults.restores = false;
        scenario.faults.addresses = false;
        assert_kept(seed, &run(scenario, 60));
    }
}

/// In this seed, a controller loses its leadership while it commits a broker's registration.
#[test]
fn a_broker_that_registered_with_a_deposed_controller_finds_the_active_one() {
    start_log();
    assert_kept(425, &run(Scenario::from_seed(425), 60));
}

/// The fault scripts that expose the deliberate bugs (`middle_for`) cause no violation if no bug is planted.
#[test]
fn the_scripts_break_no_promise() {
    start_log();
    for (bug, seed) in [(Bug::AckBeforeWrite, 1), (Bug::AckBeforeWrite, 2)] {
        let scenario = Scenario {
            bug: None,
            ..Scenario::for_bug(bug, seed)
        };
        assert_kept(seed, &run_with(scenario, 60, middle_for(bug)));
    }
}

#[test]
fn one_seed() {
    start_log();
    let seed = number("KLAMM_SIM_SEED").unwrap_or(7);
    let started = std::time::Instant::now();
    let report = run(Scenario::from_seed(seed), 4_000);
    println!(
        "seed {seed}: trace {:016x}, {} ms, {} virtual, {} acked, {} consumed, {} events",
        report.trace,
        started.elapsed().as_millis(),
        report.virtual_ms,
        report.acked,
        report.consumed,
        report.events
    );
    assert_kept(seed, &report);
}

#[test]
fn seeds() {
    start_log();
    let first = number("KLAMM_SIM_FIRST").unwrap_or(1);
    let count = number("KLAMM_SIM_SEEDS").unwrap_or(15);
    let (mut broken, mut acked) = (Vec::new(), 0);
    for seed in first..first + count {
        let report = run(Scenario::from_seed(seed), 60);
        acked += report.acked;
        if let Some(violation) = report.violation {
            println!("seed {seed} breaks {}: {}", violation.id, violation.why);
            println!("{}", report.tail.join("\n"));
            broken.push((seed, violation.id));
        }
    }
    println!("{count} seeds from {first}, {acked} records acknowledged");
    assert!(
        broken.is_empty(),
        "seeds {broken:?}: run one again with KLAMM_SIM_SEED=… cargo test -p sim one_seed"
    );
}

/// Returns how many seeds may be tried to find a deliberate bug, and the ids of the guarantees that the bug may
/// violate. The limit is well above the number of seeds that were ever needed. So if a bug isn't found, a check has
/// stopped working.
fn look_for(bug: Bug) -> (u64, &'static [&'static str]) {
    match bug {
        Bug::TruncateByHighWatermark | Bug::AckBeforeWrite => (60, &["ACK", "VIS", "HW-1", "HW-2", "HW-3"]),
        // About one seed in 36 finds this bug, because the whole ISR must lose power while it has unsynced records.
        // COMPACT stands for such records in a compacted topic.
        Bug::EqualBootId => (240, &["ACK", "VIS", "HW-1", "HW-2", "HW-3", "COMPACT"]),
        // This bug can also violate LIVE. If an acknowledgement is counted for the wrong follower, the right follower
        // gets no credit for it and never joins the ISR.
        Bug::CountOldStreamsAck => (60, &["ACK", "VIS", "HW-1", "HW-2", "HW-3", "LIVE"]),
        // In a compacted topic, replicas with different records at one offset violate COMPACT.
        Bug::SkipEpochCheck => (60, &["ACK", "VIS", "HW-1", "HW-2", "HW-3", "FAULT", "LIVE", "COMPACT"]),
        Bug::VoteWithoutSync => (120, &["META", "FAULT"]),
        Bug::IgnoreMaximalIsr => (120, &["ACK", "VIS", "HW-3"]),
        Bug::RiseUnderMinIsr => (60, &["HW-3"]),
        Bug::ForgetProducersAtFailover => (60, &["ACK", "IDEM"]),
        // With this bug the change of voters never completes, because no node answers for the voter with the wiped
        // disk's old directory id. In rare runs, two leaders both commit entries.
        Bug::TwoVotersOfOneId => (60, &["META", "LIVE"]),
        _ => panic!("{bug:?} needs transactions"),
    }
}

/// Returns the fault phase of a simulation that searches for `bug`. The phase injects the seed's random faults, or
/// follows a script if random faults would need too many seeds.
fn middle_for(bug: Bug) -> fn(&mut World) -> Result<(), Violation> {
    match bug {
        Bug::AckBeforeWrite => cut_power_while_disks_stall,
        _ => chaos,
    }
}

/// Cuts the power of all hosts while their disks stall. Records that were acknowledged in that time are lost if they weren't synced.
fn cut_power_while_disks_stall(world: &mut World) -> Result<(), Violation> {
    for _ in 0..3 {
        world.run_for(1_000)?;
        for node in 1..=3 {
            world.inflict(Fault::DiskStall(node, 400))?;
        }
        world.run_for(300)?;
        world.inflict(Fault::PowerCut((1..=3).map(|node| (node, 100)).collect()))?;
        world.run_for(3_000)?;
    }
    Ok(())
}

#[test]
fn every_deliberate_bug_is_found() {
    start_log();
    let mut missed = Vec::new();
    // `IgnoreMaximalIsr` is skipped, because finding it would need too many seeds. The bug shows only in the few
    // milliseconds between the commit of an ISR expansion and the leader learning of it. crates/testing/model finds
    // this bug.
    for bug in Bug::ALL.into_iter().filter(|bug| *bug != Bug::IgnoreMaximalIsr) {
        let (seeds, promises) = look_for(bug);
        let found = (1..=seeds).find_map(|seed| {
            let scenario = Scenario::for_bug(bug, seed);
            let report = run_with(scenario, 1, middle_for(bug));
            report.violation.map(|violation| (seed, violation))
        });
        println!(
            "{bug:?}: {:?}",
            found
                .as_ref()
                .map(|(seed, violation)| (seed, violation.id, violation.why.lines().next()))
        );
        if found.is_none_or(|(_, violation)| !promises.contains(&violation.id)) {
            missed.push(bug);
        }
    }
    assert!(missed.is_empty(), "not found, or taken for something else: {missed:?}");
}
