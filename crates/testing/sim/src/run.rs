//! Runs one simulation from its seed, and reports whether the cluster kept its guarantees.

use std::collections::BTreeMap;
use std::sync::Once;
use std::sync::atomic::Ordering;
use std::thread;

use rand::RngExt;

use crate::clients::{TOPIC, Writer};
use crate::dialer::Location;
use crate::faults::{Fault, FaultPlan};
use crate::invariants::Violation;
use crate::trace::Trace;
use crate::view::two_votes;
use crate::world::{Scenario, Workload, World};
use crate::{balance, entropy, keeping, mirror, panics, queues, reach, streams, tiering, transactions};

/// The cluster must form, register its brokers and create its topic within this time.
const FORM_MS: u64 = 20_000;
/// After the last fault, every replica must be in sync again within this time.
pub(crate) const SETTLE_MS: u64 = 40_000;

/// The number of members in the consumer group.
const MEMBERS: i64 = 3;

static WARM: Once = Once::new();

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// Hash of all events. The same seed gives the same hash.
    pub trace: u64,
    /// The number of events in the trace.
    pub events: u64,
    /// The simulated duration of the run, in milliseconds.
    pub virtual_ms: u64,
    /// The number of acknowledged records.
    pub acked: u64,
    /// The number of records that consumers read.
    pub consumed: usize,
    /// The number of records that compaction removed.
    pub compacted: usize,
    /// The number of committed transactions.
    pub commits: usize,
    /// The number of aborted transactions.
    pub aborts: usize,
    /// The number of injected faults of each kind.
    pub faults: BTreeMap<&'static str, u64>,
    /// For each pair of features, the number of topics on which both have acted. Only the combined workload counts them.
    pub pairs: BTreeMap<String, u64>,
    /// The guarantee that was violated, if any.
    pub violation: Option<Violation>,
    /// The run's last events, as text.
    pub tail: Vec<String>,
}

/// What a workload with its own history adds to the [`Report`].
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    pub(crate) acked: u64,
    pub(crate) consumed: usize,
    pub(crate) commits: usize,
    pub(crate) aborts: usize,
}

impl Scenario {
    /// Derives a scenario from a seed. The faults, partitions and settings differ from seed to seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let pick = |shift: u32, of: u64| (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> shift) % of;
        let mut faults = FaultPlan::ALL;
        match pick(20, 6) {
            0 => faults.network = false,
            1 => faults.processes = false,
            _ => {}
        }
        faults.every_ms = 300 + pick(40, 1_500);
        faults.power = pick(50, 3) > 0;
        faults.disks = pick(54, 2) == 0;
        faults.crashes = pick(58, 3) > 0;
        faults.restores = pick(24, 2) == 0;
        faults.addresses = pick(25, 2) == 0;
        Self {
            seed,
            nodes: 3,
            partitions: 1 + i32::try_from(pick(8, 3)).unwrap_or(0),
            chaos_ms: 8_000 + pick(30, 8_000),
            faults,
            synced: pick(12, 3) < 2,
            churn: pick(16, 2) == 0,
            starts_old: false,
            workload: Workload::Ordinary,
            bug: None,
        }
    }
}

#[cfg(test)]
impl Scenario {
    /// A scenario with the kinds of faults that expose this deliberate bug.
    pub(crate) fn for_bug(bug: bugs::Bug, seed: u64) -> Self {
        use bugs::Bug;
        let scenario = Self::from_seed(seed);
        let faults = FaultPlan {
            every_ms: 700,
            restores: false,
            ..FaultPlan::ALL
        };
        match bug {
            Bug::AckBeforeWrite => Self {
                synced: true,
                faults,
                bug: Some(bug),
                ..scenario
            },
            _ => Self {
                faults,
                bug: Some(bug),
                ..scenario
            },
        }
    }
}

/// Runs a scenario on a thread of its own.
#[must_use]
pub fn run(scenario: Scenario, kept_lines: usize) -> Report {
    let middle = match scenario.workload {
        Workload::Ordinary => chaos,
        Workload::Transactions => transactions::chaos,
        Workload::Keeping => keeping::chaos,
        Workload::Queues | Workload::Ordered => queues::chaos,
        Workload::Streams => streams::chaos,
        Workload::Clocks => crate::wrong_clocks::chaos,
        Workload::Mirror => mirror::chaos,
        Workload::Bucket => tiering::chaos,
        Workload::Balance => balance::chaos,
        Workload::Reach => reach::chaos,
        Workload::Overload => crate::overload::chaos,
        Workload::Trust => crate::trust::chaos,
        Workload::Schemas => crate::schemas::chaos,
        Workload::Audit => crate::audit::chaos,
        Workload::Combined(_) => crate::combined::chaos,
    };
    run_with(scenario, kept_lines, middle)
}

