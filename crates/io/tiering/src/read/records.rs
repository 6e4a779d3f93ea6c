//! Answers reads by offset from the cache, and searches the bucket by time.

use std::sync::Arc;

use ::records::{BatchError, BatchHeader};
use ::tier::lookup::{self, aborted_within, blocks_from, pieces_from};
use bucket::BucketError;
use partition::IsolationLevel;
use replicas::{BlockingPool, ListedOffset, ReadRequest, ReadResult};
use storage::AbortedTransaction;
use types::{EpochEnd, Offset, ProducerId, TimestampMs};

use super::block_cache::{CachedBlock, Content};
use super::downloads::{Downloads, Located, Source};

impl Downloads {
    /// Adds the cached batches from `request.from` on to `read`, and starts the downloads that the reader needs next
    /// (REMOTE-1). Returns the offset below which there are no other batches. Fails only if there is no batch to add.
    pub(super) fn fill(
        self: &Arc<Self>,
        source: &Source,
        request: &ReadRequest,
        read: &mut ReadResult,
    ) -> Result<Offset, BucketError> {
        let (mut from, mut left) = (request.from, request.max_bytes);
        while from < source.end {
            let found = self.cache().blocks.find(source.key(), from);
            let block = match found {
                Some(Content::Ready(block)) => block,
                Some(Content::Failed(error)) if read.records.is_empty() => return Err(error),
                // After a block, the read-ahead decides. Otherwise each reader would hold the room of two blocks.
                None if read.records.is_empty() => {
                    self.demand(source, from);
                    break;
                }
                Some(Content::Failed(_) | Content::Loading) | None => break,
            };
            read.diverging = divergence(&block, request).filter(|_| read.records.is_empty());
            if read.diverging.is_some() {
                break;
            }
            let min_one = request.min_one && read.records.is_empty();
            let cut = lookup::cut(&block.batches, from..source.end, left, min_one);
            let cut = cut.map_err(|error| undecodable(&source.mark.manifest, &error))?;
            read.withheld_bytes = cut.withheld_bytes;
            let is_limited = cut.withheld_bytes > 0;
            if is_limited && cut.batches.is_empty() {
                break;
            }
            if self.cache().blocks.on_read(block.place, !is_limited) {
                self.read_ahead(source, &block);
            }
            if !cut.batches.is_empty() {
                if request.isolation == IsolationLevel::ReadCommitted {
                    add_aborted(read, &block, from, cut.next_offset);
                }
                left = left.saturating_sub(cut.batches.len());
                // A slice keeps its whole block in memory, for as long as the client takes to read it.
                let is_small = cut.batches.len() < block.batches.len() / 3;
                read.records.push(if is_small {
                    cut.batches.to_vec().into()
                } else {
                    cut.batches
                });
            }
            if is_limited {
                return Ok(cut.next_offset);
            }
            from = block.place.offsets().end.min(source.end);
        }
        Ok(from)
    }

    /// The header of the batch that has `offset`, or of the next one in its block.
    pub(super) async fn header_at(self: Arc<Self>, source: Source, offset: Offset) -> Option<BatchHeader> {
        let (catalog, located) = self.locate(&source, offset).await.ok()?;
        let batches = self.look_at(&source, &catalog, located).await.ok()?;
        BatchHeader::parse(&lookup::cut(&batches, offset..source.end, 0, true).ok()?.batches).ok()
    }

    /// The first record from `from` on whose timestamp is at least `time`.
    pub(super) async fn find_time(
        self: &Arc<Self>,
        source: &Source,
        from: Offset,
        time: TimestampMs,
        pool: &BlockingPool,
        decoders: &::records::Decoders,
    ) -> Result<ListedOffset, BucketError> {
        let (catalog, end) = (self.catalog(source).await?, source.end);
        for piece in pieces_from(&catalog.pieces, from) {
            if piece.max_timestamp < time.0 || piece.start_offset >= end.0 {
                continue;
            }
            let trailer = self.trailer(source, piece).await?;
            for (offsets, block) in blocks_from(piece, &trailer, from) {
                if block.max_timestamp < time.0 || offsets.start >= end {
                    continue;
                }
                let located = Located::new(piece, &trailer, offsets, block);
                let batches = self.look_at(source, &catalog, located).await?;
                let decoders = decoders.clone();
                let found = pool
                    .run(move || lookup::find_time(&batches, &(from..end), time, &decoders))
                    .await;
                let found = found.ok_or_else(|| BucketError::Unavailable("the broker stops".to_owned()))?;
                if let Some(found) = found.map_err(|error| undecodable(&piece.name, &error))? {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }
}

/// The end of the client's last epoch, if the client has fetched records that this log doesn't have (KIP-595).
fn divergence(block: &CachedBlock, request: &ReadRequest) -> Option<EpochEnd> {
    let epoch = request.last_fetched_epoch?;
    lookup::epoch_end(&block.epochs, epoch).filter(|end| end.epoch < epoch || end.end_offset < request.from)
}

fn add_aborted(read: &mut ReadResult, block: &CachedBlock, from: Offset, to: Offset) {
    let overlapping = aborted_within(&block.aborted, from..to);
    read.aborted.extend(overlapping.map(|aborted| AbortedTransaction {
        producer_id: ProducerId(aborted.producer_id),
        first_offset: Offset(aborted.first_offset),
        last_offset: Offset(aborted.last_offset),
        // Only a log's own index uses this field.
        last_stable_offset: Offset::ZERO,
    }));
    // A transaction may span several blocks.
    read.aborted.sort_by_key(|aborted| aborted.last_offset);
    read.aborted.dedup_by_key(|aborted| aborted.last_offset);
}

fn undecodable(name: &str, error: &BatchError) -> BucketError {
    BucketError::Damaged {
        name: name.to_owned(),
        reason: error.to_string(),
    }
}
