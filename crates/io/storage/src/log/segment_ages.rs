//! The ages of closed segments. They are read from the disk outside the log's lock, so that retention and compaction
//! need no disk read while they hold the lock.

use types::TimestampMs;

use crate::log::Log;
use crate::log_config::{CompactionConfig, Retention};
use crate::log_error::LogError;
use crate::log_files::LogFiles;
use crate::segment::ClosedSegment;

/// A task that reads the ages of closed segments from the disk, for retention and compaction. Run it outside the log's
/// lock, because it blocks.
#[derive(Debug)]
#[must_use = "segments of unknown age are kept"]
pub struct AgeCheck {
    files: LogFiles,
    /// The segments whose ages are read, oldest first. Reading stops at the first segment that isn't older than `time`.
    segments: Vec<ClosedSegment>,
    time: TimestampMs,
    /// The first uncompacted segment, if its first timestamp is needed for `max.compaction.lag.ms`.
    first_dirty: Option<ClosedSegment>,
}

impl AgeCheck {
    /// Reads the segments' ages from the disk, and caches them in the segments.
    ///
    /// # Errors
    /// `Storage` if a segment or its indexes can't be read.
    pub fn run(self) -> Result<(), LogError> {
        match self.learn() {
            // Retention or compaction has removed a segment since this task was created, which isn't an error. The next
            // `AgeCheck` reads the ages of the remaining segments.
            Err(error) if error.is_not_found() => Ok(()),
            learned => learned,
        }
    }

    fn learn(&self) -> Result<(), LogError> {
        if let Some(segment) = &self.first_dirty {
            segment.learn_first_timestamp(&self.files)?;
        }
        for segment in &self.segments {
            if !segment.learn_age(&self.files, self.time)? {
                break;
            }
        }
        Ok(())
    }
}

impl Log {
    /// A task that reads the segment ages that [`LogWriter::delete_retired_at`](crate::LogWriter::delete_retired_at) needs. `None` when they are known.
    #[must_use]
    pub fn ages_for_retention(&self, now: TimestampMs) -> Option<AgeCheck> {
        self.ages_for(self.config.retention(), now)
    }

    /// A task that reads the segment ages that [`Log::expired_end`] needs. `None` when they are known.
    #[must_use]
    pub fn ages_for(&self, limits: Retention, now: TimestampMs) -> Option<AgeCheck> {
        self.age_check(limits.cutoff(now), None)
    }

    /// A task that reads the segment ages that [`Log::plan_cleaning`] needs. `None` when they are known.
    #[must_use]
    pub fn ages_for_cleaning(&self, now: TimestampMs) -> Option<AgeCheck> {
        let rules = self.config.compaction.as_ref()?;
        let first_dirty = self.first_dirty_offset();
        let closed = self.segments.closed();
        let first = closed.get(self.segments.closed_below(first_dirty));
        let first = first.filter(|first| rules.max_lag_ms != i64::MAX && first.first_timestamp().is_none());
        self.age_check(cleanable_before(rules, now), first.cloned())
    }

    fn age_check(&self, time: Option<TimestampMs>, first_dirty: Option<ClosedSegment>) -> Option<AgeCheck> {
        let closed = self.segments.closed();
        let unknown = time.map_or(closed.len(), |time| {
            let known = |segment: &&ClosedSegment| segment.is_older(time) == Some(true);
            closed.iter().take_while(known).count()
        });
        let segments = closed.get(unknown..).unwrap_or_default();
        let time = time.unwrap_or_default();
        let is_known = segments.first().is_none_or(|next| next.is_older(time).is_some());
        (!is_known || first_dirty.is_some()).then(|| AgeCheck {
            files: self.files.clone(),
            segments: segments.to_vec(),
            time,
            first_dirty,
        })
    }
}

/// Only segments whose records are all older than this time are compacted (`min.compaction.lag.ms`). `None` means no
/// limit.
pub(crate) fn cleanable_before(rules: &CompactionConfig, now: TimestampMs) -> Option<TimestampMs> {
    let age = rules.min_lag_ms.saturating_sub(1);
    (rules.min_lag_ms > 0).then(|| TimestampMs(now.0.saturating_sub(age)))
}
