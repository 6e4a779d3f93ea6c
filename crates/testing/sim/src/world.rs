//! The simulated cluster: nodes, clients, network and time, run on one thread from one seed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use types::TopicIdPartition;

use crate::balance::Balancing;
use crate::clients::Clients;
use crate::dialer::Location;
use crate::fabric::{CLIENT_NODE, Fabric, NodeId, Process, SLICE_MS, Weather};
use crate::features::Feature;
use crate::history::History;
use crate::hosts::{End, Host};
use crate::invariants::{Invariants, Violation};
use crate::keeping::Keeping;
use crate::missing_disks;
use crate::network::SimNetwork;
use crate::node::Node;
use crate::panics;
use crate::queues::SharedQueue;
use crate::run::Counts;
pub use crate::scenario::{Scenario, Workload};
use crate::scope::Scope;
use crate::tiering::Tiering;
use crate::trace::Trace;
use crate::trust::Trusting;
use crate::view::{COMPACTED, NodeView, ReplicaView, event_partitions, newest_image, voters, watched_partitions};

/// The invariants are checked this often, and also before and after every fault.
pub(crate) const LOOK_EVERY_MS: u64 = 10;

/// The simulated cluster with its hosts, clients, network and clock.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) scenario: Scenario,
    pub(crate) now_ms: u64,
    /// How far all wall clocks have jumped ahead.
    pub(crate) jumped_ms: i64,
    pub(crate) trace: Trace,
    pub(crate) history: History,
    pub(crate) fabric: Arc<Fabric>,
    pub(crate) location: Location,
    pub(crate) clients: Clients,
    pub(crate) client_scope: Scope,
    pub(crate) dice: StdRng,
    pub(crate) hosts: BTreeMap<NodeId, Host>,
    pub(crate) invariants: Invariants,
    pub(crate) keeping: Keeping,
    pub(crate) queue: SharedQueue,
    pub(crate) tiering: Tiering,
    pub(crate) balancing: Balancing,
    pub(crate) trusting: Trusting,
    pub(crate) schemas: crate::schemas::SharedLedger,
    /// The replicas at the last check.
    pub(crate) replicas: Vec<ReplicaView>,
    pub(crate) counts: Counts,
    /// The topics that are compacted.
    pub(crate) compacted: Vec<&'static str>,
    /// See [`crate::Report::pairs`].
    pub(crate) pairs: BTreeMap<String, u64>,
    next_look: u64,
    pub(crate) heal_at: Option<u64>,
    /// When the operator next looks for missing disks. `None` while faults last.
    pub(crate) operator_at: Option<u64>,
    /// Number of faults by kind.
    pub(crate) faults: BTreeMap<&'static str, u64>,
}

impl World {
    pub(crate) fn new(scenario: Scenario, trace: Trace, location: Location) -> Result<Self, Violation> {
        let mut dice = StdRng::seed_from_u64(scenario.seed);
        controller::raft::seed_randomness(Some(dice.next_u64()));
        let fabric = Fabric::new(dice.next_u64(), trace.clone());
        location.backbone.lock().fabrics.push(Arc::clone(&fabric));
        let client_scope = Scope::start(dice.next_u64(), 0, 0).map_err(|error| fault(error.to_string()))?;
        let process = Process {
            handle: client_scope.handle(),
            clock: client_scope.clock().clone(),
            controller: None,
            broker: None,
            entrance: None,
        };
        fabric.register(CLIENT_NODE, process);
        let network = SimNetwork::new(
            CLIENT_NODE,
            client_scope.clock().clone(),
            client_scope.handle(),
            Arc::clone(&fabric),
        );
        let history = History::default();
        let clients = Clients {
            network,
            first_broker: 1,
            nodes: scenario.nodes,
            replication_factor: 3,
            avoid_failed_broker: matches!(scenario.workload, Workload::Reach),
            has_few_keys: scenario.workload == Workload::Ordered,
            history: history.clone(),
            ledger: Arc::default(),
            epochs: Arc::default(),
            stop: Arc::new(AtomicBool::new(false)),
            quiet: Arc::default(),
            has_policy: Arc::default(),
            writing: Arc::new(AtomicUsize::new(0)),
        };
        let hosts = (1..=scenario.nodes).map(|node| (node, Host::new(&scenario))).collect();
        Ok(Self {
            scenario,
            now_ms: 0,
            jumped_ms: 0,
            trace,
            history,
            fabric,
            location,
            clients,
            client_scope,
            dice,
            hosts,
            invariants: Invariants::default(),
            keeping: Keeping::default(),
            queue: SharedQueue::default(),
            tiering: Tiering::new(scenario.seed),
            balancing: Balancing::new(scenario.seed),
            trusting: Trusting::default(),
            schemas: Arc::default(),
            replicas: Vec::new(),
            counts: Counts::default(),
            compacted: COMPACTED.to_vec(),
            pairs: BTreeMap::new(),
            next_look: 0,
            heal_at: None,
            operator_at: None,
            faults: BTreeMap::new(),
        })
    }

