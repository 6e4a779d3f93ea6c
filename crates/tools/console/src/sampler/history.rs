//! The end offsets of the past hour. Their growth gives records per second, and the age of a record.
//!
//! SAMPLER-3: only growth between two neighbouring samples of the same topic counts. So a gap, a re-created topic or a
//! truncated log never shows as a spike or a negative rate.

use std::collections::{HashMap, VecDeque};

use super::offsets::{Offsets, TopicOffsets};
use super::trail::{KEPT_MS, Trail};

/// The time over which the current rate is measured.
const RATE_MS: i64 = 5_000;
/// The most end offsets that are kept, about 16 MB. Each trail keeps at least `POINTS_MIN` points.
const OFFSETS_MAX: usize = 2_000_000;
/// What a point of a topic costs beside its offsets, in offsets. It includes the point of the topic's counter.
const POINT_COST: usize = 8;
/// The limits for the points of one trail.
const POINTS_MIN: usize = 8;
const POINTS_MAX: usize = 360;
/// The most stretches of samples that are kept.
const SPANS_MAX: usize = 256;
/// Stands for an end offset that a sample lacks.
const UNKNOWN: i64 = -1;

/// Records per second over time.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Rates {
    /// The end of each step with its rate, the oldest first. `None` is a gap.
    pub(crate) points: Vec<(i64, Option<f64>)>,
}

/// The age of a record, from the time at which the partition's end passed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Estimate {
    /// The age at the newest sample.
    pub(crate) age_ms: i64,
    /// Whether the record is older than all samples.
    pub(crate) is_lower_bound: bool,
}

/// The samples of one cluster.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The memory that is left for it, if that is known.
    pub(super) bytes_max: Option<usize>,
    spans: VecDeque<Span>,
    /// The number of records seen in all topics but the internal ones, by sampled time.
    records: Trail<i64>,
    topics: HashMap<String, TopicHistory>,
}

/// A stretch of samples without a gap. Sampled time is a clock that stands still in gaps.
#[derive(Debug, Clone, Copy)]
struct Span {
    from_ms: i64,
    to_ms: i64,
    /// The sampled time at `from_ms`.
    sampled_ms: i64,
}

#[derive(Debug, Default)]
struct TopicHistory {
    id: Option<String>,
    /// The number of records seen, by sampled time.
    records: Trail<i64>,
    /// The end offset of each partition, by the wall clock.
    ends: Trail<Box<[i64]>>,
}

impl History {
    /// Adds a sample. It follows a gap if the last one is more than `gap_ms` old. Returns the memory that the
    /// history may grow to.
    pub(super) fn record(&mut self, at_ms: i64, gap_ms: i64, offsets: &Offsets) -> usize {
        let offsets_max = OFFSETS_MAX.min(self.bytes_max.unwrap_or(usize::MAX) / size_of::<i64>());
        if self.newest_ms().is_some_and(|newest| at_ms < newest) {
            // The clock was set back.
            *self = Self::default();
        }
        let is_continued = self.extend_spans(at_ms, gap_ms);
        let sampled_ms = self.sampled(at_ms);
        let cost: usize = offsets.values().map(|topic| topic.partitions.len() + POINT_COST).sum();
        let limit = (offsets_max / cost.max(1)).clamp(POINTS_MIN, POINTS_MAX);
        self.topics
            .retain(|name, old| offsets.get(name).is_some_and(|new| new.id == old.id));
        let mut all: i64 = 0;
        for (name, topic) in offsets {
            let history = self.topics.entry(name.clone()).or_default();
            history.id.clone_from(&topic.id);
            let grown = if is_continued { history.growth(topic) } else { 0 };
            count(&mut history.records, sampled_ms, grown, limit);
            let ends = topic.partitions.iter().map(|bounds| bounds.end.unwrap_or(UNKNOWN));
            history.ends.push(at_ms, ends.collect(), limit);
            all = all.saturating_add(if topic.is_internal { 0 } else { grown });
        }
        count(&mut self.records, sampled_ms, all, POINTS_MAX);
        limit * cost * size_of::<i64>()
    }

    /// The time of the newest sample.
    pub(super) fn newest_ms(&self) -> Option<i64> {
        self.spans.back().map(|span| span.to_ms)
    }

    /// The time of the oldest sample within `span_ms` of the newest.
    pub(super) fn oldest_ms(&self, span_ms: i64) -> Option<i64> {
        let from_ms = self.newest_ms()? - span_ms;
        let span = self.spans.iter().find(|span| span.to_ms >= from_ms)?;
        Some(span.from_ms.max(from_ms))
    }

