//! Compaction of transactional batches and markers (KIP-98, KIP-534). A compaction pass ends at or below the last
//! stable offset.
//!
//! - COMPACT-4: the records of an aborted transaction are removed by the first pass that reaches them. They never
//!   supersede an earlier record with the same key.
//! - COMPACT-5: a marker's delete horizon is set only when a pass finds no batch of its transaction left, not even an
//!   empty one.
//! - COMPACT-6: after its delete horizon, a marker is removed only while all replicas are in sync. Otherwise a lagging
//!   replica could have the transaction's records and never get the marker.
//! - COMPACT-7: a marker is kept while it is the last batch of a known producer, because its epoch fences older
//!   instances of that producer.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;
use std::ops::Range;

use records::{Batch, BatchBuilder, BatchError, BatchHeader};
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use crate::compaction::{Compacted, CompactionPass};
use crate::producer_state::ProducerStates;

/// The state of transactions during one compaction pass.
#[derive(Debug)]
pub struct TransactionCompaction {
    /// The first offset of each aborted transaction, by its producer and the offset of its marker.
    aborted: BTreeMap<(ProducerId, Offset), Offset>,
    /// The id, epoch and last write timestamp of each transactional producer. They identify the producer's last batch
    /// or marker, because the producer state doesn't store the offsets of markers.
    last_written: BTreeSet<(ProducerId, ProducerEpoch, TimestampMs)>,
    /// The producers for which this pass has read a transactional batch, but not yet the marker that follows it.
    with_batches: BTreeSet<ProducerId>,
    all_in_sync: bool,
}

impl TransactionCompaction {
    /// Creates the state for one pass. `aborted` lists every aborted transaction that begins below the pass's end, with
    /// the offsets from its first record to its marker.
    pub fn new(
        aborted: impl Iterator<Item = (ProducerId, Range<Offset>)>,
        producers: &ProducerStates,
        all_in_sync: bool,
    ) -> Self {
        let transactional = producers.entries().filter(|entry| entry.coordinator_epoch >= 0);
        Self {
            aborted: aborted
                .map(|(producer_id, span)| ((producer_id, span.end), span.start))
                .collect(),
            last_written: transactional
                .map(|entry| (entry.producer_id, entry.producer_epoch, entry.last_timestamp))
                .collect(),
            with_batches: BTreeSet::new(),
            all_in_sync,
        }
    }

    /// Whether the batch's records replace earlier records with the same keys. Markers and aborted batches don't.
    #[must_use]
    pub fn supersedes(&self, header: &BatchHeader) -> bool {
        if bugs::is_planted(bugs::Bug::AbortedKeysCompact) {
            return !header.is_control();
        }
        !header.is_control() && !self.is_aborted(header)
    }

    /// Whether this compaction pass has read a transactional batch of the producer, but not yet the marker that follows
    /// it.
    #[must_use]
    pub fn has_batches(&self, producer_id: ProducerId) -> bool {
        self.with_batches.contains(&producer_id)
    }

    /// Like [`CompactionPass::compact`], but also handles transactional batches and markers. Call it for all batches in
    /// order, from the first segment on.
    ///
    /// # Errors
    /// The batch can't be decoded.
    pub fn compact<S: BuildHasher + Clone>(
        &mut self,
        pass: &CompactionPass<S>,
        batch: &Batch,
        header_needed: bool,
    ) -> Result<Compacted, BatchError> {
        let header = &batch.header;
        if header.is_control() {
            return self.compact_marker(pass, batch, header_needed);
        }
        if header.is_transactional() {
            self.with_batches.insert(header.producer_id);
        }
        if !self.is_aborted(header) {
            return pass.compact(batch, header_needed);
        }
        Ok(match (header_needed, header.record_count) {
            (false, _) => Compacted::Gone,
            (true, 0) => Compacted::Kept,
            (true, _) => Compacted::Rewritten(BatchBuilder::retaining(header)?.finish()?),
        })
    }

    fn compact_marker<S>(
        &mut self,
        pass: &CompactionPass<S>,
        batch: &Batch,
        header_needed: bool,
    ) -> Result<Compacted, BatchError> {
        let header = &batch.header;
        let has_batches = self.with_batches.remove(&header.producer_id);
        if has_batches && !header_needed && bugs::is_planted(bugs::Bug::MarkerBeforeItsData) {
            return Ok(Compacted::Gone);
        }
        if has_batches || header.base_offset >= pass.end {
            return Ok(Compacted::Kept);
        }
        // Kafka's cleaner can leave empty control batches. These need no delete horizon.
        if header.delete_horizon().is_none() && header.record_count > 0 {
            let horizon = TimestampMs(pass.now.0.saturating_add(pass.delete_retention_ms));
            let mut rewritten = BatchBuilder::retaining(header)?.delete_horizon(horizon);
            for record in batch.stream(&pass.decoders) {
                rewritten.retain(&record?);
            }
            return Ok(Compacted::Rewritten(rewritten.finish()?));
        }
        let is_due = header.delete_horizon().is_none_or(|horizon| pass.now >= horizon);
        let fences =
            self.last_written
                .contains(&(header.producer_id, header.producer_epoch, header.largest_timestamp()));
        Ok(if is_due && self.all_in_sync && !fences && !header_needed {
            Compacted::Gone
        } else {
            Compacted::Kept
        })
    }

    fn is_aborted(&self, header: &BatchHeader) -> bool {
        header.is_transactional()
            && self
                .aborted
                .range((header.producer_id, header.base_offset)..)
                .next()
                .is_some_and(|((producer_id, _), first)| {
                    *producer_id == header.producer_id && *first <= header.base_offset
                })
    }
}
