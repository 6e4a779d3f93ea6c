//! The time since a partition last had all that its source had.
//!
//! MIR-11: the lag in seconds grows while the source is silent, because only an answer moves this time. No response, log
//! line or metric shows a secret.

use metadata::proto::MirrorPartition;
use types::{Offset, TimestampMs};

/// The offsets to copy, if that is known. A 0 is only the source's last word while it is silent, or throttles the mirror.
#[must_use]
pub fn known_lag(status: &MirrorPartition) -> Option<i64> {
    status.lag_records.filter(|records| *records > 0 || status.lag_ms == 0)
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Lag {
    pub(crate) caught_up_at: Option<TimestampMs>,
    /// A past end offset of the source, with its time. A log that reaches it was caught up at that time.
    mark: Option<(Offset, TimestampMs)>,
}

impl Lag {
    /// Notes that the source ended at `source_end` at the time `at`.
    pub(crate) fn note(&mut self, log_end: Offset, source_end: Offset, at: TimestampMs) {
        if let Some((_, then)) = self.mark.take_if(|(end, _)| *end <= log_end) {
            self.caught_up_at = Some(then);
        }
        if log_end >= source_end {
            (self.caught_up_at, self.mark) = (Some(at), None);
        } else {
            self.mark.get_or_insert((source_end, at));
        }
    }
}
