//! Where a group's lag is heading.
//!
//! A lag is a sawtooth: it grows between commits and drops at each. So only samples that follow a commit are compared.

use std::collections::VecDeque;

use admin::groups::{CauseKind, Diagnosis};

use super::history::GAP_MS;
use super::lag::Lag;

/// A group with members is stalled after this time without a commit. Kafka Streams commits every 30 s.
const STALLED_MS: i64 = 40_000;
/// The slope comes from the commits of this time.
const WINDOW_MS: i64 = 120_000;
/// The slope needs commits that are this far apart.
const WINDOW_MIN_MS: i64 = 8_000;
/// Commits that follow the last one sooner than this aren't kept.
const STEP_MS: i64 = 4_000;
/// A lag is steady if it changes by less than this share of the records that the group reads.
const STEADY: f64 = 0.05;
/// A forecast reaches at most this many times as far as the samples behind it. A lull in the traffic is no recovery.
const FORECAST_FACTOR: u64 = 100;

/// What happens to a group's lag. Worse trends come later in the order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trend {
    /// There are too few samples, or the group has no offsets.
    #[default]
    Unknown,
    /// The group has no lag and no members.
    Idle,
    /// The group has no lag, or only that of its commit interval.
    KeepsUp,
    /// At the present pace, the lag is gone after this time.
    CatchesUp { in_ms: u64 },
    /// The group reads as fast as records arrive, but stays behind.
    Steady,
    /// Records arrive faster than the group reads.
    FallsBehind,
    /// The group has a lag and commits nothing. With `is_lower_bound`, that began before the samples.
    Stalled { for_ms: u64, is_lower_bound: bool },
    /// The diagnosis has found another cause than the group's pace.
    Held(CauseKind),
}

impl Trend {
    /// The trend in the light of the diagnosis. The samples decide the direction, because they need no timestamps.
    /// Any other cause says more than missing members.
    pub(super) fn explained_by(self, diagnosis: &Diagnosis) -> Self {
        let Some(cause) = diagnosis.causes.iter().min_by_key(|it| it.kind == CauseKind::NoMembers) else {
            return self;
        };
        match (cause.kind, self) {
            (CauseKind::TooSlow, Self::Unknown) => Self::FallsBehind,
            (CauseKind::StaysBehind, Self::Unknown) => Self::Steady,
            (CauseKind::CatchingUp, Self::Unknown | Self::CatchesUp { .. }) => Self::CatchesUp {
                in_ms: cause.catch_up_ms.unwrap_or_default(),
            },
            (CauseKind::TooSlow | CauseKind::StaysBehind | CauseKind::CatchingUp | CauseKind::TopicNotRead, _) => self,
            (kind, _) => Self::Held(kind),
        }
    }

    /// Whether the lag grows, or the group stands still.
    pub(crate) fn is_bad(self) -> bool {
        self >= Self::FallsBehind && self != Self::Held(CauseKind::Rebalances)
    }
}

/// One sample of a group.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    pub(super) at_ms: i64,
    /// The sum of the group's offsets.
    pub(super) offsets: i64,
    pub(super) lag: Lag,
}

/// What a trend needs from earlier samples.
#[derive(Debug, Clone, Default)]
pub(super) struct Pace {
    last: Option<Reading>,
    /// When the group last committed or had no lag.
    moved_ms: i64,
    /// Whether that was seen, or is just the start of the samples.
    was_seen_moving: bool,
    commits: VecDeque<Reading>,
}

impl Pace {
    /// Takes the newest sample, and returns the trend.
    pub(super) fn on_sample(&mut self, now: Reading, has_members: bool) -> Trend {
        let last = self.last.replace(now);
        let is_continuous = last.is_some_and(|last| (0..=GAP_MS).contains(&(now.at_ms - last.at_ms)));
        let has_moved = last.is_none_or(|last| last.offsets != now.offsets);
        // An offset that goes back was reset, so the earlier pace says nothing.
        if !is_continuous || last.is_some_and(|last| now.offsets < last.offsets) {
            self.commits.clear();
        }
        let had_no_lag = last.is_some_and(|last| last.lag.records == 0);
        if has_moved || had_no_lag {
            (self.moved_ms, self.was_seen_moving) = (now.at_ms, is_continuous);
        }
        self.commits.retain(|commit| now.at_ms - commit.at_ms <= WINDOW_MS);
        let is_due = self.commits.back().is_none_or(|it| now.at_ms - it.at_ms >= STEP_MS);
        if has_moved && is_continuous && is_due {
            self.commits.push_back(now);
        }
        let idle_ms = now.at_ms - self.moved_ms;
        let is_absent = !has_members && self.commits.is_empty();
        if now.lag.is_fresh() && !is_absent {
            Trend::KeepsUp
        } else if now.lag.records == 0 {
            Trend::Idle
        } else if is_absent || idle_ms >= STALLED_MS {
            Trend::Stalled {
                for_ms: u64::try_from(idle_ms).unwrap_or_default(),
                is_lower_bound: !self.was_seen_moving,
            }
        } else {
            self.direction().unwrap_or_default()
        }
    }

