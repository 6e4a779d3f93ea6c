//! The result of an audit: which gaps the log may take, and the batches that it writes into them.

use records::{Batch, BatchBuilder, EndTransactionMarker};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use crate::accept::follows_gap;
use crate::{LocalLog, Problem};

/// A mirrored transaction without a marker.
#[derive(Debug, Clone, Copy)]
pub struct OpenTransaction {
    /// Its producer.
    pub producer_id: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: ProducerEpoch,
    /// That of the producer's last marker.
    pub coordinator_epoch: i32,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The timestamp of its last batch.
    pub last_timestamp: TimestampMs,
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
    /// The transactions that get an abort marker, each at a free offset, in ascending order.
    pub(super) aborts: Vec<(Offset, OpenTransaction)>,
    pub(crate) bare_end: Option<BareEnd>,
}

impl BareEnd {
    /// A batch without records, which gives the log the source's end offset.
    pub(crate) fn batch(self) -> Result<Batch, Problem> {
        built(BatchBuilder::new(), self.end.plus(-1), self.epoch)
    }
}

impl Proof {
    /// The batches up to the first gap that isn't proven, with the abort markers between them.
    pub(crate) fn admit(&self, log: &LocalLog, batches: Vec<Batch>) -> Result<Vec<Batch>, Problem> {
        if bugs::is_planted(bugs::Bug::MirrorTrustsOldRetention) {
            return Ok(batches);
        }
        // An empty log needs no tombstone, and one answer shows the source at one moment.
        if log.is_empty() {
            return Ok(batches);
        }
        let (mut end, mut epoch, mut admitted) = (log.end, log.last_epoch, Vec::with_capacity(batches.len()));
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
                for (offset, open) in self
                    .aborts
                    .iter()
                    .filter(|(at, _)| (end..header.base_offset).contains(at))
                {
                    admitted.push(built(open.abort(), *offset, epoch.unwrap_or(header.leader_epoch))?);
                }
            }
            (end, epoch) = (header.next_offset(), Some(header.leader_epoch));
            admitted.push(batch);
        }
        Ok(admitted)
    }
}

impl OpenTransaction {
    fn abort(&self) -> BatchBuilder {
        let marker = EndTransactionMarker {
            committed: false,
            coordinator_epoch: self.coordinator_epoch.max(0),
        };
        BatchBuilder::end_transaction(self.producer_id, self.producer_epoch, marker, self.last_timestamp)
    }
}

fn built(builder: BatchBuilder, offset: Offset, epoch: LeaderEpoch) -> Result<Batch, Problem> {
    let bytes = builder.base_offset(offset).leader_epoch(epoch).finish()?;
    Ok(Batch::parse(&bytes)?)
}
