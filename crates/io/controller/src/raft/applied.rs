//! The newest metadata image, and a bounded buffer of the most recently applied batches of metadata records.
//!
//! Brokers receive these batches by offset. A broker that is further behind receives the whole image.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::MetadataRecord;
use metadata::{MetadataImage, ReplayError};
use parking_lot::Mutex;
use prost::Message;
use types::MetadataOffset;

/// The metadata image with its position in the Raft log.
#[derive(Debug, Clone)]
pub struct AppliedImage {
    /// The metadata image after the last applied entry.
    pub image: Arc<MetadataImage>,
    /// The metadata offset of `image`.
    pub offset: MetadataOffset,
    /// Term of the last applied Raft entry; 0 before the first.
    pub term: u64,
    /// Index of the last applied Raft entry; 0 before the first.
    pub index: u64,
}

/// The records of one applied Raft entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedBatch {
    /// Offset before the first record.
    pub base_offset: MetadataOffset,
    /// Offset after the last record.
    pub end_offset: MetadataOffset,
    /// Term of the entry, which is the controller epoch.
    pub term: u64,
    /// Index of the Raft entry.
    pub index: u64,
    /// The records as stored in the log, each with its length as a varint. [`AppliedBatch::decode`] decodes them.
    pub records: Bytes,
}

impl AppliedBatch {
    /// Decodes the records. They were checked when the entry was applied.
    ///
    /// # Errors
    /// The bytes aren't valid records.
    pub fn decode(&self) -> Result<Vec<MetadataRecord>, prost::DecodeError> {
        decode_records(&self.records)
    }

    /// The encoded records, each without its length. `None` if the bytes aren't valid records.
    pub(crate) fn split(&self) -> Option<Vec<Bytes>> {
        let (mut rest, mut records) = (self.records.clone(), Vec::new());
        while !rest.is_empty() {
            let length = prost::decode_length_delimiter(&mut rest).ok()?;
            records.push((length <= rest.len()).then(|| rest.split_to(length))?);
        }
        Some(records)
    }
}

/// Encodes records as a Raft entry stores them.
pub(super) fn encode_records(records: &[MetadataRecord]) -> Bytes {
    let mut bytes = Vec::new();
    for record in records {
        let encoded = record.encode_length_delimited_to_vec();
        bytes.extend_from_slice(&encoded);
    }
    // The caches count only the length, so no spare capacity may stay.
    bytes.into_boxed_slice().into()
}

/// Decodes the format of [`encode_records`]. Each record occupies at least one byte, so the input's length limits how
/// much memory is allocated.
pub(super) fn decode_records(bytes: &Bytes) -> Result<Vec<MetadataRecord>, prost::DecodeError> {
    each_record(bytes.clone()).collect()
}

/// Decodes the records one by one. The caller must stop at the first error.
pub(super) fn each_record(mut rest: Bytes) -> impl Iterator<Item = Result<MetadataRecord, prost::DecodeError>> {
    std::iter::from_fn(move || (!rest.is_empty()).then(|| MetadataRecord::decode_length_delimited(&mut rest)))
}

/// Builds the image at `offset` from the records of a snapshot, in the format of [`encode_records`].
pub(super) fn decode_image(offset: MetadataOffset, records: Bytes) -> Result<MetadataImage, ReplayError> {
    MetadataImage::from_decoded_snapshot(
        offset,
        each_record(records).map(|record| record.map_err(ReplayError::from)),
    )
}

/// The most recently applied batches. They are consecutive, and their total size is limited.
#[derive(Debug)]
pub(super) struct RecentBatches {
    budget_bytes: usize,
    state: Mutex<Recent>,
}

#[derive(Debug, Default)]
struct Recent {
    batches: VecDeque<Arc<AppliedBatch>>,
    bytes: usize,
    /// Offset after the last batch, or the image's offset when there is no batch.
    end: i64,
}

/// Estimated memory of a batch in addition to its records.
const BATCH_OVERHEAD_BYTES: usize = 128;
/// Small batches would take weeks to fill the budget, and the memory would grow all that time.
const BATCHES_MAX: usize = 2_000;

impl RecentBatches {
    pub(super) fn new(budget_bytes: usize) -> Self {
        Self {
            budget_bytes,
            state: Mutex::default(),
        }
    }

    /// Adds a batch, and drops the oldest batches while the memory limit is exceeded.
    pub(super) fn push(&self, batch: Arc<AppliedBatch>) {
        let mut state = self.state.lock();
        if batch.base_offset.0 != state.end {
            state.batches.clear();
            state.bytes = 0;
        }
        state.end = batch.end_offset.0;
        state.bytes += batch.records.len() + BATCH_OVERHEAD_BYTES;
        state.batches.push_back(batch);
        while state.bytes > self.budget_bytes || state.batches.len() > BATCHES_MAX {
            let Some(oldest) = state.batches.pop_front() else { break };
            state.bytes -= oldest.records.len() + BATCH_OVERHEAD_BYTES;
        }
    }