    /// Draws a seed for another random generator.
    pub(crate) fn seed(&mut self) -> u64 {
        self.dice.next_u64()
    }

    /// The runtime of the clients.
    pub(crate) fn client_handle(&self) -> tokio::runtime::Handle {
        self.client_scope.handle()
    }

    /// Runs a client's task.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.client_scope.handle().spawn(task);
    }

    /// Adds an event to the trace and to the nodes' log.
    pub(crate) fn note(&self, what: std::fmt::Arguments<'_>) {
        self.trace.event(self.now_ms, what);
    }

    /// Runs the cluster for this long.
    pub(crate) fn run_for(&mut self, ms: u64) -> Result<(), Violation> {
        let until = self.now_ms + ms;
        while self.now_ms < until {
            self.slice()?;
        }
        Ok(())
    }

    /// Runs the cluster until `done` is true. Returns false when that takes longer than `at_most_ms`.
    pub(crate) fn run_until(
        &mut self,
        at_most_ms: u64,
        mut done: impl FnMut(&Self) -> bool,
    ) -> Result<bool, Violation> {
        let until = self.now_ms + at_most_ms;
        while self.now_ms < until {
            if done(self) {
                return Ok(true);
            }
            self.run_for(LOOK_EVERY_MS)?;
        }
        Ok(done(self))
    }

    fn slice(&mut self) -> Result<(), Violation> {
        self.fabric.set_slice(self.now_ms);
        self.advance_bucket();
        self.start_and_stop()?;
        let until = self.now_ms + SLICE_MS;
        self.client_scope.run_until(until);
        for host in self.hosts.values_mut() {
            let Some(node) = &host.running else { continue };
            match host.frozen_until {
                Some(at) if at > self.now_ms => continue,
                Some(_) => {
                    host.frozen_until = None;
                    let stopped_ms = node.scope.jump_to(self.now_ms);
                    if let Some(entrance) = &node.parts.lock().entrance {
                        entrance.excuse(stopped_ms);
                    }
                }
                None => {}
            }
            node.scope.run_until(until);
        }
        self.now_ms = until;
        // A debug build of openraft asserts that no voter has committed other entries than its leader.
        if let Some(panic) = panics::taken().filter(|it| !(self.keeping.has_lost_metadata && it.contains("openraft"))) {
            return Err(fault(format!("a task panicked: {panic}")));
        }
        if self.now_ms >= self.next_look {
            self.look()?;
        }
        Ok(())
    }

    /// Checks every invariant.
    pub(crate) fn look(&mut self) -> Result<(), Violation> {
        self.next_look = self.now_ms + LOOK_EVERY_MS;
        if self.keeping.has_lost_metadata {
            return Ok(());
        }
        let views = self.views();
        let running: BTreeMap<NodeId, &Node> = self
            .hosts
            .iter()
            .filter_map(|(node, host)| Some((*node, host.running.as_ref()?)))
            .collect();
        let ailing = self
            .hosts
            .iter()
            .filter(|(_, host)| host.ailing || host.disk.is_stopped())
            .map(|(node, _)| *node)
            .collect();
        let checked = if self.scenario.is_keeping() {
            let checked = self.invariants.check_roles(&views, &running, &self.history, &ailing);
            checked.and_then(|()| self.watch(&views))
        } else if self.scenario.workload == Workload::Trust {
            self.next_look += 3 * LOOK_EVERY_MS;
            let checked = self.invariants.check_roles(&views, &running, &self.history, &ailing);
            checked.and_then(|()| self.judge_new_points())
        } else {
            self.next_look += match self.scenario.workload {
                // These clusters have many replicas, and `watch_moves` sees every change of metadata at any interval.
                Workload::Balance => 3 * LOOK_EVERY_MS,
                // These runs are long, and little happens in them.
                Workload::Reach | Workload::Overload => 4 * LOOK_EVERY_MS,
                _ => 0,
            };
            let checked = self.invariants.check(&views, &running, &self.history, &ailing);
            checked.and_then(|()| self.watch_features(&views))
        };
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            let (high, end) = (
                replica.high_watermark.0.unsigned_abs(),
                replica.log_end.0.unsigned_abs(),
            );
            self.trace.mix(&[high, end, u64::from(replica.is_leader)]);
        }
        self.note_cleaned(&views);
        if self.operator_at.is_some_and(|at| at <= self.now_ms) {
            self.operator_at = Some(self.now_ms + missing_disks::LOOKS_AFTER_MS);
            self.give_up_missing_disks(&views);
        }
        self.clients.epochs.lock().on_look(&views, self.now_ms);
        self.replicas = views.into_iter().flat_map(|view| view.replicas.into_values()).collect();
        checked
    }

    fn watch_features(&mut self, views: &[NodeView]) -> Result<(), Violation> {
        if self.scenario.has(Feature::Queue) {
            self.watch_queue(views);
        }
        if self.scenario.has(Feature::Bucket) {
            self.watch_bucket(views)?;
        }
        if self.scenario.has(Feature::Drain) {
            self.watch_moves()?;
        }
        if self.scenario.has(Feature::Schemas) {
            self.watch_schemas()?;
        }
        Ok(())
    }

    /// The state of every running node.
    pub(crate) fn views(&self) -> Vec<NodeView> {
        let running = self
            .hosts
            .iter()
            .filter_map(|(node, host)| Some((*node, host.lives, host.running.as_ref()?)));
        running
            .map(|(node, life, running)| {
                running
                    .scope
                    .inside(|| NodeView::of(node, life, running, &self.compacted))
            })
            .collect()
    }

    fn note_cleaned(&mut self, views: &[NodeView]) {
        if !self.hosts.values().any(|host| host.dirty) {
            return;
        }
        let Some(image) = newest_image(views) else { return };
        let voters = voters(views);
        for (node, host) in self.hosts.iter_mut().filter(|(_, host)| host.dirty) {
            let partitions = if matches!(
                self.scenario.workload,
                Workload::Keeping | Workload::Bucket | Workload::Combined(_)
            ) {
                image.partitions_of(types::BrokerId(*node)).collect()
            } else {
                watched_partitions(&image)
            };
            let in_sync = |id: &TopicIdPartition| {
                image
                    .partition(*id)
                    .is_some_and(|partition| partition.isr.contains(&types::BrokerId(*node)))
            };
            // Trust the ISR only if the metadata has the broker's current registration. Older metadata may still list
            // the broker's previous process in the ISR.
            let epoch = views
                .iter()
                .find(|view| view.node == *node)
                .and_then(|view| view.broker_epoch);
            let registered = image.broker(types::BrokerId(*node)).map(|broker| broker.epoch);
            let is_only_broker = views.iter().any(|view| view.node == *node && view.quorum.is_none());
            let votes = !host.wiped || is_only_broker || voters.contains(node);
            if votes && epoch.is_some() && epoch == registered && partitions.iter().all(in_sync) {
                host.dirty = false;
                host.wiped = false;
                self.invariants.on_cleaned(*node);
            }
        }
    }

    /// Kills a node now.
    #[cfg(test)]
    pub(crate) fn kill(&mut self, node: NodeId, again_ms: u64) -> Result<(), Violation> {
        self.inflict(crate::faults::Fault::Kill(vec![(node, again_ms)]))
    }

    /// Whether all replicas of every partition are in the ISR.
    pub(crate) fn all_in_sync(&self) -> bool {
        let Some(image) = newest_image(&self.views()) else {
            return false;
        };
        let partitions = watched_partitions(&image);
        !partitions.is_empty()
            && partitions.iter().all(|id| {
                image
                    .partition(*id)
                    .is_some_and(|partition| partition.leader.is_some() && partition.isr.len() == 3)
            })
    }

    /// Ends all faults of the network.
    pub(crate) fn heal(&mut self) {
        self.trace.event(self.now_ms, format_args!("the network heals"));
        self.heal_at = None;
        self.fabric.heal();
        self.fabric.set_weather(Weather::CALM);
    }

    /// Ends all faults and starts every node that is down.
    pub(crate) fn end_chaos(&mut self) {
        self.heal();
        let now = self.now_ms;
        // That workload decides for itself when to give up disks.
        if self.scenario.workload != Workload::Trust {
            self.operator_at = Some(now + missing_disks::LOOKS_AFTER_MS);
        }
        for host in self.hosts.values_mut() {
            host.start_at = host.start_at.map(|at| at.min(now));
            host.frozen_until = host.frozen_until.map(|at| at.min(now));
            host.heals_at = host.heals_at.map(|at| at.min(now));
            if !host.disk.is_stopped() {
                host.disk.stop_at(None);
                host.crash = None;
            }
        }
    }

    /// Injects one random fault that the scenario allows. Returns the time until the next one.
    pub(crate) fn draw_fault(&mut self) -> Result<u64, Violation> {
        let plan = self.scenario.faults;
        if let Some(fault) = plan.draw(self.scenario.nodes, &mut self.dice) {
            self.inflict(fault)?;
        }
        Ok(plan.pause_ms(&mut self.dice))
    }

    /// A partition's leader, according to the newest metadata.
    pub(crate) fn leader_of(&self, partition: i32) -> Option<NodeId> {
        let image = newest_image(&self.views())?;
        let topic = image.topic(crate::clients::TOPIC)?;
        topic
            .partition(types::PartitionIndex(partition))?
            .leader
            .map(|leader| leader.0)
    }

    /// The node whose controller is active.
    pub(crate) fn active_controller(&self) -> Option<NodeId> {
        let views = self.views();
        let active = views.iter().find(|view| {
            let quorum = view.quorum.as_ref();
            quorum.is_some_and(|quorum| quorum.leadership().borrow().active)
        });
        active.map(|view| view.node)
    }

    /// Whether every replica has the whole log, with the high watermark at its end.
    pub(crate) fn is_settled(&self) -> bool {
        let views = self.views();
        let nodes = usize::try_from(self.scenario.nodes).unwrap_or(0);
        views.len() == nodes
            && self.all_in_sync()
            && newest_image(&views).is_some_and(|image| {
                image.brokers().all(|broker| !broker.fenced)
                    && watched_partitions(&image).iter().all(|id| {
                        let end = self.invariants.committed().end(*id);
                        let whole = |view: &&NodeView| {
                            view.replicas
                                .get(id)
                                .is_some_and(|replica| replica.log_end == end && replica.high_watermark == end)
                        };
                        views.iter().filter(whole).count() == 3
                    })
            })
    }

    /// Whether the consumer group's committed offset has reached the end of every partition.
    pub(crate) fn is_consumed(&self) -> bool {
        let answered = self.history.offsets_answered();
        newest_image(&self.views()).is_some_and(|image| {
            event_partitions(&image)
                .iter()
                .all(|id| answered.get(&id.partition.0) == Some(&self.invariants.committed().end(*id)))
        })
    }

    /// The number of producers that are still running.
    pub(crate) fn writing(&self) -> usize {
        self.clients.writing.load(Ordering::Relaxed)
    }
}

impl Drop for World {
    fn drop(&mut self) {
        // Kill the nodes' processes explicitly. Otherwise they would outlive the clients' tasks, which hold handles to
        // them, because `hosts` is dropped later.
        for node in self.hosts.keys().copied().collect::<Vec<_>>() {
            self.end(node, End::Kill, 0);
        }
        controller::raft::seed_randomness(None);
    }
}

pub(crate) fn fault(why: String) -> Violation {
    Violation::new("FAULT", why)
}
