//! A histogram of latencies. It overestimates a latency by at most 6 %.

use hdrhistogram::Histogram;

/// The histogram's precision. One digit gives 16 bins between two powers of two, which is enough for a report's curves.
const SIGNIFICANT_DIGITS: u8 = 1;

/// A histogram of latencies.
#[derive(Debug, Clone, PartialEq)]
pub struct Latencies {
    histogram: Histogram<u64>,
    /// The exact maximum. It is stored separately, because the histogram rounds its maximum up.
    max_us: u64,
}

impl Default for Latencies {
    #[expect(clippy::expect_used, reason = "only more than 5 significant digits are refused")]
    fn default() -> Self {
        Self {
            histogram: Histogram::new(SIGNIFICANT_DIGITS).expect("a valid precision"),
            max_us: 0,
        }
    }
}

impl Latencies {
    /// Counts `count` operations that took `us` microseconds each.
    #[expect(clippy::expect_used, reason = "the histogram grows to any value")]
    pub fn add(&mut self, us: u64, count: u64) {
        self.histogram.record_n(us, count).expect("room for every value");
        self.max_us = self.max_us.max(us);
    }

    /// Adds the counts of another histogram.
    #[expect(clippy::expect_used, reason = "the histogram grows to any value")]
    pub fn merge(&mut self, other: &Self) {
        self.histogram.add(&other.histogram).expect("room for every value");
        self.max_us = self.max_us.max(other.max_us);
    }

    /// The number of operations.
    pub fn count(&self) -> u64 {
        self.histogram.len()
    }

    /// The longest latency.
    pub fn max_us(&self) -> u64 {
        self.max_us
    }

    /// The latency that `per_mille` thousandths of all operations didn't exceed. The result overestimates it by at most
    /// 6 %.
    pub fn per_mille_us(&self, per_mille: u64) -> u64 {
        let value = self.histogram.value_at_quantile(per_mille as f64 / 1e3);
        value.min(self.max_us)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_latency_is_at_most_6_percent_too_long(us in 0_u64..1 << 40, longer in 1_u64..1 << 40) {
            let mut all = Latencies::default();
            all.add(us, 1);
            all.add(us + longer, 1);
            let found = all.per_mille_us(500);
            prop_assert!(found >= us && found <= us + us / 16 + 1, "{found}");
        }
    }

    #[test]
    fn percentiles_are_found() {
        let mut all = Latencies::default();
        assert_eq!(all.per_mille_us(500), 0);
        for us in 1..=1000 {
            all.add(us, 1);
        }
        assert!(
            (500..=532).contains(&all.per_mille_us(500)),
            "{}",
            all.per_mille_us(500)
        );
        assert!((990..=1000).contains(&all.per_mille_us(990)));
        let mut twice = all.clone();
        twice.merge(&all);
        assert_eq!((twice.count(), twice.max_us()), (2000, 1000));
        assert_eq!(twice.per_mille_us(500), all.per_mille_us(500));
    }
}
