//! Uploads one piece from the leader's log.

use std::ops::Range;

use ::tier::proto::Manifest;
use ::tier::{BLOCK_BYTES, PieceWriter};
use replicas::Partition;
use types::{LeaderEpoch, Offset};

use super::Tier;
use super::rounds::Stop;

/// Uploads the batches of `offsets`, and returns a manifest of only this piece. `None` if compaction has left no batch.
pub(super) async fn upload_piece(
    tier: &Tier,
    partition: &Partition,
    epoch: LeaderEpoch,
    offsets: Range<Offset>,
) -> Result<Option<Manifest>, Stop> {
    let status = partition.tier_status();
    // The first records may be deleted. The piece still starts where the previous one ends.
    let mut from = offsets.start.max(status.local_start);
    if from > offsets.start.max(status.log_start) {
        // Local retention has dropped them since this repair was planned.
        return Err(Stop::Overtaken);
    }
    let name = tier.new_name("pieces").ok_or(Stop::Overtaken)?;
    // Compaction and retention forget aborted transactions, so they are taken before the batches.
    let (aborted, producers) = partition.piece_facts(epoch, from..offsets.end).ok_or(Stop::Overtaken)?;
    let mut upload = tier.bucket.begin(&name).await?;
    let mut writer = PieceWriter::new(name, offsets.start, tier.now());
    let (mut size_bytes, mut place) = (0, None);
    while from < offsets.end {
        if size_bytes > BLOCK_BYTES / 2 && place.is_none() {
            place = tier.large_uploads.acquire().await.ok();
        }
        let pool = tier.replicas.reads_of(partition.directory());
        let read = partition.read_local(epoch, from..offsets.end, BLOCK_BYTES, pool).await;
        let block = read.map_err(|_| Stop::Overtaken)?.into_bytes();
        if block.is_empty() {
            break;
        }
        writer.add_block(&block).map_err(|_| Stop::Overtaken)?;
        tier.replicas.throttle_bucket_copy(block.len()).await;
        size_bytes += block.len();
        upload.write(block).await?;
        from = writer.offsets().end;
    }
    if writer.offsets().is_empty() {
        return Ok(None);
    }
    let (trailer, piece) = writer.finish(aborted, producers);
    upload.write(trailer).await?;
    upload.finish().await?;
    tier.metrics.on_copied(partition.topic(), piece.size_bytes());
    Ok(Some(piece))
}