    fn direction(&self) -> Option<Trend> {
        let (first, last) = (self.commits.front()?, self.commits.back()?);
        // A group that commits rarely has an old record before each commit, but none after it.
        if last.lag.is_fresh() {
            return Some(Trend::KeepsUp);
        }
        let span_ms = Some(last.at_ms - first.at_ms).filter(|span_ms| *span_ms >= WINDOW_MIN_MS)?;
        let read_per_ms = last.offsets.saturating_sub(first.offsets) as f64 / span_ms as f64;
        let slope = self.slope(first.at_ms);
        Some(if slope.abs() <= read_per_ms * STEADY {
            Trend::Steady
        } else if slope > 0.0 {
            Trend::FallsBehind
        } else {
            let in_ms = (last.lag.records as f64 / -slope) as u64;
            if in_ms / FORECAST_FACTOR > span_ms.unsigned_abs() {
                Trend::Steady
            } else {
                Trend::CatchesUp { in_ms }
            }
        })
    }

    /// The growth of the lag in records per millisecond, by least squares.
    fn slope(&self, origin_ms: i64) -> f64 {
        let point = |it: &Reading| ((it.at_ms - origin_ms) as f64, it.lag.records as f64);
        let points = || self.commits.iter().map(point);
        let mean_ms = points().map(|(ms, _)| ms).sum::<f64>() / self.commits.len() as f64;
        let covariance: f64 = points().map(|(ms, records)| (ms - mean_ms) * records).sum();
        covariance / points().map(|(ms, _)| (ms - mean_ms).powi(2)).sum::<f64>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A group behind a producer of 100 records a second. It commits every `commit_s`, until `stop_s`.
    #[derive(Clone, Copy)]
    struct Story {
        backlog: i64,
        read_per_s: i64,
        commit_s: i64,
        stop_s: i64,
    }

    const BEHIND: Story = Story {
        backlog: 30_000,
        read_per_s: 100,
        commit_s: 5,
        stop_s: i64::MAX,
    };

    impl Story {
        fn trends(self, seconds: impl IntoIterator<Item = i64>, has_members: bool) -> Vec<Trend> {
            let mut pace = Pace::default();
            let sample = |second: i64| {
                let offsets = second.min(self.stop_s) / self.commit_s * self.commit_s * self.read_per_s;
                let records = (self.backlog + second * 100 - offsets).unsigned_abs();
                let lag = Lag {
                    age_ms: records * 10,
                    records,
                    ..Lag::default()
                };
                let at_ms = second * 1_000;
                pace.on_sample(Reading { at_ms, offsets, lag }, has_members)
            };
            seconds.into_iter().map(sample).collect()
        }

        fn after(self, seconds: i64) -> Trend {
            *self.trends(0..=seconds, true).last().unwrap()
        }
    }

    #[test]
    fn the_pace_at_the_commits_gives_the_trend() {
        let reading = |read_per_s| Story { read_per_s, ..BEHIND }.after(63);
        assert_eq!(reading(50), Trend::FallsBehind);
        assert_eq!(reading(100), Trend::Steady);
        assert!(matches!(
            reading(200),
            Trend::CatchesUp {
                in_ms: 239_000..=241_000
            }
        ));
        assert_eq!(BEHIND.after(6), Trend::Unknown);
    }

    #[test]
    fn a_far_forecast_needs_more_samples() {
        let slow = Story {
            read_per_s: 110,
            ..BEHIND
        };
        assert_eq!(slow.after(16), Trend::Steady);
        assert!(matches!(slow.after(60), Trend::CatchesUp { .. }));
    }

    #[test]
    fn the_sawtooth_between_commits_is_no_trend() {
        for (commit_s, settled_s) in [(5, 0), (30, 30)] {
            let story = Story {
                backlog: 0,
                commit_s,
                ..BEHIND
            };
            let trends = story.trends(0..200, true);
            assert!(trends[settled_s..].iter().all(|it| *it == Trend::KeepsUp), "{trends:?}");
        }
    }

    #[test]
    fn a_stall_is_timed_from_the_last_commit_or_else_is_a_lower_bound() {
        let stalled = |for_ms, is_lower_bound| Trend::Stalled { for_ms, is_lower_bound };
        assert_eq!(Story { stop_s: 20, ..BEHIND }.after(740), stalled(720_000, false));
        let never = Story { stop_s: 0, ..BEHIND };
        assert_eq!(never.after(39), Trend::Unknown);
        assert_eq!(never.after(40), stalled(40_000, true));
        assert_eq!(
            never.trends([0, 900], false),
            [stalled(0, true), stalled(900_000, true)]
        );
        let unseen = Story { stop_s: 100, ..BEHIND }.trends([0, 5, 900, 950], true);
        assert_eq!(unseen[3], stalled(50_000, true));
    }

    #[test]
    fn a_group_that_commits_without_members_is_not_stalled() {
        assert_eq!(BEHIND.trends(0..=30, false).last(), Some(&Trend::Steady));
        assert_eq!(Story { backlog: 0, ..BEHIND }.trends([0], false), [Trend::Idle]);
    }
}
