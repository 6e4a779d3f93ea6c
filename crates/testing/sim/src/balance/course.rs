//! The phases of a run with the balancer: a skewed cluster, jobs and kills, rest, `klamm cluster balance`, and rest again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metadata::MetadataImage;
use rand::RngExt;

use super::operator::Order;
use super::shape::{HOSTS, Policy, Shape, VOTERS};
use super::watch::Watch;
use crate::clients::{TOPIC, Writer};
use crate::fabric::NodeId;
use crate::faults::{Fault, FaultPlan};
use crate::keeping::Action;
use crate::mirror::Outcome;
use crate::world::{Scenario, Workload, World};

/// A topic without records. Its two replicas are also its min ISR, so that no move may miss one of them.
const PAIRS: &str = "pairs";
/// The number of partitions that have a producer.
const WRITTEN: i32 = 3;

/// The state of this workload.
#[derive(Debug)]
pub(crate) struct Balancing {
    pub(super) shape: Shape,
    pub(super) watch: Watch,
    /// The highest id that has started.
    pub(super) last_started: NodeId,
    /// The operator's orders that are in force.
    pub(super) orders: BTreeMap<NodeId, Order>,
    /// Brokers that never start again.
    pub(super) lost: BTreeSet<NodeId>,
}

impl Balancing {
    pub(crate) fn new(seed: u64) -> Self {
        Self::of(Shape::from_seed(seed))
    }

    /// For a cluster in which only drains move replicas. They are slow, so that other work meets them.
    pub(crate) fn for_drains() -> Self {
        Self::of(Shape {
            founders: VOTERS,
            racks: 1,
            policy: Policy::Leaders,
            has_ballast: false,
            bytes_per_second: 20_000,
        })
    }

    fn of(shape: Shape) -> Self {
        Self {
            shape,
            watch: Watch::new(shape),
            last_started: shape.founders,
            orders: BTreeMap::new(),
            lost: BTreeSet::new(),
        }
    }

    /// A node's properties.
    pub(crate) fn settings(&self, node: NodeId) -> String {
        self.shape.settings(node)
    }

    /// The brokers that run, or will restart.
    pub(super) fn living(&self) -> Vec<NodeId> {
        (1..=self.last_started).filter(|it| !self.lost.contains(it)).collect()
    }

    /// The brokers that may get replicas.
    pub(super) fn open(&self) -> Vec<NodeId> {
        let living = self.living().into_iter();
        living.filter(|it| !self.orders.contains_key(it)).collect()
    }
}

impl Scenario {
    /// The scenario for this seed, with brokers that come and go.
    #[must_use]
    pub fn with_balance(seed: u64) -> Self {
        Self {
            workload: Workload::Balance,
            nodes: HOSTS,
            partitions: 5 + i32::try_from(seed % 8).unwrap_or(0),
            faults: FaultPlan::NONE,
            synced: false,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases. Producers write while `middle` gives the balancer work.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Outcome) -> Outcome {
    world.found_skewed_cluster()?;
    for partition in 0..WRITTEN {
        let writer = Writer {
            id: i64::from(partition),
            partition,
            idempotent: true,
            pause_ms: 500,
            seed: world.seed(),
        };
        world.spawn(world.clients.clone().write(writer));
    }
    world.wait("no record was acknowledged", |world| world.history.acked() > 0)?;
    middle(world)?;
    world.end_chaos();
    world.finish_moves()?;
    world.check_policy_is_met()?;

    world.request_balance()?;
    world.maybe_kill()?;
    world.clients.stop.store(true, Ordering::Relaxed);
    world.wait("the producers did not finish", |world| world.writing() == 0)?;
    world.finish_moves()?;
    world.check_balanced()?;
    world.wait(
        "a replica lacks records, or a moved one stays",
        World::has_whole_replicas,
    )?;
    world.faults.insert("move", world.balancing.watch.moves);
    world.invariants.check_history(&world.history)
}

/// Runs a few jobs. Most begin while the moves of the one before still run.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    for _ in 0..world.dice.random_range(2..=4) {
        world.random_job()?;
        world.maybe_kill()?;
        if world.dice.random_ratio(1, 4) {
            world.finish_moves()?;
        }
    }
    Ok(())
}

impl World {
    /// The metadata that the checks have seen last.
    pub(super) fn watched_image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.balancing.watch.image)
    }

    /// Checks each batch of metadata that was committed since the last call.
    pub(crate) fn watch_moves(&mut self) -> Outcome {
        let watch = &mut self.balancing.watch;
        let mut images = self.invariants.images_after(watch.image.offset());
        images.try_for_each(|image| watch.on_image(image, |line| self.trace.event(self.now_ms, line)))
    }

    fn found_skewed_cluster(&mut self) -> Outcome {
        let shape = self.balancing.shape;
        self.note(format_args!("{shape:?}"));
        for (_, host) in self.hosts.range_mut(shape.founders + 1..) {
            host.start_at = None;
        }
        self.clients.nodes = shape.founders;
        self.wait_for_living_brokers()?;
        if shape.has_ballast {
            self.write_ballast()?;
        }
        let pairs = self.dice.random_range(1..=4);
        for (topic, partitions, factor) in [(TOPIC, self.scenario.partitions, 3), (PAIRS, pairs, 2)] {
            let replicas = (0..partitions).map(|_| shape.skewed_replicas(factor, &mut self.dice));
            let creation = Action::Create(replicas.collect(), &[]);
            self.change_topic(topic, creation)?;
        }
        Ok(())
    }

    /// Lets the moves begin. Then it may kill the active controller, or kill or stop any broker, for a moment.
    fn maybe_kill(&mut self) -> Outcome {
        let pause = self.dice.random_range(2..150);
        self.run_for(pause)?;
        let living = self.balancing.living();
        let any = living[self.dice.random_range(0..living.len())];
        let again_ms = self.dice.random_range(20..400);
        match self.dice.random_range(0..8) {
            0..3 => self.kill_controller(again_ms),
            3 => self.inflict(Fault::Kill(vec![(any, again_ms)])),
            4 => self.inflict(Fault::Stop(any, again_ms)),
            _ => Ok(()),
        }
    }

    pub(super) fn kill_controller(&mut self, again_ms: u64) -> Outcome {
        let Some(node) = self.active_controller() else {
            return Ok(());
        };
        self.inflict(Fault::Kill(vec![(node, again_ms)]))?;
        self.clients.count_fault(if self.has_running_moves() {
            "controller kill during moves"
        } else {
            "controller kill between moves"
        });
        Ok(())
    }
}
