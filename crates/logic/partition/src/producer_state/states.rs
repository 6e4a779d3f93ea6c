//! The states of all producers of one partition.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range, RangeInclusive};

use records::{BatchHeader, EndTransactionMarker};
use types::{LeaderEpoch, Offset, ProducerId, TimestampMs};

use super::{BatchMetadata, ProducerEntry, StoredProducer};

/// A transaction that a marker has ended, for the transaction index and the last stable offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletedTransaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// Offset of the first record.
    pub first_offset: Offset,
    /// Offset of the marker.
    pub last_offset: Offset,
    /// Whether the transaction was aborted, so that `read_committed` consumers skip its records.
    pub aborted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Known {
    entry: ProducerEntry,
    /// When the producer last wrote a batch, by this replica's clock. Expiration counts from this time. Kafka uses the
    /// record timestamps instead, so in Kafka a producer that copies old records can expire while it is writing.
    seen: TimestampMs,
    /// Whether the entry has all that the producer's stored state can add.
    is_recalled: bool,
}

/// What remains of the states that were removed although their producers may still retry (PID-4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Shed {
    lowest_id: ProducerId,
    highest_id: ProducerId,
    /// The last write of any of them.
    seen: TimestampMs,
}

/// The first producer's batch of a leader epoch, or the first after a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EpochStart {
    leader_epoch: LeaderEpoch,
    offset: Offset,
}

/// The producers of one partition. The maps are ordered, so that equal logs result in equal snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerStates {
    producers: BTreeMap<ProducerId, Known>,
    /// Producers without an open transaction, by the time of their last batch. The one that has been idle for longest
    /// comes first, and is removed first.
    idle: BTreeSet<(TimestampMs, ProducerId)>,
    /// Open transactions, by first offset.
    open: BTreeMap<Offset, ProducerId>,
    /// A producer with a lower id may have written to this partition, even if no state exists for it (PID-5).
    forgotten_below: ProducerId,
    shed: Option<Shed>,
    epoch_start: Option<EpochStart>,
}

impl Default for ProducerStates {
    fn default() -> Self {
        Self::new()
    }
}

impl ProducerStates {
    /// Creates an empty state.
    #[must_use]
    pub fn new() -> Self {
        Self {
            producers: BTreeMap::new(),
            idle: BTreeSet::new(),
            open: BTreeMap::new(),
            forgotten_below: ProducerId(0),
            shed: None,
            epoch_start: None,
        }
    }

    /// The state of a producer, if it is known.
    #[must_use]
    pub fn entry(&self, producer_id: ProducerId) -> Option<&ProducerEntry> {
        self.producers.get(&producer_id).map(|known| &known.entry)
    }

    /// The states of all producers, by id.
    pub fn entries(&self) -> impl Iterator<Item = &ProducerEntry> {
        self.producers.values().map(|known| &known.entry)
    }

    /// The number of known producers.
    #[must_use]
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    /// Whether no producer is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// First offset of the earliest open transaction. The last stable offset can't advance beyond it. Ended
    /// transactions whose markers are above the high watermark also hold the last stable offset back.
    /// [`ProducerStates::on_marker`] returns those, and the caller tracks them.
    #[must_use]
    pub fn first_undecided_offset(&self) -> Option<Offset> {
        self.open.first_key_value().map(|(&offset, _)| offset)
    }

    /// The first offset of the earliest open transaction, and the time of that transaction's last batch by this
    /// replica's clock.
    #[must_use]
    pub fn oldest_transaction(&self) -> Option<(Offset, TimestampMs)> {
        let (first_offset, producer_id) = self.open.first_key_value()?;
        Some((*first_offset, self.producers.get(producer_id)?.seen))
    }

