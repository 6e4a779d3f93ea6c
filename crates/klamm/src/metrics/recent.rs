//! Recent rates, averages and quantiles, as Kafka reports them for some metrics. Klamm computes them from the
//! difference between two scrapes, so it needs no timer.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use broker::TimeCounts;
use controller::WriteTotals;

/// Recent rates and averages cover at least this time. It is the default of Kafka's `metrics.sample.window.ms`.
const WINDOW: Duration = Duration::from_secs(30);

/// Cumulative counters since the process started, as read at one scrape.
#[derive(Debug, Clone)]
pub(super) struct Totals {
    pub(super) at: Instant,
    pub(super) cpu_seconds: f64,
    pub(super) writes: WriteTotals,
    pub(super) requests: BTreeMap<&'static str, TimeCounts>,
}

impl Totals {
    pub(super) fn zero(at: Instant) -> Self {
        Self {
            at,
            cpu_seconds: 0.0,
            writes: WriteTotals::default(),
            requests: BTreeMap::new(),
        }
    }
}

/// The counters of two earlier scrapes. Recent rates and averages are computed from the difference to the older scrape.
#[derive(Debug)]
pub(super) struct Baselines {
    older: Totals,
    newer: Totals,
}

impl Baselines {
    pub(super) fn new(start: Instant) -> Self {
        Self {
            older: Totals::zero(start),
            newer: Totals::zero(start),
        }
    }

    /// Returns the counters of an earlier scrape, which the caller subtracts from `now` to compute rates. That scrape
    /// is at least [`WINDOW`] old. If no scrape is that old, all returned counters are zero.
    pub(super) fn advance(&mut self, now: &Totals) -> Totals {
        if now.at.duration_since(self.newer.at) >= WINDOW {
            self.older = std::mem::replace(&mut self.newer, now.clone());
        }
        self.older.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_scrapes_do_not_shorten_the_period() {
        let start = Instant::now();
        let mut baselines = Baselines::new(start);
        let periods = [10, 30, 31, 59, 60, 61, 300].map(|second| {
            let now = Totals::zero(start + Duration::from_secs(second));
            (now.at - baselines.advance(&now).at).as_secs()
        });
        assert_eq!(periods, [10, 30, 31, 59, 30, 31, 240]);
    }
}
