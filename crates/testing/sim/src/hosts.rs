//! The simulated hosts, and the start and end of their processes.

use std::time::Duration;

use bugs::Bug;
use metadata::levels::Release;
use rand::{Rng, RngExt};
use storage::testing::{MemoryFileSystem, Operation, Step};
use tokio::sync::watch;

use crate::clock::SKEW_MS;
use crate::fabric::NodeId;
use crate::faults::Crash;
use crate::features::Feature;
use crate::invariants::Violation;
use crate::node::{Boot, Node, STOPPED};
use crate::world::{Scenario, Workload, World, fault};
use crate::{balance, mirror, queues, reach, streams, transactions};

/// A process that exited because of a disk fault restarts after this time.
const AGAIN_MS: u64 = 300;
/// The time limit for a controlled shutdown. After this time the process is killed.
const STOP_MS: u64 = 5_000;

/// A host. Its disk outlives its processes.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) disk: MemoryFileSystem,
    /// The Klamm release that the host runs from its next start.
    pub(crate) release: Release,
    /// Whether the node has the broker role as well as the controller role, from its next start.
    pub(crate) has_broker: bool,
    /// How often the disk has lost its cache.
    pub(crate) cuts: u64,
    /// Changes with every other cut. In the others, only the volume has dropped out.
    pub(crate) boot_id: u64,
    /// How far the host's wall clock is ahead, beside its small skew.
    pub(crate) clock_error_ms: i64,
    /// The number of processes that the host has started.
    pub(crate) lives: u64,
    pub(crate) running: Option<Node>,
    /// When the next process starts.
    pub(crate) start_at: Option<u64>,
    /// The process is stopped (SIGSTOP) until this time.
    pub(crate) frozen_until: Option<u64>,
    /// During a controlled shutdown: the time when it began, and the delay before the restart.
    pub(crate) stopping: Option<(u64, u64)>,
    /// The host has lost unsynced writes or its disk, and isn't back in all its ISRs yet.
    pub(crate) dirty: bool,
    /// The host has lost its disk, and hasn't become a voter again yet.
    pub(crate) wiped: bool,
    /// Whether the host's disk is responding. It is false during a simulated disk stall.
    pub(crate) gate: watch::Sender<bool>,
    /// The time that a sync of the metadata log takes. Only the workload with overload uses it.
    pub(crate) sync_time: watch::Sender<Duration>,
    /// Whether a disk fault was active at any time since the process started. If so, the process may exit on its own.
    pub(crate) ailing: bool,
    /// When the disk's fault ends.
    pub(crate) heals_at: Option<u64>,
    /// The disk operation at which the process is to crash.
    pub(crate) crash: Option<Crash>,
    /// A copy of the disk, taken when an earlier process exited. [`End::Restore`] replaces the disk with this copy.
    pub(crate) copy: Option<MemoryFileSystem>,
}