    /// The current records per second of a topic, or of all.
    pub(super) fn rate(&self, topic: Option<&str>) -> Option<f64> {
        let span = self.spans.back()?;
        self.rate_between(self.counter(topic)?, span.from_ms.max(span.to_ms - RATE_MS), span.to_ms)
    }

    /// The rates in `points` steps up to the newest sample. The steps lie on a fixed grid, so that they keep their
    /// values from sample to sample. Only the last one slides.
    pub(super) fn rates(&self, topic: Option<&str>, span_ms: i64, points: usize) -> Rates {
        let (Some(newest_ms), Ok(steps @ 1..)) = (self.newest_ms(), i64::try_from(points)) else {
            return Rates::default();
        };
        let (counter, step) = (self.counter(topic), (span_ms / steps).max(1));
        let grid_ms = (newest_ms - 1).div_euclid(step) * step;
        let ends = (0..steps - 1)
            .rev()
            .map(|back| grid_ms - back * step)
            .chain([newest_ms]);
        let rate = |end: i64| counter.and_then(|counter| self.rate_between(counter, end - step, end));
        Rates {
            points: ends.map(|end| (end, rate(end))).collect(),
        }
    }

    /// The current records per second of one partition.
    pub(super) fn partition_rate(&self, topic: &str, partition: usize) -> Option<f64> {
        let span = self.spans.back()?;
        let from_ms = span.from_ms.max(span.to_ms - RATE_MS);
        let mut ends = self.ends(topic, partition)?;
        let (newest_ms, newest) = ends.next().filter(|(at_ms, _)| *at_ms == span.to_ms)?;
        let mut oldest = None;
        for (at_ms, end) in ends.take_while(|(at_ms, end)| *at_ms >= span.from_ms || *end == newest) {
            oldest = Some((at_ms, end));
            if at_ms <= from_ms {
                break;
            }
        }
        let (oldest_ms, oldest) = oldest.filter(|(at_ms, _)| *at_ms < newest_ms)?;
        Some((newest - oldest).max(0) as f64 * 1_000.0 / (newest_ms - oldest_ms) as f64)
    }

    /// The age of the record at `offset`. It is 0 if there is no such record yet.
    pub(super) fn age(&self, topic: &str, partition: usize, offset: i64) -> Option<Estimate> {
        let (now_ms, mut later) = (self.newest_ms()?, None);
        for (at_ms, end) in self.ends(topic, partition)? {
            if end <= offset {
                let written_ms = later.map_or(now_ms, |(later_ms, later_end): (i64, i64)| {
                    let share = (offset - end + 1) as f64 / (later_end - end) as f64;
                    at_ms + ((later_ms - at_ms) as f64 * share) as i64
                });
                return Some(Estimate {
                    age_ms: now_ms - written_ms,
                    is_lower_bound: false,
                });
            }
            later = Some((at_ms, end));
        }
        later.map(|(oldest_ms, _)| Estimate {
            age_ms: now_ms - oldest_ms,
            is_lower_bound: true,
        })
    }

    /// The known end offsets of a partition with their times, the newest first.
    fn ends(&self, topic: &str, partition: usize) -> Option<impl Iterator<Item = (i64, i64)>> {
        let points = self.topics.get(topic)?.ends.points().iter().rev();
        let ends = points.filter_map(move |(at_ms, ends)| Some((*at_ms, *ends.get(partition)?)));
        Some(ends.filter(|(_, end)| *end != UNKNOWN))
    }

    fn counter(&self, topic: Option<&str>) -> Option<&Trail<i64>> {
        topic.map_or(Some(&self.records), |name| Some(&self.topics.get(name)?.records))
    }

    fn rate_between(&self, counter: &Trail<i64>, from_ms: i64, to_ms: i64) -> Option<f64> {
        counter.rate(self.sampled(from_ms), self.sampled(to_ms))
    }

    /// Converts a time of the wall clock to sampled time.
    fn sampled(&self, at_ms: i64) -> i64 {
        let index = self.spans.partition_point(|span| span.from_ms <= at_ms);
        let span = self.spans.get(index.saturating_sub(1));
        span.map_or(0, |span| {
            span.sampled_ms + at_ms.clamp(span.from_ms, span.to_ms) - span.from_ms
        })
    }

    /// Returns whether the sample continues the last span.
    fn extend_spans(&mut self, at_ms: i64, gap_ms: i64) -> bool {
        if let Some(span) = self.spans.back_mut().filter(|span| at_ms - span.to_ms <= gap_ms) {
            span.to_ms = at_ms;
            return true;
        }
        self.spans.push_back(Span {
            from_ms: at_ms,
            to_ms: at_ms,
            sampled_ms: self.sampled(at_ms),
        });
        self.spans.retain(|span| at_ms - span.to_ms <= KEPT_MS);
        self.spans.drain(..self.spans.len().saturating_sub(SPANS_MAX));
        false
    }
}

