//! The kinds of faults, and their actions.
//!
//! A fault is a list of actions with their times.

use std::time::Duration;

use clap::ValueEnum;
use processes::DiskRole;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum FaultKind {
    /// SIGKILL of one, two or all nodes at once, and a restart a moment later
    Kill,
    /// SIGKILL of the same node ten times, every few seconds
    KillAgain,
    /// SIGSTOP for 3 s: connections stay open, but the node doesn't respond
    Pause,
    /// SIGSTOP for 30 s
    PauseLong,
    /// SIGTERM: a controlled shutdown, and a restart a moment later
    Stop,
    /// Network failures: an isolated node, a cut link, one direction only, or a flapping link (root, iproute2,
    /// iptables)
    Partition,
    /// Power cut of one node: it loses unsynced data and gets a new boot id (root, xfsprogs)
    Power,
    /// Power cut of all nodes at once; the topic has flush.messages=1 unless --topic-config changes it (root, xfsprogs)
    PowerAll,
    /// The data disk of one, two or all nodes is full for a few seconds, or a metadata disk is full (root)
    DiskFull,
    /// A node's disk syncs fail until the node exits; its disk works again after the restart (root, strace)
    FsyncError,
    /// For a few seconds, one node's wall clock is 8 days ahead or behind, or those of all nodes an hour (faketime)
    Clock,
    /// SIGKILL of one node and a restart with empty directories and the same id
    Wipe,
    /// One node's directories are replaced by a copy that is a few seconds old
    Restore,
    /// SIGTERM or SIGKILL of one node and a restart with another release: an upgrade to this binary, or a
    /// downgrade to --other-binary
    Swap,
    /// One bit flips in a segment, index, snapshot, checkpoint or partition.metadata of one node, while it runs or is
    /// stopped
    Corrupt,
    /// One node loses a replica's indexes, snapshots or checkpoints, one of its segments, or its directory
    RemoveFiles,
    /// SIGKILL of all nodes, and all disks are deleted; blank nodes restore from a directory, or from the bucket in
    /// --override klamm.bucket.url=URL. It can't be combined with other faults
    WipeAll,
    /// A firewall drops all packets to a node's controller port, its broker port, or both (root, iproute2, iptables)
    ClosedPort,
    /// A node accepts connections, but its own get no answer (root, iproute2, iptables)
    NoOutgoing,
    /// Packets above 1,000 bytes are lost between one node and the others (root, iproute2, iptables)
    LargePackets,
    /// Round trips between one node and the others take 400 ms (root, iproute2, iptables)
    Slow,
    /// Two or all nodes restart with each other's addresses, and their names follow 3 s later (root, iproute2, iptables)
    SwapAddresses,
}

impl FaultKind {
    /// The name on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value()
            .map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// The process actions that start and end this fault, or `None` if the fault needs more than process control. A
    /// fault that has such actions can also be injected through the user's shell commands or Docker Compose.
    pub(super) fn on_processes(self) -> Option<[Action; 2]> {
        match self {
            Self::Kill | Self::KillAgain => Some([Action::Kill, Action::Start]),
            Self::Stop => Some([Action::Stop, Action::Start]),
            Self::Pause | Self::PauseLong => Some([Action::Pause, Action::Resume]),
            Self::Partition
            | Self::ClosedPort
            | Self::NoOutgoing
            | Self::LargePackets
            | Self::Slow
            | Self::SwapAddresses
            | Self::Power
            | Self::PowerAll
            | Self::DiskFull
            | Self::FsyncError
            | Self::Clock
            | Self::Wipe
            | Self::WipeAll
            | Self::Restore
            | Self::Swap
            | Self::Corrupt
            | Self::RemoveFiles => None,
        }
    }

    /// Whether writes must resume while this fault lasts (REACH). No other fault may overlap it.
    pub(crate) fn is_of_host(self) -> bool {
        matches!(
            self,
            Self::ClosedPort | Self::NoOutgoing | Self::LargePackets | Self::Slow | Self::SwapAddresses
        )
    }

    /// Whether each node needs a network namespace.
    pub(crate) fn needs_network(self) -> bool {
        self == Self::Partition || self.is_of_host()
    }

    /// Whether this fault changes the files of a node.
    pub(crate) fn damages_files(self) -> bool {
        matches!(self, Self::Corrupt | Self::RemoveFiles)
    }

    /// Whether this fault makes a node lose acknowledged data. Two such faults must not overlap, because Kafka
    /// guarantees nothing if two nodes lose data.
    pub(super) fn loses_data(self) -> bool {
        match self {
            Self::Power
            | Self::PowerAll
            | Self::Wipe
            | Self::WipeAll
            | Self::Restore
            | Self::Corrupt
            | Self::RemoveFiles => true,
            Self::Kill
            | Self::KillAgain
            | Self::Pause
            | Self::PauseLong
            | Self::Stop
            | Self::Partition
            | Self::ClosedPort
            | Self::NoOutgoing
            | Self::LargePackets
            | Self::Slow
            | Self::SwapAddresses
            | Self::DiskFull
            | Self::FsyncError
            | Self::Clock
            | Self::Swap => false,
        }
    }
}

