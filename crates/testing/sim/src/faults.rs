//! The faults that the simulator can inject, and how a seed selects them.

use rand::RngExt;
use rand::rngs::StdRng;
use storage::testing::{Operation, Step};

use crate::fabric::{NodeId, Weather};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// SIGKILL of these nodes at the same time. The number beside each node is its downtime in milliseconds.
    Kill(Vec<(NodeId, u64)>),
    /// Power cut of these hosts at the same time, which may lose unsynced writes. The numbers are downtimes in
    /// milliseconds.
    PowerCut(Vec<(NodeId, u64)>),
    /// A controlled shutdown, and a restart after these milliseconds.
    Stop(NodeId, u64),
    /// SIGSTOP for these milliseconds.
    Freeze(NodeId, u64),
    /// A node is cut off from all nodes and clients for these milliseconds.
    Isolate(NodeId, u64),
    /// Messages from the first node to the second are lost for these milliseconds.
    CutOneWay(NodeId, NodeId, u64),
    /// Two nodes don't reach each other for these milliseconds.
    CutPair(NodeId, NodeId, u64),
    /// All messages from and to a node are delayed. The numbers are the extra delay and the fault's duration, in ms.
    Slow(NodeId, u64, u64),
    /// Losses and delays in the whole network for these milliseconds.
    BadWeather(u64),
    /// A process is killed and restarts after the first number of milliseconds. Its advertised address refuses
    /// connections for the second number of milliseconds.
    Unreachable(NodeId, u64, u64),
    /// Some of a node's connections break.
    Reset(NodeId),
    /// A node's disk is nearly full. The numbers are the free bytes and the fault's duration in milliseconds.
    DiskFull(NodeId, u64, u64),
    /// A disk operation fails on the node's files whose paths contain the text. The number is the duration in ms.
    DiskError(NodeId, Operation, &'static str, u64),
    /// A node's disk stalls for this many milliseconds. Background disk operations block during the stall.
    DiskStall(NodeId, u64),
    /// A node's process crashes at a chosen disk operation, if it ever performs this operation.
    Crash(NodeId, Crash),
    /// A node loses its disk, and restarts with an empty one under its old id after these milliseconds.
    Wipe(NodeId, u64),
    /// A node's disk is replaced with an old copy, which was taken when one of the node's earlier processes exited. The
    /// node restarts after this many milliseconds.
    Restore(NodeId, u64),
}

/// A crash of a process at a chosen disk operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Crash {
    pub(crate) step: Step,
    /// Whether the host also loses its power, provided that the cluster is expected to survive a power cut at that
    /// time.
    pub(crate) with_power: bool,
    /// The process restarts after this time.
    pub(crate) again_ms: u64,
}

impl Fault {
    /// The fault's name in the run's statistics.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Kill(kills) if kills.len() > 1 => "kill of several",
            Self::Kill(_) => "kill",
            Self::PowerCut(cuts) if cuts.len() > 1 => "power cut of all",
            Self::PowerCut(_) => "power cut",
            Self::Stop(..) => "controlled stop",
            Self::Freeze(..) => "freeze",
            Self::Isolate(..) => "isolation",
            Self::CutOneWay(..) => "one-way cut",
            Self::CutPair(..) => "cut",
            Self::Slow(..) => "slow links",
            Self::BadWeather(_) => "bad weather",
            Self::Unreachable(..) => "wrong advertised address",
            Self::Reset(_) => "resets",
            Self::DiskFull(..) => "full disk",
            Self::DiskError(..) => "disk error",
            Self::DiskStall(..) => "stalled disk",
            Self::Crash(..) => "planned crash",
            Self::Wipe(..) => "wiped disk",
            Self::Restore(..) => "restored disk",
        }
    }
}

/// Operations that fail with a disk error.
const OPERATIONS: [Operation; 4] = [
    Operation::Read,
    Operation::Write,
    Operation::SyncData,
    Operation::SyncDir,
];
/// The path fragments that select the files for a disk error: all files, or the topic's, quorum's or groups' logs, or the journal.
const PLACES: [&str; 5] = [
    "",
    "events-",
    "__cluster_metadata",
    "__consumer_offsets",
    "klamm.journal",
];

/// The disk operations at which a process may crash: one for each kind of change.
const CHANGES: [Operation; 7] = [
    Operation::Write,
    Operation::SetLen,
    Operation::SyncData,
    Operation::CreateDir,
    Operation::Rename,
    Operation::Remove,
    Operation::SyncDir,
];
/// The path fragments that select the file at which a process crashes: the logs, and the files that describe them.
const STEPS: [&str; 13] = [
    "",
    "events-",
    "__cluster_metadata",
    "__consumer_offsets",
    "-checkpoint",
    ".log",
    "index",
    "snapshot",
    "partition.metadata",
    "truncation.pending",
    "delete",
    "klamm.incarnation",
    "klamm.journal",
];

/// The name of a crash at this operation in the run's statistics.
pub(crate) fn crash_kind(operation: Operation) -> &'static str {
    match operation {
        Operation::Write => "crash at a write",
        Operation::SetLen => "crash at a cut",
        Operation::SyncData => "crash at a sync",
        Operation::CreateDir => "crash at a new directory",
        Operation::Rename => "crash at a rename",
        Operation::Remove => "crash at a removal",
        Operation::SyncDir => "crash at a directory's sync",
        _ => "crash at another call",
    }
}

