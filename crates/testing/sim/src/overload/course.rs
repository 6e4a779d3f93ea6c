//! The phase in which a resource is scarce. `reach` has the phases before and after it, and the small producers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rand::RngExt;
use types::BrokerId;

use super::backfill::{BACKFILL, Backfill};
use crate::clients::{Client, TOPIC};
use crate::fabric::NodeId;
use crate::invariants::Violation;
use crate::mirror::Outcome;
use crate::reach::{create, image};
use crate::world::{Scenario, Workload, World};

/// The product's lag time applies. The smallest memory limit lets a few megabytes fill the backlog.
pub(crate) const SETTINGS: &str = "replica.lag.time.max.ms=30000\n\
    log.roll.ms=600000\n\
    klamm.memory.limit.bytes=67108864\n";
/// A directory's limit is 8 MiB. The appends that are admitted together may exceed it.
const BACKLOG_MAX: u64 = 12 << 20;
const BACKFILL_BYTES: u64 = 40 << 20;
const BACKFILL_PRODUCERS: usize = 6;
/// Nodes take a slower link for a faulty one.
const LINK_BYTES_PER_MS: u64 = 1_000;
const SCARCE_MS: u64 = 20_000;
/// No small producer may be without an acknowledgement for longer.
const PAUSE_MS: u64 = 12_000;
/// After the scarcity, each of them gets one within this time.
const RESUMED_MS: u64 = 5_000;
const STEP_MS: u64 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scarcity {
    SlowDisks,
    AllDisksStall,
    OneDiskStalls,
    SlowLinks,
    SlowProcessors,
}

pub(super) const SCARCITIES: [(Scarcity, &str); 5] = [
    (Scarcity::SlowDisks, "all disks slow"),
    (Scarcity::AllDisksStall, "all disks stalled"),
    (Scarcity::OneDiskStalls, "one disk stalled"),
    (Scarcity::SlowLinks, "all links slow"),
    (Scarcity::SlowProcessors, "all processors slow"),
];

impl Scenario {
    /// The scenario for this seed, with more load than a resource can take.
    #[must_use]
    pub fn with_overload(seed: u64) -> Self {
        Self {
            workload: Workload::Overload,
            // The remainder chooses the scarcity, and the quotient the shape of the cluster.
            nodes: Self::with_reach(seed / SCARCITIES.len() as u64).nodes,
            ..Self::with_reach(seed)
        }
    }
}

/// Makes the seed's resource scarce, and checks progress, roles and backlogs meanwhile.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    let (scarcity, name) = SCARCITIES[usize::try_from(world.scenario.seed).unwrap_or(0) % SCARCITIES.len()];
    world.faults.insert(name, 1);
    let broken = |why: String| Err(Violation::new("LOAD", format!("{name}: {why}")));
    let partitions = world.dice.random_range(1..=3);
    create(world, BACKFILL, partitions);
    world.wait("the backfill's topic was not created", |world| {
        !leaders(world, BACKFILL).is_empty()
    })?;
    world.run_for(500)?;
    let (before, until_ms) = (roles(world), world.now_ms + SCARCE_MS);
    let victim = leaders(world, TOPIC).first().copied().unwrap_or(1);
    let bytes_per_ms = world.dice.random_range(300..900);
    for node in world.hosts.keys().copied() {
        match scarcity {
            Scarcity::SlowDisks => _ = world.slow_disk(node, bytes_per_ms, until_ms),
            Scarcity::OneDiskStalls if node != victim => {}
            Scarcity::AllDisksStall | Scarcity::OneDiskStalls => _ = world.slow_disk(node, 0, until_ms),
            Scarcity::SlowLinks => world.fabric.links.lock().bytes_per_ms = Some(LINK_BYTES_PER_MS + bytes_per_ms),
            Scarcity::SlowProcessors => {}
        }
    }
    let left_bytes = Arc::new(AtomicU64::new(match scarcity {
        Scarcity::SlowProcessors | Scarcity::OneDiskStalls => BACKFILL_BYTES / 4,
        Scarcity::SlowDisks | Scarcity::AllDisksStall | Scarcity::SlowLinks => BACKFILL_BYTES,
    }));
    for (partition, leader) in (0..).zip(leaders(world, BACKFILL)).cycle().take(BACKFILL_PRODUCERS) {
        let (client, left_bytes) = (
            Client::new(world.clients.clone(), world.seed()),
            Arc::clone(&left_bytes),
        );
        world.spawn(
            Backfill {
                leader,
                partition,
                left_bytes,
            }
            .run(client),
        );
    }
    let pause_ms = match scarcity {
        Scarcity::AllDisksStall => u64::MAX,
        Scarcity::OneDiskStalls => PAUSE_MS + RESUMED_MS,
        Scarcity::SlowDisks | Scarcity::SlowLinks | Scarcity::SlowProcessors => PAUSE_MS,
    };
    let mut progress = Progress::default();
    while world.now_ms < until_ms {
        if scarcity == Scarcity::SlowProcessors {
            world.run_throttled(bytes_per_ms / 2)?;
        } else {
            world.run_for(STEP_MS)?;
        }
        if let Some(partition) = progress.paused_for(world, pause_ms) {
            return broken(format!("partition {partition} took no write for {pause_ms} ms"));
        }
        if let bytes @ BACKLOG_MAX.. = world.largest_backlog() {
            return broken(format!("a backlog has grown to {bytes} bytes"));
        }
    }
    if scarcity == Scarcity::OneDiskStalls && leaders(world, TOPIC).contains(&victim) {
        return broken(format!("node {victim} still leads"));
    }
    left_bytes.store(0, Ordering::Relaxed);
    world.fabric.links.lock().bytes_per_ms = None;
    world.run_for(RESUMED_MS)?;
    if let Some(partition) = progress.paused_for(world, 0) {
        return broken(format!("partition {partition} takes no write afterwards"));
    }
    let after = roles(world);
    if scarcity != Scarcity::OneDiskStalls && before != after {
        return broken(format!("roles have moved from {before:?} to {after:?}"));
    }
    Ok(())
}

