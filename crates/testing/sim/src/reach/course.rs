//! The phases of a run: a healthy cluster, a mishap that lasts, and the return of all roles.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metadata::MetadataImage;
use rand::RngExt;
use types::BrokerId;

use super::mishaps::{MISHAPS, Mishap};
use crate::clients::{TOPIC, Writer};
use crate::fabric::NodeId;
use crate::faults::FaultPlan;
use crate::invariants::Violation;
use crate::mirror::Outcome;
use crate::view::newest_image;
use crate::world::{Scenario, Workload, World};

/// The first nodes are controllers. The last one starts only as a new broker.
pub(crate) const VOTERS: NodeId = 3;
/// With this many hosts, the controllers are no brokers.
const SEPARATE: NodeId = 7;
/// The product's lag time applies, so that it can't end a stall.
pub(crate) const SETTINGS: &str = "replica.lag.time.max.ms=30000\n\
    log.roll.ms=600000\n\
    klamm.balance.new.broker.delay.ms=500\n";
/// No partition may be without an acknowledgement for longer.
const STALL_MS: u64 = 10_000;
/// The roles must be right after this time. It includes the return of preferred leaders.
const SETTLED_MS: u64 = 12_000;
/// They must then stay for this time, which outlasts the first probation of a broker.
const STEADY_MS: u64 = 7_000;
const STEP_MS: u64 = 100;
/// A topic that is created during the mishap.
const LATER: &str = "later";

impl Scenario {
    /// The scenario for this seed, with a lasting fault of the network.
    #[must_use]
    pub fn with_reach(seed: u64) -> Self {
        Self {
            workload: Workload::Reach,
            nodes: [4, 4, 4, 6, SEPARATE][usize::try_from(seed % 5).unwrap_or(0)],
            partitions: 5,
            faults: FaultPlan::NONE,
            synced: false,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases. Producers write while `middle` runs.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Outcome) -> Outcome {
    let Scenario { nodes, partitions, .. } = world.scenario;
    for (node, host) in &mut world.hosts {
        host.has_broker = nodes != SEPARATE || *node > VOTERS;
        host.start_at = host.start_at.filter(|_| *node != nodes);
    }
    world.clients.nodes = nodes - 1;
    world.wait("the cluster did not form", all_may_lead)?;
    create(world, TOPIC, partitions);
    world.wait("the topic was not created", World::all_in_sync)?;
    for partition in 0..partitions {
        let writer = Writer {
            id: i64::from(partition),
            partition,
            idempotent: true,
            pause_ms: 600,
            seed: world.seed(),
        };
        world.spawn(world.clients.clone().write(writer));
    }
    let calm_ms = world.dice.random_range(500..4_000);
    world.run_for(calm_ms)?;
    middle(world)?;
    world.end_chaos();
    world.run_for(STEP_MS)?;
    world.clients.stop.store(true, Ordering::Relaxed);
    world.wait("a broker did not get its roles back", |world| {
        world.writing() == 0 && all_may_lead(world) && world.all_in_sync()
    })?;
    world.look()?;
    world.invariants.check_history(&world.history)
}

/// Lets the seed's mishap last, and checks the writes and the roles meanwhile.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    let (mishap, name) = MISHAPS[usize::try_from(world.scenario.seed).unwrap_or(0) % MISHAPS.len()];
    world.faults.insert(name, 1);
    let node = world.strike(mishap)?;
    let broken = |why: String| Err(Violation::new("REACH", format!("{name} at node {node}: {why}")));
    let (began, mut acks, mut settled) = (world.now_ms, BTreeMap::new(), None);
    while world.now_ms < began + SETTLED_MS + STEADY_MS {
        world.run_for(STEP_MS)?;
        for partition in 0..world.scenario.partitions {
            let now = (world.history.acked_in(partition), world.now_ms);
            let last = acks.entry(partition).or_insert((now.0, began));
            if now.0 > last.0 {
                *last = now;
            } else if now.1 > last.1 + STALL_MS {
                return broken(format!(
                    "partition {partition} took no write since {} ms",
                    last.1 - began
                ));
            }
        }
        let image = image(world);
        let fenced = image.brokers().find(|broker| broker.fenced && broker.id.0 != node);
        let is_one_port = matches!(mishap, Mishap::ControllerPortClosed | Mishap::BrokerPortClosed);
        if let Some(healthy) = fenced.filter(|_| is_one_port) {
            return broken(format!("the healthy broker {} is fenced", healthy.id));
        }
        if mishap == Mishap::NewBrokerClosed && image.replicas_on(BrokerId(node)) > 0 && settled.is_none() {
            return broken("the balancer fills it".to_owned());
        }
        if world.now_ms < began + SETTLED_MS {
            continue;
        }
        let partitions = image.topic(TOPIC).into_iter().flat_map(|topic| topic.partitions());
        let leaders = Vec::from_iter(partitions.map(|(_, partition)| partition.leader.map(|leader| leader.0)));
        let roles = (world.active_controller(), leaders);
        let (costs_control, costs_leaders) = mishap.costs_roles();
        if (costs_control && roles.0 == Some(node)) || (costs_leaders && roles.1.contains(&Some(node))) {
            return broken(format!("it keeps a role: {roles:?}"));
        }
        match settled.replace(roles.clone()) {
            None => create(world, LATER, 1),
            Some(before) if before != roles => return broken(format!("roles flap from {before:?} to {roles:?}")),
            Some(_) => {}
        }
    }
    if !world.run_until(STALL_MS * 3, |world| image(world).topic(LATER).is_some())? {
        return broken("no topic can be created".to_owned());
    }
    Ok(())
}

pub(crate) fn image(world: &World) -> Arc<MetadataImage> {
    newest_image(&world.views()).unwrap_or_default()
}

pub(crate) fn create(world: &mut World, name: &'static str, partitions: i32) {
    let (clients, seed) = (world.clients.clone(), world.seed());
    world.spawn(async move {
        clients.create_topic(seed, name, partitions, &[], None).await;
    });
}

fn all_may_lead(world: &World) -> bool {
    let image = image(world);
    let runs = world
        .hosts
        .iter()
        .filter(|(_, host)| host.running.is_some() || host.start_at.is_some());
    let mut brokers = runs
        .filter(|(_, host)| host.has_broker)
        .map(|(node, _)| BrokerId(*node));
    brokers.all(|id| image.is_active(id) && image.is_reachable(id))
}
