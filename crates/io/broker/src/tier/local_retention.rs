//! Every replica drops the tiered records that exceed `local.retention.*` (TIER-1).
//!
//! It first checks every byte of their pieces. So it keeps the records of a lost object, and those of a leader that was
//! given another bucket (promise KEEP). Followers check too, because after a failover one may have the last good copy.

use std::sync::Arc;

use ::tier::proto::{Block, Manifest, Piece};
use bucket::BucketError;
use futures::future::try_join_all;
use replicas::Partition;
use tokio::time::sleep;
use types::Offset;

use super::Tier;
use super::rounds::Stop;

/// The blocks of a piece that are downloaded at a time.
const BLOCKS_AT_ONCE: usize = 8;

pub(super) async fn run(tier: Arc<Tier>) {
    loop {
        sleep(tier.config.task_interval).await;
        tier.round("local retention", tier.tiered_replicas(), |partition| {
            drop_expired(&tier, partition)
        })
        .await;
    }
}

async fn drop_expired(tier: &Tier, partition: Arc<Partition>) -> Result<(), Stop> {
    let Some(offsets) = tier.with_log(&partition, Partition::droppable).await? else {
        return Ok(());
    };
    let mark = partition.tier_status().mark.filter(|mark| mark.has_remote());
    let mark = mark.ok_or(Stop::Overtaken)?;
    let manifest: Manifest = bucket::load(&*tier.bucket, &mark.manifest).await?;
    for piece in &manifest.pieces {
        if piece.end_offset > offsets.start.0.max(mark.start_offset) && piece.start_offset < offsets.end.0 {
            let trailer = bucket::load_trailer(&*tier.bucket, piece).await?;
            check_blocks(tier, &partition, piece, &trailer.blocks).await?;
            // A long check frees space as it goes, and isn't repeated after a failure.
            let end = offsets.end.min(Offset(piece.end_offset));
            tier.with_log(&partition, move |partition| partition.drop_local(end))
                .await?;
        }
    }
    tier.with_log(&partition, move |partition| partition.drop_local(offsets.end))
        .await
}

async fn check_blocks(tier: &Tier, partition: &Partition, piece: &Piece, blocks: &[Block]) -> Result<(), BucketError> {
    for blocks in blocks.chunks(BLOCKS_AT_ONCE) {
        let loads: Vec<_> = blocks
            .iter()
            .map(|block| bucket::load_block(&*tier.bucket, piece, block))
            .collect();
        let loaded = try_join_all(loads).await;
        if let Err(BucketError::Damaged { name, .. }) = &loaded {
            tier.damaged.lock().insert(partition.id(), name.clone());
        }
        loaded?;
    }
    Ok(())
}
