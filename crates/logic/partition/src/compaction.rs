//! Decides which records compaction keeps: the last one of each key (KIP-354, KIP-534).
//!
//! A compaction pass first collects the last offset of every key in the dirty records, which earlier passes haven't
//! compacted. It then compacts all batches below its end offset (`CompactionPass::end`).
//!
//! - COMPACT-1: each key's last record below the pass's end offset is kept. A tombstone is deleted
//!   `delete.retention.ms` after the first pass over it, while all replicas are in sync. A lagging replica would otherwise
//!   have to copy the whole log again (OLD-1).
//! - COMPACT-2: a record that is kept stays at its offset, in its batch and in its leader epoch.
//! - COMPACT-3: the last batch of a producer or of a segment is kept even if it has no records left, because its header
//!   is still needed.

use std::hash::BuildHasher;

use bytes::Bytes;
use records::{Batch, BatchBuilder, BatchError, BatchHeader, Decoders, Record};
use types::{Offset, TimestampMs};

pub use crate::last_offsets::{LastOffsets, bytes_for_keys};

/// The parameters of one compaction pass over a log.
#[derive(Debug)]
pub struct CompactionPass<S> {
    /// The last offset of each key below `end`.
    pub last: LastOffsets<S>,
    /// All records from this offset on are kept.
    pub end: Offset,
    /// The wall-clock time of this compaction pass, which is compared with each batch's delete horizon.
    pub now: TimestampMs,
    /// `delete.retention.ms`: how long a tombstone is kept after the first compaction pass that processes it.
    pub delete_retention_ms: i64,
    /// Whether all replicas are in the ISR. If not, the pass keeps all tombstones.
    pub all_in_sync: bool,
    /// The memory for decompression.
    pub decoders: Decoders,
}

/// What compaction does with one batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Compacted {
    /// The batch is unchanged.
    Kept,
    /// The batch is replaced by a new batch with these bytes.
    Rewritten(Bytes),
    /// The batch is deleted.
    Gone,
}

impl<S: BuildHasher + Clone> CompactionPass<S> {
    /// Whether this pass removes the tombstones of the batch, if it has any (COMPACT-1).
    #[must_use]
    pub fn removes_tombstones(&self, header: &BatchHeader) -> bool {
        let all_in_sync = self.all_in_sync;
        let all_in_sync = all_in_sync || bugs::is_planted(bugs::Bug::OldLogMissesTombstones);
        all_in_sync && header.delete_horizon().is_some_and(|horizon| self.now >= horizon)
    }

    /// Compacts a batch. The caller has checked its CRC. With `header_needed` the batch is kept even without records
    /// (COMPACT-3). A batch for skipped offsets always stays (MOVED-2).
    ///
    /// # Errors
    /// The batch can't be decoded.
    pub fn compact(&self, batch: &Batch, header_needed: bool) -> Result<Compacted, BatchError> {
        self.rewrite(batch, header_needed, true)
    }

    /// Like [`Self::compact`], but sets no delete horizon, which would lengthen the timestamp of each record. The batch's
    /// tombstones stay until a later pass has set one.
    ///
    /// # Errors
    /// The batch can't be decoded.
    pub fn compact_without_horizon(&self, batch: &Batch, header_needed: bool) -> Result<Compacted, BatchError> {
        if batch.header.is_control() {
            return Ok(Compacted::Kept);
        }
        self.rewrite(batch, header_needed, false)
    }

