//! Takes erased records out of batches, for the rewrite of a segment and for a read before that rewrite.
//!
//! ERASE-5: every batch stays, even without records, and so does every marker. So the log gets no gap between its
//! batches. Producers' sequences, transactions, leader epochs and all checks of continuity see the same headers as before.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use records::{Batch, BatchBuilder, BatchError, BatchHeader, Decoders, Record, Tail, batches};
use types::LogPosition;

use crate::compaction::Compacted;

/// The requests for one log.
pub trait ErasedKeys: Debug + Send + Sync {
    /// Whether the record with this key at this place is to be erased.
    fn covers(&self, key: &[u8], at: LogPosition, is_tombstone: bool) -> bool;
}

/// Applies the requests for one log.
#[derive(Debug, Clone)]
pub struct Eraser {
    /// The requests.
    pub keys: Arc<dyn ErasedKeys>,
    /// The id of the newest request.
    pub id: u64,
    /// No record from here on is covered.
    pub end: LogPosition,
    /// The memory for decompression.
    pub decoders: Decoders,
}

impl Eraser {
    /// Whether neither this batch nor a later one has a covered record.
    #[must_use]
    pub fn is_beyond(&self, header: &BatchHeader) -> bool {
        position_of(header) >= self.end
    }

    /// Whether the batch has a covered record. The caller has checked its CRC.
    ///
    /// # Errors
    /// The batch can't be decoded.
    pub fn matches(&self, batch: &Batch) -> Result<bool, BatchError> {
        if batch.header.is_control() || batch.header.record_count == 0 || self.is_beyond(&batch.header) {
            return Ok(false);
        }
        for record in batch.stream(&self.decoders) {
            if self.covers(&batch.header, &record?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The batch without its covered records. It is never [`Compacted::Gone`] (ERASE-5).
    ///
    /// # Errors
    /// The batch can't be decoded.
    pub fn erase(&self, batch: &Batch) -> Result<Compacted, BatchError> {
        if !self.matches(batch)? {
            return Ok(Compacted::Kept);
        }
        let is_kept = |record: &Record| !self.covers(&batch.header, record);
        let records = || {
            let all = batch.stream(&self.decoders);
            all.filter(|record| record.as_ref().map_or(true, is_kept))
        };
        let rewritten = BatchBuilder::retaining(&batch.header)?.finish_retaining(records)?;
        Ok(Compacted::Rewritten(rewritten))
    }

    /// The whole batches of a read, without their covered records.
    ///
    /// # Errors
    /// A batch can't be decoded.
    pub fn filter(&self, slices: &[Bytes]) -> Result<Vec<Bytes>, BatchError> {
        let mut filtered = Vec::with_capacity(slices.len());
        for slice in slices {
            let (mut unchanged_from, mut at) = (0, 0);
            for batch in batches(slice, Tail::Whole) {
                let batch = batch?;
                if let Compacted::Rewritten(bytes) = self.erase(&batch)? {
                    filtered.extend([slice.slice(unchanged_from..at), bytes]);
                    unchanged_from = at + batch.bytes.len();
                }
                at += batch.bytes.len();
            }
            filtered.push(slice.slice(unchanged_from..));
        }
        filtered.retain(|slice| !slice.is_empty());
        Ok(filtered)
    }

    fn covers(&self, header: &BatchHeader, record: &Record) -> bool {
        let at = LogPosition {
            epoch: header.leader_epoch,
            offset: record.offset,
        };
        let key = record.key.as_deref();
        key.is_some_and(|key| self.keys.covers(key, at, record.value.is_none()))
    }
}

/// The place of a batch's first offset.
#[must_use]
pub fn position_of(header: &BatchHeader) -> LogPosition {
    LogPosition {
        epoch: header.leader_epoch,
        offset: header.base_offset,
    }
}

#[cfg(test)]
mod tests {
    use records::{Compression, NewRecord};
    use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

    use super::*;

    #[derive(Debug)]
    struct Ann;

    impl ErasedKeys for Ann {
        fn covers(&self, key: &[u8], _: LogPosition, _: bool) -> bool {
            key == b"ann"
        }
    }

    fn batch(offset: i64, codec: Compression, keys: &[&'static str]) -> Bytes {
        let mut builder = BatchBuilder::new()
            .base_offset(Offset(offset))
            .leader_epoch(LeaderEpoch(1))
            .producer(ProducerId(7), ProducerEpoch(0), offset as i32)
            .compression(codec);
        for key in keys {
            builder.append(NewRecord::new(TimestampMs(5), *key, "value"));
        }
        builder.finish().unwrap()
    }

    #[test]
    fn a_read_keeps_all_headers_and_the_other_records() {
        let eraser = Eraser {
            keys: Arc::new(Ann),
            id: 1,
            end: LogPosition {
                epoch: LeaderEpoch(1),
                offset: Offset(5),
            },
            decoders: Decoders::UNLIMITED,
        };
        for codec in [
            Compression::None,
            Compression::Gzip,
            Compression::Snappy,
            Compression::Lz4,
            Compression::Zstd,
        ] {
            let log = [
                batch(0, codec, &["bob"]),
                batch(1, codec, &["ann", "bob", "ann"]),
                batch(4, codec, &["ann"]),
                batch(5, codec, &["ann"]),
            ];
            let read = Bytes::from(eraser.filter(&[log.concat().into()]).unwrap().concat());
            let read = Vec::from_iter(batches(&read, Tail::Whole).map(Result::unwrap));
            let headers = read.iter().map(|it| {
                it.check_crc().unwrap();
                (it.header.base_sequence, it.header.next_offset().0)
            });
            assert_eq!(Vec::from_iter(headers), [(0, 1), (1, 4), (4, 5), (5, 6)]);
            let records = read.iter().flat_map(|it| it.stream(&eraser.decoders));
            assert_eq!(Vec::from_iter(records.map(|it| it.unwrap().offset.0)), [0, 2, 5]);
        }
    }
}
