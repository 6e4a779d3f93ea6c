//! The state of one producer.

use records::{BatchHeader, NO_SEQUENCE, NO_TIMESTAMP};
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::overtaken::Overtaken;

/// The number of batches whose metadata is kept per producer. Idempotent clients have at most five in flight
/// (`max.in.flight.requests.per.connection`), so under one leader a retry is always for one of them.
pub const BATCHES_RETAINED: usize = 5;

/// Sequences repeat after twice as many records.
const DISTANCE_MAX: i64 = 1 << 30;

/// An appended batch of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchMetadata {
    /// The last record's sequence; -1 for a batch that a group coordinator wrote, which has no sequence.
    pub last_sequence: i32,
    /// The last record's offset.
    pub last_offset: Offset,
    /// The last offset minus the first offset. The sequences differ by the same amount.
    pub offset_delta: i32,
    /// The batch's largest timestamp.
    pub timestamp: TimestampMs,
}

/// The placeholder for an empty batch slot in a producer's state. An `Option` would need more memory.
const NO_BATCH: BatchMetadata = BatchMetadata {
    last_sequence: NO_SEQUENCE,
    last_offset: Offset(-1),
    offset_delta: 0,
    timestamp: NO_TIMESTAMP,
};

/// The producer's retained batches except its last one, oldest first. Only the first `count` are valid.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Earlier {
    count: usize,
    batches: [BatchMetadata; BATCHES_RETAINED - 1],
    overtaken: Option<Box<Overtaken>>,
}

/// One producer's state on one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerEntry {
    /// The producer's id.
    pub producer_id: ProducerId,
    /// The newest producer epoch in the log.
    pub producer_epoch: ProducerEpoch,
    /// Epoch of the transaction coordinator that wrote the last marker; -1 before the first marker.
    pub coordinator_epoch: i32,
    /// The timestamp of the last batch or marker.
    pub last_timestamp: TimestampMs,
    /// First offset of the open transaction.
    pub current_txn_first_offset: Option<Offset>,
    /// The last batch of this epoch, or [`NO_BATCH`]. It is stored apart from earlier batches to save memory. In a
    /// partition with very many producers, most have written only one batch.
    last: BatchMetadata,
    earlier: Option<Box<Earlier>>,
}

impl BatchMetadata {
    /// The first record's sequence.
    #[must_use]
    pub fn first_sequence(&self) -> i32 {
        if self.last_sequence < 0 {
            return NO_SEQUENCE;
        }
        // Sequences wrap from `i32::MAX` to 0, so subtract modulo 2^31.
        ((i64::from(self.last_sequence) - i64::from(self.offset_delta)) & i64::from(i32::MAX)) as i32
    }

    /// The first record's offset.
    #[must_use]
    pub fn first_offset(&self) -> Offset {
        self.last_offset.plus(-i64::from(self.offset_delta))
    }

    /// Whether the sequences lead from this batch to `last`. Once they have wrapped or begun again, a new batch could
    /// have those of an old one, and must not count as its retry.
    pub(super) fn is_behind(&self, last: Self) -> bool {
        let offsets = last.last_offset.0 - self.last_offset.0;
        let sequences = last.last_sequence.wrapping_sub(self.last_sequence) & i32::MAX;
        offsets < DISTANCE_MAX && i64::from(sequences) <= offsets
    }
}

impl ProducerEntry {
    /// Creates the state of a producer that has no batches in this partition yet.
    #[must_use]
    pub fn new(producer_id: ProducerId) -> Self {
        Self {
            producer_id,
            producer_epoch: ProducerEpoch(-1),
            coordinator_epoch: -1,
            last_timestamp: NO_TIMESTAMP,
            current_txn_first_offset: None,
            last: NO_BATCH,
            earlier: None,
        }
    }

    /// The most recent batches of the current producer epoch, at most five, oldest first.
    pub fn batches(&self) -> impl Iterator<Item = &BatchMetadata> {
        self.earlier
            .iter()
            .flat_map(|earlier| earlier.batches.iter().take(earlier.count))
            .chain(self.last_batch())
    }

    /// The batches whose retry is recognised: the retained ones, then the overtaken ones (PID-8).
    pub fn retriable_batches(&self) -> impl Iterator<Item = &BatchMetadata> {
        let overtaken = self.earlier.iter().flat_map(|earlier| &earlier.overtaken);
        self.batches()
            .chain(overtaken.flat_map(|overtaken| overtaken.behind(self.last)))
    }

    /// The last batch of the current producer epoch.
    #[must_use]
    pub fn last_batch(&self) -> Option<&BatchMetadata> {
        (self.last.last_offset >= Offset::ZERO).then_some(&self.last)
    }

