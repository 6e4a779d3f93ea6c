//! Reads the journals and pieces of a point, and compares them with their checksums.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use tier::proto::{Point, PointPartition};

use super::journals::{self, plan_journals};
use super::listing::CONCURRENT_READS;
use super::point_check::{NeededObject, PointCheck};
use crate::{Bucket, BucketError};

/// The bytes of a journal or a piece that one checksum covers.
#[derive(Debug, Clone, Copy)]
pub struct StoredBlock {
    /// About 2 MiB at most, unless one batch is larger.
    pub size_bytes: u64,
    position: u64,
    crc: u32,
}

impl NeededObject {
    /// Reads the index of a journal or a piece. Other objects have no blocks.
    ///
    /// # Errors
    /// The bucket fails, or the object is missing or damaged.
    pub async fn blocks(&self, bucket: &dyn Bucket) -> Result<Vec<StoredBlock>, BucketError> {
        let block = |size_bytes, position, crc| StoredBlock {
            size_bytes,
            position,
            crc,
        };
        Ok(match self {
            Self::Snapshot(_) | Self::Manifest(..) => Vec::new(),
            Self::Journal(journal) => {
                let blocks = journals::load_trailer(bucket, journal).await?.blocks;
                blocks
                    .iter()
                    .map(|it| block(it.size_bytes, it.position, it.crc))
                    .collect()
            }
            Self::Piece(_, piece) => {
                let blocks = crate::load_trailer(bucket, piece).await?.blocks;
                blocks
                    .iter()
                    .map(|it| block(it.size_bytes, it.position, it.crc))
                    .collect()
            }
        })
    }

    /// Downloads one of the object's blocks.
    ///
    /// # Errors
    /// The bucket fails, or the object is missing or damaged.
    pub async fn check_block(&self, bucket: &dyn Bucket, block: StoredBlock) -> Result<(), BucketError> {
        let range = block.position..block.position.saturating_add(block.size_bytes);
        // After compaction, a journal's block may have offsets but no batch.
        if range.is_empty() || types::crc32c(&bucket.get(self.name(), Some(range)).await?) == block.crc {
            return Ok(());
        }
        Err(BucketError::Damaged {
            name: self.name().to_owned(),
            reason: format!("the checksum of its block at byte {} is wrong", block.position),
        })
    }

    async fn read(
        &self,
        bucket: &dyn Bucket,
        reads_blocks: bool,
        on_done: &(dyn Fn(u64) + Sync),
    ) -> Result<(), BucketError> {
        let (blocks, mut left) = (self.blocks(bucket).await?, self.size().unwrap_or(0));
        if reads_blocks {
            for block in blocks {
                self.check_block(bucket, block).await?;
                left = left.saturating_sub(block.size_bytes);
                on_done(block.size_bytes);
            }
        }
        on_done(left);
        Ok(())
    }
}

impl PointCheck {
    /// The journals and pieces that aren't known to be lost.
    #[must_use]
    pub fn readable(&self) -> Vec<NeededObject> {
        let lost: BTreeSet<&str> = self.lost.iter().map(|(object, _)| object.name()).collect();
        let with_records = self.needed.iter().filter(|object| object.size().is_some());
        with_records
            .filter(|object| !lost.contains(object.name()))
            .cloned()
            .collect()
    }

    /// Reads the index of each journal and piece. A listing also shows objects that are archived or forbidden.
    /// `on_done` gets the size of each object.
    pub async fn read_indexes(&mut self, bucket: &dyn Bucket, on_done: &(dyn Fn(u64) + Sync)) {
        self.read(bucket, false, on_done).await;
    }

    /// Reads every byte, and checks that the journals have every offset. `on_done` gets the size of each read.
    pub async fn read_all(&mut self, bucket: &dyn Bucket, point: &Point, on_done: &(dyn Fn(u64) + Sync)) {
        self.read(bucket, true, on_done).await;
        if self.check.is_yes() {
            let all: Vec<_> = point.partitions.iter().map(PointPartition::id).collect();
            match plan_journals(bucket, point, &all).await {
                Ok((_, gaps)) => {
                    for (id, error) in gaps {
                        self.check.fail(format!("partition {id}: {error}"));
                    }
                }
                Err(error) => self.end("the offsets in the journals", Err(error)),
            }
        }
    }

    async fn read(&mut self, bucket: &dyn Bucket, reads_blocks: bool, on_done: &(dyn Fn(u64) + Sync)) {
        let mut reads = stream::iter(self.readable())
            .map(move |object| async move { (object.read(bucket, reads_blocks, on_done).await, object) })
            .buffer_unordered(CONCURRENT_READS)
            .boxed();
        while self.failure.is_none()
            && let Some((read, object)) = reads.next().await
        {
            let noted = self.note(&object, read).map(drop);
            self.end(&format!("{} and the objects after it", object.name()), noted);
        }
    }
}
