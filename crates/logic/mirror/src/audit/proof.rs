//! The result of an audit: which gaps the log may take.

use records::{Batch, BatchBuilder};
use types::{LeaderEpoch, Offset, ProducerId};

use crate::accept::follows_gap;
use crate::{LocalLog, Problem};

/// A mirrored transaction without a marker.
#[derive(Debug, Clone, Copy)]
pub struct OpenTransaction {
    /// Its producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
}

/// A source's log that ends in a gap (KAFKA-17076).
#[derive(Debug, Clone, Copy)]
pub struct BareEnd {
    /// The source has no batch from here on.
    pub from: Offset,
    /// Its high watermark.
    pub end: Offset,
    /// The leader epoch of its last offset.
    pub epoch: LeaderEpoch,
}

/// The gaps below `end` are harmless, as long as the same replica of the source still has the `needed` batches.
#[derive(Debug, Clone, Default)]
pub struct Proof {
    pub(crate) source_epoch: Option<LeaderEpoch>,
    pub(crate) end: Offset,
    /// The base offset and the number of records of each batch with a tombstone or a marker, in ascending order.
    pub(super) needed: Vec<(Offset, i32)>,
    pub(crate) bare_end: Option<BareEnd>,
}

impl BareEnd {
    /// A batch without records, which gives the log the source's end offset.
    pub(crate) fn batch(self) -> Result<Batch, Problem> {
        let builder = BatchBuilder::new().base_offset(self.end.plus(-1));
        Ok(Batch::parse(&builder.leader_epoch(self.epoch).finish()?)?)
    }
}

impl Proof {
    /// The batches up to the first gap that isn't proven.
    pub(crate) fn admit(&self, log: &LocalLog, batches: Vec<Batch>) -> Result<Vec<Batch>, Problem> {
        if bugs::is_planted(bugs::Bug::MirrorTrustsOldRetention) {
            return Ok(batches);
        }
        // An empty log needs no tombstone, and one answer shows the source at one moment.
        if log.is_empty() {
            return Ok(batches);
        }
        let (mut end, mut admitted) = (log.end, Vec::with_capacity(batches.len()));
        for batch in batches {
            let header = batch.header;
            if follows_gap(end, &header) {
                let passed = self.needed.partition_point(|(offset, _)| *offset < end);
                let is_kept = self.needed.get(passed).is_none_or(|needed| {
                    needed.0 >= header.next_offset() || *needed == (header.base_offset, header.record_count)
                });
                if header.next_offset() > self.end || !is_kept {
                    break;
                }
            }
            end = header.next_offset();
            admitted.push(batch);
        }
        Ok(admitted)
    }
}