impl TopicHistory {
    fn growth(&self, now: &TopicOffsets) -> i64 {
        let before = self.ends.points().last().into_iter().flat_map(|(_, ends)| ends.iter());
        let known = before.zip(&now.partitions).filter(|(before, _)| **before != UNKNOWN);
        let grown = known.filter_map(|(before, now)| Some((now.end? - before).max(0)));
        grown.fold(0, i64::saturating_add)
    }
}

fn count(counter: &mut Trail<i64>, at_ms: i64, records: i64, limit: usize) {
    let before = counter.points().last().map_or(0, |(_, records)| *records);
    counter.push(at_ms, before.saturating_add(records), limit);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::offsets;

    /// The history of topic `t`, from its end offsets by second.
    fn history(samples: &[(i64, &[i64])]) -> History {
        let mut history = History::default();
        for (second, ends) in samples {
            history.record(second * 1_000, 5_000, &offsets(&[("t", ends)]));
        }
        history
    }

    #[test]
    fn the_rate_is_the_growth_of_the_end_offsets() {
        assert_eq!(history(&[(0, &[5, 5])]).rate(Some("t")), None);
        let history = history(&[(0, &[5, 5]), (1, &[15, 5]), (2, &[25, 9])]);
        assert_eq!((history.rate(Some("t")), history.rate(None)), (Some(12.0), Some(12.0)));
        assert_eq!(history.partition_rate("t", 1), Some(2.0));
        assert_eq!(
            (history.rate(Some("other")), history.partition_rate("t", 2)),
            (None, None)
        );
    }

    #[test]
    fn missing_samples_are_a_gap_and_their_records_no_spike() {
        let history = history(&[(0, &[0]), (5, &[50]), (15, &[9_000]), (20, &[9_100])]);
        let expected = [
            (5_000, Some(10.0)),
            (10_000, None),
            (15_000, None),
            (20_000, Some(20.0)),
        ];
        assert_eq!(history.rates(Some("t"), 20_000, 4).points, expected);
        assert_eq!(history.partition_rate("t", 0), Some(20.0));
    }

    #[test]
    fn truncated_new_and_returning_partitions_add_nothing() {
        let history = history(&[(0, &[900, UNKNOWN]), (1, &[100, 7_000]), (2, &[100, 7_000, 800])]);
        assert_eq!(history.rate(None), Some(0.0));
    }

    #[test]
    fn a_topic_that_is_created_again_starts_without_history() {
        let mut history = history(&[(0, &[10]), (1, &[10])]);
        let mut again = offsets(&[("t", &[1_000_000])]);
        again.get_mut("t").unwrap().id = Some("new".to_owned());
        history.record(2_000, 5_000, &again);
        assert_eq!((history.rate(Some("t")), history.rate(None)), (None, Some(0.0)));
    }

    #[test]
    fn a_record_is_as_old_as_the_time_at_which_the_end_passed_it() {
        let history = history(&[(0, &[100]), (4, &[200]), (8, &[200]), (12, &[200])]);
        let age = |offset| history.age("t", 0, offset).map(|it| (it.age_ms, it.is_lower_bound));
        assert_eq!(age(200), Some((0, false)));
        assert_eq!(age(149), Some((10_000, false)));
        assert_eq!(age(99), Some((12_000, true)));
    }

    #[test]
    fn a_hundred_thousand_busy_partitions_stay_within_the_limit() {
        let mut history = History::default();
        for second in 0..25 {
            history.record(second * 1_000, 5_000, &offsets(&[("t", &vec![second; 100_000])]));
        }
        assert!(history.topics["t"].ends.points().len() * 100_000 <= OFFSETS_MAX);
        assert_eq!(history.rate(None).map(f64::round), Some(100_000.0));
        history.bytes_max = Some(8 << 20);
        let bytes = history.record(25_000, 5_000, &offsets(&[("t", &vec![25; 100_000])]));
        assert!(history.topics["t"].ends.points().len() * 800_000 <= bytes && bytes <= 8 << 20);
    }

    #[test]
    fn a_clock_that_is_set_back_starts_a_new_history() {
        let history = history(&[(100, &[0]), (101, &[5]), (50, &[10]), (51, &[13])]);
        assert_eq!(
            (history.oldest_ms(KEPT_MS), history.rate(None)),
            (Some(50_000), Some(3.0))
        );
    }
}
