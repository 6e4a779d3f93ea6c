//! Offsets and times.

use crate::LeaderEpoch;

/// The offset of a record in its partition. The high watermark, the last stable offset and the log end offset are
/// exclusive upper bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, derive_more::Display)]
pub struct Offset(pub i64);

impl Offset {
    /// The first offset of a new partition.
    pub const ZERO: Self = Self(0);

    /// This offset plus `count` records. The sum saturates instead of overflowing.
    #[must_use]
    pub fn plus(self, count: i64) -> Self {
        Self(self.0.saturating_add(count))
    }

    /// The next offset.
    #[must_use]
    pub fn next(self) -> Self {
        self.plus(1)
    }
}

/// Milliseconds since 1970. The crates in `logic` never read a clock, so their callers supply the current time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, derive_more::Display)]
pub struct TimestampMs(pub i64);

impl TimestampMs {
    /// The milliseconds elapsed since `earlier`. Returns 0 if `earlier` is in the future, as happens after the clock
    /// was set back.
    #[must_use]
    pub fn since(self, earlier: Self) -> i64 {
        self.0.saturating_sub(earlier.0).max(0)
    }

    /// This time plus `millis`. The sum saturates instead of overflowing.
    #[must_use]
    pub fn plus_ms(self, millis: i64) -> Self {
        Self(self.0.saturating_add(millis))
    }

    /// The end of a timeout that starts at this time. A negative timeout counts as 0.
    #[must_use]
    pub fn plus_timeout(self, timeout_ms: i32) -> Self {
        self.plus_ms(timeout_ms.max(0).into())
    }
}

/// What a Fetch request asks of a partition. The source is the log that is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchPosition {
    /// The fetch offset.
    pub offset: Offset,
    /// The epoch that the source must have at this offset.
    pub last_epoch: Option<LeaderEpoch>,
    /// The source's current leader epoch.
    pub source_epoch: LeaderEpoch,
}

/// A place in the history of a log. A record that is written after a truncation has a higher place than those it replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    /// The leader epoch, which is compared first.
    pub epoch: LeaderEpoch,
    /// The offset.
    pub offset: Offset,
}

impl LogPosition {
    /// Below all records.
    pub const MIN: Self = Self {
        epoch: LeaderEpoch(i32::MIN),
        offset: Offset::ZERO,
    };
    /// Above all records.
    pub const MAX: Self = Self {
        epoch: LeaderEpoch(i32::MAX),
        offset: Offset(i64::MAX),
    };
}

/// The end of a leader epoch in a log, as OffsetForLeaderEpoch answers it (KIP-101, KIP-279).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EpochEnd {
    /// The largest epoch in the log that isn't above the requested one.
    pub epoch: LeaderEpoch,
    /// The offset after the last record of that epoch.
    pub end_offset: Offset,
}
