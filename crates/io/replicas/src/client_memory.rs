//! The memory for the state of clients: a quarter of the node's limit.
//!
//! The owners of state count it, and ask for room before they accept more. Counting never fails, so stored state always
//! loads. Each kind has a guaranteed part, and all share the rest. So a flood of one kind can't lock out the others.
//! Some headroom stays for clients that the node knows already, and for the producers that followers can't refuse.

use std::sync::atomic::AtomicBool;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// The memory is divided into this many parts.
const PARTS: i64 = 32;
/// The parts that known clients may use beyond the allowance of their kind. Followers may use as many again.
const HEADROOM_PARTS: i64 = 2;

/// A kind of client state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateKind {
    /// The producers of all replicas.
    Producers,
    /// Groups with their offsets, also the stored states of share groups.
    Groups,
    /// The members of groups.
    Members,
    /// Transactional ids.
    Transactions,
    /// Share sessions and loaded share-partitions.
    Queues,
}

impl StateKind {
    /// All kinds, in the order of their declaration.
    pub const ALL: [Self; 5] = [
        Self::Producers,
        Self::Groups,
        Self::Members,
        Self::Transactions,
        Self::Queues,
    ];

    /// The name in metrics and findings.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Producers => "producers",
            Self::Groups => "groups",
            Self::Members => "members",
            Self::Transactions => "transactions",
            Self::Queues => "queues",
        }
    }

    fn guaranteed_parts(self) -> i64 {
        match self {
            Self::Producers => 4,
            Self::Members => 3,
            Self::Groups | Self::Queues => 2,
            Self::Transactions => 1,
        }
    }
}

/// How much of its memory a kind of state uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    Low,
    /// Idle producers move to disk. The other half is for bursts.
    HalfFull,
    /// New clients wait.
    Full,
    /// Known clients can't add state either.
    HeadroomFull,
    /// Producers of any age move to disk before the next append.
    Overfull,
}

type ByKind<Metric> = Family<[(&'static str, &'static str); 1], Metric>;

/// One kind's series, which are read without a lock.
#[derive(Debug)]
struct Usage {
    bytes: Gauge,
    refusals: Counter,
}

/// The estimated memory of a broker's client state.
#[derive(Debug)]
pub struct ClientMemory {
    limit_bytes: Gauge,
    bytes: ByKind<Gauge>,
    refusals: ByKind<Counter>,
    usage: [Usage; StateKind::ALL.len()],
    /// Whether any replica has had very many producers, or has some on disk. Until then, no task searches for one.
    pub(crate) any_crowded_replica: AtomicBool,
}

impl Default for ClientMemory {
    /// Memory without a limit.
    fn default() -> Self {
        let (bytes, refusals) = (ByKind::<Gauge>::default(), ByKind::<Counter>::default());
        let usage = StateKind::ALL.map(|kind| Usage {
            bytes: bytes.get_or_create_owned(&[("kind", kind.name())]),
            refusals: refusals.get_or_create_owned(&[("kind", kind.name())]),
        });
        let memory = Self {
            limit_bytes: Gauge::default(),
            bytes,
            refusals,
            usage,
            any_crowded_replica: AtomicBool::new(false),
        };
        memory.set_node_limit(u64::MAX);
        memory
    }
}

impl ClientMemory {
    /// Takes its share of the node's memory limit.
    pub fn set_node_limit(&self, bytes: u64) {
        self.limit_bytes.set((bytes / 4).cast_signed());
    }

    /// The memory that the state of this kind uses.
    #[must_use]
    pub fn used_bytes(&self, kind: StateKind) -> i64 {
        self.usage[kind as usize].bytes.get()
    }

    /// How often a client was refused since the start.
    #[must_use]
    pub fn refusals(&self, kind: StateKind) -> u64 {
        self.usage[kind as usize].refusals.get()
    }

    /// Counts a refusal.
    pub fn count_refusal(&self, kind: StateKind) {
        self.usage[kind as usize].refusals.inc();
    }

    /// The memory up to which this kind accepts new clients now.
    #[must_use]
    pub fn allowed_bytes(&self, kind: StateKind) -> i64 {
        let limit = self.limit_bytes.get();
        let guaranteed = |kind: StateKind| limit / PARTS * kind.guaranteed_parts();
        let others = StateKind::ALL.into_iter().filter(|other| *other != kind);
        let taken: i64 = others.map(|other| self.used_bytes(other).max(guaranteed(other))).sum();
        (limit - 2 * self.headroom_bytes() - taken).max(guaranteed(kind))
    }

    pub(crate) fn headroom_bytes(&self) -> i64 {
        self.limit_bytes.get() / PARTS * HEADROOM_PARTS
    }

    pub(crate) fn pressure(&self, kind: StateKind) -> Pressure {
        let (allowed, headroom) = (self.allowed_bytes(kind), self.headroom_bytes());
        match self.used_bytes(kind) {
            used if used < allowed / 2 => Pressure::Low,
            used if used < allowed => Pressure::HalfFull,
            used if used < allowed + headroom => Pressure::Full,
            used if used < allowed + 2 * headroom => Pressure::HeadroomFull,
            _ => Pressure::Overfull,
        }
    }

    /// Whether a client may add state of this kind.
    #[must_use]
    pub fn has_room(&self, kind: StateKind, is_known: bool) -> bool {
        self.pressure(kind) <= if is_known { Pressure::Full } else { Pressure::HalfFull }
    }

    /// Begins to count the state of one owner.
    #[must_use]
    pub fn count(&self, kind: StateKind, bytes: usize) -> CountedState {
        let total = self.usage[kind as usize].bytes.clone();
        let mut counted = CountedState { total, bytes: 0 };
        counted.set(bytes);
        counted
    }

    /// Adds the metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("klamm_client_state");
        registry.register(
            "limit_bytes",
            "Memory for all state of clients",
            self.limit_bytes.clone(),
        );
        registry.register("bytes", "Estimated memory of the state of clients", self.bytes.clone());
        registry.register(
            "refusals",
            "Requests and batches that were refused because their state didn't fit",
            self.refusals.clone(),
        );
    }
}

/// One owner's part of the [`ClientMemory`]. Dropping it frees the part.
#[derive(Debug, Default)]
pub struct CountedState {
    total: Gauge,
    bytes: usize,
}

impl CountedState {
    /// The last estimate.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Replaces the estimate.
    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.total
                .inc_by((bytes.cast_signed() - self.bytes.cast_signed()) as i64);
            self.bytes = bytes;
        }
    }
}

impl Drop for CountedState {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_keeps_a_part_and_all_stay_within_a_quarter() {
        let memory = ClientMemory::default();
        memory.set_node_limit(4 * 3_200);
        let fill = |kind| {
            let mut counted = memory.count(kind, 0);
            while memory.has_room(kind, false) {
                counted.set(counted.bytes() + 1);
            }
            assert!(memory.has_room(kind, true));
            counted
        };
        let all = StateKind::ALL.map(fill);
        assert_eq!(all.each_ref().map(CountedState::bytes), [2_000, 200, 300, 100, 200]);
        drop(all);
        assert_eq!(fill(StateKind::Groups).bytes(), 1_800);
    }
}