    /// The sequence of this epoch's last record, -1 if there is none.
    #[must_use]
    pub fn last_sequence(&self) -> i32 {
        self.last.last_sequence
    }

    /// The retained or overtaken batch that `header` is a retry of: it has the same producer epoch and sequences.
    #[must_use]
    pub fn find_duplicate(&self, header: &BatchHeader) -> Option<&BatchMetadata> {
        if header.producer_epoch != self.producer_epoch || header.base_sequence < 0 {
            return None;
        }
        let (first, last) = (header.base_sequence, header.last_sequence());
        self.retriable_batches()
            .find(|batch| batch.first_sequence() == first && batch.last_sequence == last)
    }

    /// The state for a log that starts at `offset`, without an open transaction. `None` if all batches are later ones,
    /// because an entry without batches would demand sequence 0.
    #[must_use]
    pub fn before(&self, offset: Offset) -> Option<Self> {
        if self.batches().next().is_some_and(|first| first.last_offset >= offset) {
            return None;
        }
        let mut earlier = self.clone();
        earlier.current_txn_first_offset = None;
        earlier.retain(|batch| batch.last_offset < offset);
        Some(earlier)
    }

    /// Like [`Self::push`]. The removed batch stays as an overtaken one if it is below `leader_epoch_start` (PID-8).
    pub(super) fn append(&mut self, batch: BatchMetadata, leader_epoch_start: Offset, now: TimestampMs) {
        if let Some(earlier) = &mut self.earlier {
            earlier.overtaken.take_if(|overtaken| overtaken.has_expired(now));
            let [oldest, ..] = earlier.batches;
            if earlier.count == earlier.batches.len() && oldest.last_offset < leader_epoch_start {
                earlier.overtaken.get_or_insert_default().add(oldest, now);
            }
        }
        self.push(batch);
    }

    /// Adds a batch, and removes the oldest one if there are more than [`BATCHES_RETAINED`].
    pub(super) fn push(&mut self, batch: BatchMetadata) {
        let previous = std::mem::replace(&mut self.last, batch);
        if previous == NO_BATCH {
            return;
        }
        let earlier = self.earlier.get_or_insert_with(|| {
            Box::new(Earlier {
                count: 0,
                batches: [NO_BATCH; BATCHES_RETAINED - 1],
                overtaken: None,
            })
        });
        if earlier.count == earlier.batches.len() {
            earlier.batches.rotate_left(1);
            earlier.count -= 1;
        }
        if let Some(free) = earlier.batches.get_mut(earlier.count) {
            *free = previous;
            earlier.count += 1;
        }
    }

    /// Keeps only the retained batches for which `keeps` holds, and no overtaken ones.
    pub(super) fn retain(&mut self, keeps: impl Fn(&BatchMetadata) -> bool) {
        let kept: Vec<BatchMetadata> = self.batches().copied().filter(keeps).collect();
        (self.last, self.earlier) = (NO_BATCH, None);
        kept.into_iter().for_each(|batch| self.push(batch));
    }

    /// Adds what only an earlier state of the same producer has: its batches, and the coordinator's epoch.
    pub(super) fn add_earlier(&mut self, earlier: &Self) {
        self.coordinator_epoch = self.coordinator_epoch.max(earlier.coordinator_epoch);
        if self.producer_epoch != earlier.producer_epoch || self.batches().count() == BATCHES_RETAINED {
            return;
        }
        let own: Vec<BatchMetadata> = self.batches().copied().collect();
        let precedes = |batch: &&BatchMetadata| {
            let first = own.first();
            first.is_none_or(|first| batch.last_offset < first.last_offset && batch.is_behind(*first))
        };
        (self.last, self.earlier) = (NO_BATCH, None);
        let batches = earlier.batches().filter(precedes).chain(&own);
        batches.for_each(|batch| self.push(*batch));
    }

    /// Adds the batch from `row`, a later entry of the same producer in a snapshot file. The file has one entry for
    /// each retained batch.
    pub(super) fn push_row(&mut self, row: &Self) {
        if let Some(batch) = row.last_batch() {
            self.push(*batch);
        }
        self.last_timestamp = row.last_timestamp;
        self.coordinator_epoch = row.coordinator_epoch;
        self.current_txn_first_offset = row.current_txn_first_offset;
    }

    /// Sets the producer epoch. A new epoch starts without batches, because its sequences start at 0 again.
    pub(super) fn set_epoch(&mut self, producer_epoch: ProducerEpoch) {
        if self.producer_epoch != producer_epoch {
            self.producer_epoch = producer_epoch;
            self.last = NO_BATCH;
            self.earlier = None;
        }
    }
}