/// Runs a scenario. `middle` is called between the cluster's startup and its final recovery, and usually injects the
/// faults.
pub(crate) fn run_with(
    scenario: Scenario,
    kept_lines: usize,
    middle: fn(&mut World) -> Result<(), Violation>,
) -> Report {
    // Warm-up runs initialise the process-wide state of libraries, such as their hash maps. Otherwise that state would
    // be initialised from the seed of whichever run comes first.
    WARM.call_once(|| {
        let warming = Scenario {
            chaos_ms: 4_000,
            ..Scenario::from_seed(0)
        };
        let _ = thread::spawn(move || begin(warming, 0, chaos)).join();
        let _ = thread::spawn(|| begin(Scenario::with_transactions(0), 0, transactions::chaos)).join();
    });
    let verdict = thread::scope(|threads| threads.spawn(|| begin(scenario, kept_lines, middle)).join());
    verdict.unwrap_or_else(|panic| Report {
        violation: Some(Violation::new(
            "FAULT",
            format!(
                "the simulator itself panicked: {:?}",
                panic
                    .downcast_ref::<String>()
                    .map(String::as_str)
                    .or(panic.downcast_ref::<&str>().copied())
            ),
        )),
        ..Report::default()
    })
}

fn begin(scenario: Scenario, kept_lines: usize, middle: fn(&mut World) -> Result<(), Violation>) -> Report {
    bugs::plant(scenario.bug);
    entropy::seed_thread(scenario.seed);
    panics::watch_this_thread();
    on_this_thread(scenario, kept_lines, middle)
}

fn on_this_thread(scenario: Scenario, kept_lines: usize, middle: fn(&mut World) -> Result<(), Violation>) -> Report {
    let mut world = match World::new(scenario, Trace::keeping(kept_lines), Location::default()) {
        Ok(world) => world,
        Err(violation) => {
            return Report {
                violation: Some(violation),
                ..Report::default()
            };
        }
    };
    let course = match scenario.workload {
        Workload::Ordinary => live,
        Workload::Transactions => transactions::live,
        Workload::Keeping => keeping::live,
        Workload::Queues | Workload::Ordered => queues::live,
        Workload::Streams => streams::live,
        Workload::Clocks => crate::wrong_clocks::live,
        Workload::Mirror | Workload::Trust | Workload::Combined(_) => mirror::live,
        Workload::Bucket => tiering::live,
        Workload::Balance => balance::live,
        Workload::Reach | Workload::Overload => reach::live,
        Workload::Schemas => crate::schemas::live,
        Workload::Audit => crate::audit::live,
    };
    let outcome = course(&mut world, middle);
    let ledger = world.clients.ledger.lock();
    world.faults.extend(&ledger.faults);
    let mut report = Report {
        trace: world.trace.hash() ^ entropy::fingerprint(),
        events: world.trace.count(),
        virtual_ms: world.now_ms,
        acked: world.history.acked() + ledger.acked() + world.counts.acked,
        consumed: world.history.consumed_count() + ledger.consumed() + world.counts.consumed,
        commits: ledger.commits() + world.counts.commits,
        aborts: ledger.aborts() + world.counts.aborts,
        compacted: world.invariants.committed().removed(),
        faults: world.faults.clone(),
        pairs: world.pairs.clone(),
        violation: outcome.err().map(|Violation { id, why }| Violation {
            id,
            why: why + &describe(&world),
        }),
        tail: world.trace.tail(),
    };
    world.keeping.count(&mut report);
    report.consumed += world.queue.lock().delivered();
    report
}

fn late(what: &str, _world: &World) -> Violation {
    Violation::new("LIVE", what.to_owned())
}

/// Describes the state of the cluster after a guarantee was violated.
pub(crate) fn describe(world: &World) -> String {
    let image = crate::view::newest_image(&world.views());
    let brokers: Vec<String> = image
        .iter()
        .flat_map(|image| image.brokers())
        .map(|broker| format!("{} epoch {} fenced {}", broker.id, broker.epoch, broker.fenced))
        .collect();
    let partitions: Vec<String> = image
        .iter()
        .flat_map(|image| {
            crate::view::watched_partitions(image)
                .into_iter()
                .map(|id| (id, image.partition(id)))
        })
        .map(|(id, partition)| format!("{id}: {partition:?}"))
        .collect();
    let replicas: Vec<String> = world
        .views()
        .iter()
        .flat_map(|view| {
            view.replicas
                .values()
                .map(|replica| format!("{replica:?}"))
                .collect::<Vec<_>>()
        })
        .collect();
    let leaders: Vec<String> = world
        .views()
        .iter()
        .map(|view| {
            let leadership = view.quorum.as_ref().map(|quorum| quorum.leadership().borrow().clone());
            let at = view.applied.as_ref().map(|applied| applied.offset);
            format!("node {}: {leadership:?}, applied {at:?}", view.node)
        })
        .collect();
    format!("\n  brokers {brokers:?}\n  quorum {leaders:#?}\n  partitions {partitions:#?}\n  replicas {replicas:#?}")
}

