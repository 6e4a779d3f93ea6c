//! What a broker carries, and the limits that the goals set for it.

use std::collections::BTreeMap;

use types::BrokerId;

use super::layout::BrokerSlot;

/// A disk should be at most this full, in thousandths. The figure is Cruise Control's.
pub(super) const DISK_HIGH: u64 = 800;
/// Disks that differ by less count as equally full. Brokers on one filesystem report it at different times.
pub(super) const DISK_MARGIN: u64 = 50;
/// Optional moves fill a disk up to here, so that a little growth doesn't move the replicas away again.
pub(super) const DISK_LOW: u64 = DISK_HIGH - DISK_MARGIN;
/// A broker may differ from the mean by this many percent. The figure is Cruise Control's.
pub(super) const TOLERANCE: usize = 10;

/// A number of replicas on one broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Count {
    /// All replicas.
    pub replicas: usize,
    /// Those that are preferred leaders.
    pub leaders: usize,
}

impl Count {
    pub(super) fn add(&mut self, position: usize) {
        self.replicas += 1;
        self.leaders += usize::from(position == 0);
    }

    pub(super) fn remove(&mut self, position: usize) {
        self.replicas = self.replicas.saturating_sub(1);
        self.leaders = self.leaders.saturating_sub(usize::from(position == 0));
    }
}

/// How some partitions, usually those of one topic, are spread over the brokers.
#[derive(Debug, Clone, Default)]
pub struct Spread(BTreeMap<BrokerId, Count>);

impl Spread {
    /// Counts the replica lists of partitions.
    pub fn of(partitions: impl IntoIterator<Item = impl AsRef<[BrokerId]>>) -> Self {
        let mut spread = Self::default();
        for replicas in partitions {
            spread.add(replicas.as_ref());
        }
        spread
    }

    /// Counts one more partition.
    pub fn add(&mut self, replicas: &[BrokerId]) {
        for (position, id) in replicas.iter().enumerate() {
            self.entry(*id).add(position);
        }
    }

    /// The replicas on one broker.
    #[must_use]
    pub fn on(&self, id: BrokerId) -> Count {
        self.0.get(&id).copied().unwrap_or_default()
    }

    pub(super) fn entry(&mut self, id: BrokerId) -> &mut Count {
        self.0.entry(id).or_default()
    }
}

/// A broker with the replicas that it has, or is planned to have.
#[derive(Debug)]
pub(super) struct Load {
    pub(super) id: BrokerId,
    pub(super) slot: BrokerSlot,
    /// A number that the brokers of one rack share.
    pub(super) rack: Option<usize>,
    pub(super) count: Count,
    pub(super) bytes: u64,
    pub(super) arriving_bytes: u64,
    /// What is planned to leave makes no room yet, because the moves of a plan may start in any order.
    pub(super) departing_bytes: u64,
    pub(super) departing_replicas: usize,
}

impl Load {
    /// Whether replicas may move to it. Only such brokers take part in optional moves.
    pub(super) fn is_open(&self) -> bool {
        self.slot.is_alive && self.slot.accepts_replicas && self.slot.leaving.is_none()
    }

    pub(super) fn is_at_limit(&self) -> bool {
        self.count.replicas + self.departing_replicas >= self.slot.replicas_max
    }

    /// Whether the disk can take `bytes`. A full disk takes no empty replica either.
    pub(super) fn has_room(&self, bytes: u64) -> bool {
        self.slot
            .disk
            .is_none_or(|disk| disk.free.saturating_sub(self.arriving_bytes) >= bytes.max(1))
    }

    /// Whether a move may copy `bytes` to it.
    pub(super) fn can_receive(&self, bytes: u64) -> bool {
        let whole = self
            .slot
            .disk
            .map(|disk| disk.room().saturating_sub(self.arriving_bytes));
        // One volume may have room, although all together are nearly full.
        let room = self.slot.volume_rooms.iter().copied().max().or(whole);
        self.has_room(bytes) && room.is_none_or(|room| room >= bytes)
    }

    /// How full the disk gets with `bytes` more, in thousandths. An unknown disk counts as empty.
    pub(super) fn usage_with(&self, bytes: u64) -> u64 {
        self.usage(self.arriving_bytes.saturating_add(bytes), 0)
    }

    /// How full the disk is after all planned moves.
    pub(super) fn final_usage(&self) -> u64 {
        self.usage(self.arriving_bytes, self.departing_bytes)
    }

    fn usage(&self, added: u64, removed: u64) -> u64 {
        let Some(disk) = self.slot.disk else { return 0 };
        let used = disk
            .total
            .saturating_sub(disk.free)
            .saturating_add(added)
            .saturating_sub(removed);
        used.saturating_mul(1_000).div_ceil(disk.total.max(1))
    }
}

/// The counts that need no move. The whole numbers next to the mean always belong to them.
#[derive(Debug, Clone, Copy)]
pub(super) struct Band {
    pub(super) low: usize,
    /// Rounded down.
    pub(super) mean: usize,
    pub(super) high: usize,
}

impl Band {
    pub(super) fn around(counts: impl Iterator<Item = usize>) -> Self {
        let (sum, brokers) = counts.fold((0, 0_usize), |(sum, brokers), count| (sum + count, brokers + 1));
        let brokers = brokers.max(1);
        let mean = sum / brokers;
        Self {
            low: mean.min(usize::div_ceil(sum * (100 - TOLERANCE), brokers * 100)),
            mean,
            high: usize::div_ceil(sum, brokers).max(sum * (100 + TOLERANCE) / (brokers * 100)),
        }
    }

    /// Whether a broker can give one to another without either passing its edge of the band.
    pub(super) fn allows(self, giver: usize, taker: usize) -> bool {
        giver > self.low && taker < self.high
    }
}