    /// Updates the state with a data batch in the log. `header` has the offsets that the leader assigned. Control
    /// batches and batches without a producer id change nothing. `now` is the time by this replica's clock, also during
    /// recovery.
    pub fn on_append(&mut self, header: &BatchHeader, now: TimestampMs) {
        if !header.has_producer_id() || header.is_control() {
            return;
        }
        let same_epoch = self
            .epoch_start
            .filter(|start| start.leader_epoch == header.leader_epoch);
        let epoch_start = same_epoch.unwrap_or(EpochStart {
            leader_epoch: header.leader_epoch,
            offset: header.base_offset,
        });
        self.epoch_start = Some(epoch_start);
        let batch = BatchMetadata {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.largest_timestamp(),
        };
        self.change(header.producer_id, now, |entry| {
            entry.set_epoch(header.producer_epoch);
            entry.append(batch, epoch_start.offset, now);
            entry.last_timestamp = header.largest_timestamp();
            if header.is_transactional() && entry.current_txn_first_offset.is_none() {
                entry.current_txn_first_offset = Some(header.base_offset);
            }
        });
    }

    /// Updates the state with a transaction marker in the log. Returns the transaction that it has ended, or `None` if
    /// the transaction has no records in this partition.
    pub fn on_marker(
        &mut self,
        header: &BatchHeader,
        marker: &EndTransactionMarker,
        now: TimestampMs,
    ) -> Option<CompletedTransaction> {
        if !header.has_producer_id() {
            return None;
        }
        let producer_id = header.producer_id;
        let first_offset = self.entry(producer_id).and_then(|entry| entry.current_txn_first_offset);
        self.change(producer_id, now, |entry| {
            entry.set_epoch(header.producer_epoch);
            entry.coordinator_epoch = marker.coordinator_epoch;
            entry.last_timestamp = header.largest_timestamp();
            entry.current_txn_first_offset = None;
        });
        let last_offset = header.base_offset;
        let aborted = !marker.committed;
        first_offset.map(|first_offset| CompletedTransaction {
            producer_id,
            first_offset,
            last_offset,
            aborted,
        })
    }

    /// Whether a producer without state may have had state in this partition that was removed (PID-5). Producer ids are
    /// allocated in increasing order. So a producer whose id was allocated after the last removal has no state only if
    /// it never wrote to this partition. Nothing is known about an id of another cluster.
    #[must_use]
    pub fn may_have_forgotten(&self, producer_id: ProducerId) -> bool {
        producer_id < self.forgotten_below || producer_id.is_far_above(self.forgotten_below)
    }

    /// Remembers that unknown producers with ids below `next` may have written to this partition before. That is
    /// possible after a restart, or if this replica's log doesn't start at the partition's first record.
    pub fn may_have_forgotten_below(&mut self, next: ProducerId) {
        self.forgotten_below = self.forgotten_below.max(next);
    }

    /// The id below which unknown producers may have written to this partition.
    #[must_use]
    pub fn forgotten_below(&self) -> ProducerId {
        self.forgotten_below
    }

    /// The states for a log that starts at `offset`, which must not be above the last stable offset. Appending the later
    /// batches to them gives the present states.
    #[must_use]
    pub fn before(&self, offset: Offset) -> Self {
        let mut earlier = Self {
            shed: self.shed,
            epoch_start: self.epoch_start.filter(|start| start.offset < offset),
            ..Self::new()
        };
        for (id, Known { entry, seen, .. }) in &self.producers {
            if let Some(entry) = entry.before(offset) {
                earlier.change(*id, *seen, |new| *new = entry);
            }
        }
        earlier
    }

    /// The id of the last of `count` producers from `first` on, if there are that many.
    #[must_use]
    pub fn last_of(&self, first: ProducerId, count: usize) -> Option<ProducerId> {
        let (id, _) = self.producers.range(first..).nth(count.checked_sub(1)?)?;
        Some(*id)
    }

    /// A copy with only these producers.
    #[must_use]
    pub fn part(&self, ids: RangeInclusive<ProducerId>) -> Self {
        let mut part = Self {
            shed: self.shed,
            ..Self::new()
        };
        for (id, known) in self.producers.range(ids) {
            part.change(*id, known.seen, |new| *new = known.entry.clone());
        }
        part
    }