    /// Drops all batches after a snapshot was installed at `offset`.
    pub(super) fn reset(&self, offset: MetadataOffset) {
        let mut state = self.state.lock();
        *state = Recent {
            end: offset.0,
            ..Recent::default()
        };
    }

    /// Raft index of the latest entry that ends at or below the metadata `offset`. 0 if no such entry is in memory.
    pub(super) fn index_at(&self, offset: MetadataOffset) -> u64 {
        let state = self.state.lock();
        let after = state.batches.partition_point(|batch| batch.end_offset <= offset);
        let last = after.checked_sub(1).and_then(|at| state.batches.get(at));
        last.map_or(0, |batch| batch.index)
    }

    /// The batches after `offset`. `None` if no batch in memory starts at `offset`.
    pub(super) fn since(&self, offset: MetadataOffset) -> Option<Vec<Arc<AppliedBatch>>> {
        let state = self.state.lock();
        if offset.0 == state.end {
            return Some(Vec::new());
        }
        let at = state.batches.partition_point(|batch| batch.base_offset < offset);
        let first = state.batches.get(at)?;
        (first.base_offset == offset).then(|| state.batches.range(at..).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(base: i64, end: i64) -> Arc<AppliedBatch> {
        Arc::new(AppliedBatch {
            base_offset: MetadataOffset(base),
            end_offset: MetadataOffset(end),
            term: 1,
            index: u64::try_from(end).unwrap(),
            records: Bytes::from_static(&[0; 100]),
        })
    }

    #[test]
    fn batches_are_found_by_their_base_offset_only() {
        let recent = RecentBatches::new(10_000);
        recent.push(batch(0, 3));
        recent.push(batch(3, 4));
        assert_eq!(recent.since(MetadataOffset(0)).unwrap().len(), 2);
        assert_eq!(recent.since(MetadataOffset(3)).unwrap().len(), 1);
        assert_eq!(recent.since(MetadataOffset(4)).unwrap().len(), 0);
        assert!(recent.since(MetadataOffset(2)).is_none());
        assert!(recent.since(MetadataOffset(5)).is_none());
    }

    #[test]
    fn records_survive_their_encoding() {
        assert_eq!(decode_records(&encode_records(&records())), Ok(records()));
    }

    #[test]
    fn a_batch_splits_into_its_encoded_records() {
        let mut batch = Arc::unwrap_or_clone(batch(0, 2));
        batch.records = encode_records(&records());
        let expected = Vec::from_iter(records().iter().map(Message::encode_to_vec));
        assert_eq!(batch.split().unwrap(), expected);
        batch.records.truncate(5);
        assert_eq!(batch.split(), None);
    }

    #[test]
    fn a_cut_off_record_is_refused_and_no_damaged_byte_panics() {
        let bytes = encode_records(&records()[..1]);
        for at in 0..bytes.len() {
            assert_eq!(decode_records(&bytes.slice(..at)).is_ok(), at == 0, "cut at {at}");
            for byte in 0..=u8::MAX {
                let mut damaged = bytes.to_vec();
                damaged[at] = byte;
                let _ = decode_records(&damaged.into());
            }
        }
    }

    fn records() -> Vec<MetadataRecord> {
        let topic = |name: &str| metadata::proto::Topic {
            topic_id: Bytes::from_static(&[7; 16]),
            name: name.to_owned(),
        };
        vec![topic("orders").into(), topic("payments").into()]
    }

    #[test]
    fn the_oldest_batches_go_when_the_budget_is_spent() {
        let recent = RecentBatches::new(500);
        for base in 0..10 {
            recent.push(batch(base, base + 1));
        }
        assert!(recent.since(MetadataOffset(0)).is_none());
        assert_eq!(recent.since(MetadataOffset(8)).unwrap().len(), 2);
    }

    #[test]
    fn small_batches_go_before_the_budget_is_spent() {
        let recent = RecentBatches::new(usize::MAX);
        for base in 0..3_000 {
            recent.push(batch(base, base + 1));
        }
        assert!(recent.since(MetadataOffset(999)).is_none());
        assert_eq!(recent.since(MetadataOffset(1_000)).unwrap().len(), BATCHES_MAX);
    }

    #[test]
    fn an_installed_snapshot_leaves_nothing_to_stream() {
        let recent = RecentBatches::new(10_000);
        recent.push(batch(0, 3));
        recent.reset(MetadataOffset(9));
        assert!(recent.since(MetadataOffset(0)).is_none());
        assert_eq!(recent.since(MetadataOffset(9)).unwrap().len(), 0);
        recent.push(batch(9, 10));
        assert_eq!(recent.since(MetadataOffset(9)).unwrap().len(), 1);
    }
}
