//! Replaces the pieces whose records the leader's log has rewritten, so that the bucket doesn't keep what was removed.
//!
//! A log can't know which of its ranges differ from the pieces: it may have been restarted, or copied from a compacted replica.
//! So the mark and the log each carry their `Rewrites`, which only say *that* the log is ahead. The leader then compares the
//! checksums of each piece with its own batches. A pass that has removed nothing causes no upload.
//!
//! REWRITE-1: a manifest never has a record without the tombstone or marker that ends it. All pieces are therefore compared
//! under one removal horizon, and published together. A log that has never lost a tombstone or marker may publish in turns.

use std::time::Duration;

use ::tier::BLOCK_BYTES;
use ::tier::proto::{Manifest, Piece};
use metadata::proto::Rewrites;
use replicas::{Partition, TierStatus};
use tokio::time::Instant;
use types::{LeaderEpoch, Offset, crc32c_append};

use super::Tier;
use super::piece::upload_piece;
use super::rounds::Stop;

/// The pieces below `end` are those of a leader's log with these rewrites.
#[derive(Debug, Clone, Copy)]
pub(super) struct Compared {
    epoch: LeaderEpoch,
    rewrites: Rewrites,
    end: Offset,
}

/// One turn of the comparison.
pub(super) struct Comparison<'a> {
    pub(super) tier: &'a Tier,
    pub(super) partition: &'a Partition,
    pub(super) epoch: LeaderEpoch,
    pub(super) status: &'a TierStatus,
}

impl Comparison<'_> {
    /// Returns the manifest with the new pieces. If it has ended after `turn`, also returns where the next turn goes on.
    pub(super) async fn run(&self, old: &Manifest, turn: Duration) -> Result<(Manifest, Option<Compared>), Stop> {
        let (status, began, mut manifest) = (self.status, Instant::now(), old.clone());
        let earlier = self.tier.compared.lock().get(&self.partition.id()).copied();
        let earlier = earlier.filter(|it| it.epoch == self.epoch && it.rewrites == status.rewrites);
        let may_pause =
            status.removal_horizon == Offset::ZERO && status.mark.as_ref().is_none_or(|it| it.removal_horizon == 0);
        let done = earlier.map_or(Offset::ZERO, |it| it.end);
        let mut at = manifest.pieces.partition_point(|piece| piece.end_offset <= done.0);
        while let Some(piece) = manifest.pieces.get(at).cloned() {
            let (start, end) = (Offset(piece.start_offset), Offset(piece.end_offset));
            let is_local = start.max(status.log_start) >= status.local_start;
            if is_local && !self.is_equal(&piece).await? {
                let new = upload_piece(self.tier, self.partition, self.epoch, start..end).await?;
                let new = new.and_then(|mut it| it.pieces.pop());
                let count = usize::from(new.is_some());
                manifest.replace_piece(at, new);
                at += count;
            } else {
                at += 1;
            }
            if self.partition.tier_status().removal_horizon != status.removal_horizon {
                return Err(Stop::Overtaken);
            }
            if may_pause && at < manifest.pieces.len() && began.elapsed() >= turn {
                let (epoch, rewrites) = (self.epoch, status.rewrites);
                return Ok((manifest, Some(Compared { epoch, rewrites, end })));
            }
        }
        Ok((manifest, None))
    }

    /// Whether the log has exactly the batches of the piece. It downloads only the trailer.
    async fn is_equal(&self, piece: &Piece) -> Result<bool, Stop> {
        let trailer = match bucket::load_trailer(&*self.tier.bucket, piece).await {
            Err(error) if error.is_loss() => return Ok(false),
            loaded => loaded?,
        };
        let pool = self.tier.replicas.reads_of(self.partition.directory());
        let mut from = Offset(piece.start_offset).max(self.status.local_start);
        for block in &trailer.blocks {
            let (end, mut crc, mut size_bytes) = (Offset(block.end_offset), 0, 0);
            while from < end {
                let read = self
                    .partition
                    .read_local(self.epoch, from..end, BLOCK_BYTES, pool)
                    .await;
                let read = read.map_err(|_| Stop::Overtaken)?;
                if read.is_empty() {
                    return Ok(false);
                }
                for slice in &read.slices {
                    (crc, size_bytes) = (crc32c_append(crc, slice), size_bytes + slice.len() as u64);
                }
                from = read.next_offset;
                // Reads from the page cache never wait, and clients share this thread.
                tokio::task::yield_now().await;
            }
            if (crc, size_bytes) != (block.crc, block.size_bytes) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
