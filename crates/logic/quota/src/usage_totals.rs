//! The usage of each key since the start, in a bounded number of rows, for Prometheus's counters.
//!
//! TOTALS-1: no figure falls while it is shown, and each amount is added to exactly one. So the rates of all rows add up
//! to the true rate. A key that finds no room counts in `others`, and nothing ever moves between `others` and a row.
//!
//! A full table frees the rows of idle keys in two steps. The row is hidden first, and continues if its key returns.
//! It is dropped only when Prometheus has seen its series end. A later row of that key is then a new series.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::proto::Usage;

/// The most keys with a row.
const ROWS_MAX: usize = 1_000;
const HIDDEN_AFTER: Duration = Duration::from_mins(60);
/// Prometheus ends a series at most five minutes after its last sample.
const DROPPED_AFTER: Duration = Duration::from_mins(70);

/// The whole usage of each key.
#[derive(Debug, Default)]
pub struct UsageTotals<K> {
    rows: BTreeMap<K, Row>,
    others: Usage,
}

#[derive(Debug, Default)]
struct Row {
    usage: Usage,
    /// How long the table has been full since the key's last usage.
    idle: Duration,
}

impl<K: Ord + Clone> UsageTotals<K> {
    /// Counts usage of `key`.
    pub fn add(&mut self, key: &K, usage: Usage) {
        if self.rows.len() >= ROWS_MAX && !self.rows.contains_key(key) {
            self.others += usage;
            return;
        }
        let row = self.rows.entry(key.clone()).or_default();
        row.usage += usage;
        row.idle = Duration::ZERO;
    }

    /// Notes the time since the last call.
    pub fn advance(&mut self, elapsed: Duration) {
        if self.rows.len() >= ROWS_MAX {
            self.rows.retain(|_, row| {
                row.idle += elapsed;
                row.idle < DROPPED_AFTER
            });
        }
    }

    /// The figures to show. `None` stands for all keys that have found no room.
    pub fn shown(&self) -> impl Iterator<Item = (Option<&K>, Usage)> {
        let rows = self.rows.iter().filter(|(_, row)| row.idle < HIDDEN_AFTER);
        rows.map(|(key, row)| (Some(key), row.usage))
            .chain([(None, self.others)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn count(totals: &mut UsageTotals<usize>, key: usize) {
        let usage = Usage {
            requests: 1.0,
            ..Usage::default()
        };
        totals.add(&key, usage);
    }

    fn scrape(totals: &UsageTotals<usize>) -> BTreeMap<Option<usize>, f64> {
        totals.shown().map(|(key, it)| (key.copied(), it.requests)).collect()
    }

    #[test]
    fn with_room_an_idle_key_keeps_its_row() {
        let mut totals = UsageTotals::default();
        count(&mut totals, 7);
        totals.advance(100 * DROPPED_AFTER);
        assert_eq!(scrape(&totals), [(None, 0.0), (Some(7), 1.0)].into());
    }

    /// Key 1 is always active. The others come once in 50, 65 or 90 minutes, or only once.
    #[test]
    fn under_a_stream_of_keys_no_series_falls_and_the_increases_add_up() {
        let mut totals = UsageTotals::default();
        // The value of each series, and the minute of its last sample.
        let mut stored: BTreeMap<Option<usize>, (f64, usize)> = BTreeMap::new();
        let (mut counted, mut increase) = (0.0, 0.0);
        for minute in 0..300 {
            let regular = [1, 50, 65, 90].into_iter().filter(|period| minute % period == 0);
            for key in regular.chain((0..100).map(|at| 100 * (minute + 1) + at)) {
                count(&mut totals, key);
                counted += 1.0;
            }
            totals.advance(MINUTE);
            assert!(totals.rows.len() <= ROWS_MAX);
            for (key, value) in scrape(&totals) {
                let (before, at) = stored.insert(key, (value, minute)).unwrap_or_default();
                let is_new_series = value <= before && minute - at >= 10;
                assert!(value >= before || is_new_series, "{key:?} fell in minute {minute}");
                increase += if is_new_series { value } else { value - before };
            }
        }
        assert_eq!(increase, counted);
        assert_eq!((stored[&Some(1)].0, stored[&Some(65)].0), (300.0, 5.0));
        assert!(
            stored[&None].0 > 0.0 && stored.len() > 3 * ROWS_MAX,
            "later keys get rows, too"
        );
    }
}
