//! The phases of a run with a share group: start, faults, recovery, and the drained queue.

use std::sync::atomic::Ordering;

use rand::RngExt;
use records::Record;
use types::TopicIdPartition;

use super::administrator::Administrator;
use super::ledger::{Conduct, GroupSettings};
use super::story::{Story, records_of};
use super::{contents, counts, finished, holders, member, order, start_offset};
use crate::clients::{Clients, TOPIC, Writer};
use crate::faults::FaultPlan;
use crate::features::Feature;
use crate::invariants::Violation;
use crate::transactions::{Router, TABLE, run_application};
use crate::view::{SHARE_STATE_TOPIC, event_partitions, partitions_of};
use crate::world::{Scenario, Workload, World};
use crate::{run, transactions};

/// The dead-letter topic.
pub(crate) const LETTERS: &str = "dlq.events";
/// The time for which a record is locked, the delivery limit, and the size of the window. They are small, so that short
/// runs reach them.
pub(super) const LOCK_MS: u64 = 1_000;
pub(super) const DELIVERY_LIMIT: i16 = 4;
pub(super) const WINDOW: usize = 100;
/// The lock in most runs with the order. A planned handover takes over a second, so it can only shorten a longer pause.
const LONG_LOCK_MS: u64 = 3_000;
/// The number of members at a time.
const MEMBERS: usize = 4;
/// A process may crash at a write to a file whose path contains one of these fragments.
const WRITES: [&str; 5] = [
    SHARE_STATE_TOPIC,
    SHARE_STATE_TOPIC,
    LETTERS,
    "__consumer_offsets",
    "events-",
];

/// The brokers' settings. Snapshots come early, so that the coordinator prunes its log.
pub(crate) fn settings() -> String {
    format!(
        "{}group.share.min.record.lock.duration.ms={LOCK_MS}\n\
         group.share.record.lock.duration.ms={LOCK_MS}\n\
         group.share.delivery.count.limit={DELIVERY_LIMIT}\n\
         group.share.partition.max.record.locks={WINDOW}\n\
         group.share.min.heartbeat.interval.ms=200\n\
         group.share.heartbeat.interval.ms=200\n\
         group.share.min.session.timeout.ms=1200\n\
         group.share.session.timeout.ms=1200\n\
         group.share.assignment.interval.ms=100\n\
         share.coordinator.state.topic.num.partitions=1\n\
         share.coordinator.snapshot.update.records.per.snapshot=20\n\
         share.coordinator.state.topic.prune.interval.ms=1500\n\
         share.coordinator.cold.partition.snapshot.interval.ms=2000\n",
        transactions::SETTINGS
    )
}

impl Scenario {
    /// The scenario for this seed, with a share group instead of the ordinary consumers.
    #[must_use]
    pub fn with_queues(seed: u64) -> Self {
        Self {
            workload: Workload::Queues,
            partitions: 2,
            chaos_ms: 5_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }

    /// The scenario for this seed, with a share group that keeps the order of each key.
    #[must_use]
    pub fn with_order(seed: u64) -> Self {
        Self {
            workload: Workload::Ordered,
            chaos_ms: 8_000,
            ..Self::with_queues(seed)
        }
    }
}

/// Runs the phases. A cluster forms, and the members work while `middle` injects faults. Then the queue must drain.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    let outcome = start_clients(world)
        .and_then(|()| middle(world))
        .and_then(|()| drain(world));
    match outcome {
        // A queue that doesn't drain may be the result of a violation, which says more.
        Err(violation) if violation.id == "LIVE" && world.is_settled() => judge(world).and(Err(violation)),
        outcome => outcome.and_then(|()| judge(world)),
    }
}

/// Injects short faults in bursts, or longer ones at any time. An administrator acts in some of the runs.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    if world.dice.random_ratio(1, 3) {
        let administrator = world.queue_administrator();
        world.start_client(administrator.delete_records());
    }
    if world.dice.random_ratio(1, 3) {
        let administrator = world.queue_administrator();
        world.start_client(administrator.alter_offsets());
    }
    if world.scenario.workload == Workload::Ordered && world.dice.random_bool(0.5) {
        let administrator = world.queue_administrator();
        world.start_client(administrator.move_leaders());
    }
    if world.scenario.faults == FaultPlan::NONE || world.dice.random_bool(0.5) {
        return run::chaos(world);
    }
    world.bursts(&WRITES, |world| world.queue.lock().confirmed())
}

async fn create_letters(clients: &Clients, seed: u64) {
    let configs = [("errors.deadletterqueue.group.enable", "true".to_owned())];
    clients.create_topic(seed, LETTERS, 1, &configs, None).await;
}

