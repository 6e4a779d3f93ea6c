//! Checks the tiered records of a deleted topic, for the plan of its undelete (UNDO-2).

use std::time::Duration;

use ::tier::proto::{Manifest, Piece};
use ::tier::restore::uploaded_before;
use bucket::BucketError;
use futures::{StreamExt, stream};
use metadata::proto::{TierMark, TieredLog};
use storage::Retention;
use tokio::time::{Instant, timeout_at};

use super::Tier;

/// The command waits for a minute. What isn't checked by then is reported as such.
const CHECK_WITHIN: Duration = Duration::from_secs(50);
const PARTITIONS_AT_ONCE: usize = 8;
const PIECES_AT_ONCE: usize = 16;

impl Tier {
    /// The time of the bucket's oldest restore point, in any generation.
    ///
    /// # Errors
    /// The bucket can't be listed.
    pub async fn oldest_point(&self) -> Result<Option<types::TimestampMs>, bucket::BucketError> {
        let all = bucket::catalogue::generations(&*self.bucket).await?;
        Ok(all.iter().filter_map(|it| Some(it.points.first()?.time)).min())
    }

    /// How long the bucket may have an object after its last use.
    #[must_use]
    pub fn erased_within(&self) -> std::time::Duration {
        ::tier::sweep::erased_within(self.config.keep)
    }

    /// Describes the tiered records of these marks. It reads the last byte of each piece, and no records.
    pub async fn inspect_kept(&self, marks: Vec<TierMark>, retention: Retention) -> Vec<TieredLog> {
        let deadline = Instant::now() + CHECK_WITHIN;
        let inspections = stream::iter(marks).map(|mark| async move {
            let mut log = mark.unchecked_log();
            let checked = timeout_at(deadline, self.check_pieces(&mark, retention, &mut log)).await;
            log.is_unchecked = !matches!(checked, Ok(Ok(())));
            log
        });
        inspections.buffered(PARTITIONS_AT_ONCE).collect().await
    }

    async fn check_pieces(
        &self,
        mark: &TierMark,
        retention: Retention,
        log: &mut TieredLog,
    ) -> Result<(), BucketError> {
        let mut manifest = match bucket::load::<Manifest>(&*self.bucket, &mark.manifest).await {
            Err(error) if error.is_loss() => {
                log.lost_offset = Some(mark.start_offset);
                return Ok(());
            }
            loaded => loaded?,
        };
        let now = self.replicas.shared().clock.now();
        let uploaded_before = uploaded_before(&self.image(), retention.written_before(now));
        log.retained_from = manifest
            .retained_start(mark, retention.cutoff(now), uploaded_before, retention.bytes)
            .0;
        manifest
            .pieces
            .retain(|piece| piece.end_offset > mark.start_offset && piece.start_offset < mark.tiered_end);
        let mut reads = stream::iter(manifest.pieces)
            .map(|piece| self.lost_offset(piece))
            .buffered(PIECES_AT_ONCE);
        while log.lost_offset.is_none()
            && let Some(lost) = reads.next().await
        {
            log.lost_offset = lost?.map(|offset| offset.max(mark.start_offset));
        }
        Ok(())
    }

    /// The piece's first offset, if its object is missing or too short.
    async fn lost_offset(&self, piece: Piece) -> Result<Option<i64>, BucketError> {
        let size = piece.size_bytes + piece.trailer_bytes;
        match self.bucket.get(&piece.name, Some(size.saturating_sub(1)..size)).await {
            Err(error) if error.is_loss() => Ok(Some(piece.start_offset)),
            read => read.map(|_| None),
        }
    }
}