/// Runs the phases of a simulation. A cluster forms, and producers write while `middle` runs. Then the cluster must
/// recover, and all replicas must catch up.
fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    let scenario = world.scenario;
    let (clients, seed) = (world.clients.clone(), world.seed());
    let configs = [("segment.ms", "1500".to_owned())];
    world.spawn(async move {
        let _ = clients
            .create_topic(seed, TOPIC, scenario.partitions, &configs, None)
            .await;
    });
    if !world.run_until(FORM_MS, World::all_in_sync)? {
        return Err(late("the cluster did not form, or did not create its topic", world));
    }
    world.trace.event(world.now_ms, format_args!("the topic is there"));
    start_clients(world);
    if scenario.churn {
        let (clients, seed) = (world.clients.clone(), world.seed());
        world.spawn(clients.churn(seed));
    }
    middle(world)?;
    world.end_chaos();
    world.run_for(1_000)?;
    let before = world.history.acked();
    world.trace.event(
        world.now_ms,
        format_args!("the chaos is over, {before} records acknowledged"),
    );
    if !world.run_until(SETTLE_MS, |world| world.all_in_sync() && world.history.acked() > before)? {
        return Err(late("the cluster did not recover", world));
    }
    world.clients.stop.store(true, Ordering::Relaxed);
    if !world.run_until(SETTLE_MS, |world| world.writing() == 0 && world.is_settled())? {
        return Err(late("the cluster did not settle", world));
    }
    if !world.run_until(SETTLE_MS, World::is_consumed)? {
        let answered = world.history.offsets_answered();
        return Err(late(
            &format!("the group did not read everything: it has {answered:?}"),
            world,
        ));
    }
    if !world.run_until(SETTLE_MS, |world| two_votes(&world.views()).is_none())? {
        let votes = two_votes(&world.views()).unwrap_or_default();
        return Err(Violation::new("META", format!("a node keeps two votes, {votes}")));
    }
    world.look()?;
    world.invariants.check_history(&world.history)
}

/// Starts the producers, the standalone consumers, and the members of the consumer group.
fn start_clients(world: &mut World) {
    let partitions = world.scenario.partitions;
    for partition in 0..partitions {
        for (at, idempotent) in [(0, true), (1, true), (2, false)] {
            let writer = Writer {
                id: 1_000 + i64::from(partition) * 10 + at,
                partition,
                idempotent,
                pause_ms: 160,
                seed: world.seed(),
            };
            world.spawn(world.clients.clone().write(writer));
        }
        let (clients, seed) = (world.clients.clone(), world.seed());
        world.spawn(clients.read(i64::from(partition), partition, seed));
    }
    let (clients, seed) = (world.clients.clone(), world.seed());
    let members: Vec<(i64, u64)> = (1..=MEMBERS).map(|name| (name, world.seed())).collect();
    let handle = world.client_handle();
    world.spawn(async move {
        clients.clone().found_group(partitions, seed).await;
        for (name, seed) in members {
            handle.spawn(clients.clone().join(name, seed));
        }
    });
}

/// Injects random faults of the kinds that the scenario allows.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    let until = world.now_ms + world.scenario.chaos_ms;
    world.run_for(500)?;
    if world.scenario.faults == FaultPlan::NONE {
        return world.run_for(world.scenario.chaos_ms);
    }
    while world.now_ms < until {
        let pause = world.draw_fault()?;
        world.run_for(pause)?;
    }
    let scenario = world.scenario;
    if scenario.workload == Workload::Ordinary && scenario.synced && scenario.faults.power {
        cut_power_after_quiet_failovers(world)?;
    }
    Ok(())
}

/// Kills leaders while the producers only retry, and then cuts all power. The logs lack batches of the last epochs.
fn cut_power_after_quiet_failovers(world: &mut World) -> Result<(), Violation> {
    *world.faults.entry("quiet failover").or_default() += 1;
    world.clients.quiet.store(true, Ordering::Relaxed);
    for _ in 0..world.dice.random_range(1..4) {
        let (down_ms, pause_ms) = (world.dice.random_range(20..3_000), world.dice.random_range(20..1_500));
        if let Some(leader) = world.leader_of(0) {
            world.inflict(Fault::Kill(vec![(leader, down_ms)]))?;
        }
        world.run_for(pause_ms)?;
    }
    let cuts = (1..=world.scenario.nodes).map(|node| (node, world.dice.random_range(20..3_000)));
    let cuts = cuts.collect();
    world.inflict(Fault::PowerCut(cuts))?;
    world.run_for(4_000)?;
    world.clients.quiet.store(false, Ordering::Relaxed);
    Ok(())
}
