//! The values that the source has removed, and that no later committed record replaces. Their keys were deleted there.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::RangeInclusive;

use records::{Batch, BatchError, Decoders};
use types::{Offset, ProducerId};

/// By the key's hash: the offset of its last record, and whether that is a value which the source lacks.
type Keys = BTreeMap<u64, (Offset, bool)>;

/// One pass over the log. If there are too many keys, it takes only a range of their hashes.
#[derive(Debug)]
pub(super) struct Orphans {
    hashes: RangeInclusive<u64>,
    keys_max: usize,
    committed: Keys,
    undecided: BTreeMap<ProducerId, Keys>,
}

impl Orphans {
    pub(super) fn first_pass(keys_max: usize) -> Self {
        Self {
            hashes: 0..=u64::MAX,
            keys_max,
            committed: Keys::new(),
            undecided: BTreeMap::new(),
        }
    }

    pub(super) fn next_pass(&self) -> Option<Self> {
        let start = self.hashes.end().checked_add(1)?;
        Some(Self {
            hashes: start..=start.saturating_add(self.hashes.end() - self.hashes.start()),
            ..Self::first_pass(self.keys_max)
        })
    }

    /// Notes the log's next batch. `twin` is what the source still has of it.
    pub(super) fn note(&mut self, batch: &Batch, twin: Option<&Batch>, decoders: &Decoders) -> Result<(), BatchError> {
        let (header, is_whole) = (&batch.header, twin.is_some_and(|twin| twin.header == batch.header));
        if header.is_control() {
            let marker = batch.end_transaction_marker()?;
            self.end_transaction(header.producer_id, marker.is_some_and(|marker| marker.committed));
            return Ok(());
        }
        if is_whole && self.is_empty() {
            return Ok(());
        }
        let mut kept = Vec::new();
        if let Some(twin) = twin.filter(|_| !is_whole) {
            for record in twin.stream(decoders) {
                kept.push(record?.offset);
            }
        }
        for record in batch.stream(decoders) {
            let (record, mut hasher) = (record?, DefaultHasher::new());
            record.key.hash(&mut hasher);
            let key = hasher.finish();
            let is_orphan = !is_whole && record.value.is_some() && kept.binary_search(&record.offset).is_err();
            // Compaction drops records without a key.
            let counts = record.key.is_some() && self.hashes.contains(&key);
            if !counts || !(is_orphan || self.tables().any(|keys| keys.contains_key(&key))) {
                continue;
            }
            if header.is_transactional() {
                let keys = self.undecided.entry(header.producer_id).or_default();
                keys.insert(key, (record.offset, is_orphan));
            } else {
                self.commit(key, (record.offset, is_orphan));
            }
        }
        self.narrow();
        Ok(())
    }

    fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        let keys = self.undecided.remove(&producer).filter(|_| is_committed);
        for (key, last) in keys.unwrap_or_default() {
            self.commit(key, last);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tables().all(Keys::is_empty)
    }

    /// The offset of the first committed orphan from `start` on.
    pub(super) fn first(&self, start: Offset) -> Option<Offset> {
        let all = self.committed.values();
        all.filter_map(|&(offset, is_orphan)| (is_orphan && offset >= start).then_some(offset))
            .min()
    }

    fn commit(&mut self, key: u64, record: (Offset, bool)) {
        let last = self.committed.remove(&key).map_or(record, |known| known.max(record));
        // A transaction may still commit an earlier record of the key.
        if last.1 || self.undecided.values().any(|keys| keys.contains_key(&key)) {
            self.committed.insert(key, last);
        }
    }

    fn tables(&self) -> impl Iterator<Item = &Keys> {
        self.undecided.values().chain([&self.committed])
    }

    fn narrow(&mut self) {
        while self.tables().map(Keys::len).sum::<usize>() > self.keys_max && self.hashes.start() < self.hashes.end() {
            self.hashes = *self.hashes.start()..=self.hashes.start().midpoint(*self.hashes.end());
            for keys in self.undecided.values_mut().chain([&mut self.committed]) {
                keys.retain(|key, _| self.hashes.contains(key));
            }
        }
    }
}
