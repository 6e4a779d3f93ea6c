//! Reads the journals of a point, block by block.

use bytes::Bytes;
use futures::{StreamExt, stream};
use tier::points::{JournalPlan, PlannedBlock};
use tier::proto::{Journal, JournalTrailer, Point};
use types::TopicIdPartition;

use super::listing::CONCURRENT_READS;
use crate::{Bucket, BucketError};

/// The checked batches of one block. Each entry has one or more whole batches, and a partition may have several entries.
pub type JournalBatches = Vec<(TopicIdPartition, Bytes)>;

/// The blocks with the batches of `partitions` from their journal offsets to their end offsets, each once and in order.
/// A first batch may begin below the log start offset. The second list has the partitions that lack a journal.
///
/// # Errors
/// The bucket fails.
pub async fn plan_journals(
    bucket: &dyn Bucket,
    point: &Point,
    partitions: &[TopicIdPartition],
) -> Result<(Vec<PlannedBlock>, Vec<(TopicIdPartition, BucketError)>), BucketError> {
    let mut plan = JournalPlan::new(partitions.iter().filter_map(|id| point.partition(*id)));
    let (mut journals, first_round) = (point.journals.clone(), plan.first_round());
    journals.retain(|journal| journal.round >= first_round);
    let mut trailers = stream::iter(journals)
        .map(|journal| async move { (load_trailer(bucket, &journal).await, journal) })
        .buffered(CONCURRENT_READS);
    let (mut blocks, mut lost) = (Vec::new(), None);
    while let Some((trailer, journal)) = trailers.next().await {
        match trailer {
            Ok(trailer) => blocks.extend(plan.on_trailer(&journal, &trailer)),
            // The journal may have only records of other partitions.
            Err(error) if error.is_loss() => lost = Some(error),
            Err(error) => return Err(error),
        }
    }
    let gaps = plan.gaps().map(|(id, offset)| {
        let unlisted = || {
            damaged(
                &format!("point {}", point.sequence),
                format!("no journal has offset {offset}"),
            )
        };
        (id, lost.clone().unwrap_or_else(unlisted))
    });
    Ok((blocks, gaps.collect()))
}

pub(super) async fn load_trailer(bucket: &dyn Bucket, journal: &Journal) -> Result<JournalTrailer, BucketError> {
    let range = journal.size_bytes..journal.size_bytes.saturating_add(journal.trailer_bytes);
    let bytes = bucket.get(&journal.name, Some(range)).await?;
    let trailer: JournalTrailer = tier::decode(bytes).map_err(|error| damaged(&journal.name, error))?;
    if trailer.name != journal.name {
        return Err(damaged(&journal.name, "it has the content of another journal"));
    }
    Ok(trailer)
}

/// The wanted batches of a block.
///
/// # Errors
/// The bucket fails, or the journal is missing or damaged.
pub async fn load_journal_block(bucket: &dyn Bucket, block: &PlannedBlock) -> Result<JournalBatches, BucketError> {
    let bytes = bucket.get(&block.journal, Some(block.range.clone())).await?;
    block.split(&bytes).ok_or_else(|| {
        let reason = format!("the block at byte {} doesn't match its checksum", block.range.start);
        damaged(&block.journal, reason)
    })
}

fn damaged(name: &str, reason: impl ToString) -> BucketError {
    BucketError::Damaged {
        name: name.to_owned(),
        reason: reason.to_string(),
    }
}