impl World {
    fn draw_group_settings(&mut self) {
        let (is_ordered, dice) = (self.scenario.has(Feature::Order), &mut self.dice);
        self.queue.lock().settings = GroupSettings {
            read_committed: dice.random_ratio(2, 3),
            has_letters: dice.random_ratio(3, 4),
            starts_at_latest: dice.random_ratio(1, 4),
            has_retry_delay: dice.random_ratio(1, 4),
            is_ordered,
            has_prompt_members: is_ordered && dice.random_bool(0.5),
            lock_ms: if is_ordered && dice.random_ratio(2, 3) {
                LONG_LOCK_MS
            } else {
                LOCK_MS
            },
        };
    }

    /// The task that prepares the group for the topic of another workload. The group must get all its records.
    pub(crate) fn found_share_group(&mut self) -> impl Future<Output = ()> + Send + use<> {
        self.draw_group_settings();
        self.queue.lock().settings.starts_at_latest = false;
        let (clients, seed, administrator) = (self.clients.clone(), self.seed(), self.queue_administrator());
        async move {
            create_letters(&clients, seed).await;
            administrator.configure().await;
        }
    }

    /// Starts the members, and the client that describes their offsets.
    pub(crate) fn start_members(&mut self, count: usize) {
        for _ in 0..count {
            let seed = self.seed();
            self.spawn(member::run(self.clients.clone(), self.queue.clone(), seed));
        }
        let administrator = self.queue_administrator();
        self.spawn(administrator.describe());
    }

    pub(super) fn queue_administrator(&mut self) -> Administrator {
        Administrator::new(self.clients.clone(), self.queue.clone(), self.seed())
    }
}

fn start_clients(world: &mut World) -> Result<(), Violation> {
    let has_transactions = world.dice.random_bool(0.5);
    world.draw_group_settings();
    let (clients, seed, partitions) = (world.clients.clone(), world.seed(), world.scenario.partitions);
    let administrator = world.queue_administrator();
    world.perform("creating the topics", async move {
        clients.create_topic(seed, TOPIC, partitions, &[], None).await;
        create_letters(&clients, seed).await;
        if has_transactions {
            let compacted = [("cleanup.policy", "compact".to_owned())];
            clients.create_topic(seed, TABLE, 1, &compacted, None).await;
        }
        administrator.configure().await;
    })?;
    world.wait("the cluster did not form", World::all_in_sync)?;
    for partition in 0..partitions {
        let writer = Writer {
            id: 1_000 + i64::from(partition),
            partition,
            idempotent: true,
            pause_ms: 160,
            seed: world.seed(),
        };
        world.spawn(world.clients.clone().write(writer));
    }
    if has_transactions {
        let router = Router::new(world.clients.clone(), world.seed());
        world.spawn(run_application(router, "writer"));
    }
    world.start_members(MEMBERS);
    // In some runs the faults hit the first use of the group.
    if world.dice.random_ratio(1, 4) {
        return Ok(());
    }
    world.wait("no record was acknowledged", |world| world.queue.lock().confirmed() > 0)
}

/// Ends the faults and the producers. Then the start offsets must reach the ends of the partitions.
fn drain(world: &mut World) -> Result<(), Violation> {
    world.end_chaos();
    world.note(format_args!("the chaos is over"));
    let before = world.queue.lock().confirmed();
    world.wait("the queue did not recover", |world| {
        world.queue.lock().confirmed() > before && world.all_in_sync()
    })?;
    world.clients.stop.store(true, Ordering::Relaxed);
    world.wait("the clients did not stop", |world| world.writing() == 0)?;
    world.queue.lock().conduct = Conduct::Draining;
    let since_ms = world.now_ms;
    let is_drained = |world: &World| world.queue.lock().is_drained(since_ms);
    if !world.run_until(run::SETTLE_MS, |world| is_drained(world) && world.is_settled())? {
        return Err(world.queue.lock().stuck());
    }
    world.look()?;
    world.wait("a replica stays unreadable", |world| {
        world.invariants.committed().saw_everything()
    })
}

pub(crate) fn judge(world: &World) -> Result<(), Violation> {
    let Some(image) = world.invariants.newest() else {
        return Ok(());
    };
    let (queue, mut epochs, committed) = (
        world.queue.lock(),
        world.clients.epochs.lock(),
        world.invariants.committed(),
    );
    let letters = partitions_of(image, LETTERS)
        .into_iter()
        .flat_map(|id| committed.bytes_from(id, queue.letters_start));
    let letters: Vec<Record> = letters.flat_map(records_of).collect();
    for id in event_partitions(image) {
        let former = image.predecessors(id.topic_id);
        for &topic_id in former {
            epochs.inherit(id, TopicIdPartition { topic_id, ..id });
        }
        let story = Story::new(&queue, &epochs, committed, id, former, &letters)?;
        if queue.settings.is_ordered {
            order::check(&story, &|kind| world.clients.count_fault(kind))?;
        }
        for check in [
            contents::check,
            start_offset::check,
            counts::check,
            holders::check,
            finished::check,
        ] {
            check(&story)?;
        }
    }
    Ok(())
}
