//! Writes one partition's records of a restore point into its replica.

use std::sync::Arc;

use ::tier::proto::{Piece, Point, PointPartition};
use bucket::BucketError;
use bytes::Bytes;
use futures::{StreamExt, stream};
use metadata::proto::{Finding, FindingKind, TierMark};
use records::{Tail, batches};
use replicas::{Partition, PushError};
use types::{LeaderEpoch, Offset};

use super::task::SUBJECT;
use crate::tier::rounds::Stop;
use crate::tier::{Tier, gaps};

/// The blocks of one piece that are downloaded at a time. Each has about 2 MiB.
const BLOCKS_AT_ONCE: usize = 4;
/// The other partitions don't wait for a download of this size.
const LARGE_BYTES: u64 = 256 << 20;

/// Partitions are restored in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    Internal,
    Ordinary,
    Large,
}

/// An elected replica that waits for its records.
#[derive(Debug)]
pub(super) struct RestoredReplica {
    pub(super) partition: Arc<Partition>,
    epoch: LeaderEpoch,
    /// The mark that ends the wait.
    mark: TierMark,
    entry: PointPartition,
}

impl RestoredReplica {
    /// `None` if the replica no longer waits.
    pub(super) fn new(partition: Arc<Partition>, point: &Point) -> Option<Self> {
        let (epoch, awaited) = partition.awaited_recovery().filter(|(_, mark)| mark.is_restoring)?;
        let mut mark = TierMark::clone(&awaited);
        mark.is_restoring = false;
        if partition.settings().compacted {
            // The controller doesn't know this broker's default for `cleanup.policy`.
            (mark.tiered_end, mark.tiered_epoch) = (0, 0);
        }
        let entry = point.partition(partition.id())?.clone();
        Some(Self {
            partition,
            epoch,
            mark,
            entry,
        })
    }

    pub(super) fn urgency(&self) -> Urgency {
        if crate::apis::is_internal(self.partition.topic().as_str()) {
            Urgency::Internal
        } else if self.mark.has_remote() || self.mark.size_bytes < LARGE_BYTES {
            Urgency::Ordinary
        } else {
            Urgency::Large
        }
    }

    /// Replaces the log by one that the journals continue. Tiered pieces stay in the bucket.
    pub(super) async fn begin(&self, tier: &Tier) -> Result<(), Stop> {
        let manifest = tier
            .until_answered(|| tier.manifest_of(&self.partition, &self.mark))
            .await?;
        let (epoch, start) = (self.epoch, self.local_start());
        // In a local log, consumers would pass a gap unnoticed.
        gaps::check(&manifest, start..Offset(self.mark.end_offset))?;
        let producers = if self.mark.has_remote() {
            manifest.producers.clone()
        } else {
            Bytes::new()
        };
        let restart = move |partition: &Partition| partition.restart_for_recovery(epoch, start, &producers);
        // A restart costs several syncs, and a new log at offset 0 needs none.
        if start.max(self.partition.log_end().1) > Offset::ZERO {
            tier.with_log(&self.partition, restart).await?;
        }
        for piece in &manifest.pieces {
            if piece.end_offset > start.0 {
                self.download(tier, piece).await?;
            }
        }
        Ok(())
    }

    fn local_start(&self) -> Offset {
        Offset(self.mark.start_offset.max(self.mark.tiered_end))
    }

    async fn download(&self, tier: &Tier, piece: &Piece) -> Result<(), Stop> {
        let mut blocks = tier
            .until_answered(|| bucket::load_trailer(&*tier.bucket, piece))
            .await?
            .blocks;
        blocks.retain(|block| block.end_offset > self.mark.start_offset);
        let mut blocks = stream::iter(blocks)
            .map(|block| async move {
                tier.until_answered(|| bucket::load_block(&*tier.bucket, piece, &block))
                    .await
            })
            .buffered(BLOCKS_AT_ONCE);
        while let Some(bytes) = blocks.next().await {
            self.append(tier, &piece.name, bytes?).await?;
        }
        Ok(())
    }

    /// Appends the next batches, which come from `object` and match its checksum.
    pub(super) async fn append(&self, tier: &Tier, object: &str, bytes: Bytes) -> Result<(), Stop> {
        let (epoch, start) = (self.epoch, self.local_start());
        let work = move |partition: &Partition| match append_from(partition, epoch, start, &bytes) {
            Err(error @ (PushError::Invalid(_) | PushError::Refused(_))) => Ok(Err(error.to_string())),
            appended => appended.map(Ok),
        };
        tier.with_log(&self.partition, work).await?.map_err(|reason| {
            let name = object.to_owned();
            BucketError::Damaged { name, reason }.into()
        })
    }

    /// Applies the point's log start offset and removal horizon.
    pub(super) async fn end(&self, tier: &Tier) -> Result<(), Stop> {
        let (epoch, start, horizon) = (self.epoch, self.local_start(), Offset(self.entry.removal_horizon));
        let work = move |partition: &Partition| partition.start_recovered_at(epoch, start, horizon);
        tier.with_log(&self.partition, work).await?;
        let (_, end) = self.partition.log_end();
        if end.0 < self.entry.end_offset {
            // No object is lost: the journals had all batches of these offsets.
            tracing::warn!(topic = %self.partition.topic(), partition = self.entry.index, log_end_offset = %end,
                point_end_offset = self.entry.end_offset, effect = "these offsets are given out again",
                hint = "check the groups' offsets", "the point's last offsets were compacted or skipped");
        }
        Ok(())
    }

    /// The proposal that lets the replica lead. `None` once it leads, or after another election.
    pub(super) fn proposal(&self) -> Option<(LeaderEpoch, TierMark)> {
        let (epoch, awaited) = self.partition.awaited_recovery()?;
        (epoch == self.epoch && awaited.version == self.mark.version).then(|| (epoch, self.mark.clone()))
    }

    pub(super) fn finding(&self, error: &BucketError) -> Finding {
        Finding {
            kind: FindingKind::BucketObjectLost.into(),
            topic: self.partition.topic().to_string(),
            partition: self.entry.index,
            path: error.lost_object().unwrap_or_default().to_owned(),
            reason: format!("{SUBJECT} waits, because {error}"),
            ..Finding::default()
        }
    }
}

/// Appends the batches that have offsets from `start` on. Blocks on the disk.
fn append_from(partition: &Partition, epoch: LeaderEpoch, start: Offset, bytes: &Bytes) -> Result<(), PushError> {
    let mut wanted = Vec::new();
    for batch in batches(bytes, Tail::Whole) {
        let batch = batch?;
        if batch.header.next_offset() <= start {
            continue;
        }
        if batch.header.base_offset < start && partition.log_end().1 == start {
            // DeleteRecords has left the log start offset inside this batch.
            partition.restart_for_recovery(epoch, batch.header.base_offset, &[])?;
        }
        wanted.push(batch.bytes);
    }
    partition.append_recovered(epoch, &wanted)
}
