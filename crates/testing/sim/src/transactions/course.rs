//! The phases of a simulation with transactions: start, faults, recovery and final read.

use std::sync::atomic::Ordering;

use super::application::{self, IDS};
use super::ledger::TABLE;
use super::producer::TIMEOUT_MS;
use super::router::Router;
use crate::clients::TOPIC;
use crate::invariants::Violation;
use crate::view::TRANSACTIONS_TOPIC;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. Runs are short, so segments roll and are compacted early.
pub(crate) const SETTINGS: &str = "offsets.topic.num.partitions=1\n\
    transaction.state.log.num.partitions=1\n\
    log.roll.ms=700\n\
    log.flush.offset.checkpoint.interval.ms=500\n\
    replica.high.watermark.checkpoint.interval.ms=1200\n";
/// The time allowed for writing the abort markers after a transaction has timed out. It allows for clock skew, and for
/// a leader change to the preferred replica.
const MARKERS_MS: u64 = 2_000;
/// A process may crash at a write to a file whose path contains one of these fragments. These files cover all steps
/// from EndTxn to the completed transaction.
const WRITES: [&str; 6] = [
    TRANSACTIONS_TOPIC,
    TRANSACTIONS_TOPIC,
    "__consumer_offsets",
    "events-",
    "table-",
    ".txnindex",
];

impl Scenario {
    /// The scenario for this seed, with transactional clients instead of the ordinary ones.
    #[must_use]
    pub fn with_transactions(seed: u64) -> Self {
        Self {
            workload: Workload::Transactions,
            partitions: 2,
            chaos_ms: 3_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases of a simulation with transactions. A cluster forms, and the clients run transactions while `middle`
/// injects faults. Then every transaction must complete, and the log of every replica is read.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    start_clients(world);
    wait_for_commits(world, "the first transactions were not committed")?;
    middle(world)?;
    world.end_chaos();
    world.trace.event(world.now_ms, format_args!("the chaos is over"));
    wait_for_commits(world, "the cluster did not recover")?;
    world.clients.stop.store(true, Ordering::Relaxed);
    world.wait("the cluster did not settle", |world| {
        world.writing() == 0 && world.is_settled()
    })?;
    if !world.run_until(u64::from(TIMEOUT_MS) + MARKERS_MS, is_stable)? {
        return Err(Violation::new(
            "TXN-5",
            "a transaction is open after its timeout".to_owned(),
        ));
    }
    let reader = Router::new(world.clients.clone(), world.seed());
    world.spawn(reader.read_everything());
    world.wait("a replica or the offset can't be read", |world| {
        world.clients.ledger.lock().final_offset.is_some()
    })?;
    world.invariants.compare_whole_logs();
    world.look()?;
    world.clients.ledger.lock().judge()
}

fn start_clients(world: &mut World) {
    let (clients, seed, scenario) = (world.clients.clone(), world.seed(), world.scenario);
    let compacted = [
        ("cleanup.policy", "compact".to_owned()),
        ("segment.ms", "300".to_owned()),
        ("flush.ms", "300".to_owned()),
        ("delete.retention.ms", "200".to_owned()),
    ];
    world.spawn(async move {
        clients.create_topic(seed, TOPIC, scenario.partitions, &[], None).await;
        clients.create_topic(seed, TABLE, 1, &compacted, None).await;
        let mut router = Router::new(clients, seed);
        for id in IDS {
            tokio::spawn(application::run(router.another(), id));
        }
        router.follow().await;
    });
}

/// Waits until all replicas are in sync, and every transactional id has committed a new transaction.
fn wait_for_commits(world: &mut World, failure: &str) -> Result<(), Violation> {
    let next = world.clients.ledger.lock().transactions.len();
    world.wait(failure, |world| {
        IDS.iter().all(|id| world.clients.ledger.lock().has_committed(id, next)) && world.all_in_sync()
    })
}

fn is_stable(world: &World) -> bool {
    let views = world.views();
    let mut replicas = views.iter().flat_map(|view| view.replicas.values());
    replicas.all(|replica| replica.last_stable_offset == replica.log_end)
}

/// Causes faults in bursts. Each burst waits for a new commit, so that faults hit running transactions.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    world.bursts(&WRITES, |world| world.clients.ledger.lock().commits())
}
