//! The unfinished records of each key. None of this is stored: a new leader reads their keys from the log again.
//!
//! ```text
//!   key a:  3 <- 7 <- 8       3, 5 and 6 are heads.
//!   key b:  5 <- 9            7 becomes one when the end of 3 is stored.
//!   no key: 6
//! ```

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hasher as _};
use std::ops::Range;

use types::{Offset, TimestampMs};

use crate::range::InFlight;
use crate::rules::ShareRules;
use crate::window::{Window, set_presence};

/// What the order knows of a key. Two keys with the same hash only wait for each other.
#[must_use]
pub fn key_hash(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    hasher.finish()
}

/// The records that were read from the log, until their end is stored. Empty for a group without the order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct KeyOrder {
    /// The keys of all unfinished records below this offset are known.
    pub(crate) read_end: Offset,
    pub(crate) records: BTreeMap<Offset, Unfinished>,
    /// The ascending offsets of each key.
    lines: BTreeMap<u64, VecDeque<Offset>>,
    keyless: usize,
    /// The heads that may be acquired together.
    pub(crate) ready: BTreeSet<Offset>,
    /// The heads that may be acquired, and may be poison.
    pub(crate) suspects: BTreeSet<Offset>,
    /// Suspects take turns, from this offset on.
    pub(crate) next_suspect: Offset,
    /// Whether the last delivery had a suspect.
    pub(crate) follows_suspect: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Unfinished {
    pub(crate) key: Option<u64>,
    pub(crate) read_at: TimestampMs,
    /// Whether a lock on it has run out. It may crash its worker, and would take other keys along for one more lock.
    pub(crate) has_expired: bool,
}

impl KeyOrder {
    /// The number of heads, in whatever state.
    pub(crate) fn head_count(&self) -> usize {
        self.lines.len() + self.keyless
    }

    /// The offsets of this record's key. `None` if it has no key.
    pub(crate) fn line(&self, record: &Unfinished) -> Option<&VecDeque<Offset>> {
        self.lines.get(&record.key?)
    }

    pub(crate) fn is_head(&self, offset: Offset) -> bool {
        let record = self.records.get(&offset);
        record.is_some_and(|record| self.line(record).is_none_or(|line| line.front() == Some(&offset)))
    }

    /// Adds the next unfinished record of the log.
    pub(crate) fn push(&mut self, offset: Offset, record: Unfinished, window: &Window, rules: &ShareRules) {
        self.read_end = offset.next();
        self.records.insert(offset, record);
        if let Some(key) = record.key {
            let line = self.lines.entry(key).or_default();
            line.push_back(offset);
            if line.len() > 1 {
                return;
            }
        } else {
            self.keyless += 1;
        }
        self.offer(offset, window, rules);
    }

    /// Forgets records whose end is stored. Only this makes the next record of a key its head (ORD-1).
    pub(crate) fn free(&mut self, offsets: &Range<Offset>, window: &Window, rules: &ShareRules) {
        let mut rest = offsets.clone();
        while let Some((offset, record)) = self.first_of(&rest) {
            rest.start = offset.next();
            self.records.remove(&offset);
            let Some(Entry::Occupied(mut entry)) = record.key.map(|key| self.lines.entry(key)) else {
                self.keyless -= 1;
                continue;
            };
            let line = entry.get_mut();
            line.remove(line.partition_point(|earlier| *earlier < offset));
            // Otherwise each key that was hot once could keep the memory of a whole window.
            if line.capacity() / 8 > line.len() {
                line.shrink_to_fit();
            }
            match line.front() {
                Some(&head) => self.offer(head, window, rules),
                None => drop(entry.remove()),
            }
        }
    }

    /// Makes suspects of records whose locks have run out.
    pub(crate) fn on_expired(&mut self, offsets: &Range<Offset>) {
        for (_, record) in self.records.range_mut(offsets.clone()) {
            record.has_expired = true;
        }
    }

    /// Whether the record is delivered alone after this number of deliveries.
    pub(crate) fn is_suspect(&self, offset: Offset, deliveries: i16, rules: &ShareRules) -> bool {
        rules.delivers_alone_after(deliveries)
            || (deliveries > 0 && self.records.get(&offset).is_some_and(|record| record.has_expired))
    }

    /// Follows a change in whether these offsets may be acquired.
    pub(crate) fn refresh(&mut self, offsets: &Range<Offset>, window: &Window, rules: &ShareRules) {
        let mut rest = offsets.clone();
        while let Some((offset, _)) = self.first_of(&rest) {
            rest.start = offset.next();
            if self.is_head(offset) {
                self.offer(offset, window, rules);
            }
        }
    }

    pub(crate) fn first_of(&self, offsets: &Range<Offset>) -> Option<(Offset, Unfinished)> {
        if offsets.is_empty() {
            return None;
        }
        let (offset, record) = self.records.range(offsets.start..).next()?;
        (*offset < offsets.end).then_some((*offset, *record))
    }

    fn offer(&mut self, head: Offset, window: &Window, rules: &ShareRules) {
        let range = window.at(head);
        let is_acquirable = range.map_or(head >= window.start(), InFlight::is_acquirable);
        let is_suspect = range.is_some_and(|range| self.is_suspect(head, range.deliveries, rules));
        set_presence(&mut self.ready, head, is_acquirable && !is_suspect);
        set_presence(&mut self.suspects, head, is_acquirable && is_suspect);
    }
}
