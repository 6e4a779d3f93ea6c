//! Every replica drops the tiered records that exceed `local.retention.*` (TIER-1).
//!
//! It first checks every byte of their pieces. So it keeps the records of a lost object, and those of a leader that was
//! given another bucket (promise KEEP). Followers check too, because after a failover one may have the last good copy.

use std::sync::Arc;

use ::tier::proto::{Manifest, Piece};
use bucket::BucketError;
use futures::future::try_join_all;
use replicas::Partition;
use tokio::time::sleep;
use types::Offset;

use super::rounds::Stop;
use super::{Tier, gaps};

/// The blocks of a piece that are downloaded at a time.
const BLOCKS_AT_ONCE: usize = 8;
const BLOCKS_IN_REQUEST: usize = bucket::PART_BYTES / ::tier::BLOCK_BYTES;

pub(super) async fn run(tier: Arc<Tier>) {
    loop {
        sleep(tier.config.task_interval).await;
        let has_expired = |_: &Tier, partition: &Partition| matches!(partition.droppable(), Ok(Some(_)));
        let due = tier.select(&tier.tiered_replicas(), has_expired).await;
        tier.round("local retention", due, |partition| drop_expired(&tier, partition))
            .await;
    }
}

pub(super) async fn drop_expired(tier: &Tier, partition: Arc<Partition>) -> Result<(), Stop> {
    let Some(offsets) = tier.with_log(&partition, Partition::droppable).await? else {
        return Ok(());
    };
    let mark = partition.tier_status().mark.filter(|mark| mark.has_remote());
    let mark = mark.ok_or(Stop::Overtaken)?;
    let manifest: Manifest = bucket::load(&*tier.bucket, &mark.manifest).await?;
    gaps::check(&manifest, offsets.start.max(Offset(mark.start_offset))..offsets.end)?;
    for piece in &manifest.pieces {
        if piece.end_offset > offsets.start.0.max(mark.start_offset) && piece.start_offset < offsets.end.0 {
            check_piece(tier, &partition, piece).await?;
            // A long check frees space as it goes, and isn't repeated after a failure.
            let end = offsets.end.min(Offset(piece.end_offset));
            tier.with_log(&partition, move |partition| partition.drop_local(end))
                .await?;
        }
    }
    tier.with_log(&partition, move |partition| partition.drop_local(offsets.end))
        .await
}

/// Downloads and checks every byte of a piece.
pub(super) async fn check_piece(tier: &Tier, partition: &Partition, piece: &Piece) -> Result<(), BucketError> {
    let trailer = bucket::load_trailer(&*tier.bucket, piece).await?;
    for blocks in trailer.blocks.chunks(BLOCKS_AT_ONCE) {
        let loads: Vec<_> = blocks
            .chunks(BLOCKS_IN_REQUEST)
            .map(|blocks| bucket::load_blocks(&*tier.bucket, piece, blocks))
            .collect();
        let loaded = try_join_all(loads).await;
        if let Err(BucketError::Damaged { name, .. }) = &loaded {
            tier.note_damaged(partition.id(), name);
        }
        loaded?;
    }
    Ok(())
}
