//! The past of one value in a limited number of points. Recent points are dense, and old ones sparse.

/// How long samples are kept.
pub(super) const KEPT_MS: i64 = 3_600_000;
/// The distance between points grows with their age plus this time.
const RECENT_MS: i64 = 60_000;

/// Values with their times, the oldest first.
#[derive(Debug)]
pub(super) struct Trail<T> {
    points: Vec<(i64, T)>,
}

impl<T> Default for Trail<T> {
    fn default() -> Self {
        Self { points: Vec::new() }
    }
}

impl<T: PartialEq> Trail<T> {
    /// The points, the oldest first.
    pub(super) fn points(&self) -> &[(i64, T)] {
        &self.points
    }

    /// Adds a point, and keeps at most `limit`. A value that doesn't change takes two points.
    pub(super) fn push(&mut self, at_ms: i64, value: T, limit: usize) {
        match &mut self.points[..] {
            [.., (_, before), (last_ms, last)] if *before == value && *last == value => *last_ms = at_ms,
            _ => self.points.push((at_ms, value)),
        }
        let expired = self.points.partition_point(|(time, _)| at_ms - time > KEPT_MS);
        self.points.drain(..expired.saturating_sub(1));
        while self.points.len() > limit
            && let Some(index) = self.least_needed(at_ms)
        {
            self.points.remove(index);
        }
        self.points.shrink_to(limit + 1);
    }

    /// The inner point whose loss leaves the smallest hole for its age.
    fn least_needed(&self, now_ms: i64) -> Option<usize> {
        let holes = self.points.iter().zip(self.points.iter().skip(2));
        let costs = holes.map(|((from, _), (to, _))| (to - from) * KEPT_MS / (now_ms - to + RECENT_MS).max(1));
        (1..).zip(costs).min_by_key(|(_, cost)| *cost).map(|(index, _)| index)
    }
}

impl Trail<i64> {
    /// The growth per second between two times, as far as the points cover them.
    pub(super) fn rate(&self, from_ms: i64, to_ms: i64) -> Option<f64> {
        let from_ms = from_ms.max(self.points.first()?.0);
        let to_ms = to_ms.min(self.points.last()?.0);
        let growth = self.value_at(to_ms)? - self.value_at(from_ms)?;
        (to_ms > from_ms).then(|| growth.max(0.0) * 1_000.0 / (to_ms - from_ms) as f64)
    }

    fn value_at(&self, at_ms: i64) -> Option<f64> {
        let index = self.points.partition_point(|(time, _)| *time <= at_ms);
        let (from_ms, from) = *self.points.get(index.checked_sub(1)?)?;
        let growth = self.points.get(index).map_or(0.0, |(to_ms, to)| {
            (to - from) as f64 * (at_ms - from_ms) as f64 / (to_ms - from_ms) as f64
        });
        Some(from as f64 + growth)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_fits_the_limit_and_the_last_minute_is_dense() {
        let mut trail = Trail::default();
        for second in 0..=7_200 {
            trail.push(second * 1_000, second * 10, 100);
        }
        let ages: Vec<i64> = trail.points().iter().map(|(at_ms, _)| 7_200_000 - at_ms).collect();
        assert!(ages.len() <= 100);
        assert!((KEPT_MS..KEPT_MS + 600_000).contains(&ages[0]), "{ages:?}");
        assert!(ages.iter().filter(|age| **age <= 60_000).count() >= 12, "{ages:?}");
        assert_eq!(trail.rate(4_000_000, 4_100_000).map(f64::round), Some(10.0));
    }

    #[test]
    fn a_value_at_rest_takes_two_points() {
        let mut trail = Trail::default();
        for second in 0..100 {
            trail.push(second * 1_000, 5, 100);
        }
        assert_eq!(trail.points(), [(0, 5), (99_000, 5)]);
        assert_eq!(trail.rate(0, 5_000), Some(0.0));
        assert_eq!(trail.rate(-9_000, -1), None);
    }
}
