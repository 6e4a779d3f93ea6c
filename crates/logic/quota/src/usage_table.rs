//! The usage of the last seconds, in a bounded number of rows.
//!
//! USAGE-1: a key with more than 1 / [`ROWS_KEPT`] of a period's load has a row, however many small keys there are.
//!
//! This is the summary of Misra and Gries. A row earns credit with its load. In a full table, all rows pay the median
//! credit, and those with none left move into `others`. At least [`ROWS_KEPT`] rows pay in full each time. So one row
//! pays at most that fraction of the whole load, which also bounds what its figures can lack.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::proto::Usage;

/// A period has at most twice as many rows.
const ROWS_KEPT: usize = 1_000;
/// The rates cover the current period and the one before it.
const PERIOD: Duration = Duration::from_secs(4);

/// The recent usage of each key.
#[derive(Debug, Default)]
pub struct UsageTable<K> {
    current: Period<K>,
    previous: Period<K>,
}

/// Usage per second.
#[derive(Debug, Default)]
pub struct UsageRates<K> {
    /// The keys that have a row.
    pub rows: BTreeMap<K, Usage>,
    /// The sum of all others.
    pub others: Usage,
}

#[derive(Debug, Default)]
struct Period<K> {
    rows: BTreeMap<K, Row>,
    others: Usage,
    length: Duration,
}

#[derive(Debug, Default)]
struct Row {
    usage: Usage,
    credit: f64,
}

impl<K: Ord + Clone + Default> UsageTable<K> {
    /// Counts usage of `key`.
    pub fn add(&mut self, key: K, usage: Usage) {
        let row = self.current.rows.entry(key).or_default();
        row.usage += usage;
        row.credit += usage.load();
        if self.current.rows.len() >= 2 * ROWS_KEPT {
            self.current.make_room();
        }
    }

    /// Notes the time in which the usage since the last call arose.
    pub fn advance(&mut self, elapsed: Duration) {
        self.current.length += elapsed;
        if self.current.length >= PERIOD {
            self.previous = std::mem::take(&mut self.current);
        }
    }

    /// The rates of the last one to two periods.
    #[must_use]
    pub fn rates(&self) -> UsageRates<K> {
        let seconds = (self.previous.length + self.current.length).as_secs_f64().max(1.0);
        let mut rates = UsageRates::<K>::default();
        for period in [&self.previous, &self.current] {
            rates.others += period.others.per_second(seconds);
            for (key, row) in &period.rows {
                *rates.rows.entry(key.clone()).or_default() += row.usage.per_second(seconds);
            }
        }
        rates
    }
}

impl<K: Ord> Period<K> {
    fn make_room(&mut self) {
        let mut credits: Vec<f64> = self.rows.values().map(|row| row.credit).collect();
        let (_, &mut median, _) = credits.select_nth_unstable_by(ROWS_KEPT, f64::total_cmp);
        self.rows.retain(|_, row| {
            row.credit -= median;
            if row.credit <= 0.0 {
                self.others += row.usage;
            }
            row.credit > 0.0
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(bytes_in: f64) -> Usage {
        Usage {
            bytes_in,
            ..Usage::default()
        }
    }

    /// The heavy key comes late, and uses less between two evictions than each of the early keys has used.
    #[test]
    fn many_small_keys_push_out_no_heavy_one_and_nothing_is_lost() {
        let mut table = UsageTable::default();
        (1..1_500).for_each(|key| table.add(key, bytes(200.0)));
        for key in 10_000..110_000 {
            table.add(key, bytes(1.0));
            table.add(0, bytes(0.125));
            assert!(table.current.rows.len() < 2 * ROWS_KEPT);
        }
        let (rates, all) = (table.rates(), 1_499.0 * 200.0 + 112_500.0);
        assert!(rates.rows[&0].bytes_in >= 12_500.0 - all / ROWS_KEPT as f64);
        let in_rows: f64 = rates.rows.values().map(Usage::bytes).sum();
        assert_eq!(in_rows + rates.others.bytes_in, all);
    }

    #[test]
    fn a_steady_rate_is_exact_and_ends_within_two_periods() {
        let mut table = UsageTable::default();
        for _ in 0..9 {
            table.add("a", bytes(420.0));
            table.advance(Duration::from_secs(1));
            assert_eq!(table.rates().rows["a"], bytes(420.0));
        }
        (0..7).for_each(|_| table.advance(Duration::from_secs(1)));
        assert!(table.rates().rows.is_empty());
    }
}
