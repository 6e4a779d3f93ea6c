//! Messages and faults, and the seeded order in which they happen.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::transaction::{MarkerJob, ProducerOperation};
use partition::VerificationGuard;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use types::{ErrorCode, ProducerIdAndEpoch, TimestampMs, TopicPartition, TransactionVersion};

/// The messages that may arrive a second time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateCopies {
    /// No message arrives twice.
    None,
    /// Only EndTxn requests may arrive twice.
    EndTxn,
    /// Any request, response or marker may arrive twice.
    All,
}

/// Identifies one request of one producer instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) instance: usize,
    pub(super) serial: u32,
}

/// A batch with one record.
#[derive(Debug, Clone)]
pub(super) struct Batch {
    pub(super) call: Call,
    pub(super) to: TopicPartition,
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) sequence: i32,
    pub(super) version: TransactionVersion,
    pub(super) transaction: usize,
}

/// The sender of a request to the coordinator.
#[derive(Debug, Clone)]
pub(super) enum Caller {
    Producer(Call),
    /// A partition's leader, which asks the coordinator to verify the first batch of a transaction.
    Leader(Batch, VerificationGuard),
}

#[derive(Debug, Clone)]
pub(super) enum Event {
    Request(Caller, ProducerOperation),
    Produce(Batch),
    /// The leader gets the coordinator's confirmation.
    Verified(Batch, VerificationGuard),
    Response(Call, Result<ProducerIdAndEpoch, ErrorCode>),
    Marker(Arc<MarkerJob>, TopicPartition),
    MarkerWritten(Arc<MarkerJob>, TopicPartition),
    /// The next record of the coordinator's log is committed.
    Replicated,
    /// The coordinator's next timer fires, for example for a transaction timeout.
    Timer,
    /// A new coordinator takes over. Its log may lack the old coordinator's uncommitted records.
    Failover,
    /// The partitions get new leaders.
    Election,
    /// A new instance of the producer starts. The older instances continue as zombies.
    Start,
}

/// The queue of scheduled events, with the model's clock and random number generator.
#[derive(Debug)]
pub(super) struct Events {
    pub(super) dice: StdRng,
    pub(super) now: TimestampMs,
    due: BTreeMap<(TimestampMs, u32), Event>,
    serial: u32,
    copies: LateCopies,
}

impl Events {
    pub(super) fn new(seed: u64, copies: LateCopies) -> Self {
        Self {
            dice: StdRng::seed_from_u64(seed),
            now: TimestampMs(0),
            due: BTreeMap::new(),
            serial: 0,
            copies,
        }
    }

    /// Sends a message with a random delay. Some delays are longer than a whole transaction.
    pub(super) fn send(&mut self, event: Event) {
        let may_copy = match self.copies {
            LateCopies::None => false,
            LateCopies::EndTxn => matches!(event, Event::Request(_, ProducerOperation::End(_))),
            LateCopies::All => true,
        };
        if may_copy && self.dice.random_ratio(1, 4) {
            self.within(600, event.clone());
        }
        let is_slow = self.dice.random_ratio(1, 12);
        self.within(if is_slow { 400 } else { 10 }, event);
    }

    pub(super) fn within(&mut self, ms: i64, event: Event) {
        self.serial += 1;
        let at = self.now.plus_ms(self.dice.random_range(1..=ms));
        self.due.insert((at, self.serial), event);
    }

    /// Advances the clock to the next event and returns that event. Returns `Event::Timer` instead if the coordinator's
    /// `deadline` is earlier.
    pub(super) fn advance(&mut self, deadline: Option<TimestampMs>) -> Option<Event> {
        let first = self.due.first_key_value().map(|((at, _), _)| *at);
        if let Some(deadline) = deadline.filter(|deadline| first.is_none_or(|first| *deadline < first)) {
            self.now = self.now.max(deadline);
            return Some(Event::Timer);
        }
        self.now = first?;
        self.due.pop_first().map(|(_, event)| event)
    }
}
