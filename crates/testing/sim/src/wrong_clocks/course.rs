//! The phases of a run. In each round one clock is wrong, from a jump or from a boot, and then right again.

use rand::RngExt;
use types::{BrokerId, Offset, TopicIdPartition};

use super::deposit::Deposit;
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::mirror::{Outcome, ensure};
use crate::transactions::TABLE;
use crate::view::partitions_of;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. All things expire after 30 minutes, which no run reaches, and the checks are frequent.
pub(crate) const SETTINGS: &str = "offsets.topic.num.partitions=1\n\
    transaction.state.log.num.partitions=1\n\
    log.retention.ms=1800000\n\
    log.retention.check.interval.ms=400\n\
    offsets.retention.minutes=30\n\
    offsets.retention.check.interval.ms=400\n\
    producer.id.expiration.ms=1800000\n\
    producer.id.expiration.check.interval.ms=400\n\
    transactional.id.expiration.ms=1800000\n";
/// Each check of ages runs within this time.
pub(super) const CHECKS_MS: u64 = 1_000;
pub(super) const DAY_MS: i64 = 86_400_000;
const ERRORS_MS: [i64; 6] = [
    DAY_MS / 12,
    -DAY_MS / 12,
    8 * DAY_MS,
    -8 * DAY_MS,
    25_000 * DAY_MS,
    -19_000 * DAY_MS,
];

impl Scenario {
    /// The scenario for this seed, with wrong clocks.
    #[must_use]
    pub fn with_clocks(seed: u64) -> Self {
        Self {
            workload: Workload::Clocks,
            partitions: 2,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases. The records of `TOPIC` get their leader's time and must stay. Those of `TABLE` must expire.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Outcome) -> Outcome {
    let (clients, seed, count) = (world.clients.clone(), world.seed(), world.scenario.partitions);
    world.perform("creating the topics", async move {
        let stamped = [("message.timestamp.type", "LogAppendTime".to_owned())];
        clients.create_topic(seed, TOPIC, count, &stamped, None).await;
        clients
            .create_topic(seed, TABLE, 1, &[("retention.ms", "1000".to_owned())], None)
            .await
    })?;
    for id in partitions(world, TABLE) {
        world.invariants.allow_deletion(id, Offset(i64::MAX));
    }
    middle(world)?;
    world.wait("a replica stays unreadable", |world| {
        world.invariants.committed().saw_everything()
    })?;
    check_records(world)
}

pub(crate) fn chaos(world: &mut World) -> Outcome {
    let mut deposits = vec![Deposit::make(world, "before")?];
    for (early, late) in [("first", "second"), ("third", "fourth")] {
        let node = world.dice.random_range(1..=world.scenario.nodes);
        let error_ms = ERRORS_MS[world.dice.random_range(0..ERRORS_MS.len())];
        world.set_clock(node, error_ms);
        // The node still has its roles, which the next faults may take from it.
        deposits.push(Deposit::make(world, early)?);
        if world.dice.random_bool(0.5) {
            restart(world, node)?;
        }
        let pause_ms = world.draw_fault()?;
        world.run_for(pause_ms)?;
        world.end_chaos();
        deposits.push(Deposit::make(world, late)?);
        world.wait("a wrong clock isn't named, or stops retention", |world| {
            is_named(world, node) && has_expired(world) && world.all_in_sync()
        })?;
        check_records(world)?;
        world.set_clock(node, 0);
        if world.dice.random_bool(0.5) {
            restart(world, node)?;
        }
    }
    world.run_for(CHECKS_MS)?;
    world.wait("the cluster did not recover", World::all_in_sync)?;
    deposits.into_iter().try_for_each(|deposit| deposit.check(world))
}

fn restart(world: &mut World, node: NodeId) -> Outcome {
    world.inflict(Fault::Kill(vec![(node, 20)]))?;
    world.run_for(CHECKS_MS)
}

fn partitions(world: &World, topic: &str) -> Vec<TopicIdPartition> {
    world
        .invariants
        .newest()
        .map(|image| partitions_of(image, topic))
        .unwrap_or_default()
}

/// Whether every broker names this node's clock, and no other.
fn is_named(world: &World, node: NodeId) -> bool {
    world.hosts.values().all(|host| {
        let context = host
            .running
            .as_ref()
            .and_then(|running| running.parts.lock().context.clone());
        context
            .is_some_and(|context| matches!(context.shared.clock.differences()[..], [(BrokerId(id), _)] if id == node))
    })
}

fn has_expired(world: &World) -> bool {
    let ids = partitions(world, TABLE);
    let mut replicas = world.replicas.iter().filter(|replica| ids.contains(&replica.id));
    replicas.all(|replica| replica.log_start == replica.log_end)
}

fn check_records(world: &World) -> Outcome {
    let (ids, mut replicas) = (partitions(world, TOPIC), world.replicas.iter());
    let short = replicas.find(|replica| ids.contains(&replica.id) && replica.log_start > Offset::ZERO);
    ensure(short.is_none(), "TIME", || {
        format!("fresh records were deleted: {short:?}")
    })
}
