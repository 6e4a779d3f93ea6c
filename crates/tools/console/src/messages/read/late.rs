//! Decides where a time range ends in each partition (LISTING-4).
//!
//! The start is exact, because ListOffsets finds the first record at or after a time. No index finds the last record
//! before a time: batches and segments have only their largest timestamp. So a late record can be anywhere up to the
//! end of the log, and only reading rules that out.
//!
//! A short rest is read whole. A long one would make an hour as slow as the whole topic, so the range gets a margin
//! instead. A probe reads the end of the margin. While it finds records that aren't after the range, the margin grows.
//! The list reports the offsets beyond the margin as unchecked.
//!
//! ```text
//! start            first later record                              end of the log
//!   |==== ordered part ====|-- margin --[probe]| . . . unchecked . . . |
//! ```

use std::collections::BTreeMap;
use std::ops::Range;

/// This many offsets, in all partitions together, are quick to read.
const FEW_OFFSETS: i64 = 100_000;
/// The smallest margin. Producers that write at the same time overlap by a few batches.
const MARGIN_MIN: i64 = 256;
/// The first margin is this fraction of the ordered part, and a probe is this fraction of its margin.
const FRACTION: i64 = 4;
/// The most offsets of one partition's probe.
const PROBE_MAX: i64 = 2_000;

/// The offsets of a partition that may have records of the range.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) start: i64,
    /// The first record after the range.
    pub(super) later: i64,
    pub(super) end: i64,
}

/// The search for the ends. A round calls [`Ends::probes`], and then [`Ends::on_probed`] for each of them.
#[derive(Debug)]
pub(super) struct Ends {
    margins: BTreeMap<i32, Margin>,
}

#[derive(Debug)]
struct Margin {
    range_start: i64,
    offsets: Range<i64>,
    log_end: i64,
    is_settled: bool,
}

impl Ends {
    pub(super) fn new(spans: &BTreeMap<i32, Span>) -> Self {
        let share = FEW_OFFSETS / spans.len().max(1) as i64;
        let margin = |span: &Span| {
            let size = ((span.later - span.start) / FRACTION).min(share).max(MARGIN_MIN);
            Margin {
                range_start: span.start,
                offsets: span.later..span.later.saturating_add(size).min(span.end),
                log_end: span.end,
                is_settled: false,
            }
        };
        Self {
            margins: spans
                .iter()
                .map(|(partition, span)| (*partition, margin(span)))
                .collect(),
        }
    }

    /// The offsets to probe, by partition. There are none when all ends are known.
    pub(super) fn probes(&self) -> BTreeMap<i32, Range<i64>> {
        let open = self.cut().filter(|(_, margin)| !margin.is_settled);
        open.map(|(partition, Margin { offsets, .. })| {
            let size = ((offsets.end - offsets.start) / FRACTION).min(PROBE_MAX);
            (partition, offsets.end - size..offsets.end)
        })
        .collect()
    }

    /// `has_late` says whether the probe has found a record that isn't after the range.
    pub(super) fn on_probed(&mut self, partition: i32, has_late: bool) {
        match self.margins.get_mut(&partition) {
            Some(Margin { offsets, log_end, .. }) if has_late => {
                let size = (offsets.end - offsets.start).saturating_mul(FRACTION);
                offsets.end = offsets.start.saturating_add(size).min(*log_end);
            }
            Some(margin) => margin.is_settled = true,
            None => {}
        }
    }

    /// The ends of the partitions that aren't read to the end of their log.
    pub(super) fn cuts(&self) -> BTreeMap<i32, i64> {
        self.cut().map(|(partition, it)| (partition, it.offsets.end)).collect()
    }

    fn cut(&self) -> impl Iterator<Item = (i32, &Margin)> {
        let rest = |margin: &Margin| margin.log_end - margin.offsets.end;
        let sum = |of: fn(&Margin) -> i64| self.margins.values().map(of).fold(0, i64::saturating_add);
        let read = sum(|margin| margin.offsets.end - margin.range_start);
        // The rest is short if all is quick to read, or if it adds little.
        let is_long = sum(rest) > (FEW_OFFSETS - read).max((read / FRACTION).min(FEW_OFFSETS));
        let all = self.margins.iter().map(|(partition, margin)| (*partition, margin));
        all.filter(move |(_, margin)| is_long && rest(margin) > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The end of a partition with ten million offsets, whose last record of the range is before `last`.
    fn cut(start: i64, later: i64, last: i64) -> Option<i64> {
        let end = 10_000_000;
        let mut ends = Ends::new(&BTreeMap::from([(0, Span { start, later, end })]));
        while let Some(probe) = ends.probes().remove(&0) {
            ends.on_probed(0, probe.start < last);
        }
        ends.cuts().remove(&0)
    }

    #[test]
    fn an_ordered_range_costs_a_quarter_more() {
        assert_eq!(cut(100_000, 140_000, 140_000), Some(150_000));
        assert_eq!(cut(0, 5_000_000, 5_000_000), Some(5_100_000));
    }

    #[test]
    fn a_record_from_the_future_does_not_end_the_range() {
        assert!((900_000..3_600_000).contains(&cut(7, 7, 900_000).unwrap()));
    }

    #[test]
    fn a_short_rest_is_read_whole() {
        assert_eq!(cut(9_900_000, 9_901_000, 0), None);
        assert_eq!(cut(9_850_000, 9_950_000, 0), None);
        assert_eq!(cut(9_800_000, 9_900_000, 0), Some(9_925_000));
        assert_eq!(cut(7, 7, 9_000_000), None);
    }
}
