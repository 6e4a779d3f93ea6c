//! The phases of a run with the registry: faults, a restart from a log that lacks the highest id, and an audit.

use std::sync::Arc;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::ledger::Phase;
use super::user::User;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::run;
use crate::view::SCHEMAS_TOPIC;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. The registry creates its topic itself, and compaction follows the writes closely.
pub(crate) const SETTINGS: &str = "log.roll.ms=500\nlog.cleaner.min.cleanable.ratio=0.01\n";
/// Time for a segment to roll, and for some rounds of the cleaner.
const COMPACTION_MS: u64 = 2_500;

impl Scenario {
    /// The scenario for this seed, with users of the schema registry instead of the ordinary clients.
    #[must_use]
    pub fn with_schemas(seed: u64) -> Self {
        Self {
            workload: Workload::Schemas,
            chaos_ms: 6_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

impl World {
    /// Gives each new broker its users, and reports what the users have found.
    pub(crate) fn watch_schemas(&mut self) -> Result<(), Violation> {
        let mut ledger = self.schemas.lock();
        for (&node, host) in &self.hosts {
            let Some(running) = &host.running else { continue };
            let broker = running.parts.lock().context.clone();
            let Some(broker) = broker.filter(|_| ledger.attended.insert((node, host.lives))) else {
                continue;
            };
            for writes in [true, false, false] {
                let user = User {
                    node,
                    broker: Arc::clone(&broker),
                    ledger: Arc::clone(&self.schemas),
                    dice: StdRng::seed_from_u64(self.dice.random()),
                };
                running.scope.handle().spawn(user.run(writes));
            }
        }
        (self.counts.acked, self.counts.consumed) = (ledger.registrations as u64, ledger.lookups);
        self.faults.extend(&ledger.events);
        ledger.violation.clone().map_or(Ok(()), Err)
    }
}

/// Runs the phases. `middle` injects faults.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    wait_for_registrations(world)?;
    middle(world)?;
    world.end_chaos();
    world.note(format_args!("the chaos is over"));
    wait_for_registrations(world)?;

    world.schemas.lock().phase = Phase::Forgetting;
    world.wait("the highest id wasn't deleted", |world| {
        world.schemas.lock().highest().is_none()
    })?;
    world.run_for(COMPACTION_MS)?;
    let all = world.hosts.keys().map(|node| (*node, 50)).collect();
    world.inflict(Fault::Kill(all))?;
    world.schemas.lock().phase = Phase::Everything;
    wait_for_registrations(world)?;

    world.schemas.lock().phase = Phase::Audit;
    world.wait("a broker's registry stays unavailable", |world| {
        world.schemas.lock().audited.len() == world.hosts.len()
    })?;
    world.look()
}

fn registrations(world: &World) -> usize {
    world.schemas.lock().registrations
}

fn wait_for_registrations(world: &mut World) -> Result<(), Violation> {
    let before = registrations(world);
    world.wait("the registry takes no schemas, or a replica stays behind", |world| {
        registrations(world) > before + 3 && world.all_in_sync()
    })
}

/// Injects random faults, or deposes a leader that still has users.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    match world.scenario.seed % 3 {
        0 => run::chaos(world),
        1 => world.bursts(&[SCHEMAS_TOPIC], registrations),
        _ => {
            world.run_for(1_000)?;
            let leader = world
                .replicas
                .iter()
                .find(|replica| replica.is_leader)
                .map_or(1, |replica| replica.node);
            let ms = world.dice.random_range(3_000..7_000);
            let fault = if world.dice.random_bool(0.7) {
                Fault::Isolate(leader, ms)
            } else {
                Fault::Freeze(leader, ms)
            };
            world.inflict(fault)?;
            world.run_for(ms)
        }
    }
}
