//! Messages and faults, and the seeded order in which they happen.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::transaction::{MarkerJob, ProducerOperation};
use partition::VerificationGuard;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use types::{ErrorCode, ProducerIdAndEpoch, TimestampMs, TopicPartition, TransactionVersion};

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

/// One attempt to send a marker.
#[derive(Debug, Clone)]
pub(super) struct SentMarker {
    pub(super) job: Arc<MarkerJob>,
    pub(super) to: TopicPartition,
    pub(super) retries: u32,
    /// The number of elections before it was sent.
    pub(super) leader_epoch: u32,
    /// Whether the coordinator has stopped waiting for the reply, and has sent the next attempt.
    pub(super) is_abandoned: bool,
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
    Marker(SentMarker),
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
    /// The leader epoch of all partitions.
    pub(super) leader_epoch: u32,
}

impl Events {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            dice: StdRng::seed_from_u64(seed),
            now: TimestampMs(0),
            due: BTreeMap::new(),
            serial: 0,
            leader_epoch: 0,
        }
    }

    /// Sends a message with a random delay, and sometimes a late copy. Some delays are longer than a whole transaction.
    pub(super) fn send(&mut self, mut event: Event) {
        if self.dice.random_ratio(1, 4) {
            let mut copy = event.clone();
            if let (Event::Marker(first), Event::Marker(retry)) = (&mut copy, &mut event) {
                first.is_abandoned = true;
                retry.retries += 1;
            }
            self.within(600, copy);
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
