//! Finds the keys that were deleted here, and whose tombstones compaction has removed: the source has a value, and this
//! cluster has no record. If there are too many keys, each pass takes a range of their hashes.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use records::{Batch, BatchBuilder, BatchError, Committed, NewRecord, Record, RecordHeader};
use types::{TimestampMs, crc32c};

/// This header tells a later run that a tombstone on the source has no original.
const HEADER: &str = "klamm.copy-back";
/// The bytes that a key needs in the table, beside its own.
const OVERHEAD_BYTES: usize = 80;

/// One pass over both logs: first the source's, and then this cluster's.
#[derive(Debug)]
pub struct DeletedKeys {
    hashes: RangeInclusive<u32>,
    bytes_max: usize,
    bytes: usize,
    /// The offset of each key's last value on the source.
    pub keys: BTreeMap<Bytes, i64>,
}

impl DeletedKeys {
    /// A pass whose keys take at most `bytes_max`.
    pub fn first_pass(bytes_max: usize) -> Self {
        Self {
            hashes: 0..=u32::MAX,
            bytes_max,
            bytes: 0,
            keys: BTreeMap::new(),
        }
    }

    /// The pass for the next hashes, if any are left.
    pub fn next_pass(&self) -> Option<Self> {
        let start = self.hashes.end().checked_add(1)?;
        Some(Self {
            hashes: start..=start.saturating_add(self.hashes.end() - self.hashes.start()),
            ..Self::first_pass(self.bytes_max)
        })
    }

    /// Notes a key's next record, with its offset if it is a value on the source.
    pub fn note(&mut self, key: &[u8], source_offset: Option<i64>) {
        if self.keys.remove(key).is_some() {
            self.bytes -= key.len() + OVERHEAD_BYTES;
        }
        if let Some(offset) = source_offset.filter(|_| self.hashes.contains(&crc32c(key))) {
            self.keys.insert(Bytes::copy_from_slice(key), offset);
            self.bytes += key.len() + OVERHEAD_BYTES;
        }
        while self.bytes > self.bytes_max && self.keys.len() > 1 && self.hashes.start() < self.hashes.end() {
            self.hashes = *self.hashes.start()..=self.hashes.start().midpoint(*self.hashes.end());
            self.keys.retain(|key, _| self.hashes.contains(&crc32c(key)));
            self.bytes = self.keys.keys().map(|key| key.len() + OVERHEAD_BYTES).sum();
        }
    }
}

/// The tombstone that stands in for a removed one.
pub fn deletion(key: Bytes, timestamp: TimestampMs) -> Result<Committed, BatchError> {
    let header = RecordHeader {
        key: HEADER.into(),
        value: Some("deleted".into()),
    };
    let record = NewRecord {
        timestamp,
        key: Some(key),
        value: None,
        headers: vec![header],
    };
    let batch = Batch::parse(&BatchBuilder::new().with(record).finish()?)?;
    let empty = || BatchError::Unbuildable("a batch needs a record".to_owned());
    let record = batch.stream(&records::Decoders::UNLIMITED).next().ok_or_else(empty)??;
    Ok(Committed {
        record,
        header: batch.header,
        follows_gap: false,
    })
}

/// Whether [`deletion`] has made the record.
pub fn is_deletion(record: &Record) -> bool {
    record.value.is_none() && record.headers.iter().any(|header| header.key == HEADER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_passes_find_each_deleted_key_once() {
        let (mut next, mut deleted) = (Some(DeletedKeys::first_pass(1_000)), Vec::<u8>::new());
        while let Some(mut pass) = next {
            (0..100).for_each(|key| pass.note(&[key], Some(0)));
            assert!(pass.bytes <= 1_000);
            (0..60).for_each(|key| pass.note(&[key], None));
            deleted.extend(pass.keys.keys().map(|key| key[0]));
            next = pass.next_pass();
        }
        deleted.sort_unstable();
        assert_eq!(deleted, Vec::from_iter(60..100_u8));
    }
}
