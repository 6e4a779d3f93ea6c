//! Checks that no order of events violates a property of the model, and that each planted bug causes a violation.
//!
//! `KLAMM_MODEL_DEPTH=2 cargo test -p model -- --nocapture` searches two steps deeper than the default.

use bugs::Bug;

use crate::{Outcome, Scenario, Step, World, explore, histories, long_histories, scenarios};

/// The maximum number of states in a search. That many states take about 4 GB of memory.
const MAX_STATES: usize = 8_000_000;

fn run(scenario: &Scenario, depth: usize) -> Outcome {
    let world = scenario.begin().expect("the script breaks nothing");
    let outcome = explore(world, depth, MAX_STATES);
    println!(
        "{}: {} states, {} steps, {} deep{}",
        scenario.name,
        outcome.states,
        outcome.steps,
        outcome.depth,
        if outcome.complete { ", complete" } else { "" },
    );
    outcome
}

/// Additional depth of the search, from the environment.
#[expect(clippy::disallowed_methods, reason = "a test's own switch")]
fn deeper() -> usize {
    std::env::var("KLAMM_MODEL_DEPTH").map_or(0, |depth| depth.parse().expect("a number of steps"))
}

#[test]
fn no_interleaving_breaks_a_promise() {
    for scenario in scenarios() {
        let depth = scenario.depth + deeper();
        let outcome = run(&scenario, depth);
        assert_eq!(outcome.violation, None, "{}", scenario.name);
        assert!(
            outcome.complete || outcome.depth == depth,
            "{}: too many states",
            scenario.name
        );
    }
}

#[test]
fn no_history_breaks_a_promise() {
    search_completely(histories());
}

#[test]
#[ignore = "takes several minutes"]
fn no_long_history_breaks_a_promise() {
    search_completely(long_histories());
}

fn search_completely(scenarios: Vec<Scenario>) {
    for scenario in scenarios {
        let outcome = run(&scenario, scenario.depth);
        assert_eq!(outcome.violation, None, "{}", scenario.name);
        assert!(outcome.complete, "{}: too many states", scenario.name);
    }
}

/// The rules of release 0.5 lose an acknowledged record, use an offset again, and bring deleted records back.
#[test]
fn the_rules_of_release_5_are_refuted() {
    for (bug, name, promise) in [
        (Bug::ElectByLastBatch, "a stale log after a blackout", "ACK"),
        (Bug::ElectByLastBatch, "a log expires", "VIS-1"),
        (Bug::DeletionNotStored, "records are deleted", "DEL"),
    ] {
        let scenario = histories().into_iter().find(|it| it.name == name).unwrap();
        bugs::plant(Some(bug));
        let outcome = run(&scenario, scenario.depth);
        bugs::plant(None);
        let (violation, way) = outcome
            .violation
            .unwrap_or_else(|| panic!("{name}: {bug:?} isn't found"));
        println!("{bug:?}: {way:?}: {}", violation.why);
        assert_eq!(violation.id, promise, "{name}");
    }
}

#[test]
fn a_read_of_a_record_that_is_not_visible_is_found() {
    let scenario = scenarios().remove(0);
    let world = scenario.begin().expect("the script breaks nothing");
    assert_eq!(world.check_reads(), Ok(()));
    let found = |world: &World| world.check_reads().map_err(|violation| violation.id);

    let mut none_visible = world.clone();
    none_visible.visible.clear();
    assert_eq!(found(&none_visible), Err("VIS-3"));

    let mut another_record = world.clone();
    another_record.visible[0].value += 1;
    assert_eq!(found(&another_record), Err("VIS-2"));

    let mut more_visible = world;
    let record = more_visible.visible[0];
    more_visible.visible.push(record);
    assert_eq!(found(&more_visible), Err("VIS-4"));
}

#[test]
fn a_look_up_that_misleads_a_consumer_is_found() {
    let world = scenarios().remove(0).begin().expect("the script breaks nothing");
    let found = |change: fn(&mut World)| {
        let mut world = world.clone();
        change(&mut world);
        world.check_lookups().map_err(|violation| violation.id)
    };
    assert_eq!(found(|_| {}), Ok(()));
    assert_eq!(found(|world| world.visible.clear()), Err("VIS-3"));
    assert_eq!(found(|world| world.visible[0].epoch.0 += 1), Err("VIS-2"));
    assert_eq!(found(|world| world.node_mut(1).log.records.clear()), Err("VIS-4"));

    // The broker's metadata has dropped a follower from the ISR, but the leader's state hasn't.
    let mut fenced = world.after(Step::Fence(1, false)).unwrap().unwrap();
    fenced.learned[0] = fenced.views.len() - 1;
    assert_eq!(fenced.check_lookups().unwrap_err().id, "NEAR");
}

/// The search finds each planted bug in at least one scenario at the default depth, as a violation of the expected
/// property.
#[test]
#[ignore = "takes over a minute, so `.ci/run release logic` runs it"]
fn every_planted_bug_is_found() {
    for (bug, promises) in [
        (Bug::IgnoreMaximalIsr, ["ACK"].as_slice()),
        (Bug::TruncateByHighWatermark, &["ACK"]),
        (Bug::RiseUnderMinIsr, &["HW-3", "ACK"]),
        (Bug::CountOldStreamsAck, &["ACK"]),
        (Bug::SkipEpochCheck, &["HW-3", "VIS-1", "ACK"]),
    ] {
        let found = scenarios().iter().find_map(|scenario| {
            // With the bug planted, the scenario's setup steps may already cause the violation, before the search
            // starts.
            bugs::plant(Some(bug));
            let violation = match scenario.begin() {
                Ok(world) => explore(world, scenario.depth, MAX_STATES).violation,
                Err(violation) => Some((violation, Vec::new())),
            };
            bugs::plant(None);
            violation.map(|(violation, way)| (scenario.name, violation, way))
        });
        let (scenario, violation, way) = found.unwrap_or_else(|| panic!("{bug:?} isn't found"));
        println!("{bug:?}: {scenario}, {way:?}: {} {}", violation.id, violation.why);
        assert!(promises.contains(&violation.id), "{bug:?} is taken for {violation:?}");
    }
}