/// The kinds of faults that a simulation may inject, and how often.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultPlan {
    /// Mean time between two faults.
    pub every_ms: u64,
    /// Whether processes are killed, stopped and frozen.
    pub processes: bool,
    /// Whether links are cut, slow and lossy.
    pub network: bool,
    /// Whether the power fails.
    pub power: bool,
    /// Whether disks are full, fail, stall and are lost.
    pub disks: bool,
    /// Whether processes crash at disk operations. The flag is separate, so that older seeds still give the same
    /// faults.
    pub crashes: bool,
    /// Whether disks are restored from an old copy. The flag is separate, so that older seeds still give the same
    /// faults.
    pub restores: bool,
    /// Whether brokers advertise addresses that refuse connections. The flag is separate, so that older seeds still
    /// give the same faults.
    pub addresses: bool,
}

impl FaultPlan {
    /// No faults.
    pub const NONE: Self = Self {
        every_ms: 0,
        processes: false,
        network: false,
        power: false,
        disks: false,
        crashes: false,
        restores: false,
        addresses: false,
    };
    /// All kinds of faults.
    pub const ALL: Self = Self {
        every_ms: 900,
        processes: true,
        network: true,
        power: true,
        disks: true,
        crashes: true,
        restores: true,
        addresses: true,
    };

    pub(crate) fn pause_ms(&self, dice: &mut StdRng) -> u64 {
        dice.random_range(20..=self.every_ms.max(20) * 2)
    }

    /// Picks a random fault. Returns `None` if the plan doesn't allow that kind of fault.
    pub(crate) fn draw(&self, nodes: NodeId, dice: &mut StdRng) -> Option<Fault> {
        let node = dice.random_range(1..=nodes);
        let other = 1 + (node + dice.random_range(0..nodes - 1)) % nodes;
        let down = if dice.random_bool(0.5) {
            dice.random_range(20..400)
        } else {
            dice.random_range(400..4_000)
        };
        let long = dice.random_range(100..4_500);
        let kinds = match (self.addresses, self.restores, self.crashes) {
            (true, _, _) => 38,
            (false, true, _) => 36,
            (false, false, true) => 34,
            (false, false, false) => 30,
        };
        let fault = match dice.random_range(0..kinds) {
            0..=5 => Fault::Kill(vec![(node, down)]),
            6 => Fault::Kill(vec![(node, down), (other, dice.random_range(20..3_000))]),
            7 => Fault::Kill((1..=nodes).map(|node| (node, dice.random_range(20..2_000))).collect()),
            8..=9 => Fault::PowerCut(vec![(node, down)]),
            10 => Fault::PowerCut((1..=nodes).map(|node| (node, dice.random_range(20..2_000))).collect()),
            11..=12 => Fault::Stop(node, down),
            13..=14 => Fault::Freeze(node, long),
            15..=16 => Fault::Isolate(node, long),
            17 => Fault::CutOneWay(node, other, long),
            18..=19 => Fault::CutPair(node, other, long),
            20 => Fault::Slow(node, dice.random_range(5..150), long),
            21..=22 => Fault::BadWeather(long),
            23 => Fault::Reset(node),
            24 => Fault::DiskFull(node, dice.random_range(0..20_000), long),
            25..=26 => {
                let operation = OPERATIONS[dice.random_range(0..OPERATIONS.len())];
                Fault::DiskError(node, operation, PLACES[dice.random_range(0..PLACES.len())], long)
            }
            27 => Fault::DiskStall(node, long),
            30..34 => {
                let step = Step {
                    operation: CHANGES[dice.random_range(0..CHANGES.len())],
                    path_part: STEPS[dice.random_range(0..STEPS.len())],
                    skip: dice.random_range(0..4),
                    after: dice.random_bool(0.5),
                };
                let crash = Crash {
                    step,
                    with_power: dice.random_bool(0.5),
                    again_ms: down,
                };
                Fault::Crash(node, crash)
            }
            34..36 => Fault::Restore(node, down),
            36..38 => Fault::Unreachable(node, down, 1_000 + 2 * long),
            _ => Fault::Wipe(node, down),
        };
        let allowed = match fault {
            Fault::Kill(_) | Fault::Stop(..) | Fault::Freeze(..) => self.processes,
            Fault::Crash(..) => self.crashes,
            Fault::Unreachable(..) => self.addresses,
            Fault::PowerCut(_) => self.power,
            Fault::DiskFull(..) | Fault::DiskError(..) | Fault::DiskStall(..) | Fault::Wipe(..) => self.disks,
            Fault::Restore(..) => self.disks && self.restores,
            _ => self.network,
        };
        allowed.then_some(fault)
    }

    /// Picks random delays and a random loss rate for the whole network.
    pub(crate) fn weather(dice: &mut StdRng) -> Weather {
        Weather {
            delay_max_ms: dice.random_range(4..60),
            spike_one_in: if dice.random_bool(0.6) {
                dice.random_range(10..200)
            } else {
                0
            },
            loss_one_in: if dice.random_bool(0.6) {
                dice.random_range(5..60)
            } else {
                0
            },
        }
    }
}
