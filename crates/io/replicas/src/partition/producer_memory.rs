//! Keeps the producers of all replicas within the memory for client state (PID-4).
//!
//! `stored_producers` moves idle ones to disk, which needs [`Level::RETRIES`]. Below that level, leaders refuse new
//! producers until others expire. A broker counts the producers of its followers, too, so in an even cluster no follower
//! is overfull by then. One that is must shed states, because it can't refuse batches.

use std::sync::atomic::Ordering::Relaxed;

use metadata::levels::Level;
use partition::AdmissionRefusal;
use partition::producer_state::{Arrival, Newcomers};
use storage::Log;
use types::{ProducerIdAndEpoch, TimestampMs};

use super::partition::{Partition, Role, State};
use crate::client_memory::StateKind::Producers;
use crate::client_memory::{ClientMemory, CountedState, Pressure};

/// The memory of one producer with five batches in one replica.
pub(super) const PRODUCER_BYTES: usize = 320;
/// A replica with more producers stores its idle ones even if memory is free, because each snapshot lists them all.
pub(super) const MANY_PRODUCERS: usize = 100_000;
/// A replica with more producers is overfull. A start reads no snapshot above 64 MiB, and a producer takes up to 230 bytes.
const PRODUCERS_MAX: usize = 280_000;
/// A leader that can't store producers refuses new ones earlier, because they expire at other times on its followers.
const ADMITTED_MAX: usize = 250_000;

/// One replica's part of the memory.
#[derive(Debug)]
pub(super) struct ProducerMemory {
    counted: CountedState,
    newcomers: Newcomers,
    /// Whether the replica is overfull, and has to store producers before its next append.
    pub(super) must_store: bool,
}

impl ProducerMemory {
    pub(super) fn of(log: &Log, memory: &ClientMemory) -> Self {
        note_if_crowded(log, memory);
        Self {
            counted: memory.count(Producers, log.producers().len() * PRODUCER_BYTES),
            newcomers: Newcomers::default(),
            must_store: false,
        }
    }
}

fn note_if_crowded(log: &Log, memory: &ClientMemory) {
    let is_crowded = log.producers().len() > MANY_PRODUCERS || log.has_stored_producers();
    if is_crowded && !memory.any_crowded_replica.load(Relaxed) {
        memory.any_crowded_replica.store(true, Relaxed);
    }
}

impl State {
    fn producer_count(&self) -> usize {
        self.log.producers().len() + self.guards.count()
    }

    fn takes_produced_batches(&self) -> bool {
        matches!(self.role, Role::Leader(_)) && !self.is_mirrored()
    }
}

impl Partition {
    /// The producers that each replica may always have. So a flood in one topic doesn't lock producers out of others.
    pub(super) fn guaranteed_producers(&self) -> usize {
        let bytes = usize::try_from(self.shared.client_memory().headroom_bytes()).unwrap_or(usize::MAX);
        bytes / self.shared.image.load().replicas_on(self.shared.local).max(1) / PRODUCER_BYTES
    }

    pub(super) fn may_store_producers(&self) -> bool {
        self.shared.image.load().level() >= Level::RETRIES
    }

    /// Refuses the batch of an unknown producer if there is no memory for its state.
    pub(super) fn admit_producer(
        &self,
        state: &mut State,
        producer: ProducerIdAndEpoch,
        sequence: i32,
        at: TimestampMs,
    ) -> Result<(), AdmissionRefusal> {
        if !state.takes_produced_batches() {
            return Ok(());
        }
        let (memory, producers, count) = (
            self.shared.client_memory(),
            state.log.producers(),
            state.producer_count(),
        );
        let has_room = || {
            let is_returning = producers.may_have_forgotten(producer.id);
            (memory.has_room(Producers, is_returning) || count < self.guaranteed_producers())
                && (count < ADMITTED_MAX || self.may_store_producers())
        };
        let batch = Arrival { producer, sequence, at };
        let admitted = state.producer_memory.newcomers.admit(producers, batch, has_room);
        admitted.inspect_err(|_| memory.count_refusal(Producers))
    }

    /// Counts the producers after any change of the state.
    pub(super) fn count_producers(&self, state: &mut State) {
        let (memory, count) = (self.shared.client_memory(), state.producer_count());
        let has_grown = count * PRODUCER_BYTES > state.producer_memory.counted.bytes();
        state.producer_memory.counted.set(count * PRODUCER_BYTES);
        if has_grown && self.may_store_producers() {
            state.log.allow_stored_producers();
            state.producer_memory.must_store = self.is_overfull(state);
        } else if has_grown && !state.takes_produced_batches() {
            self.shed_producers(state);
        }
        note_if_crowded(&state.log, memory);
    }

    fn is_overfull(&self, state: &State) -> bool {
        let (count, pressure) = (state.producer_count(), self.shared.client_memory().pressure(Producers));
        count > PRODUCERS_MAX || (pressure == Pressure::Overfull && count > self.guaranteed_producers())
    }

    fn shed_producers(&self, state: &mut State) {
        while self.is_overfull(state) {
            let before = state.producer_count();
            let kept = self.guaranteed_producers().min(ADMITTED_MAX).max(before * 7 / 8);
            state.log.producers_mut().shed(kept);
            let after = state.producer_count();
            state.producer_memory.counted.set(after * PRODUCER_BYTES);
            if after == before {
                break;
            }
        }
    }
}
