//! The phases of a run with a streams group: start, faults, and the settled group.

use rand::RngExt;

use super::ledger::{Ledger, SharedLedger};
use super::{member, verdict};
use crate::clients::TOPIC;
use crate::faults::FaultPlan;
use crate::invariants::Violation;
use crate::run;
use crate::view::partitions_of;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. Runs are short, so members are removed and tasks are assigned early.
pub(crate) const SETTINGS: &str = "offsets.topic.num.partitions=1\n\
    log.roll.ms=700\n\
    group.streams.min.heartbeat.interval.ms=100\n\
    group.streams.heartbeat.interval.ms=100\n\
    group.streams.min.session.timeout.ms=1200\n\
    group.streams.session.timeout.ms=1200\n\
    group.streams.initial.rebalance.delay.ms=300\n\
    group.streams.assignment.interval.ms=100\n\
    group.streams.num.standby.replicas=1\n";
const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The process of each stream thread.
const PROCESSES: [usize; 5] = [1, 1, 2, 2, 3];

impl Scenario {
    /// The scenario for this seed, with a streams group instead of the ordinary clients.
    #[must_use]
    pub fn with_streams(seed: u64) -> Self {
        Self {
            workload: Workload::Streams,
            partitions: 2,
            chaos_ms: 6_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases. A cluster forms, and members come and go while `middle` injects faults. Then the group must settle.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    let (clients, seed, partitions) = (world.clients.clone(), world.seed(), world.scenario.partitions);
    world.perform("creating the topic", async move {
        clients.create_topic(seed, TOPIC, partitions, &[], None).await
    })?;
    let ledger = SharedLedger::default();
    for process in PROCESSES {
        let seed = world.seed();
        world.spawn(member::run(world.clients.clone(), ledger.clone(), process, seed));
    }
    let seed = world.seed();
    world.spawn(verdict::describe(
        world.clients.clone(),
        ledger.clone(),
        partitions,
        seed,
    ));
    middle(world)?;
    world.end_chaos();
    world.note(format_args!("the chaos is over"));
    ledger.lock().is_calm = true;
    let since_ms = world.now_ms;
    let is_settled = world.run_until(run::SETTLE_MS, |world| {
        has_settled(&ledger.lock(), partitions, since_ms) && world.all_in_sync()
    })?;
    world.look()?;
    let ledger = ledger.lock();
    verdict::check_tenures(&ledger)?;
    if !is_settled {
        let why = format!(
            "the group was last stable at {}: {:?}",
            ledger.stable_ms, ledger.standings
        );
        return Err(Violation::new("STR-2", why));
    }
    Ok(())
}

/// Whether the coordinator calls the group stable, and the members themselves hold all tasks in one epoch.
fn has_settled(ledger: &Ledger, partitions: i32, since_ms: u64) -> bool {
    let standings = &ledger.standings;
    let epoch = standings.values().map(|it| it.epoch).max();
    let members: Vec<_> = standings
        .iter()
        .map(|(thread, it)| (thread.process, it.tasks.clone()))
        .collect();
    ledger.stable_ms > since_ms
        && members.len() == PROCESSES.len()
        && standings
            .values()
            .all(|it| it.heard_ms > since_ms && Some(it.epoch) == epoch)
        && verdict::check_assignment(&members, partitions, true).is_ok()
}

/// Injects short faults in bursts, or longer ones at any time.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    if world.scenario.faults == FaultPlan::NONE || world.dice.random_bool(0.5) {
        return run::chaos(world);
    }
    // The members are busy all the time, so a burst only waits for the group's next record.
    world.bursts(&[OFFSETS_TOPIC], |world| {
        let partitions = world
            .invariants
            .newest()
            .map(|image| partitions_of(image, OFFSETS_TOPIC));
        let ends = partitions
            .into_iter()
            .flatten()
            .map(|id| world.invariants.committed().end(id));
        ends.map(|end| usize::try_from(end.0).unwrap_or(0)).sum()
    })
}
