//! The time since a partition last had all that its source had.
//!
//! MIR-11: the lag in seconds grows while the source is silent, because only an answer moves this time. No response, log
//! line or metric shows a secret.

use std::ops::Range;

use metadata::proto::MirrorPartition;
use types::{Offset, TimestampMs};

/// The offsets to copy, if that is known. A 0 is only the source's last word while it is silent, or throttles the mirror.
#[must_use]
pub fn known_lag(status: &MirrorPartition) -> Option<i64> {
    status.lag_records.filter(|records| *records > 0 || status.lag_ms == 0)
}

/// The offsets between the source's high watermark and its log end, and since when that high watermark has stood still.
#[derive(Debug, Default)]
pub struct Unserved(Option<(Range<Offset>, TimestampMs)>);

impl Unserved {
    /// Notes the offsets that no fetch has shown yet.
    pub fn note(&mut self, offsets: Range<Offset>, now: TimestampMs) {
        let same = self.0.take().filter(|(known, _)| known.start == offsets.start);
        self.0 = (!offsets.is_empty()).then_some((offsets, same.map_or(now, |(_, since)| since)));
    }

    /// Counts them as lag, unless the high watermark has moved since.
    #[must_use]
    pub fn added_to(&self, mut status: MirrorPartition, now: TimestampMs) -> MirrorPartition {
        if let Some((offsets, since)) = &self.0
            && status.source_end_offset == Some(offsets.start.0)
        {
            status.lag_records = status
                .lag_records
                .map(|lag| lag.saturating_add(offsets.end.0 - offsets.start.0));
            status.lag_ms = status.lag_ms.max(now.since(*since));
        }
        status
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_above_a_high_watermark_that_stands_still_are_lag() {
        let mut unserved = Unserved::default();
        unserved.note(Offset(10)..Offset(12), TimestampMs(1_000));
        unserved.note(Offset(10)..Offset(29), TimestampMs(6_000));
        let lag = |high_watermark| {
            let status = MirrorPartition {
                source_end_offset: Some(high_watermark),
                lag_records: Some(0),
                ..MirrorPartition::default()
            };
            let status = unserved.added_to(status, TimestampMs(7_000));
            (known_lag(&status), status.lag_ms)
        };
        assert_eq!([lag(10), lag(29)], [(Some(19), 6_000), (Some(0), 0)]);
    }
}
