//! How far a group is behind, in time and in records.

/// A younger lag is only that of the commit interval. Consumers commit every 5 s.
const FRESH_MS: u64 = 10_000;

/// How well the lag in time is known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precision {
    /// It comes from the record's timestamp.
    #[default]
    Exact,
    /// It is estimated from the times of other offsets.
    About,
    /// The record is older than the samples, or a partition is offline.
    AtLeast,
}

/// The lag in one or more partitions. Lags are ordered by time, then by records. The default is no lag.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lag {
    /// The age of the oldest unread record.
    pub(crate) age_ms: u64,
    /// The number of unread records.
    pub(crate) records: u64,
    /// How well `age_ms` is known.
    pub(crate) precision: Precision,
}

impl Lag {
    /// The lag of a group that has no offset, or whose partition has no known end.
    pub(crate) const UNKNOWN: Self = Self {
        age_ms: 0,
        records: 0,
        precision: Precision::AtLeast,
    };

    /// The lag in all of these partitions: the sum of the records, and the greatest age.
    pub(crate) fn total(lags: impl IntoIterator<Item = Self>) -> Self {
        let total = lags.into_iter().reduce(|one, other| {
            let is_open = [one, other].iter().any(|lag| lag.precision == Precision::AtLeast);
            let oldest = one.max(other);
            Self {
                age_ms: oldest.age_ms,
                records: one.records.saturating_add(other.records),
                precision: if is_open { Precision::AtLeast } else { oldest.precision },
            }
        });
        total.unwrap_or(Self::UNKNOWN)
    }

    /// The age, unless only a lower bound is known.
    pub(crate) fn known_age_ms(self) -> Option<u64> {
        (self.precision != Precision::AtLeast).then_some(self.age_ms)
    }

    /// The records, unless the lag is unknown.
    pub(crate) fn known_records(self) -> Option<u64> {
        (self != Self::UNKNOWN).then_some(self.records)
    }

    /// Whether the lag is no more than a group has between its commits.
    pub(crate) fn is_fresh(self) -> bool {
        self.known_age_ms().is_some_and(|age_ms| age_ms < FRESH_MS)
    }

    /// The key for a list. Fresh lags are equal, so that their rows don't change places with every commit.
    pub(crate) fn rank(self) -> (u64, u64) {
        if self.is_fresh() {
            (0, 0)
        } else {
            (self.age_ms, self.records)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Precision::{About, AtLeast, Exact};
    use super::*;

    fn lag(age_ms: u64, records: u64, precision: Precision) -> Lag {
        Lag {
            age_ms,
            records,
            precision,
        }
    }

    #[test]
    fn a_total_has_all_records_and_the_age_of_the_oldest() {
        assert_eq!(Lag::total([lag(9, 1, Exact), lag(5, 10, About)]), lag(9, 11, Exact));
        assert_eq!(Lag::total([Lag::default(), lag(5, 10, About)]), lag(5, 10, About));
        assert_eq!(Lag::total([]), Lag::UNKNOWN);
    }

    #[test]
    fn one_lower_bound_makes_the_total_a_lower_bound() {
        assert_eq!(Lag::total([lag(9, 1, Exact), lag(5, 1, AtLeast)]), lag(9, 2, AtLeast));
        assert_eq!(Lag::total([Lag::default(), Lag::UNKNOWN]), Lag::UNKNOWN);
    }
}
