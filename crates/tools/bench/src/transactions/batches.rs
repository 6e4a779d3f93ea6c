//! The record batches of a transaction. They are encoded once and reused, so each transaction only has to copy them and
//! recompute their checksums.

use anyhow::{Context as _, Result};
use bytes::Bytes;
use records::{BatchBuilder, BatchHeader, NewRecord, stamp_max_timestamp};
use types::{ProducerIdAndEpoch, TimestampMs};

use crate::payloads::Payloads;

/// The total size of the record values in a full batch.
const BATCH_BYTES: u32 = 100_000;

/// A transactional batch whose producer id, sequence and timestamp aren't filled in yet.
#[derive(Clone)]
pub(super) struct Template {
    header: BatchHeader,
    bytes: Bytes,
}

/// The batches for `records` records of `size` bytes.
pub(super) fn templates(records: u32, size: u32) -> Result<Vec<Template>> {
    let per_batch = (BATCH_BYTES / size).clamp(1, records);
    let mut all = vec![Template::new(per_batch, size)?; (records / per_batch) as usize];
    if !records.is_multiple_of(per_batch) {
        all.push(Template::new(records % per_batch, size)?);
    }
    Ok(all)
}

impl Template {
    fn new(records: u32, size: u32) -> Result<Self> {
        let mut payloads = Payloads::new(size as usize);
        let mut batch = BatchBuilder::new().transactional(true);
        for _ in 0..records {
            batch.append(NewRecord::new(TimestampMs(0), Vec::new(), payloads.next().to_vec()));
        }
        let bytes = batch.finish().context("can't encode a batch")?;
        Ok(Self {
            header: BatchHeader::parse(&bytes)?,
            bytes,
        })
    }

    /// Builds the batch for `producer`, starting at `sequence`. Advances `sequence` by the number of records.
    pub(super) fn batch(&self, producer: ProducerIdAndEpoch, sequence: &mut i32, now: TimestampMs) -> Result<Bytes> {
        let header = BatchHeader {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence: *sequence,
            base_timestamp: now,
            ..self.header
        };
        let mut bytes = self.bytes.to_vec();
        *bytes
            .first_chunk_mut()
            .context("the batch is shorter than a batch header")? = header.encode();
        stamp_max_timestamp(&mut bytes, now)?;
        *sequence = sequence.wrapping_add(header.record_count) & i32::MAX;
        Ok(bytes.into())
    }
}
