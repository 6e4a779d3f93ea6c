//! COMPACT: compaction changes no committed record. It removes a record only when a newer record with the same key is
//! committed.
//!
//! Compaction may remove an aborted record at any time. It may remove a transaction marker once it has removed all
//! records of that transaction.
//!
//! A tombstone may be removed only if `delete.retention.ms` is short, and only after the older records of its key.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use records::Batch;
use types::{Offset, ProducerId};

/// The committed part of a compacted log.
#[derive(Debug, Default, Clone)]
pub(super) struct CompactedLog {
    records: BTreeMap<Offset, (Bytes, Option<Bytes>)>,
    /// The offset of the newest record of each key.
    newest: BTreeMap<Bytes, Offset>,
    /// Offsets that at least one replica has removed.
    removed: BTreeSet<Offset>,
    /// The producer of each transactional record and marker.
    producers: BTreeMap<Offset, ProducerId>,
    /// Whether each marker is a commit.
    markers: BTreeMap<(ProducerId, Offset), bool>,
    pub(super) tombstones_expire: bool,
}

impl CompactedLog {
    /// Compares a replica's committed batch with the records that were seen earlier at the same offsets. Returns the
    /// offsets of the batch's records.
    pub(super) fn compare(&mut self, batch: &Batch) -> Result<Vec<Offset>, String> {
        let mut offsets = Vec::new();
        let header = &batch.header;
        if let Some(marker) = batch.end_transaction_marker().map_err(|error| error.to_string())? {
            self.markers
                .insert((header.producer_id, header.base_offset), marker.committed);
        }
        for record in batch.records().map_err(|error| error.to_string())? {
            let record = record.map_err(|error| error.to_string())?;
            let key = record.key.clone().unwrap_or_default();
            let found = (key.clone(), record.value.clone());
            // Stores the record when it is first seen. A record that all replicas removed before any check is never
            // stored.
            let known = self.records.entry(record.offset).or_insert_with(|| found.clone());
            if *known != found {
                return Err(format!(
                    "offset {} has {found:?}, other replicas had {known:?}",
                    record.offset
                ));
            }
            let newest = self.newest.entry(key).or_default();
            *newest = record.offset.max(*newest);
            offsets.push(record.offset);
            if header.is_transactional() {
                self.producers.insert(record.offset, header.producer_id);
            }
        }
        Ok(offsets)
    }

    /// Checks that compaction was allowed to remove each record that a replica lacks between `from` and `to`. `offsets`
    /// are the offsets in that range that the replica still has.
    pub(super) fn check_removed(&mut self, from: Offset, to: Offset, offsets: &BTreeSet<Offset>) -> Result<(), String> {
        for (offset, (key, value)) in self.records.range(from..to) {
            let marker = self.marker_of(*offset);
            if offsets.contains(offset) {
                if let Some((at, _)) = marker.filter(|(at, _)| *at < to && !offsets.contains(at)) {
                    return Err(format!("the marker at {at} was removed before its record at {offset}"));
                }
                continue;
            }
            let is_marker_or_aborted = marker.is_some_and(|(at, committed)| at == *offset || !committed);
            if !is_marker_or_aborted && self.tombstones_expire && value.is_none() {
                let has_key = |at: &&Offset| self.records.get(*at).is_some_and(|(other, _)| other == key);
                // A follower that has copied a compacted range has the record that replaced the tombstone instead.
                let is_replaced = offsets.range(*offset..).any(|at| has_key(&at)) || self.newest.get(key) >= Some(&to);
                if let Some(at) = offsets.range(..*offset).find(has_key).filter(|_| !is_replaced) {
                    return Err(format!(
                        "the tombstone at {offset} was removed before the record at {at}"
                    ));
                }
            } else if !is_marker_or_aborted && self.newest.get(key).is_none_or(|newest| newest <= offset) {
                return Err(format!(
                    "{key:?} = {value:?} at {offset} was removed, although no newer record has its key"
                ));
            }
            self.removed.insert(*offset);
        }
        Ok(())
    }

    /// Forgets the records from `offset` on. They no longer justify a removal.
    pub(super) fn truncate(&mut self, offset: Offset) {
        self.records.split_off(&offset);
        self.producers.split_off(&offset);
        self.markers.retain(|(_, at), _| *at < offset);
        self.newest = self.records.iter().map(|(at, (key, _))| (key.clone(), *at)).collect();
    }

    /// The marker that ends the transaction of a record: its offset, and whether it is a commit.
    fn marker_of(&self, offset: Offset) -> Option<(Offset, bool)> {
        let producer = *self.producers.get(&offset)?;
        let ((owner, at), committed) = self.markers.range((producer, offset)..).next()?;
        (*owner == producer).then_some((*at, *committed))
    }

    /// The number of records that compaction has removed on at least one replica.
    pub(super) fn removed(&self) -> usize {
        self.removed.len()
    }
}