    /// Adds what the leader's `entries` say of the batches below `log`, the offsets that this replica has (PID-9).
    pub fn add_deleted(&mut self, entries: &[ProducerEntry], log: &Range<Offset>, now: TimestampMs) {
        for entry in entries {
            let Some(deleted) = entry.before(log.start) else {
                continue;
            };
            match self.producers.get_mut(&entry.producer_id) {
                Some(known) => known.entry.add_earlier(&deleted),
                // This replica has had a later state, which is on disk or has expired.
                None if entry.batches().any(|batch| log.contains(&batch.last_offset)) => {}
                None => self.load(vec![deleted], now),
            }
        }
    }

    /// Forgets the batches at these offsets, because the log has lost them. A retry of one isn't a duplicate any more.
    pub fn forget_batches(&mut self, offsets: &Range<Offset>) {
        for known in self.producers.values_mut() {
            known.entry.retain(|batch| !offsets.contains(&batch.last_offset));
        }
    }

    /// Removes all producers, also those with open transactions, before a snapshot is loaded.
    pub fn clear(&mut self) {
        self.producers.clear();
        self.idle.clear();
        self.open.clear();
        self.epoch_start = None;
    }

    /// Like [`Self::clear`], if no snapshot follows.
    pub fn forget_all(&mut self) {
        for producer_id in std::mem::take(&mut self.producers).into_keys() {
            self.note_forgotten(producer_id);
        }
        self.clear();
    }

    /// Adds the entries of a snapshot, replacing any existing state of the same producers. The expiration timers of
    /// these producers start at `now`, so that no producer expires because the broker was down.
    pub fn load(&mut self, entries: Vec<ProducerEntry>, now: TimestampMs) {
        for loaded in entries {
            if loaded.producer_id.0 >= 0 {
                self.change(loaded.producer_id, now, |entry| *entry = loaded);
            } else if loaded.producer_id.0 < -1 {
                self.note_shed(ProducerId(-2 - loaded.producer_id.0), now);
            }
        }
    }

    /// Removes producers that have written nothing for `expiration_ms` (`producer.id.expiration.ms`), except those with
    /// an open transaction. Returns how many were removed.
    pub fn expire(&mut self, now: TimestampMs, expiration_ms: i64) -> usize {
        self.shed.take_if(|shed| now.since(shed.seen) >= expiration_ms);
        let mut expired = 0;
        while let Some(&(seen, producer_id)) = self.idle.first() {
            if now.since(seen) < expiration_ms {
                break;
            }
            self.forget(seen, producer_id);
            expired += 1;
        }
        expired
    }

    /// The producers without an open transaction whose last write is at least `idle_ms` away from `now`, oldest first.
    /// It may be in the future, so that no memory stays taken after the clock was set back.
    pub fn idle_for(&self, now: TimestampMs, idle_ms: i64) -> impl Iterator<Item = ProducerId> {
        let after = |time| (time, ProducerId(i64::MAX));
        let past = self.idle.range(..=after(now.plus_ms(-idle_ms)));
        let future = (Bound::Excluded(after(now.plus_ms(idle_ms))), Bound::Unbounded);
        past.chain(self.idle.range(future)).map(|(_, id)| *id)
    }

    /// The first `count` states of [`Self::idle_for`], in the order of their ids.
    #[must_use]
    pub fn to_store(&self, count: usize, now: TimestampMs, idle_ms: i64) -> Vec<StoredProducer> {
        let mut ids = Vec::from_iter(self.idle_for(now, idle_ms).take(count));
        ids.sort_unstable();
        let known = ids.iter().filter_map(|id| self.producers.get(id));
        let stored = known.map(|known| StoredProducer {
            entry: known.entry.clone(),
            seen: known.seen,
        });
        stored.collect()
    }

    /// Removes producers whose states are on disk. They count as forgotten (PID-5), because they expire there unnoticed.
    pub fn on_stored(&mut self, ids: &[ProducerId]) {
        for id in ids {
            if let Some(known) = self.producers.get(id) {
                self.forget(known.seen, *id);
            }
        }
    }