/// An action on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// SIGKILL.
    Kill,
    /// Send SIGTERM and wait for the process to exit.
    Stop,
    /// Start the process.
    Start,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Resume,
    /// Cut the network.
    Cut(Cut),
    /// Restore the network of the node.
    Heal,
    /// Lead new connections for this node to the node with this id.
    Misdirect(i32),
    /// Lead new connections to the node itself again. Open ones stay where they are.
    CorrectName,
    /// Wait until all partitions take writes.
    AwaitWrites,
    /// Cut the power: the process is killed and unsynced data is lost.
    PowerOff,
    /// Restore the power: the process starts with a new boot id.
    PowerOn,
    /// Fill a disk.
    Fill(DiskRole),
    /// Free the space on a disk.
    Free(DiskRole),
    /// Set the wall clock ahead by this number of seconds.
    SetClock(i64),
    /// Reset the wall clock.
    ResetClock,
    /// Make syncs fail until the process exits.
    FailSyncs,
    /// Empty the directories of a stopped node.
    Wipe,
    /// Copy the directories of a stopped node.
    Copy,
    /// Replace the directories of a stopped node by their copy.
    Restore,
    /// Switch a stopped node to the binary of the other release.
    SwapBinary,
    /// Damage files of the node.
    Damage(Damage),
}

/// Damage to the files of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Damage {
    pub(super) harm: Harm,
    /// Selects the replica, the file and the bit.
    pub(super) seed: u64,
}

/// What happens to which kind of file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    /// In the fields of a batch that its CRC doesn't cover.
    FlipInHeader,
    FlipInRecords,
    FlipInIndex,
    FlipInSnapshot,
    FlipInCheckpoint,
    FlipInPartitionMetadata,
    RemoveIndexes,
    RemoveSnapshots,
    RemoveCheckpoints,
    RemoveSegment,
    RemoveDirectory,
}

impl Harm {
    /// The harms of `corrupt`. Half of them are in segments.
    pub(super) const FLIPS: &[Self] = &[
        Self::FlipInHeader,
        Self::FlipInHeader,
        Self::FlipInRecords,
        Self::FlipInRecords,
        Self::FlipInIndex,
        Self::FlipInSnapshot,
        Self::FlipInCheckpoint,
        Self::FlipInPartitionMetadata,
    ];
    /// The harms of `remove-files`.
    pub(super) const REMOVALS: &[Self] = &[
        Self::RemoveIndexes,
        Self::RemoveSnapshots,
        Self::RemoveCheckpoints,
        Self::RemoveSegment,
        Self::RemoveDirectory,
    ];

    /// The words for a fault's name.
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::FlipInHeader => "flip a bit in a batch header",
            Self::FlipInRecords => "flip a bit in the records",
            Self::FlipInIndex => "flip a bit in an index",
            Self::FlipInSnapshot => "flip a bit in a snapshot",
            Self::FlipInCheckpoint => "flip a bit in a checkpoint",
            Self::FlipInPartitionMetadata => "flip a bit in a partition.metadata",
            Self::RemoveIndexes => "remove indexes",
            Self::RemoveSnapshots => "remove snapshots",
            Self::RemoveCheckpoints => "remove checkpoints",
            Self::RemoveSegment => "remove a segment",
            Self::RemoveDirectory => "remove a replica's directory",
        }
    }
}

impl Action {
    /// Whether this action ends the effect of an earlier one, as `Resume` does for `Pause`.
    pub(super) fn undoes(self) -> bool {
        match self {
            Self::Start
            | Self::Resume
            | Self::Heal
            | Self::CorrectName
            | Self::PowerOn
            | Self::Free(_)
            | Self::ResetClock => true,
            Self::Kill
            | Self::Stop
            | Self::Pause
            | Self::Cut(_)
            | Self::Misdirect(_)
            | Self::AwaitWrites
            | Self::PowerOff
            | Self::Fill(_)
            | Self::SetClock(_)
            | Self::FailSyncs
            | Self::Wipe
            | Self::Copy
            | Self::Restore
            | Self::SwapBinary
            | Self::Damage(_) => false,
        }
    }
}

/// Which connections of a node a network fault cuts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cut {
    /// All connections, also those of clients.
    All,
    /// The connections to the other nodes. Clients can still connect.
    Peers,
    /// The link between the target node and the node with this id, in both directions.
    Link(i32),
    /// Packets from the node with this id to the target node. Packets in the other direction still arrive.
    Incoming(i32),
    /// Connections to the controller's port.
    ControllerPort,
    /// Connections to the broker's port, also those of clients.
    BrokerPort,
    /// The connections that the node opens.
    Outgoing,
    /// Large packets to and from the other nodes, as on a path with a wrong MTU.
    LargePackets,
    /// None, but packets to and from the other nodes are delayed.
    Slow,
}

/// An action, with its time since the start of the fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) at: Duration,
    pub(crate) action: Action,
    pub(crate) node: i32,
}

/// A planned fault: the timed actions that inject it and undo it, and the nodes that it affects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    /// A readable description of the fault and its target.
    pub(crate) name: String,
    /// The kind of the fault, or two kinds if it combines two overlapping faults.
    pub(crate) kinds: Vec<FaultKind>,
    pub(crate) steps: Vec<Step>,
    /// The nodes that are affected.
    pub(crate) nodes: Vec<i32>,
}

/// Which nodes are the leader, the controller and the coordinator when a fault begins. The schedule chooses the fault's
/// targets by these roles.
#[derive(Debug, Clone)]
pub(crate) struct Roles {
    pub(crate) nodes: Vec<i32>,
    /// The leader of the partition that the schedule chose for this fault.
    pub(crate) leader: Option<i32>,
    pub(crate) controller: Option<i32>,
    /// The coordinator of the group or transactional id that was chosen for this fault.
    pub(crate) coordinator: Option<i32>,
    /// Nodes with a separate disk for the metadata log.
    pub(crate) metadata_disks: Vec<i32>,
}