impl Host {
    /// A host with an empty disk, whose process starts at once.
    pub(crate) fn new(scenario: &Scenario) -> Self {
        Self {
            disk: MemoryFileSystem::new(),
            release: if scenario.starts_old {
                Release::previous()
            } else {
                Release::current()
            },
            has_broker: true,
            gate: watch::Sender::new(true),
            sync_time: watch::Sender::default(),
            ailing: false,
            heals_at: None,
            crash: None,
            copy: None,
            wiped: false,
            cuts: 0,
            boot_id: 0,
            clock_error_ms: 0,
            lives: 0,
            running: None,
            start_at: Some(0),
            frozen_until: None,
            stopping: None,
            dirty: false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Kill,
    PowerCut,
    /// The host loses its disk.
    Wipe,
    /// The host's disk is restored from an old copy.
    Restore,
}

impl World {
    /// Starts the processes that are due, and ends those that have exited.
    pub(crate) fn start_and_stop(&mut self) -> Result<(), Violation> {
        if self.heal_at.is_some_and(|at| at <= self.now_ms) {
            self.heal();
        }
        let nodes: Vec<NodeId> = self.hosts.keys().copied().collect();
        for node in nodes {
            self.heal_disk(node);
            self.crash(node)?;
            let Some(host) = self.hosts.get(&node) else { continue };
            if let Some(running) = &host.running {
                let failure = running.parts.lock().failure.clone();
                if let Some(failure) = failure {
                    let stopped = host.stopping.filter(|_| failure == STOPPED);
                    let may_exit = host.ailing || self.keeping.has_lost_metadata;
                    if self.empty_damaged_metadata(node, &failure) {
                        continue;
                    }
                    let Some((_, again)) = stopped.or(may_exit.then_some((0, AGAIN_MS))) else {
                        return Err(fault(format!("node {node} ended by itself: {failure}")));
                    };
                    if stopped.is_none() {
                        self.trace
                            .event(self.now_ms, format_args!("node {node} ends with its disk: {failure}"));
                        self.look()?;
                        self.end(node, End::Kill, again);
                        continue;
                    }
                    self.trace
                        .event(self.now_ms, format_args!("node {node} stopped cleanly"));
                    self.look()?;
                    self.end(node, End::Kill, again);
                } else if let Some((since, again)) = host.stopping
                    && self.now_ms > since + STOP_MS
                {
                    self.trace
                        .event(self.now_ms, format_args!("node {node} takes too long to stop"));
                    self.look()?;
                    self.end(node, End::Kill, again);
                }
            } else if host.start_at.is_some_and(|at| at <= self.now_ms) {
                self.start(node)?;
            }
        }
        Ok(())
    }

    /// The properties that the workload adds for a node that starts now.
    fn settings(&self, node: NodeId) -> String {
        match self.scenario.workload {
            Workload::Ordinary => String::new(),
            Workload::Transactions => transactions::SETTINGS.to_owned(),
            Workload::Keeping => self.keeping.settings(),
            Workload::Queues | Workload::Ordered => queues::settings(),
            Workload::Streams => streams::SETTINGS.to_owned(),
            Workload::Clocks => crate::wrong_clocks::SETTINGS.to_owned(),
            Workload::Mirror => mirror::SETTINGS.to_owned(),
            Workload::Bucket => self.tiering.settings(),
            Workload::Balance => self.balancing.settings(node),
            Workload::Reach => reach::SETTINGS.to_owned(),
            Workload::Overload => crate::overload::SETTINGS.to_owned(),
            Workload::Trust => self.trusting.settings(),
            Workload::Schemas => crate::schemas::SETTINGS.to_owned(),
            Workload::Audit => crate::audit::SETTINGS.to_owned(),
            Workload::Combined(_) => crate::combined::settings(self, node),
        }
    }

    fn start(&mut self, node: NodeId) -> Result<(), Violation> {
        let (seed, skew) = (
            self.dice.next_u64(),
            self.jumped_ms + self.dice.random_range(-SKEW_MS..SKEW_MS),
        );
        let settings = self.settings(node);
        let has_damaged_identity = self.meets_damaged_identity(node);
        let Some(host) = self.hosts.get_mut(&node) else {
            return Ok(());
        };
        host.lives += 1;
        host.start_at = None;
        self.trace
            .event(self.now_ms, format_args!("node {node} starts, life {}", host.lives));
        let boot = Boot {
            node,
            voters: match self.scenario.workload {
                Workload::Balance | Workload::Combined(_) => balance::VOTERS,
                Workload::Reach | Workload::Overload => reach::VOTERS,
                Workload::Trust => 1,
                _ => self.scenario.nodes,
            },
            location: self.location.clone(),
            seed,
            boot_id: host.boot_id,
            synced: self.scenario.synced,
            settings,
            bucket: match self.scenario.workload {
                Workload::Trust => self.trusting.other_bucket(node).or(Some(self.tiering.bucket(node))),
                _ => self.scenario.has(Feature::Bucket).then(|| self.tiering.bucket(node)),
            },
            release: host.release.clone(),
            has_broker: host.has_broker,
            sync_time: (self.scenario.workload == Workload::Overload).then(|| host.sync_time.subscribe()),
        };
        host.ailing = host.heals_at.is_some() || has_damaged_identity;
        let (gate, skew) = (host.gate.subscribe(), skew + host.clock_error_ms);
        let started = Node::start(boot, host.disk.clone(), gate, &self.fabric, self.now_ms, skew).map_err(fault)?;
        host.running = Some(started);
        Ok(())
    }

    /// Terminates the node's process in the way that `how` says. The host restarts it after `again_ms`.
    pub(crate) fn end(&mut self, node: NodeId, how: End, again_ms: u64) {
        let cut_seed = self.dice.next_u64();
        let Some(host) = self.hosts.get_mut(&node) else { return };
        host.start_at = Some(self.now_ms + again_ms);
        host.frozen_until = None;
        host.stopping = None;
        host.crash = None;
        match how {
            End::Kill => {
                host.disk.kill();
                if self.scenario.faults.restores && host.copy.is_none() {
                    host.copy = Some(host.disk.copy());
                }
            }
            End::PowerCut => {
                host.disk.power_cut(cut_seed);
                host.cuts += 1;
                host.boot_id += u64::from(cut_seed >> 32 & 1 == 0 && !bugs::is_planted(Bug::EqualBootId));
                host.dirty = true;
                if self.scenario.faults.crashes && self.scenario.synced && cut_seed.is_multiple_of(4) {
                    // The next writes to the topic's logs are those of the journal's replay.
                    let step = Step {
                        operation: Operation::Write,
                        path_part: "events-",
                        skip: (cut_seed / 4 % 8) as u32,
                        after: false,
                    };
                    host.disk.stop_at(Some(step));
                    host.crash = Some(Crash {
                        step,
                        with_power: true,
                        again_ms,
                    });
                }
            }
            End::Wipe => {
                host.disk.kill();
                host.disk = MemoryFileSystem::new();
                host.copy = None;
                host.dirty = true;
                host.wiped = true;
            }
            End::Restore => {
                host.disk.kill();
                host.disk = host.copy.take().unwrap_or_default();
                host.dirty = true;
                host.wiped = true;
            }
        }
        let process = self.fabric.unregister(node, how == End::PowerCut);
        let running = host.running.take();
        self.location.bury(|| {
            if let Some(Node { scope, parts, .. }) = running {
                drop(scope);
                drop(parts);
            }
            drop(process);
        });
        if how != End::Kill {
            self.invariants.on_power_cut(node);
        }
    }
}
