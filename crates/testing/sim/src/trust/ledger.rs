//! The clients' history, and its comparison with what a cluster gives them.

use std::collections::{BTreeMap, BTreeSet};

use types::{Offset, TimestampMs};

use crate::mirror::{KEYS, TOMBSTONE_EVERY};
use crate::transactions::Place;

/// The time before which the whole history lies.
pub(super) const EVER: TimestampMs = TimestampMs(i64::MAX);

pub(super) type Position = (Place, Offset);
/// The error says what contradicts the history.
pub(super) type Verdict = Result<(), String>;

/// What the share group has done with a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Share {
    Waiting,
    Accepted(TimestampMs),
    /// It was delivered, and may be delivered again.
    Delivered,
}

/// An acknowledged record that wasn't aborted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry {
    pub(super) value: usize,
    /// No node's clock had reached this time at the acknowledgement. A transaction's records share it, and no others.
    pub(super) acked: TimestampMs,
    pub(super) share: Share,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Ledger {
    pub(super) records: BTreeMap<Position, Entry>,
    /// The consumer group's commits, oldest first.
    pub(super) commits: BTreeMap<Place, Vec<(TimestampMs, Offset)>>,
    /// The offset below which the bucket has lost a partition's only copy.
    pub(super) gaps: BTreeMap<Place, Offset>,
    /// Whether the logs may have records that aren't noted yet.
    pub(super) is_writing: bool,
}

fn require(holds: bool, why: impl FnOnce() -> String) -> Verdict {
    holds.then_some(()).ok_or_else(why)
}

fn is_tombstone(place: Place, entry: &Entry) -> bool {
    place == Place::Table && entry.value.is_multiple_of(TOMBSTONE_EVERY)
}

impl Ledger {
    pub(super) fn of(&self, place: Place) -> impl DoubleEndedIterator<Item = (Offset, &Entry)> {
        let all = self.records.range((place, Offset::ZERO)..=(place, Offset(i64::MAX)));
        all.map(|((_, offset), entry)| (*offset, entry))
    }

    /// The offset after a partition's last record.
    pub(super) fn end(&self, place: Place) -> Offset {
        self.of(place).next_back().map_or(Offset::ZERO, |it| it.0.plus(1))
    }

    /// The records that compaction must keep.
    pub(super) fn lasting(&self, place: Place) -> impl Iterator<Item = (Offset, &Entry)> {
        let mut keys = BTreeSet::new();
        self.of(place).rev().filter(move |(_, entry)| {
            (place != Place::Table || keys.insert(entry.value % KEYS)) && !is_tombstone(place, entry)
        })
    }

    /// The offsets that the share group has yet to get.
    pub(super) fn waiting(&self) -> BTreeSet<Offset> {
        let waiting = self.of(Place::Input).filter(|(_, entry)| entry.share == Share::Waiting);
        waiting.map(|it| it.0).collect()
    }

    /// Compares all that `read_committed` has `found`. The ends of the logs may lack what was acknowledged from `due` on,
    /// and the history forgets that.
    pub(super) fn settle_records(&mut self, found: &BTreeMap<Position, usize>, due: TimestampMs) -> Verdict {
        let last: BTreeMap<Place, Offset> = found.keys().copied().collect();
        let (kept, lost): (BTreeMap<_, _>, BTreeMap<_, _>) = std::mem::take(&mut self.records)
            .into_iter()
            .partition(|((place, offset), _)| Some(offset) <= last.get(place));
        self.records = kept;
        for (at, entry) in lost {
            require(entry.acked >= due, || {
                format!("the logs end with {last:?}, without {at:?} {entry:?}")
            })?;
            let is_whole = self.records.values().all(|it| it.acked != entry.acked);
            require(is_whole, || format!("the transaction of {at:?} {entry:?} is torn"))?;
        }
        let mut table = BTreeMap::new();
        for (at, value) in found {
            let entry = self
                .records
                .get(at)
                .filter(|it| it.value == *value || is_tombstone(at.0, it));
            let entry = entry.ok_or_else(|| format!("{at:?} has {value}, which was aborted or given up"))?;
            if at.0 == Place::Table {
                table.insert(entry.value % KEYS, (!is_tombstone(at.0, entry)).then_some(at.1));
            }
        }
        for place in Place::ALL {
            let missing = self.lasting(place).find(|it| !found.contains_key(&(place, it.0)));
            require(missing.is_none(), || format!("{place:?} lacks {missing:?}"))?;
        }
        for offset in table.into_values().flatten() {
            let is_current = self.lasting(Place::Table).any(|it| it.0 == offset);
            require(is_current, || format!("the deleted key at {offset} is back"))?;
        }
        for entry in self.records.values_mut() {
            if matches!(entry.share, Share::Accepted(at) if at >= due) {
                entry.share = Share::Delivered;
            }
        }
        Ok(())
    }

    /// The group must be at its last commit before `due`, or at a later one. The history forgets the commits after that.
    pub(super) fn settle_commit(&mut self, place: Place, found: Option<Offset>, due: TimestampMs) -> Verdict {
        let commits = self.commits.entry(place).or_default();
        while commits.pop_if(|it| it.0 >= due && Some(it.1) != found).is_some() {}
        let last = commits.last().map(|it| it.1);
        require(last == found, || {
            format!("the group is at {found:?} of {place:?} instead of {last:?}")
        })
    }

    /// Compares what the share group has got when it had emptied the queue.
    pub(super) fn judge_deliveries(&self, delivered: &BTreeSet<Offset>) -> Verdict {
        let waiting = self.waiting();
        require(waiting.is_subset(delivered), || {
            format!("the share group gets only {delivered:?} of {waiting:?}")
        })?;
        delivered.iter().try_for_each(|offset| {
            let entry = self.records.get(&(Place::Input, *offset));
            require(entry.is_some_and(|it| !matches!(it.share, Share::Accepted(_))), || {
                format!("the share group gets the finished or aborted record {offset}: {entry:?}")
            })
        })
    }
}