    /// Whether a stored state could change the check of this producer's batches. That of a shed producer is outdated.
    #[must_use]
    pub fn needs_recall(&self, producer_id: ProducerId) -> bool {
        let known = self.producers.get(&producer_id);
        !known.is_some_and(|known| known.is_recalled) && !self.may_have_shed(producer_id)
    }

    /// Adds the producer's stored state, if it has one.
    pub fn on_recalled(&mut self, producer_id: ProducerId, stored: Option<ProducerEntry>, now: TimestampMs) {
        match (self.producers.get_mut(&producer_id), stored) {
            (Some(known), Some(stored)) => known.entry.add_earlier(&stored),
            (None, Some(stored)) => self.change(producer_id, now, |entry| *entry = stored),
            (_, None) => {}
        }
        if let Some(known) = self.producers.get_mut(&producer_id) {
            known.is_recalled = true;
        }
    }

    /// Removes the producers that have been idle for longest, whatever their age, until `kept` are left besides those
    /// with an open transaction. Until their states would have expired, [`Self::may_have_shed`] holds for them.
    pub fn shed(&mut self, kept: usize) {
        while self.idle.len() > kept
            && let Some(&(seen, producer_id)) = self.idle.first()
        {
            self.forget(seen, producer_id);
            self.note_shed(producer_id, seen);
        }
    }

    /// Whether a batch of this unknown producer may be a retry that this replica can't recognise.
    #[must_use]
    pub fn may_have_shed(&self, producer_id: ProducerId) -> bool {
        self.shed
            .is_some_and(|shed| (shed.lowest_id..=shed.highest_id).contains(&producer_id))
    }

    /// Whether [`Self::may_have_shed`] holds for any producer.
    #[must_use]
    pub fn has_shed(&self) -> bool {
        self.shed.is_some()
    }

    /// The entries that stand for the shed states in a snapshot.
    pub(super) fn shed_entries(&self) -> Vec<ProducerEntry> {
        let ends: BTreeSet<_> = self
            .shed
            .iter()
            .flat_map(|shed| [shed.lowest_id, shed.highest_id])
            .collect();
        let entry = |id: ProducerId| ProducerEntry::new(ProducerId((-2_i64).saturating_sub(id.0)));
        ends.into_iter().map(entry).collect()
    }

    fn note_shed(&mut self, id: ProducerId, seen: TimestampMs) {
        let shed = self.shed.get_or_insert(Shed {
            lowest_id: id,
            highest_id: id,
            seen,
        });
        shed.lowest_id = shed.lowest_id.min(id);
        shed.highest_id = shed.highest_id.max(id);
        shed.seen = shed.seen.max(seen);
    }

    /// Applies `change` to one producer's state, and updates the indexes of idle producers and open transactions.
    fn change(&mut self, producer_id: ProducerId, now: TimestampMs, change: impl FnOnce(&mut ProducerEntry)) {
        let known = self.producers.entry(producer_id).or_insert_with(|| Known {
            entry: ProducerEntry::new(producer_id),
            seen: now,
            is_recalled: false,
        });
        if let Some(first_offset) = known.entry.current_txn_first_offset {
            self.open.remove(&first_offset);
        }
        self.idle.remove(&(known.seen, producer_id));
        change(&mut known.entry);
        known.seen = now;
        match known.entry.current_txn_first_offset {
            Some(first_offset) => {
                self.open.insert(first_offset, producer_id);
            }
            None => {
                self.idle.insert((now, producer_id));
            }
        }
    }

    fn forget(&mut self, seen: TimestampMs, producer_id: ProducerId) {
        self.idle.remove(&(seen, producer_id));
        self.producers.remove(&producer_id);
        self.note_forgotten(producer_id);
    }

    /// An id of another cluster says nothing about the ids that this one allocates.
    fn note_forgotten(&mut self, producer_id: ProducerId) {
        if !producer_id.is_far_above(self.forgotten_below) {
            self.may_have_forgotten_below(ProducerId(producer_id.0.saturating_add(1)));
        }
    }
}