/// For each partition of the small producers: its acknowledged records, and when that number last grew.
#[derive(Default)]
struct Progress(BTreeMap<i32, LastAck>);

struct LastAck {
    count: u64,
    at_ms: u64,
}

impl Progress {
    /// A partition that has had no acknowledgement for more than `ms`.
    fn paused_for(&mut self, world: &World, ms: u64) -> Option<i32> {
        (0..world.scenario.partitions).find(|partition| {
            let (count, at_ms) = (world.history.acked_in(*partition), world.now_ms);
            let last = self.0.entry(*partition).or_insert(LastAck { count, at_ms });
            if count > last.count {
                *last = LastAck { count, at_ms };
            }
            at_ms - last.at_ms > ms
        })
    }
}

/// The epochs change with every leader and every ISR, also if the change is undone.
#[derive(Debug, PartialEq, Eq)]
struct Roles {
    controller: Option<NodeId>,
    partition_epochs: Vec<i32>,
}

fn roles(world: &World) -> Roles {
    let image = image(world);
    let partitions = image.topics().flat_map(|topic| topic.partitions());
    Roles {
        controller: world.active_controller(),
        partition_epochs: partitions.map(|(_, partition)| partition.partition_epoch.0).collect(),
    }
}

fn leaders(world: &World, topic: &str) -> Vec<NodeId> {
    let image = image(world);
    let partitions = image.topic(topic).into_iter().flat_map(|topic| topic.partitions());
    partitions
        .map(|(_, it)| it.leader.map_or(0, |BrokerId(id)| id))
        .collect()
}

impl World {
    /// Runs one step in which each process gets a few milliseconds, and then waits for up to `wait_ms`.
    fn run_throttled(&mut self, wait_ms: u64) -> Outcome {
        const RUN_MS: u64 = 10;
        for _ in 0..STEP_MS / RUN_MS {
            for host in self.hosts.values_mut().filter(|host| host.running.is_some()) {
                host.frozen_until
                    .get_or_insert(self.now_ms + self.dice.random_range(wait_ms / 2..wait_ms));
            }
            self.run_for(RUN_MS)?;
        }
        Ok(())
    }

    fn largest_backlog(&self) -> u64 {
        let brokers = self
            .hosts
            .values()
            .filter_map(|host| host.running.as_ref()?.parts.lock().context.clone());
        let backlogs = brokers.map(|broker| broker.replicas.logs().health(0).backlog().bytes());
        backlogs.max().unwrap_or(0)
    }
}