    fn rewrite(&self, batch: &Batch, header_needed: bool, sets_horizon: bool) -> Result<Compacted, BatchError> {
        if batch.header.base_offset >= self.end || crate::is_filler(&batch.header) {
            return Ok(Compacted::Kept);
        }
        let horizon = batch.header.delete_horizon();
        let tombstones_go = self.removes_tombstones(&batch.header);
        let is_kept = |record: &Record| {
            record.offset >= self.end
                || match &record.key {
                    None => false,
                    Some(key) if self.last.is_superseded(key, record.offset) => false,
                    Some(_) => record.value.is_some() || !tombstones_go,
                }
        };
        // Decode the records twice, to count and then to copy them. Storing them in between would need memory for the
        // whole batch.
        let (mut kept, mut tombstones) = (0, false);
        for record in batch.stream(&self.decoders) {
            let record = record?;
            if is_kept(&record) {
                tombstones |= record.value.is_none();
                kept += 1;
            }
        }
        let horizon_due = sets_horizon && tombstones && horizon.is_none();
        if kept == 0 && !header_needed {
            return Ok(Compacted::Gone);
        }
        if batch.header.record_count == kept && !horizon_due {
            return Ok(Compacted::Kept);
        }
        let mut rewritten = BatchBuilder::retaining(&batch.header)?;
        if horizon_due {
            let horizon = self.now.0.saturating_add(self.delete_retention_ms);
            rewritten = rewritten.delete_horizon(TimestampMs(horizon));
        }
        let records = || {
            batch
                .stream(&self.decoders)
                .filter(|record| record.as_ref().map_or(true, is_kept))
        };
        Ok(Compacted::Rewritten(rewritten.finish_retaining(records)?))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::hash::RandomState;

    use proptest::prelude::*;
    use records::{Compression, NewRecord};
    use types::{LeaderEpoch, ProducerEpoch, ProducerId};

    use super::*;

    const NOW: TimestampMs = TimestampMs(10_000);

    /// Builds a batch of `(key, value)` records. A value of `None` makes a tombstone.
    fn batch(base: i64, records: &[(u8, Option<u8>)], compression: Compression) -> Batch {
        let mut builder = BatchBuilder::new()
            .base_offset(Offset(base))
            .leader_epoch(LeaderEpoch(3))
            .producer(ProducerId(5), ProducerEpoch(1), 7)
            .compression(compression);
        for (at, (key, value)) in records.iter().enumerate() {
            builder.append(NewRecord {
                timestamp: TimestampMs(500 + at as i64),
                key: Some(Bytes::from(vec![*key])),
                value: value.map(|value| Bytes::from(vec![value; 40])),
                headers: Vec::new(),
            });
        }
        Batch::parse(&builder.finish().unwrap()).unwrap()
    }

    fn pass(end: i64, now: TimestampMs, noted: &[&Batch]) -> CompactionPass<RandomState> {
        let mut last = LastOffsets::new(RandomState::new(), RandomState::new(), 1 << 20);
        for record in noted.iter().flat_map(|batch| batch.records().unwrap()) {
            let record = record.unwrap();
            assert!(record.offset.0 >= end || last.note(&record.key.unwrap(), record.offset));
        }
        CompactionPass {
            last,
            end: Offset(end),
            now,
            delete_retention_ms: 1000,
            all_in_sync: true,
            decoders: Decoders::UNLIMITED,
        }
    }

    fn contents(bytes: &Bytes) -> Vec<(i64, i64, u8, bool)> {
        let batch = Batch::parse(bytes).unwrap();
        batch.check_crc().unwrap();
        let records = batch.records().unwrap().map(Result::unwrap);
        records
            .map(|record| {
                (
                    record.offset.0,
                    record.timestamp.0,
                    record.key.unwrap()[0],
                    record.value.is_some(),
                )
            })
            .collect()
    }

    #[test]
    fn the_last_record_of_each_key_keeps_its_offset() {
        for codec in [Compression::None, Compression::Lz4, Compression::Zstd] {
            let first = batch(0, &[(1, Some(1)), (2, Some(1)), (1, Some(2))], codec);
            let second = batch(3, &[(2, Some(3))], codec);
            let pass = pass(4, NOW, &[&first, &second]);
            let Compacted::Rewritten(bytes) = pass.compact(&first, false).unwrap() else {
                panic!("not rewritten");
            };
            assert_eq!(contents(&bytes), [(2, 502, 1, true)]);
            let header = Batch::parse(&bytes).unwrap().header;
            assert_eq!((header.base_offset, header.last_offset()), (Offset(0), Offset(2)));
            assert_eq!((header.leader_epoch, header.last_sequence()), (LeaderEpoch(3), 9));
            assert_eq!(header.compression().unwrap(), codec);
            assert_eq!(pass.compact(&second, false).unwrap(), Compacted::Kept);
        }
    }

    #[test]
    fn a_rewritten_batch_keeps_its_header() {
        let headers = vec![
            records::RecordHeader {
                key: Bytes::from_static(b"h"),
                value: None,
            };
            20_000
        ];
        let mut builder = BatchBuilder::new().compression(Compression::Zstd);
        for key in [1, 1, 2] {
            builder.append(NewRecord {
                timestamp: TimestampMs(1),
                key: Some(Bytes::from(vec![key])),
                value: Some(Bytes::from_static(b"v")),
                headers: headers.clone(),
            });
        }
        let original = Batch::parse(&builder.finish().unwrap()).unwrap();
        let Compacted::Rewritten(bytes) = pass(3, NOW, &[&original]).compact(&original, false).unwrap() else {
            panic!("not rewritten");
        };
        let rewritten = Batch::parse(&bytes).unwrap();
        for record in rewritten.records().unwrap() {
            assert!(record.unwrap().headers.iter().eq(headers.iter().cloned()));
        }
        assert_eq!(rewritten.header.record_count, 2);
    }

    #[test]
    fn a_batch_without_records_is_kept_only_if_its_header_is_needed() {
        let first = batch(0, &[(1, Some(1))], Compression::None);
        let second = batch(1, &[(1, Some(2))], Compression::None);
        let pass = pass(2, NOW, &[&first, &second]);
        assert_eq!(pass.compact(&first, false).unwrap(), Compacted::Gone);
        let Compacted::Rewritten(bytes) = pass.compact(&first, true).unwrap() else {
            panic!("not rewritten");
        };
        let emptied = Batch::parse(&bytes).unwrap();
        assert_eq!((emptied.header.record_count, emptied.header.last_sequence()), (0, 7));
        assert_eq!(emptied.header.max_timestamp, TimestampMs(500));
        assert_eq!(pass.compact(&emptied, true).unwrap(), Compacted::Kept);
        assert_eq!(pass.compact(&emptied, false).unwrap(), Compacted::Gone);
    }

    #[test]
    fn a_tombstone_is_deleted_after_its_retention_time() {
        let mixed = batch(0, &[(1, None), (2, Some(1))], Compression::None);
        let first = pass(2, NOW, &[&mixed]);
        let Compacted::Rewritten(bytes) = first.compact(&mixed, false).unwrap() else {
            panic!("no horizon was set");
        };
        let marked = Batch::parse(&bytes).unwrap();
        assert_eq!(marked.header.delete_horizon(), Some(TimestampMs(11_000)));
        assert_eq!(contents(&bytes), [(0, 500, 1, false), (1, 501, 2, true)]);
        let early = pass(2, TimestampMs(10_999), &[&marked]);
        assert_eq!(early.compact(&marked, false).unwrap(), Compacted::Kept);
        let mut late = pass(2, TimestampMs(11_000), &[&marked]);
        late.all_in_sync = false;
        assert_eq!(late.compact(&marked, false).unwrap(), Compacted::Kept);
        late.all_in_sync = true;
        let Compacted::Rewritten(bytes) = late.compact(&marked, false).unwrap() else {
            panic!("the tombstone stays");
        };
        assert_eq!(contents(&bytes), [(1, 501, 2, true)]);
    }

    #[test]
    fn records_above_the_end_are_kept_and_records_without_keys_are_not() {
        let records = batch(0, &[(1, Some(1)), (1, Some(2)), (1, Some(3))], Compression::None);
        let pass = pass(2, NOW, &[&records]);
        let Compacted::Rewritten(bytes) = pass.compact(&records, false).unwrap() else {
            panic!("not rewritten");
        };
        assert_eq!(contents(&bytes), [(1, 501, 1, true), (2, 502, 1, true)]);
        let mut keyless = BatchBuilder::new();
        keyless.append(NewRecord {
            value: Some(Bytes::from_static(b"v")),
            ..NewRecord::default()
        });
        let keyless = Batch::parse(&keyless.finish().unwrap()).unwrap();
        assert_eq!(pass.compact(&keyless, false).unwrap(), Compacted::Gone);
    }

    #[test]
    fn a_full_table_accepts_only_known_keys() {
        let mut last = LastOffsets::new(RandomState::new(), RandomState::new(), 512);
        let mut noted = 0;
        while last.note(&[noted], Offset(i64::from(noted))) {
            noted += 1;
        }
        assert_eq!(last.len(), usize::from(noted));
        assert!((1..=8).contains(&noted), "{noted}");
        assert!(last.note(&[0], Offset(99)));
        assert!(last.is_superseded(&[0], Offset(98)) && !last.is_superseded(&[0], Offset(99)));
        assert!(!last.is_superseded(&[noted], Offset(0)));
    }

    proptest! {
        /// A reader that keeps the last value of each key gets the same result before and after each compaction pass.
        #[test]
        fn a_reader_of_a_compacted_log_has_the_same_last_values(
            log in prop::collection::vec(prop::collection::vec((0..6_u8, prop::option::weighted(0.7, any::<u8>())), 1..5), 1..20),
            ends in prop::collection::vec((0..100_usize, 0..3000_i64), 1..4),
        ) {
            let mut batches = Vec::new();
            let mut base = 0;
            for records in &log {
                batches.push(batch(base, records, Compression::None));
                base += records.len() as i64;
            }
            let table = |batches: &[Batch]| {
                let mut table = BTreeMap::new();
                for record in batches.iter().flat_map(|batch| batch.records().unwrap()) {
                    let record = record.unwrap();
                    match record.value {
                        Some(value) => table.insert(record.key, value),
                        None => table.remove(&record.key),
                    };
                }
                table
            };
            let before = table(&batches);
            let (mut dirty, mut now) = (0, NOW);
            for (end, elapsed) in ends {
                let end = (end as i64 * base / 99).max(dirty);
                now = TimestampMs(now.0 + elapsed);
                let mut last = LastOffsets::new(RandomState::new(), RandomState::new(), 1 << 20);
                for record in batches.iter().flat_map(|batch| batch.records().unwrap()) {
                    let record = record.unwrap();
                    if record.offset.0 >= dirty && record.offset.0 < end {
                        prop_assert!(last.note(&record.key.unwrap(), record.offset));
                    }
                }
                let pass = CompactionPass { last, end: Offset(end), now, delete_retention_ms: 1000, all_in_sync: true, decoders: Decoders::UNLIMITED };
                let mut kept = Vec::new();
                for batch in &batches {
                    match pass.compact(batch, false).unwrap() {
                        Compacted::Kept => kept.push(batch.clone()),
                        Compacted::Rewritten(bytes) => kept.push(Batch::parse(&bytes).unwrap()),
                        Compacted::Gone => {}
                    }
                }
                batches = kept;
                dirty = end;
                prop_assert_eq!(&table(&batches), &before);
                // Below the pass's end offset, each key has at most one record.
                let mut seen = std::collections::BTreeSet::new();
                for record in batches.iter().flat_map(|batch| batch.records().unwrap()) {
                    let record = record.unwrap();
                    prop_assert!(record.offset.0 >= end || seen.insert(record.key.clone()));
                }
            }
        }
    }

    #[test]
    fn a_batch_for_skipped_offsets_stays() {
        let pass = CompactionPass {
            last: LastOffsets::new(RandomState::new(), RandomState::new(), 1 << 20),
            end: Offset(9),
            now: TimestampMs(0),
            delete_retention_ms: 0,
            all_in_sync: true,
            decoders: Decoders::UNLIMITED,
        };
        let filler = Batch::parse(&BatchBuilder::new().finish().unwrap()).unwrap();
        assert_eq!(pass.compact(&filler, false).unwrap(), Compacted::Kept);
    }
}
