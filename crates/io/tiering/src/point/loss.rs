//! A new leader compares its log with what was committed at the previous round (POINT-3).

use ::tier::points::Kept;
use ::tier::proto::Committed;
use bucket::BucketError;
use replicas::Partition;
use types::Offset;

use crate::Tier;

/// Whether the log lacks committed records that it hasn't deleted.
pub(crate) async fn lacks(tier: &Tier, partition: &Partition, committed: Committed) -> Result<bool, BucketError> {
    let end = Offset(committed.end_offset);
    let (mut own, status) = (partition.epoch_before(end), partition.tier_status());
    let is_remote = status.log_start < end && end <= status.local_start;
    if let Some(mark) = status.mark.as_deref().filter(|_| own.is_none() && is_remote) {
        match tier.manifest_of(partition, mark).await {
            // That makes the point incomplete, too, and later a gap.
            Err(error) if error.is_loss() => {}
            loaded => own = Some(loaded?.epoch_before(end)),
        }
    }
    Ok(
        match committed.kept_by(&(status.log_start..partition.log_end().1), own) {
            Kept::Yes => false,
            Kept::UnlessReplacedAfter(epoch) if !is_remote => {
                let later = partition.end_of_epoch(epoch).map_or(Offset::ZERO, |it| it.end_offset);
                let pool = tier.replicas.reads_of(partition.directory());
                let first = partition.header_at(later.max(status.local_start), pool).await;
                first.is_none_or(|header| header.base_offset < end)
            }
            Kept::No | Kept::UnlessReplacedAfter(_) => true,
        },
    )
}
