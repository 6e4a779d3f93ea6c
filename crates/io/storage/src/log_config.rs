//! The topic settings that a partition's log uses.

use std::time::Duration;

use types::TimestampMs;

/// How a log with `cleanup.policy=compact` is compacted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompactionConfig {
    /// `min.cleanable.dirty.ratio` in millionths: compaction begins when a larger share of the log is uncompacted.
    pub min_dirty_millionths: u32,
    /// `min.compaction.lag.ms`: younger records aren't compacted.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`: older records are compacted regardless of the dirty ratio. `i64::MAX` turns it off.
    pub max_lag_ms: i64,
    /// `delete.retention.ms`: how long tombstones stay.
    pub delete_retention_ms: i64,
    /// The size at which the active segment is rolled so that it can be compacted, even if it is below `segment.bytes`.
    pub roll_bytes: Option<u64>,
}

/// Limits for the age and the size of a log. `None` is no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Retention {
    /// The age of a segment's newest record, in milliseconds.
    pub ms: Option<i64>,
    /// `ms` spares a segment for this long after its last append.
    pub grace_ms: Option<i64>,
    /// The size of the segments after the oldest one.
    pub bytes: Option<u64>,
}

impl Retention {
    /// Segments whose records are all older than this time have expired.
    #[must_use]
    pub fn cutoff(self, now: TimestampMs) -> Option<TimestampMs> {
        let limit = self.ms.filter(|limit| *limit >= 0)?;
        Some(TimestampMs(now.0.saturating_sub(limit)))
    }

    /// Only segments that were written before this time expire by their timestamps.
    #[must_use]
    pub fn written_before(self, now: TimestampMs) -> TimestampMs {
        TimestampMs(self.grace_ms.map_or(i64::MAX, |grace| now.0.saturating_sub(grace)))
    }
}

/// The settings of one log: segment rolling, retention, compaction and syncing. The defaults are Kafka's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogConfig {
    /// `segment.bytes`: the active segment is rolled before an append that would take it above this size.
    pub segment_bytes: u32,
    /// `segment.ms`: an active segment older than this is rolled at the next append.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: the maximum jitter that is subtracted from `segment_ms`. The actual jitter differs for each
    /// segment.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`: a segment whose index reaches this size is rolled.
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`: log bytes between two index entries.
    pub index_interval_bytes: u32,
    /// `retention.ms`. `None` is no limit. It applies only if `cleanup.policy` contains `delete`.
    pub retention_ms: Option<i64>,
    /// `retention_ms` spares a segment for this long after its last append.
    pub retention_grace_ms: Option<i64>,
    /// `retention.bytes`. `None` is no limit. It applies only if `cleanup.policy` contains `delete`.
    pub retention_bytes: Option<u64>,
    /// Whether `cleanup.policy` contains `delete`.
    pub delete: bool,
    /// Set when `cleanup.policy` contains `compact`.
    pub compaction: Option<CompactionConfig>,
    /// `file.delete.delay.ms`: how long the files of a deleted segment stay, with `.deleted` names.
    pub file_delete_delay: Duration,
    /// `flush.messages`: the log is synced once it has this many unsynced records. With 1, replicas acknowledge only
    /// synced records.
    pub flush_messages: Option<i64>,
    /// `flush.ms`: the longest time that a record stays unsynced. No acknowledgement waits for that sync.
    pub flush_ms: Option<i64>,
    /// The size of the cache of the log's newest batches, which serves followers and consumers at the log end. 0 turns
    /// the cache off.
    pub tail_cache_bytes: usize,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3600 * 1000,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            retention_ms: Some(7 * 24 * 3600 * 1000),
            retention_grace_ms: None,
            retention_bytes: None,
            delete: true,
            compaction: None,
            file_delete_delay: Duration::from_secs(60),
            flush_messages: None,
            flush_ms: None,
            tail_cache_bytes: 1 << 20,
        }
    }
}

impl LogConfig {
    /// The settings of a log whose topic isn't known yet. They delete nothing.
    #[must_use]
    pub fn without_retention() -> Self {
        Self {
            retention_ms: None,
            delete: false,
            ..Self::default()
        }
    }

    /// The size up to which appends fill a segment, and compaction merges segments.
    pub(crate) fn full_segment_bytes(&self) -> u64 {
        u64::from(match self.compaction {
            Some(_) => self.segment_bytes.min(config::COMPACTED_SEGMENT_BYTES_MAX),
            None => self.segment_bytes,
        })
    }

    /// `retention.ms` and `retention.bytes`, if they apply.
    #[must_use]
    pub fn retention(&self) -> Retention {
        Retention {
            ms: self.retention_ms.filter(|_| self.delete),
            grace_ms: self.retention_grace_ms,
            bytes: self.retention_bytes.filter(|_| self.delete),
        }
    }

    /// `max.compaction.lag.ms`, if the log is compacted and has that limit.
    #[must_use]
    pub fn compaction_deadline_ms(&self) -> Option<i64> {
        Some(self.compaction.as_ref()?.max_lag_ms).filter(|lag| *lag != i64::MAX)
    }

    /// Whether records are acknowledged only after they are synced. That is true only with `flush.messages=1`. With any
    /// other value, records are acknowledged before the sync, as in Kafka.
    #[must_use]
    pub fn acknowledges_synced_end(&self) -> bool {
        self.flush_messages == Some(1)
    }

    /// The time until a log with this many unsynced records has to be synced. `None` if the topic sets no deadline.
    #[must_use]
    pub fn sync_within(&self, unsynced: i64) -> Option<Duration> {
        if unsynced <= 0 {
            return None;
        }
        if self.flush_messages.is_some_and(|limit| unsynced >= limit) {
            return Some(Duration::ZERO);
        }
        self.flush_ms
            .map(|limit| Duration::from_millis(u64::try_from(limit).unwrap_or(0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_is_due_by_count_or_by_time_and_only_flush_messages_1_holds_acknowledgements_back() {
        let config = |flush_messages, flush_ms| LogConfig {
            flush_messages,
            flush_ms,
            ..LogConfig::default()
        };
        let ms = |ms| Some(Duration::from_millis(ms));
        for (config, unsynced, due, waits) in [
            (config(None, None), 1_000_000, None, false),
            (config(Some(1), None), 0, None, true),
            (config(Some(1), None), 1, ms(0), true),
            (config(Some(1), Some(1000)), 1, ms(0), true),
            (config(Some(5), None), 4, None, false),
            (config(Some(5), None), 5, ms(0), false),
            (config(Some(5), Some(1000)), 4, ms(1000), false),
            (config(Some(5), Some(1000)), 5, ms(0), false),
            (config(None, Some(0)), 1, ms(0), false),
        ] {
            assert_eq!(config.sync_within(unsynced), due, "{config:?} {unsynced}");
            assert_eq!(config.acknowledges_synced_end(), waits, "{config:?}");
        }
    }
}
