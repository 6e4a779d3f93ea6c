//! What the planner reads, and what it returns.

use std::collections::BTreeMap;

use types::BrokerId;

use super::load::DISK_HIGH;
pub use crate::proto::MoveReason;

/// The brokers of a cluster, and the places of its replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    /// The registered brokers. A replica on another broker stays where it is.
    pub brokers: BTreeMap<BrokerId, BrokerSlot>,
    /// All partitions. The plan names them by their position.
    pub partitions: Vec<PartitionSlot>,
}

/// One broker. The default is a live broker without a rack that accepts everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerSlot {
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Whether it is active. A dead broker gets nothing, and keeps its replicas unless it is `leaving`.
    pub is_alive: bool,
    /// False if it is cordoned or in maintenance. It then gets no replicas, and keeps its own unless it is `leaving`.
    pub accepts_replicas: bool,
    /// Whether it may become a preferred leader.
    pub accepts_leaders: bool,
    /// Set if all its replicas must leave.
    pub leaving: Option<Leaving>,
    /// Whether it is to be filled up to the mean.
    pub is_new: bool,
    /// Its log directories together. `None` if it hasn't reported them.
    pub disk: Option<Disk>,
    /// The [`Disk::room`] of each volume that takes replicas. A replica must fit into one. Empty if unknown.
    pub volume_rooms: Vec<u64>,
    /// The most replicas that it may have.
    pub replicas_max: usize,
}

impl Default for BrokerSlot {
    fn default() -> Self {
        Self {
            rack: None,
            is_alive: true,
            accepts_replicas: true,
            accepts_leaders: true,
            leaving: None,
            is_new: false,
            disk: None,
            volume_rooms: Vec::new(),
            replicas_max: usize::MAX,
        }
    }
}

impl BrokerSlot {
    /// Lowers its limit to the replicas that fit into its memory, if it has reported that number.
    pub(crate) fn within_memory(mut self, replicas_max: Option<&usize>) -> Self {
        self.replicas_max = replicas_max.map_or(self.replicas_max, |most| self.replicas_max.min(*most));
        self
    }

    /// Counts a copy where the broker will put it: on the volume with the most room.
    pub(crate) fn take_room(&mut self, bytes: u64) {
        if let Some(room) = self.volume_rooms.iter_mut().max() {
            *room = room.saturating_sub(bytes);
        }
    }
}

/// Why a broker's replicas leave, and where they go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leaving {
    /// `Drain` or `DeadBroker`.
    pub reason: MoveReason,
    /// The broker that takes them. Another one takes a replica for which it has no place, or is in the wrong rack.
    pub replacement: Option<BrokerId>,
}

/// The space of a broker's log directories, as it will be when the running moves have ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Disk {
    /// The size, in bytes.
    pub total: u64,
    /// The bytes that the broker can still write.
    pub free: u64,
}

impl Disk {
    /// The bytes that moves may add. They leave 5 % of the disk to the producers.
    #[must_use]
    pub fn room(self) -> u64 {
        self.free.saturating_sub(self.total / 20)
    }

    /// Whether it is more than 80 % full.
    #[must_use]
    pub fn is_nearly_full(self) -> bool {
        self.free < self.total / 1_000 * (1_000 - DISK_HIGH)
    }
}

/// One partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartitionSlot {
    /// Any number that the partitions of one topic share.
    pub topic: u32,
    /// The replicas, the preferred leader first. For a partition that is moving, its target.
    pub replicas: Vec<BrokerId>,
    /// The size of one replica on disk.
    pub bytes: u64,
    /// Whether its older records are in the bucket, so that a move copies less.
    pub is_tiered: bool,
    /// Whether it can't start a move now. It counts as load, and is neither planned nor stuck.
    pub is_moving: bool,
    /// Whether an operator has placed it. Only its replicas on `leaving` brokers move.
    pub is_pinned: bool,
    /// Whether it had an optional move within a day. It then doesn't move for disks or bytes, and is the last choice for
    /// the counts. Once it has left as many brokers as it has replicas, only a drain, a rack or a new broker moves it.
    pub is_resting: bool,
    /// The brokers that it has left within a day. It returns to one only for a rack, or as the last choice of a drain.
    pub left: Vec<BrokerId>,
}

/// How much the planner may change. Each value includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Goals {
    /// Replicas leave the brokers that are `leaving`.
    Drains,
    /// Replicas and preferred leaderships also move to new brokers.
    NewBrokers,
    /// Also racks, disks, replicas, preferred leaders and bytes.
    All,
}

/// The moves that bring a cluster nearer to its goals.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The most urgent move first. A partition has at most one, so any of them can start without the others.
    pub moves: Vec<Move>,
    /// The replicas that must leave their broker, and have no place to go.
    pub stuck: Vec<Stuck>,
}

/// A reassignment of one partition. It may replace several replicas, or only change their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The position in [`Layout::partitions`].
    pub partition: usize,
    /// The new replicas, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The most urgent goal that it serves.
    pub reason: MoveReason,
    /// The bytes that all its new replicas copy.
    pub bytes: u64,
}

/// A replica that can't leave its broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stuck {
    /// The position in [`Layout::partitions`].
    pub partition: usize,
    /// The broker that it must leave.
    pub broker: BrokerId,
    /// Why it can't.
    pub cause: StuckCause,
}

/// Why a replica has no place to go. `Display` also says what the operator can do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum StuckCause {
    /// Every broker that accepts replicas already has one.
    #[display("every broker that accepts replicas has one already: add a broker, or lower the replication factor")]
    TooFewBrokers,
    /// The other brokers lack the space.
    #[display("no broker that could take it has enough free space, beside 5 % of its disk: add a broker or a disk")]
    NoRoom,
    /// The other brokers have their most replicas.
    #[display(
        "the brokers that could take it are at their limit: add a broker, or raise their memory limit or klamm.broker.replicas.max"
    )]
    ReplicaLimit,
    /// Only a broker that is down or in maintenance could take it without the loss of a rack.
    #[display("only broker {_0} would keep the partition's racks: start or resume it, or drain it, too")]
    Rack(BrokerId),
    /// The replacement is dead, unknown or cordoned.
    #[display("the replacement, broker {_0}, accepts no replicas: start or resume it")]
    Replacement(BrokerId),
}
